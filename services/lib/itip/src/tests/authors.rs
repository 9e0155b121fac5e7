//! Authors who write for someone else, tickets, and meetings that are stored again.

use super::*;
use crate::{Fit, Plain, continuity};

const PAT: &str = "pat@mail.test";
const TICKET: &str = "DTSTART:20300107T090000Z\nSUMMARY:Flight 1\nDTSTAMP:20300101T000000Z";

fn moved(sequence: u32, hour: u32) -> Incoming {
    let lines = WEEKLY.replace("T100000", &format!("T{hour}0000"));
    incoming("REQUEST", &format!("{lines}\nSEQUENCE:{sequence}"))
}

#[test]
fn a_forwarder_gains_nothing_by_naming_itself_as_agent() {
    let lines = WEEKLY.replace("ORGANIZER", "ORGANIZER;SENT-BY=\"mailto:pat@mail.test\"");
    let mut bob = Person::new(BOB);
    bob.apply(&incoming("REQUEST", &lines), PAT, Trust::User)
        .expect("applied");
    assert!(bob.apply(&moved(1, 11), PAT, Trust::Author).is_err());
    bob.apply(&moved(1, 11), ALICE, Trust::Author)
        .expect("applied");
}

#[test]
fn a_click_applies_one_message_of_an_imported_meetings_agent() {
    let mut bob = Person::new(BOB);
    bob.copy = Some(calendar("", WEEKLY));
    assert!(bob.apply(&moved(1, 11), PAT, Trust::Author).is_err());
    let mut hosted = bob.clone();
    hosted.ledger.set_parties(&[(ALICE.to_owned(), 1)].into());
    assert!(hosted.apply(&moved(1, 11), PAT, Trust::User).is_err());

    bob.apply(&moved(1, 11), PAT, Trust::User).expect("applied");
    assert!(bob.apply(&moved(2, 12), PAT, Trust::Author).is_err());
    bob.apply(&moved(2, 12), PAT, Trust::User).expect("applied");
    // A forwarded copy changes nothing, and so admits nobody.
    let mut ledger = bob.ledger.clone();
    let receipt = Receipt {
        own: &bob.own,
        author: &Addresses::new(&[CAROL]),
        trust: Trust::User,
        stored: bob.copy.as_ref(),
        history: &[],
    };
    assert_eq!(
        moved(2, 12).apply(receipt, &mut ledger).ok(),
        Some(Effect::Repeated)
    );
    bob.ledger = ledger;
    assert!(bob.apply(&moved(3, 13), CAROL, Trust::Author).is_err());
    assert_eq!(bob.agenda(BOB), "07T11N 14T11N 21T11N 28T11N");
}

#[test]
fn a_trusted_agent_needs_no_click_until_the_user_ends_that() {
    let (mut bob, pat) = (Person::new(BOB), Addresses::new(&[PAT]));
    assert_eq!(bob.ledger.trusts(&pat), None);
    bob.apply(&moved(2, 11), PAT, Trust::User).expect("applied");
    assert_eq!(bob.ledger.trusts(&pat), Some(false));
    bob.ledger.set_trusted(&pat, true);
    for (message, effect) in [
        (moved(1, 15), Effect::Outdated),
        (moved(2, 11), Effect::Repeated),
    ] {
        assert_eq!(bob.apply(&message, PAT, Trust::Author).ok(), Some(effect));
    }
    bob.apply(&moved(900, 12), PAT, Trust::Author)
        .expect("applied");
    assert_eq!(bob.agenda(BOB), "07T11N 14T11N 21T11N 28T11N");
    assert!(bob.apply(&moved(901, 13), CAROL, Trust::Author).is_err());

    let (mut hosted, mut ended) = (bob.clone(), bob.clone());
    hosted.ledger.set_parties(&[(ALICE.to_owned(), 1)].into());
    ended.ledger.set_trusted(&pat, false);
    for mut other in [hosted, ended] {
        assert!(other.apply(&moved(901, 13), PAT, Trust::Author).is_err());
    }
    // The organiser outranks the agent.
    bob.apply(&moved(3, 14), ALICE, Trust::Author)
        .expect("applied");
    assert_eq!(bob.agenda(BOB), "07T13N 14T13N 21T13N 28T13N");
    let cancellation = incoming("CANCEL", &format!("{WEEKLY}\nSEQUENCE:4"));
    bob.apply(&cancellation, PAT, Trust::Author)
        .expect("applied");
    assert_eq!(bob.agenda(BOB), "");
}

