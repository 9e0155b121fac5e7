use super::*;
use crate::Answer;

#[test]
fn removing_an_occurrence_or_the_meeting_declines_it() {
    let (mut alice, mut bob) = accepted();
    let sent = bob.exclude(SECOND);
    assert_eq!(outline(&sent), ["REPLY 0 of one to alice"]);
    assert!(!text(&sent[0].calendar).contains(CAROL));
    alice.receive(&sent);
    bob.receive(&alice.replace("Plan", "Review"));
    agree(&alice, &bob, "07T09A 14T09D 21T09A 28T09A");
    alice.receive(&bob.write(None).expect("deleted"));
    assert_eq!(alice.agenda(BOB), "07T09D 14T09D 21T09D 28T09D");
}

#[test]
fn a_cancelled_or_client_scheduled_meeting_is_deleted_silently() {
    let (mut alice, mut bob) = accepted();
    let mut other = bob.clone();
    bob.receive(&alice.write(None).expect("deleted"));
    other.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT");
    for mut person in [bob, other] {
        assert!(person.write(None).expect("deleted").is_empty());
    }
}

#[test]
fn the_server_replies_in_place_of_a_client_and_then_stays_the_agent() {
    for (agent, replier, count) in [
        ("CLIENT", Replier::Server, 1),
        ("CLIENT", Replier::Named, 0),
        ("NONE", Replier::Server, 0),
    ] {
        let (_, mut bob) = accepted();
        bob.replier = replier;
        assert!(
            bob.replace("ORGANIZER", &format!("ORGANIZER;SCHEDULE-AGENT={agent}"))
                .is_empty()
        );
        // A client that is the agent may still move its copy.
        bob.clone().replace("PT1H", "PT2H");
        assert_eq!(bob.clone().write(None).expect("deleted").len(), count);
        assert_eq!(bob.answer(None, "TENTATIVE").len(), count);
        bob.replier = Replier::Named;
        assert_eq!(bob.answer(None, "DECLINED").len(), count);
    }
}

#[test]
fn a_click_sends_once_the_answer_that_was_left_to_a_client() {
    let (_, mut bob) = accepted();
    bob.replace("ORGANIZER", "ORGANIZER;SCHEDULE-AGENT=CLIENT");
    let (request, mut copy) = (incoming("REQUEST", WEEKLY), bob.copy());
    for count in [1, 0] {
        let sent = request.answer(&bob.own, &mut copy, Answer::Accepted, &mut bob.ledger, NOW);
        assert_eq!(sent.expect("answered").len(), count);
    }
}

#[test]
fn alarms_and_privacy_are_silent_and_survive_updates() {
    let (mut alice, mut bob) = accepted();
    assert!(
        bob.replace("END:VEVENT", &format!("CLASS:PRIVATE\n{ALARM}"))
            .is_empty()
    );
    bob.receive(&alice.replace("PT1H", "PT2H"));
    bob.receive(&alice.shift(SECOND, "20300115T120000Z"));
    let copy = text(&bob.copy());
    assert_eq!(
        ["-PT7M", "PRIVATE"].map(|it| copy.matches(it).count()),
        [2, 2]
    );
}

#[test]
fn an_attendee_cannot_move_or_take_the_meeting() {
    let (_, mut bob) = accepted();
    for (from, to) in [("PT1H", "PT2H"), (ALICE, BOB), (ALICE, CAROL)] {
        let changed = parse(&text(&bob.copy()).replace(from, to));
        assert!(
            matches!(bob.write(Some(changed)), Err(Error::AttendeeChange)),
            "{to}"
        );
    }
    assert_eq!(
        outline(&bob.replace("ORGANIZER", "ORGANIZER;SCHEDULE-FORCE-SEND=REPLY")),
        ["REPLY 0 to alice"]
    );
}

