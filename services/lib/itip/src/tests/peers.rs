//! The habits of other calendar servers.

use super::*;

fn from_exchange(bob: &mut Person, method: &str, sequence: u32, lines: &str) {
    let head = format!("METHOD:{method}\nPRODID:Microsoft Exchange Server 2010\n");
    let lines = format!(
        "{lines}\nSEQUENCE:{sequence}\nDTSTAMP:20300101T00000{sequence}Z\nORGANIZER;CN=\"Far, Carol\":MAILTO:Carol@Far.test\n\
         ATTENDEE;PARTSTAT=NEEDS-ACTION;RSVP=TRUE:MAILTO:Bob@Example.org"
    );
    let message = Incoming::new(calendar(&head, &lines)).expect("a message");
    assert!(matches!(
        bob.apply(&message, CAROL, Trust::Author),
        Ok(Effect::Changed(_))
    ));
}

#[test]
fn exchange_updates_a_series_without_its_exceptions() {
    let mut bob = Person::new(BOB);
    let series = "DTSTART;TZID=Pacific Standard Time:20300107T080000\nDURATION:PT1H\nRRULE:FREQ=WEEKLY;COUNT=3";
    from_exchange(&mut bob, "REQUEST", 0, series);
    bob.answer(None, "ACCEPTED");
    from_exchange(
        &mut bob,
        "CANCEL",
        1,
        "RECURRENCE-ID;TZID=Pacific Standard Time:20300114T080000",
    );
    from_exchange(
        &mut bob,
        "REQUEST",
        2,
        &format!("{series}\nX-MICROSOFT-SKYPETEAMSMEETINGURL:https://far.test/1"),
    );
    assert_eq!(bob.agenda(BOB), "07T16A 21T16A");
    assert!(text(&bob.copy()).contains("https://far.test/1"));
    from_exchange(&mut bob, "REQUEST", 3, &series.replace("T08", "T09"));
    assert_eq!(bob.agenda(BOB), "07T17N 14T17N 21T17N");
    from_exchange(
        &mut bob,
        "CANCEL",
        4,
        "RECURRENCE-ID;RANGE=THISANDFUTURE:20300114T170000Z",
    );
    assert_eq!(bob.agenda(BOB), "07T17N");
}

#[test]
fn exchange_names_an_all_day_occurrence_by_local_midnight() {
    let mut bob = Person::new(BOB);
    from_exchange(
        &mut bob,
        "REQUEST",
        0,
        "DTSTART;VALUE=DATE:20300107\nRRULE:FREQ=DAILY;COUNT=3",
    );
    from_exchange(
        &mut bob,
        "CANCEL",
        1,
        "RECURRENCE-ID;TZID=Tokyo Standard Time:20300108T000000",
    );
    assert_eq!(bob.agenda(BOB), "07T00N 09T00N");
}

#[test]
fn a_bare_reply_for_the_series_covers_its_unanswered_occurrences() {
    let (mut alice, mut bob) = accepted();
    alice.receive(&bob.exclude(SECOND));
    let reply = incoming(
        "REPLY",
        "ATTENDEE;PARTSTAT=tentative:MAILTO:Carol@far.test\nSUMMARY:Tentative: Plan",
    );
    alice.apply(&reply, CAROL, Trust::Author).expect("applied");
    assert_eq!(alice.agenda(CAROL), "07T09T 14T09T 21T09T 28T09T");
    assert!(!text(&alice.copy()).contains("Tentative: "));
}

#[test]
fn a_service_that_sends_for_the_organiser_needs_a_click_each_time() {
    let mut bob = Person::new(BOB);
    let presumed = WEEKLY.replace("ATTENDEE", "ATTENDEE;PARTSTAT=ACCEPTED");
    let (request, service) = (incoming("REQUEST", &presumed), "noreply@far.test");
    assert!(bob.apply(&request, service, Trust::Author).is_err());
    bob.apply(&request, service, Trust::User).expect("applied");
    assert_eq!(bob.agenda(BOB), "07T09N 14T09N 21T09N 28T09N");
    let cancellation = incoming("CANCEL", WEEKLY);
    assert!(bob.apply(&cancellation, CAROL, Trust::Author).is_err());
    assert!(bob.apply(&cancellation, service, Trust::Author).is_err());
    bob.apply(&cancellation, service, Trust::User)
        .expect("applied");
    assert_eq!(bob.agenda(BOB), "");
}

#[test]
fn only_known_servers_keep_exceptions_that_a_series_leaves_out() {
    for (product, second) in [
        ("-//Google Inc//Google Calendar 70.9054//EN", "15T12N"),
        ("Other", "14T09A"),
    ] {
        let (mut alice, mut bob) = accepted();
        bob.receive(&alice.shift(SECOND, "20300115T120000Z"));
        let update = calendar(
            &format!("METHOD:REQUEST\nPRODID:{product}\n"),
            &format!("{WEEKLY}\nDTSTAMP:20300102T000000Z"),
        );
        bob.apply(
            &Incoming::new(update).expect("a message"),
            ALICE,
            Trust::Author,
        )
        .expect("applied");
        assert_eq!(bob.agenda(BOB), format!("07T09A {second} 21T09A 28T09A"));
    }
}

#[test]
fn an_occurrence_that_the_attendee_deleted_stays_away_until_the_series_moves() {
    let mut bob = Person::new(BOB);
    let series = "DTSTART:20300107T090000Z\nRRULE:FREQ=WEEKLY;COUNT=3";
    from_exchange(&mut bob, "REQUEST", 0, series);
    bob.answer(None, "ACCEPTED");
    bob.exclude(SECOND);
    for (sequence, line, agenda) in [
        (1, "SUMMARY:Review", "07T09A 21T09A"),
        (2, "EXDATE:20300121T090000Z", "07T09A"),
        (3, "SUMMARY:Restored", "07T09N 21T09N"),
        (4, "DURATION:PT2H", "07T09N 14T09N 21T09N"),
    ] {
        from_exchange(&mut bob, "REQUEST", sequence, &format!("{series}\n{line}"));
        assert_eq!(bob.agenda(BOB), agenda, "{line}");
    }
}
