//! What an account remembers of its imports.

use super::*;
use crate::levels::IMPORTED_KEYS;
use crate::model::{RowType, imported};

fn change(folder: u64, remember: &[u8], forget: &[u8]) -> Kind {
    let key = |byte: &u8| Bytes::from(vec![*byte; imported::KEY_LENGTH]);
    Kind::RememberImported(RememberImportedCommand {
        account: 1,
        folder,
        remember: remember.iter().map(key).collect(),
        forget: forget.iter().map(key).collect(),
    })
}

/// The first byte of each key after `after`, and the folder's generation.
fn listed(bench: &Bench, folder: u64, after: &[u8]) -> (Vec<u8>, u64) {
    let keys = imported::page(&bench.db, bench.space, 1, folder, after, 2).unwrap();
    let row = imported::find_folder(&bench.db, bench.space, 1, folder).unwrap();
    (keys.iter().map(|key| key[0]).collect(), row.generation)
}

#[test]
fn keys_are_remembered_and_forgotten_by_folder() {
    let mut bench = Bench::new();
    let raise = |level| Kind::RaiseLevel(RaiseLevelCommand { level });
    bench.done(raise(IMPORTED_KEYS - 1));
    let refusal = bench.refused(change(7, &[1], &[]));
    assert_eq!(refusal, RefusalKind::FailedPrecondition);
    bench.done(raise(IMPORTED_KEYS));
    bench.done(change(7, &[3, 0, 2], &[]));
    bench.done(change(8, &[2], &[]));
    assert_eq!(listed(&bench, 7, &[]), (vec![0, 2], 0));
    assert_eq!(listed(&bench, 7, &[2; imported::KEY_LENGTH]), (vec![3], 0));
    bench.done(change(7, &[], &[2, 9]));
    assert_eq!(listed(&bench, 7, &[]), (vec![0, 3], 1));
    assert_eq!(listed(&bench, 8, &[]), (vec![2], 0));
}

#[test]
fn keys_move_only_to_a_shard_that_keeps_them() {
    let bench = Bench::new();
    let mut ranges = RowType::of_catalog(bench.space, 1);
    let (_, range) = ranges.find(|it| it.0 == RowType::Imported).unwrap();
    let import = Kind::ImportRows(ImportRowsCommand {
        family: "mailbox".into(),
        rows: vec![ImportedRow {
            key: range.start[8..].to_vec().into(),
            value: Bytes::new(),
        }],
        ..ImportRowsCommand::default()
    });
    assert_eq!(needed_level(&import), IMPORTED_KEYS);
}
