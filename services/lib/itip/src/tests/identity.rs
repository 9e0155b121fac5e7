//! New addresses and new organisers.

use std::collections::BTreeMap;

use super::*;
use crate::identity::{hand_over, is_upcoming, readdress};

fn moves(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let owned = |(old, new): &(&str, &str)| ((*old).to_owned(), (*new).to_owned());
    pairs.iter().map(owned).collect()
}

#[test]
fn addresses_are_replaced_at_once_and_without_duplicates() {
    let mut swapped = calendar("", WEEKLY);
    readdress(&mut swapped, &moves(&[(ALICE, BOB), (BOB, ALICE)]));
    let expected = "ORGANIZER:mailto:bob@example.org\nATTENDEE:mailto:alice@example.org\n";
    assert!(text(&swapped).contains(expected), "{swapped}");

    let mut merged = calendar("", WEEKLY);
    readdress(&mut merged, &moves(&[(BOB, CAROL)]));
    assert_eq!(text(&merged).matches("ATTENDEE").count(), 1);
}

#[test]
fn a_successor_keeps_the_answers_and_gets_no_alarm_of_the_leaver() {
    let (mut alice, mut bob) = accepted();
    alice.replace("END:VEVENT", ALARM);
    let mut dave = Person::new("dave@example.org");
    let copy = hand_over(&alice.copy(), &alice.own, (&dave.own, "Dave"), None);
    assert!(!text(&copy).contains("VALARM") && !text(&copy).contains(ALICE));
    assert!(is_upcoming(&copy, NOW) && !is_upcoming(&copy, NOW + 60 * 86_400));
    (dave.copy, dave.ledger) = (Some(copy), alice.ledger.clone());
    let update = dave.replace("SUMMARY:Plan", "SUMMARY:Review");
    assert_eq!(outline(&update), ["REQUEST 1 to bob carol"]);

    // The message alone does not change the organiser.
    let refused = bob.apply(&by_mail(&update[0]), "dave@example.org", Trust::User);
    assert!(matches!(refused, Err(Error::Unauthorized(_))));
    let copy = bob.copy.as_mut().expect("a copy");
    readdress(copy, &moves(&[(ALICE, "dave@example.org")]));
    bob.receive(&update);
    agree(&dave, &bob, "07T09A 14T09A 21T09A 28T09A");
    dave.receive(&bob.answer(None, "DECLINED"));
    agree(&dave, &bob, "07T09D 14T09D 21T09D 28T09D");
}