#[test]
fn only_the_organiser_updates_and_only_the_attendee_replies() {
    let (mut alice, mut bob) = accepted();
    alice.ledger.set_parties(&[(BOB.to_owned(), 2)].into());
    let later = format!("{WEEKLY}\nSEQUENCE:9");
    let agent = later.replace("ORGANIZER", "ORGANIZER;SENT-BY=\"mailto:carol@far.test\"");
    for trust in [Trust::Author, Trust::User] {
        for lines in [&later, &later.replace(ALICE, CAROL), &agent] {
            for method in ["REQUEST", "CANCEL"] {
                for person in [&mut alice, &mut bob] {
                    let effect = person.apply(&incoming(method, lines), CAROL, trust);
                    assert!(matches!(
                        effect,
                        Err(Error::Unauthorized(_)) | Ok(Effect::Repeated)
                    ));
                }
            }
        }
        let reply = incoming("REPLY", "ATTENDEE;PARTSTAT=DECLINED:mailto:bob@example.org");
        assert!(matches!(
            alice.apply(&reply, CAROL, trust),
            Err(Error::Unauthorized(_))
        ));
    }
    agree(&alice, &bob, "07T09A 14T09A 21T09A 28T09A");
}

#[test]
fn an_alias_answers_as_invited_and_a_group_member_joins() {
    for (invited, sender) in [
        ("robert@example.org", "robert@example.org"),
        ("staff@example.org", BOB),
    ] {
        let (mut alice, mut bob) = (Person::new(ALICE), Person::new(BOB));
        bob.own = Addresses::new(&[BOB, "Robert@example.org"]);
        let request = by_mail(&alice.put(calendar("", &WEEKLY.replace(BOB, invited)))[0]);
        bob.apply(&request, ALICE, Trust::Author).expect("applied");
        let mut copy = bob.copy();
        let mut click = || {
            request
                .answer(&bob.own, &mut copy, Answer::Tentative, &mut bob.ledger, NOW)
                .expect("answered")
        };
        let sent = click();
        assert!(click().is_empty());
        assert_eq!(sent[0].sender, sender);
        assert_eq!(
            alice
                .apply(&by_mail(&sent[0]), sender, Trust::Author)
                .is_ok(),
            invited == sender
        );
        alice
            .apply(&by_mail(&sent[0]), sender, Trust::Member)
            .expect("applied");
        assert_eq!(alice.agenda(sender), "07T09T 14T09T 21T09T 28T09T");
    }
}

#[test]
fn the_occurrences_of_a_message_share_one_work_limit() {
    let mut bob = Person::new(BOB);
    let series = format!(
        "DTSTART:20300101T000000Z\nRRULE:FREQ=DAILY;COUNT=900000\nORGANIZER:mailto:{ALICE}"
    );
    bob.apply(&incoming("REQUEST", &series), ALICE, Trust::Author)
        .expect("applied");
    let cancel = |count: i64| {
        let item = |day: i64| {
            format!(
                "RECURRENCE-ID:{}\nORGANIZER:mailto:{ALICE}",
                format_utc(NOW + (50_000 + day) * 86_400)
            )
        };
        let items: Vec<_> = (0..count).map(item).collect();
        let message = incoming("CANCEL", &items.join("\nEND:VEVENT\nBEGIN:VEVENT\nUID:1\n"));
        bob.clone().apply(&message, ALICE, Trust::Author)
    };
    assert!(matches!(cancel(1), Ok(Effect::Changed(_))));
    assert!(matches!(
        cancel(20),
        Err(Error::Calendar(postino_calendar::Error::TooManyOccurrences))
    ));
}

