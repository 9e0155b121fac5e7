use super::*;
use crate::apply::tests::queue::settling::{delivered, lease, settle};
use crate::model::spool::{self, LetterRow};

/// Settles one recipient of message 1, and derives message `number` with 30 bytes of its own.
fn derive(epoch: u64, recipient: u32, number: u64, splices: &[(u64, u64, u64)]) -> Kind {
    let splice = |&(literal, offset, length): &(u64, u64, u64)| Splice {
        literal,
        offset,
        length,
    };
    let mut child = accept_command(number, &[], 1);
    child.body = Some(BodySource {
        length: 30,
        spooled_queue_id: id(1).to_string(),
        splices: splices.iter().map(splice).collect(),
        ..BodySource::default()
    });
    let mut command = settle(epoch, 1, &[(recipient, delivered())]);
    command.letters[0].notifications.push(child);
    Kind::Settle(command)
}

/// Message 1 is queued with 100 bytes and two recipients. Also returns the lease's epoch.
fn with_parent() -> (Bench, u64) {
    let mut bench = Bench::new();
    let level = crate::levels::SPLICES;
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level }));
    bench.apply_with_body(accept(1, &[], 2), 100);
    let epoch = lease(&mut bench, "q", 0).lease_epoch;
    (bench, epoch)
}

#[test]
fn spliced_bodies_outlive_their_parent_and_are_freed_with_the_last() {
    for (first, second) in [(2, 3), (3, 2)] {
        let (mut bench, epoch) = with_parent();
        let splices = [(10, 0, 40), (15, 50, 50), (5, 0, 0)];
        bench.apply_with_body(derive(epoch, 0, 2, &splices), 30);
        // A repetition takes nothing.
        bench.apply_with_body(derive(epoch, 0, 2, &splices), 30);
        bench.apply_with_body(derive(epoch, 1, 3, &[(30, 0, 100)]), 30);
        let row = |number: u64| -> Option<LetterRow> {
            let key = spool::letter(bench.space, &id(number));
            bench.db.row(Family::Spool, key).unwrap()
        };
        assert!(row(1).is_none());
        let body = row(2).unwrap().body;
        let ranges: Vec<_> = body.iter().map(|it| (it.offset, it.length)).collect();
        assert_eq!(ranges, [(0, 10), (0, 40), (10, 15), (50, 50), (25, 5)]);
        assert_eq!(bench.gone(), 30);
        for (number, gone) in [(first, 60), (second, 190)] {
            bench.done(Kind::Settle(settle(epoch, number, &[(0, delivered())])));
            assert_eq!(bench.gone(), gone);
        }
    }
}

#[test]
fn invalid_splices_are_refused_and_take_nothing() {
    let (mut bench, epoch) = with_parent();
    let invalid: [&[(u64, u64, u64)]; 6] = [
        &[(0, 0, 100), (30, 0, 0)],
        &[(30, 1, 100)],
        &[(30, u64::MAX, 2)],
        &[(29, 0, 100)],
        &[(u64::MAX, 0, 1), (31, 0, 0)],
        &[(30, 0, 60), (0, 50, 50)],
    ];
    for splices in invalid {
        let answer = bench.apply_with_body(derive(epoch, 0, 2, splices), 30);
        assert!(matches!(answer, Answer::Refused(_)), "{splices:?}");
    }
    let both = [(0, delivered()), (1, delivered())];
    bench.done(Kind::Settle(settle(epoch, 1, &both)));
    assert_eq!(bench.gone(), 6 * 30 + 100);
}

#[test]
fn splices_need_their_level_and_keep_their_encoding() {
    let kind = derive(1, 0, 2, &[(30, 2, 3)]);
    assert_eq!(needed_level(&kind), crate::levels::SPLICES);
    let source = BodySource {
        splices: vec![Splice {
            literal: 1,
            offset: 2,
            length: 3,
        }],
        ..BodySource::default()
    };
    assert_eq!(source.encode_to_vec(), [0x82, 0x2d, 6, 8, 1, 16, 2, 24, 3]);
}
