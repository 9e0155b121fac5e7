use super::*;
use crate::apply::tests::queue::settling::{delivered, lease, settle};
use crate::levels;

/// Message 1 is queued with 100 bytes and two recipients. Also returns the lease's epoch.
fn with_parent(level: u32) -> (Bench, u64) {
    let mut bench = Bench::new();
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
    bench.apply_with_body(accept(1, &[], 2), 100);
    let epoch = lease(&mut bench, "q", 0).lease_epoch;
    (bench, epoch)
}

fn text(text: &'static str) -> BodySource {
    BodySource {
        length: text.len() as u64,
        separate: text.into(),
        ..BodySource::default()
    }
}

/// Settles the first recipient of message 1, and derives messages from 2 on.
fn derive(epoch: u64, sources: Vec<BodySource>) -> Kind {
    let mut command = settle(epoch, 1, &[(0, delivered())]);
    for (number, source) in (2..).zip(sources) {
        let mut child = accept_command(number, &[], 1);
        child.body = Some(source);
        command.letters[0].notifications.push(child);
    }
    Kind::Settle(command)
}

/// All bodies but the parent's.
fn stored(bench: &Bench) -> Vec<Bytes> {
    let range = crate::model::Range::prefix(bench.space.key());
    let rows = Rows::page(&bench.db, Family::Bodies, &range, usize::MAX).unwrap();
    let bodies = rows.into_iter().map(|(_, body)| body);
    bodies.filter(|body| body.len() != 100).collect()
}

#[test]
fn each_bounce_of_a_command_is_deleted_without_the_others() {
    let (mut bench, epoch) = with_parent(levels::SEPARATE_BODIES);
    let splice = |literal, length| Splice {
        literal,
        offset: 0,
        length,
    };
    let spliced = BodySource {
        spooled_queue_id: id(1).to_string(),
        splices: vec![splice(1, 50), splice(3, 0)],
        ..text("edit")
    };
    let command = derive(epoch, vec![text("one"), text("two"), text("one"), spliced]);
    // A repetition stores nothing.
    bench.done(command.clone());
    bench.done(command);
    assert_eq!(stored(&bench), ["one", "two", "one", "edit"]);
    let steps: [(u64, &[&str]); 4] = [
        (3, &["one", "one", "edit"]),
        (2, &["one", "edit"]),
        (5, &["one"]),
        (4, &[]),
    ];
    for (number, left) in steps {
        bench.done(Kind::Settle(settle(epoch, number, &[(0, delivered())])));
        assert_eq!(stored(&bench), left);
    }
}

#[test]
fn a_refused_command_stores_no_separate_body() {
    let (mut bench, epoch) = with_parent(levels::SEPARATE_BODIES);
    let too_long = BodySource {
        length: 4,
        ..text("two")
    };
    bench.refused(derive(epoch, vec![text("one"), too_long]));
    assert!(stored(&bench).is_empty());

    let (mut bench, epoch) = with_parent(levels::SEPARATE_BODIES - 1);
    bench.refused(derive(epoch, vec![text("one")]));
    assert!(stored(&bench).is_empty());
}

#[test]
fn a_body_that_its_batch_also_deletes_is_gone() {
    let (mut bench, epoch) = with_parent(levels::SEPARATE_BODIES);
    let done = Kind::Settle(settle(epoch, 2, &[(0, delivered())]));
    let both = derive(epoch, vec![text("one"), text("two")]);
    let entry = bench.entry(vec![(both, 0), (done, 0)]);
    bench.apply_entries(vec![entry]);
    assert_eq!(stored(&bench), ["two"]);
}