#[test]
fn a_clicked_message_names_no_agent_and_yields_to_a_confirmed_one() {
    let (mut alice, mut bob) = accepted();
    let forged = |sequence: u32| {
        let lines = WEEKLY.replace("ORGANIZER", "ORGANIZER;SENT-BY=\"mailto:carol@far.test\"");
        incoming(
            "REQUEST",
            &format!("{lines}\nSEQUENCE:{sequence}\nDTSTAMP:20990101T000000Z"),
        )
    };
    let earlier = alice.replace("Plan", "Draft");
    bob.receive(&alice.replace("Draft", "Review"));
    for sequence in [900, 901] {
        assert!(matches!(
            bob.apply(&forged(sequence), ALICE, Trust::User),
            Ok(Effect::Changed(_))
        ));
    }
    assert!(bob.apply(&forged(902), CAROL, Trust::Author).is_err());
    assert_eq!(bob.receive(&earlier), Some(Effect::Outdated));
    bob.receive(&alice.replace("T100000", "T110000"));
    let reply = incoming(
        "REPLY",
        &format!("SEQUENCE:1\nDTSTAMP:20990101T000000Z\nATTENDEE;PARTSTAT=DECLINED:mailto:{BOB}"),
    );
    assert!(matches!(
        alice.apply(&reply, BOB, Trust::User),
        Ok(Effect::Answered(_))
    ));
    alice.receive(&bob.answer(None, "TENTATIVE"));
    agree(&alice, &bob, "07T10T 14T10T 21T10T 28T10T");
}

#[test]
fn a_group_member_answers_one_occurrence_and_then_the_series() {
    for trust in [Trust::Member, Trust::User] {
        let (mut alice, mut bob) = (Person::new(ALICE), Person::new(BOB));
        let sent = alice.put(calendar("", &WEEKLY.replace("bob@", "staff@")));
        bob.apply(&by_mail(&sent[0]), ALICE, Trust::Author)
            .expect("applied");
        for (scope, answer) in [(Some(SECOND), "DECLINED"), (None, "ACCEPTED")] {
            alice
                .apply(&by_mail(&bob.answer(scope, answer)[0]), BOB, trust)
                .expect("applied");
        }
        agree(&alice, &bob, "07T09A 14T09D 21T09A 28T09A");
    }
}

#[test]
fn an_answer_under_another_name_changes_only_its_occurrence() {
    let own = Addresses::new(&[BOB]);
    let stored = calendar("", &format!("{WEEKLY}\nSEQUENCE:1"));
    let answer = |organizer: &str, sequence: u32| {
        let lines = format!(
            "RECURRENCE-ID:{SECOND}\nDTSTART:{SECOND}\nSEQUENCE:{sequence}\n\
             ORGANIZER:mailto:{organizer}\nATTENDEE;PARTSTAT=ACCEPTED:mailto:{BOB}"
        );
        crate::resubmitted(&own, &stored, &calendar("", &lines))
    };
    let merged = answer(ALICE, 1).expect("the same meeting");
    let answers: Vec<_> = merged.items().filter_map(|it| own.partstat(it)).collect();
    assert_eq!(answers, ["NEEDS-ACTION", "ACCEPTED"]);
    assert_eq!((answer(ALICE, 0), answer(CAROL, 1)), (None, None));
}

#[test]
fn a_meeting_under_another_name_stays_private() {
    let own = Addresses::new(&[BOB]);
    for (stored, given) in [
        ("SEQUENCE:0", "CLASS:PRIVATE"),
        ("CLASS:PRIVATE", "SEQUENCE:1"),
    ] {
        let [stored, given] = [stored, given].map(|it| calendar("", &format!("{WEEKLY}\n{it}")));
        let merged = crate::resubmitted(&own, &stored, &given).expect("the same meeting");
        assert!(postino_calendar::is_private(&merged));
    }
}

#[test]
fn a_date_with_its_own_alarm_is_asked_again_with_its_series() {
    let (mut alice, mut bob) = accepted();
    bob.edit(Some(SECOND), |it| {
        it.components.push(Component::new("VALARM"))
    });
    bob.receive(&alice.replace("COUNT=4", "COUNT=5"));
    agree(&alice, &bob, "07T09N 14T09N 21T09N 28T09N 04T09N");
}
