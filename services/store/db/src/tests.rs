use std::cell::RefCell;
use std::collections::HashMap;

use postino_types::ShardId;

use super::*;

fn open(directory: &Path) -> Db {
    Db::open(directory, &DbSettings::default()).unwrap()
}

fn keys(scan: Scan<'_>) -> Vec<Vec<u8>> {
    scan.map(|row| row.unwrap().key.to_vec()).collect()
}

#[test]
fn a_batch_is_read_back_after_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let space = db.space(ShardId::new(2)).unwrap();
    let mut batch = db.batch();
    batch.put(Family::Spool, space.key().u64(1), b"one");
    batch.put(Family::Bodies, space.key().u64(1), b"body");
    db.write(batch).unwrap();
    db.sync_wal().unwrap();
    drop(db);

    let db = open(directory.path());
    let value = db.get(Family::Spool, space.key().u64(1)).unwrap();
    assert_eq!(value.as_deref(), Some(&b"one"[..]));
    assert!(db.contains(Family::Bodies, space.key().u64(1)).unwrap());
    assert!(!db.contains(Family::Spool, space.key().u64(2)).unwrap());
    let many = db
        .multi_get(Family::Spool, &[space.key().u64(2), space.key().u64(1)])
        .unwrap();
    assert_eq!(many[0], None);
    assert_eq!(many[1].as_deref(), Some(&b"one"[..]));
}

#[test]
fn a_scan_keeps_to_its_range_in_both_directions() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let (two, three) = (ShardId::new(2), ShardId::new(3));
    let (two, three) = (db.space(two).unwrap(), db.space(three).unwrap());
    let mut batch = db.batch();
    for index in 1..=3_u64 {
        batch.put(Family::Log, two.key().u64(index), b"");
        batch.put(Family::Log, three.key().u64(index), b"");
    }
    db.write(batch).unwrap();

    let all = |space: Space| KeyRange::prefix(space.key());
    let key = |index: u64| two.key().u64(index).into_vec();
    assert_eq!(
        keys(db.scan(Family::Log, all(two))),
        [key(1), key(2), key(3)]
    );
    let down = all(two).reverse();
    assert_eq!(keys(db.scan(Family::Log, down)), [key(3), key(2), key(1)]);
    let page = all(two).after(key(1));
    assert_eq!(keys(db.scan(Family::Log, page)), [key(2), key(3)]);
    let below = all(two).below(key(3)).reverse();
    assert_eq!(keys(db.scan(Family::Log, below)), [key(2), key(1)]);

    let mut batch = db.batch();
    batch.delete_range(Family::Log, &all(two).from(key(2)));
    db.write(batch).unwrap();
    assert_eq!(keys(db.scan(Family::Log, all(two))), [key(1)]);
    assert_eq!(db.scan(Family::Log, all(three)).count(), 3);
}

#[test]
fn a_snapshot_does_not_see_later_writes() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let space = db.space(ShardId::CONTROL).unwrap();
    let row = space.key().text("example.org");
    let write = |value: &[u8]| {
        let mut batch = db.batch();
        batch.put(Family::Directory, &row, value);
        db.write(batch).unwrap();
    };
    write(b"old");
    let snapshot = db.snapshot();
    write(b"new");
    let seen = |value: Option<bytes::Bytes>| value.unwrap().to_vec();
    assert_eq!(seen(snapshot.get(Family::Directory, &row).unwrap()), b"old");
    let first = snapshot.first(Family::Directory, KeyRange::prefix(space.key()));
    assert_eq!(first.unwrap().unwrap().value.as_ref(), b"old");
    let many = snapshot.multi_get(Family::Directory, &[&row]).unwrap();
    assert_eq!(seen(many.into_iter().next().unwrap()), b"old");
    assert_eq!(seen(db.get(Family::Directory, &row).unwrap()), b"new");
}

