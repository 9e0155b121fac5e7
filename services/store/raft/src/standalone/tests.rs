//! Entries go from a replica's log into a database without a group.

use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use postino_store_db::{DbSettings, ShareId};

use super::*;
use crate::excerpt::{ExcerptEnd, ExcerptReader, Mark, mark_at};
use crate::machine::CommittedEntry;
use crate::types::{Batch, Command, CommittedLeaderId, LogId};

const SHARD: ShardId = ShardId::new(2);

struct Target {
    db: Db,
    halts: AtomicBool,
}

impl Machine for Target {
    fn apply(
        &self,
        _: ShardId,
        _: Vec<CommittedEntry>,
        progress: Progress,
    ) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
        if self.halts.load(Ordering::Relaxed) {
            return Err(ApplyHalt::new("a crash"));
        }
        let mut batch = self.db.batch();
        progress.put(&mut batch);
        self.db.write(batch)?;
        Ok(Vec::new())
    }
}

fn open() -> (Db, tempfile::TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
    (db, directory)
}

/// Entries 1 to 4 of term 3, of which 2 and 3 share their body. The last one is not applied.
fn fill(db: &Db) {
    let shared = Body::Shared(ShareId::random(), vec![7; 1000].into());
    let own = |text: &'static str| Body::Inline(text.into());
    let mut batch = db.batch();
    for (index, body) in (1..).zip([own("first"), shared.clone(), shared, own("tail")]) {
        let command = Bytes::from_static(b"command");
        let entry = Entry {
            log_id: LogId::new(CommittedLeaderId::new(3), index),
            payload: EntryPayload::Normal(Batch {
                time_ms: 100 + index,
                commands: vec![Command { command, body }],
            }),
        };
        rows::put_entry(&mut batch, db.space(SHARD).unwrap(), &entry).unwrap();
    }
    db.write(batch).unwrap();
    set_position(db, SHARD, Place { term: 3, index: 3 }).unwrap();
}

fn body(db: &Db, index: u64) -> Option<Bytes> {
    let (view, space) = db.view(SHARD).unwrap();
    Bodies::of(space).get(&view, BodyId::new(index, 0)).unwrap()
}

#[test]
fn an_excerpt_ends_at_the_applied_index_its_size_or_a_missing_body() {
    let (db, _directory) = open();
    fill(&db);
    let read = |after, max| {
        let excerpt = ExcerptReader::new(db.clone()).committed(SHARD, after, max);
        excerpt.unwrap().map(|it| (it.entries.len(), it.end))
    };
    assert_eq!(read(0, usize::MAX), Some((3, ExcerptEnd::Complete)));
    assert_eq!(read(1, 1), Some((1, ExcerptEnd::Full)));
    assert_eq!(read(3, 1), Some((0, ExcerptEnd::Complete)));
    assert_eq!(read(4, 1), None);
    let tail = ExcerptReader::new(db.clone()).tail(SHARD, 1);
    let tail = tail.unwrap().unwrap();
    assert_eq!(Some(tail.before), mark_at(&db, SHARD, 3).unwrap());
    assert_eq!(Mark::of(&tail.entries[0]).stamp_ms, 104);

    let (space, mut batch) = (db.space(SHARD).unwrap(), db.batch());
    Bodies::of(space).delete(&mut batch, BodyId::new(3, 0));
    batch.delete(Family::Log, rows::log_key(space, 1));
    db.write(batch).unwrap();
    assert_eq!(read(2, usize::MAX), Some((0, ExcerptEnd::BodyGone)));
    assert_eq!(read(0, usize::MAX), None);
}

#[test]
fn entries_are_applied_once_with_their_bodies_also_after_a_crash() {
    let ((source, _one), (db, _other)) = (open(), open());
    fill(&source);
    let excerpt = ExcerptReader::new(source.clone()).committed(SHARD, 0, usize::MAX);
    let excerpt = excerpt.unwrap().unwrap();
    assert!((1000..2000).contains(&excerpt.bytes));
    let target = Target {
        db: db.clone(),
        halts: AtomicBool::new(false),
    };
    let apply = |entries: &[proto::Entry]| apply_entries(&db, SHARD, &target, entries.to_vec());
    assert!(apply(&excerpt.entries[1..]).is_err());
    apply(&excerpt.entries[..1]).unwrap();

    target.halts.store(true, Ordering::Relaxed);
    assert!(apply(&excerpt.entries).is_err());
    discard_unapplied(&db, SHARD).unwrap();
    assert!(body(&db, 1).is_some() && body(&db, 2).is_none());

    target.halts.store(false, Ordering::Relaxed);
    apply(&excerpt.entries).unwrap();
    assert_eq!(position(&db, SHARD).unwrap(), Place { term: 3, index: 3 });
    for index in 1..=3 {
        assert_eq!(body(&db, index), body(&source, index));
    }
    let (view, space) = db.view(SHARD).unwrap();
    let share = Bodies::of(space).share_id(&view, BodyId::new(3, 0), 1000);
    assert!(share.unwrap().is_some());
}
