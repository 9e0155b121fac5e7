//! The answers that a new series takes from the one that it continues.

use super::*;
use crate::continuation::inherit;

/// Bob's agenda in a series that claims his acceptance.
fn continued(bob: &mut Person, start: &str, count: u32) -> String {
    let lines = WEEKLY
        .replace("0107T10", start)
        .replace("COUNT=4", &format!("COUNT={count}"))
        .replace("ATTENDEE", "ATTENDEE;PARTSTAT=ACCEPTED");
    let (message, mut new) = (incoming("REQUEST", &lines), Person::new(BOB));
    new.apply(&message, ALICE, Trust::Author).expect("applied");
    let earlier = bob.copy();
    new.copy = Some(inherit(
        &bob.own,
        &message,
        (&earlier, &mut bob.ledger),
        &new.copy(),
    ));
    new.agenda(BOB)
}

#[test]
fn only_the_attendees_own_answers_are_inherited_and_only_once() {
    let (mut alice, mut bob) = accepted();
    assert_eq!(continued(&mut bob, "0114T10", 3), "14T09N 21T09N 28T09N");
    alice.receive(&bob.answer(Some("20300121T090000Z"), "DECLINED"));
    bob.receive(&alice.replace("COUNT=4", "COUNT=1"));
    for (start, count, expected) in [
        ("0114T11", 2, "14T10N 21T10N"),
        ("0115T10", 2, "15T09N 22T09N"),
        ("0128T10", 2, "28T09N 04T09N"),
    ] {
        assert_eq!(continued(&mut bob.clone(), start, count), expected);
    }
    assert_eq!(continued(&mut bob, "0114T10", 3), "14T09A 21T09D 28T09A");
    assert_eq!(continued(&mut bob, "0114T10", 3), "14T09N 21T09N 28T09N");
}

#[test]
fn an_unanswered_series_gives_no_answer() {
    let (mut alice, mut bob) = (Person::new(ALICE), Person::new(BOB));
    bob.receive(&alice.put(calendar("", WEEKLY)));
    bob.receive(&alice.replace("COUNT=4", "COUNT=1"));
    bob.answer(None, "ACCEPTED");
    assert_eq!(continued(&mut bob, "0114T10", 2), "14T09N 21T09N");
}