#[test]
fn bodies_lie_in_several_column_families_and_are_read_as_one() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let space = db.space(ShardId::new(2)).unwrap();
    let key = |index: u64| space.key().u64(index).u32(0).into_vec();
    let mut batch = db.batch();
    for index in 0..300 {
        batch.put(Family::Bodies, key(index), b"body");
    }
    db.write(batch).unwrap();
    db.flush().unwrap();
    for column in family::BODIES {
        assert!(db.octets_of(column).unwrap() > 0, "{column}");
    }

    let mut all: Vec<_> = (0..300).map(key).collect();
    let bodies = KeyRange::prefix(space.key());
    assert_eq!(keys(db.scan(Family::Bodies, bodies.clone())), all);
    all.reverse();
    let view = db.snapshot();
    let down = view.scan(Family::Bodies, bodies.clone().reverse());
    assert_eq!(keys(down), all);
    let mut batch = db.batch();
    batch.delete_range(Family::Bodies, &bodies.clone().from(key(1)));
    db.write(batch).unwrap();
    assert_eq!(keys(db.scan(Family::Bodies, bodies)), [key(0)]);
}

/// When eight files were enough for a merge, nearly five octets were written for each of the first 5 GiB.
#[test]
fn bodies_are_merged_once_at_most_while_their_files_are_few() {
    const BODY: usize = 100_000;
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let space = db.space(ShardId::new(2)).unwrap();
    let rocks = &db.inner.rocks;
    let mut merged = HashMap::new();
    for number in 0..60 {
        let mut batch = db.batch();
        // All in one column family.
        let key = space.key().u64(0).u32(number);
        batch.put(Family::Bodies, key, noise(BODY));
        db.write(batch).unwrap();
        db.flush().unwrap();
        db.merge_deleted(0).unwrap();
        let all = rocksdb::WaitForCompactOptions::default();
        rocks.wait_for_compact(&all).unwrap();
        let files = rocks.live_files().unwrap();
        assert!(files.len() < 48, "{} files", files.len());
        let several = files.into_iter().filter(|file| file.size > 2 * BODY);
        merged.extend(several.map(|file| (file.name, file.size)));
    }
    let octets: usize = merged.values().sum();
    assert!((BODY..60 * BODY).contains(&octets), "{octets}");
}

#[test]
fn sorted_files_of_bodies_go_where_these_are_looked_for() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let new = db.new_generation(ShardId::new(2)).unwrap();
    let key = |index: u64| new.space().key().u64(index).u32(0);
    let mut files = db.sorted_files("2").unwrap();
    for indexes in [0..200, 200..300] {
        let filled = files.write(Family::Bodies, |file| {
            indexes
                .clone()
                .try_for_each(|index| file.put(key(index), b"body"))
        });
        filled.unwrap();
    }
    files.ingest().unwrap();
    assert!((0..300).all(|index| db.contains(Family::Bodies, key(index)).unwrap()));
}

#[test]
fn the_flush_backlog_is_known_and_empty_at_rest() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let full = db.property(Family::Bodies, crate::family::FULL_TABLES);
    assert_eq!(full.unwrap(), Some(0));
    assert!(!db.has_flush_backlog());
}

#[test]
fn a_larger_write_buffer_gives_larger_tables_of_bodies() {
    let sizes = [16, 64, 256].map(|mib: usize| crate::family::body_table(mib << 20) >> 20);
    assert_eq!(sizes, [7, 7, 28]);
}

#[test]
fn where_bodies_lie_is_golden() {
    let space = Space::new(ShardId::new(3), 1);
    let column = |index: u64| Family::Bodies.column(space.key().u64(index).u32(7).as_slice());
    let found = [0, 15, 16, 127, 128, 258].map(column);
    let golden = [
        "bodies-0", "bodies-0", "bodies-1", "bodies-7", "bodies-0", "bodies-0",
    ];
    assert_eq!(found, golden);
}

#[test]
fn keys_are_golden() {
    let key = Space::new(ShardId::new(3), 1)
        .key()
        .u8(7)
        .u64(258)
        .text("a");
    assert_eq!(
        key.as_slice(),
        b"\0\0\0\x03\0\0\0\x01\x07\0\0\0\0\0\0\x01\x02a\0"
    );
}

