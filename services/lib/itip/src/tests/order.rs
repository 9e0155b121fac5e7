use super::*;

#[test]
fn a_reply_counts_until_a_later_one_or_a_new_time() {
    let (mut alice, mut bob) = accepted();
    let (first, second) = (bob.answer(None, "DECLINED"), bob.answer(None, "TENTATIVE"));
    // This raises SEQUENCE, and Bob is not told.
    alice.replace(CAROL, "dave@far.test");
    assert!(matches!(alice.receive(&second), Some(Effect::Answered(_))));
    assert_eq!(alice.receive(&second), Some(Effect::Repeated));
    assert_eq!(alice.receive(&first), Some(Effect::Outdated));
    alice.replace("PT1H", "PT2H");
    assert_eq!(
        alice.receive(&bob.answer(None, "ACCEPTED")),
        Some(Effect::Outdated)
    );
}

fn random_change(alice: &mut Person, random: &mut fastrand::Rng) -> Vec<Message> {
    let day = 7 * random.u8(1..=4);
    let occurrence = format!("203001{day:02}T090000Z");
    let scope = random.bool().then_some(occurrence.as_str());
    match random.u8(..6) {
        0 => alice.exclude(&occurrence),
        1 => alice.shift(
            &occurrence,
            &format!("203001{day:02}T{}0000Z", random.u8(10..20)),
        ),
        2 => alice.edit(scope, |it| {
            it.set(Property::new("SUMMARY", random.u32(..).to_string()))
        }),
        3 => alice.edit(scope, |it| {
            it.set(Property::new("ATTENDEE", format!("mailto:{CAROL}")))
        }),
        4 => alice.edit(scope, |it| {
            it.set(Property::new("ATTENDEE", format!("mailto:{BOB}")))
        }),
        _ => alice.put(calendar("", WEEKLY)),
    }
}

#[test]
fn any_order_and_repetition_of_updates_gives_the_organisers_calendar() {
    for seed in 0..300 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut alice = Person::new(ALICE);
        let mut sent = alice.put(calendar("", WEEKLY));
        for _ in 0..5 {
            sent.extend(random_change(&mut alice, &mut random));
        }
        if seed % 5 == 0 {
            sent.extend(alice.write(None).expect("deleted"));
        }
        for round in 0..3 {
            let mut bob = Person::new(BOB);
            bob.receive(&sent);
            assert_eq!(
                bob.agenda(BOB),
                alice.agenda(BOB),
                "seed {seed}, round {round}: {:?}",
                outline(&sent)
            );
            sent.push(sent[random.usize(..sent.len())].clone());
            random.shuffle(&mut sent);
        }
    }
}