#[test]
fn another_time_with_the_same_version_is_not_called_applied() {
    let mut bob = Person::new(BOB);
    bob.apply(&moved(0, 10), ALICE, Trust::Author)
        .expect("applied");
    bob.apply(&moved(0, 11), ALICE, Trust::User)
        .expect("applied");
    assert_eq!(bob.agenda(BOB), "07T10N 14T10N 21T10N 28T10N");
    assert_eq!(
        bob.apply(&moved(0, 11), ALICE, Trust::User).ok(),
        Some(Effect::Repeated)
    );
}

#[test]
fn a_click_records_the_reply_of_an_aide_or_from_another_address() {
    for parameter in ["", ";SENT-BY=\"mailto:pat@mail.test\""] {
        let (mut alice, _) = accepted();
        let reply = incoming(
            "REPLY",
            &format!("ATTENDEE;PARTSTAT=ACCEPTED{parameter}:mailto:{CAROL}"),
        );
        assert!(alice.apply(&reply, PAT, Trust::Author).is_err());
        alice.apply(&reply, PAT, Trust::User).expect("applied");
        assert_eq!(alice.agenda(CAROL), "07T09A 14T09A 21T09A 28T09A");
        assert_eq!(
            alice.apply(&reply, PAT, Trust::User).ok(),
            Some(Effect::Repeated)
        );
        assert!(alice.apply(&reply, PAT, Trust::Author).is_err());
    }
}

#[test]
fn two_events_with_one_uid_are_no_meeting() {
    let back = TICKET.replace("0107", "0114");
    let both = format!("{TICKET}\nEND:VEVENT\nBEGIN:VEVENT\nUID:1\n{back}");
    assert!(Incoming::new(calendar("METHOD:REQUEST\n", &both)).is_err());
}

#[test]
fn a_ticket_is_told_from_its_updates_and_from_other_events() {
    let own = Addresses::new(&[BOB]);
    let (ticket, mut ledger) = (calendar("", TICKET), Ledger::default());
    let first = Plain {
        calendar: &ticket,
        cancels: false,
        digest: 1,
        own: &own,
        author: PAT,
        now: NOW,
    };
    let stored = first.apply(None, &mut ledger).expect("added");
    let stored = parse(&text(&stored).replace("END:VEVENT", ALARM));
    let other = "DTSTART:20300301T090000Z\nSUMMARY:Concert";
    let rebooked = format!("{}\nSEQUENCE:1", TICKET.replace("0107", "0109"));
    for (lines, author, cancels, fit) in [
        (TICKET, CAROL, false, Fit::Same),
        (rebooked.as_str(), PAT, false, Fit::Newer),
        (other, PAT, false, Fit::Unrelated),
        (
            "DTSTART:20300301T090000Z\nSEQUENCE:5",
            CAROL,
            false,
            Fit::Unrelated,
        ),
        ("DTSTAMP:20300102T000000Z", PAT, true, Fit::Newer),
    ] {
        let event = calendar("", lines);
        let message = Plain {
            calendar: &event,
            cancels,
            digest: 2,
            author,
            ..first
        };
        assert_eq!(message.fit(&stored, &ledger).ok(), Some(fit), "{lines}");
        if fit == Fit::Newer {
            let mut ledger = ledger.clone();
            let changed = message.apply(Some(&stored), &mut ledger).expect("applied");
            assert!(text(&changed).contains("-PT7M") && !text(&changed).contains("ATTENDEE"));
            assert_eq!(message.fit(&changed, &ledger).ok(), Some(Fit::Same));
            assert_eq!(first.fit(&changed, &ledger).ok(), Some(Fit::Outdated));
        }
    }
    let (_, bob) = accepted();
    let event = calendar("", &format!("{TICKET}\nSEQUENCE:9"));
    let forged = Plain {
        calendar: &event,
        ..first
    };
    assert_eq!(
        forged.fit(&bob.copy(), &bob.ledger).ok(),
        Some(Fit::Meeting)
    );
}

#[test]
fn a_meeting_that_is_stored_again_outranks_its_cancellation() {
    let (mut alice, bob) = accepted();
    let copy = alice.copy();
    let mut sent = alice.write(None).expect("deleted");
    let deleted = alice.deleted.take().expect("a deleted copy");
    let raised = continuity::resume(&alice.own, (&deleted, NOW), &copy, &mut alice.ledger);
    sent.extend(alice.put(raised.expect("a higher SEQUENCE")));
    assert_eq!(
        outline(&sent),
        ["CANCEL 1 to bob carol", "REQUEST 2 to bob carol"]
    );
    for _ in 0..2 {
        let mut bob = bob.clone();
        bob.receive(&sent);
        assert_eq!(bob.agenda(BOB).split(' ').count(), 4);
        sent.reverse();
    }
}