/// Changes a byte in the middle of every file of this kind.
fn corrupt(directory: &Path, extension: &str) -> usize {
    let mut files = 0;
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|found| found == extension) {
            let mut bytes = std::fs::read(&path).unwrap();
            // Within the data blocks, which come first.
            bytes[2000] ^= 0x40;
            std::fs::write(&path, bytes).unwrap();
            files += 1;
        }
    }
    files
}

/// Bytes that do not compress. They differ from call to call, and repeat from run to run.
pub(crate) fn noise(length: usize) -> Vec<u8> {
    thread_local! {
        static RANDOM: RefCell<fastrand::Rng> = const { RefCell::new(fastrand::Rng::with_seed(1)) };
    }
    let mut bytes = vec![0; length];
    RANDOM.with_borrow_mut(|random| random.fill(&mut bytes));
    bytes
}

#[test]
fn a_damaged_file_is_reported_and_not_served() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let space = db.space(ShardId::new(2)).unwrap();
    let mut batch = db.batch();
    batch.put(Family::Bodies, space.key().u64(1), noise(10_000));
    db.write(batch).unwrap();
    db.flush().unwrap();
    drop(db);
    assert_eq!(corrupt(directory.path(), "sst"), 1);
    let db = open(directory.path());
    assert_eq!(*db.damage().borrow(), None);
    let refused = db.get(Family::Bodies, space.key().u64(1)).unwrap_err();
    assert!(refused.is_damage(), "{refused}");
    assert_eq!(db.damage().borrow().as_deref(), Some(&*refused.to_string()));
    let mut rows = db.scan(Family::Bodies, KeyRange::prefix(space.key()));
    assert!(rows.advance().is_err());
    assert!(db.view(space.shard()).is_ok());
}

#[test]
fn damage_that_a_merge_finds_is_told_as_damage_by_the_next_write() {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open_still(directory.path()).unwrap();
    let space = db.space(ShardId::new(2)).unwrap();
    let put = |number: u64| {
        let mut batch = db.batch();
        batch.put(Family::Mailbox, space.key().u64(number), noise(10_000));
        db.write(batch)
    };
    // Files whose keys overlap have to be read to be merged.
    for _ in 0..2 {
        put(1).unwrap();
        put(3).unwrap();
        db.flush().unwrap();
    }
    assert_eq!(corrupt(directory.path(), "sst"), 2);
    let all = None::<&[u8]>;
    let family = &db.column(Family::Mailbox.name());
    db.inner.rocks.compact_range_cf(family, all, all);
    let refused = put(2).unwrap_err();
    assert!(refused.is_damage(), "{refused}");
    assert!(db.is_damaged());
    // That ends the process at once, and the next start would know nothing.
    assert_eq!(*db.failure().borrow(), None);
}

/// Only the thread that syncs for all shards, and the sweep, ended the process.
#[test]
fn a_failed_sync_is_told_whoever_asked_for_it() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    db.sync_wal().unwrap();
    assert_eq!(*db.failure().borrow(), None);
    db.fail_syncs();
    let refused = db.sync_wal().unwrap_err();
    assert_eq!(*db.failure().borrow(), Some(refused.to_string()));
}

#[test]
fn a_damaged_record_of_the_log_fails_the_start() {
    let directory = tempfile::tempdir().unwrap();
    let db = open(directory.path());
    let space = db.space(ShardId::new(2)).unwrap();
    for index in 1..=2_u64 {
        let mut batch = db.batch();
        batch.put(Family::Log, space.key().u64(index), noise(10_000));
        db.write(batch).unwrap();
    }
    db.sync_wal().unwrap();
    db.note_sync();
    drop(db);
    assert_eq!(corrupt(directory.path(), "log"), 1);
    let refused = Db::open(directory.path(), &DbSettings::default());
    assert!(refused.unwrap_err().is_damage());
}
