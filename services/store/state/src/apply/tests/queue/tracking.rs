//! The tracking history: cursors, repeated requests and limits.

use super::*;
use crate::model::tracking::{self, Class, HeadRow};
use crate::model::{Range, term_index};

const DAY_MS: u64 = 86_400_000;

fn control() -> Bench {
    let mut bench = Bench::empty(ShardId::CONTROL);
    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 8 }));
    bench
}

/// Two events in 100 bytes.
fn batch() -> Option<TrackingBatch> {
    Some(TrackingBatch {
        events: vec![0; 96].into(),
        count: 2,
        terms: "term".into(),
        latest_ms: 5,
        earliest_ms: 4,
    })
}

fn limits() -> AppendEventsCommand {
    AppendEventsCommand {
        keep_ms: DAY_MS,
        keep_mail_bytes: 100_000,
        keep_refusal_bytes: 1_000,
        ..AppendEventsCommand::default()
    }
}

fn append(bench: &mut Bench, command: AppendEventsCommand) -> HeadRow {
    bench.done(Kind::AppendEvents(command));
    tracking::head(&bench.db, bench.space).unwrap()
}

fn has(bench: &Bench, class: Class, first: u64) -> bool {
    let key = tracking::batch(bench.space, class, first);
    let row = Rows::get(&bench.db, Family::Directory, key);
    row.unwrap().is_some()
}

#[test]
fn a_repeated_request_is_appended_once() {
    let mut bench = control();
    for (writer, number, cursor) in [(7, 1, 2), (8, 1, 4), (7, 1, 4), (7, 2, 6), (7, 1, 6)] {
        let command = AppendEventsCommand {
            writer,
            number,
            mail: batch(),
            ..limits()
        };
        assert_eq!(append(&mut bench, command).cursor, cursor);
    }
}

#[test]
fn refusals_push_out_only_refusals_and_age_pushes_out_all() {
    let mut bench = control();
    let mail = AppendEventsCommand {
        mail: batch(),
        ..limits()
    };
    append(&mut bench, mail);
    for _ in 0..50 {
        let refusals = AppendEventsCommand {
            refusals: batch(),
            ..limits()
        };
        assert!(append(&mut bench, refusals).refusals.bytes <= 1_000);
    }
    assert!(has(&bench, Class::Mail, 1));
    assert!(!has(&bench, Class::Refusals, 81) && has(&bench, Class::Refusals, 83));

    bench.now_ms += DAY_MS + 1;
    let head = append(&mut bench, limits());
    assert_eq!((head.mail.bytes, head.refusals.bytes), (0, 0));
    assert_eq!((head.mail.expired, head.refusals.expired), (2, 102));
    assert!(!has(&bench, Class::Mail, 1) && !has(&bench, Class::Refusals, 101));
}

#[test]
fn rows_are_golden() {
    let mut bench = control();
    let command = AppendEventsCommand {
        writer: 7,
        number: 1,
        mail: batch(),
        ..limits()
    };
    append(&mut bench, command);
    let hex = |key| {
        let row = Rows::get(&bench.db, Family::Directory, key).unwrap();
        data_encoding::HEXLOWER.encode(&row.unwrap())
    };
    assert_eq!(
        hex(tracking::head_key(bench.space)),
        "0108021204086418011a00220b0907000000000000001001"
    );
    assert_eq!(
        hex(tracking::segment(bench.space, Class::Mail, 1)),
        "010880d095ffbc311080d095ffbc311864220e080110021a047465726d20052804"
    );
}

/// Opens a segment with two batches, and closes the one before it.
fn open_segment(bench: &mut Bench, secret: &'static str) {
    bench.now_ms += DAY_MS / 4;
    for terms in ["aaaabbbb", "bbbb"] {
        let mail = batch().map(|batch| TrackingBatch {
            terms: terms.into(),
            ..batch
        });
        append(
            bench,
            AppendEventsCommand {
                mail,
                index_secret: secret.into(),
                ..limits()
            },
        );
    }
}

/// The rows of the index by term, as their keys without the shard, and their values.
fn indexed(bench: &Bench) -> Vec<String> {
    let key = || bench.space.key();
    let range = Range::prefix(key()).from(key().u8(term_index::TERM));
    let range = range.below(key().u8(term_index::HEAD + 1));
    let rows = bench.db.page(Family::Directory, &range, 100).unwrap();
    let hex = |bytes: &[u8]| data_encoding::HEXLOWER.encode(bytes);
    let prefix = key().as_slice().len();
    Vec::from_iter(
        rows.iter()
            .map(|(key, row)| format!("{} {}", hex(&key[prefix..]), hex(row))),
    )
}

#[test]
fn segments_that_open_at_level_13_are_indexed_until_they_expire() {
    const START: &str = "1800 010809120173";
    let mut bench = control();
    open_segment(&mut bench, "");
    open_segment(&mut bench, "");
    assert_eq!(indexed(&bench), [""; 0]);

    bench.done(Kind::RaiseLevel(RaiseLevelCommand { level: 13 }));
    open_segment(&mut bench, "s");
    assert_eq!(indexed(&bench), [START]);
    open_segment(&mut bench, "t");
    let golden = [
        "17002db15c1e0000000000000009 01",
        "1700c24f0d510000000000000009 01",
        START,
    ];
    assert_eq!(indexed(&bench), golden);

    bench.now_ms += DAY_MS + 1;
    assert_eq!(append(&mut bench, limits()).mail.bytes, 0);
    assert_eq!(indexed(&bench), [START]);
    open_segment(&mut bench, "u");
    assert_eq!(indexed(&bench), [START]);
}
