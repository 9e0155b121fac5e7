//! The last entries of a log, in memory: replication and apply read them right after they are written.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use openraft::EntryPayload;

use super::types::Entry;

const ENTRIES: usize = 64;
const BYTES: usize = 1 << 20;
/// Entries that await their commit may exceed [`BYTES`]: an upload has 2 MiB in flight, and each follower
/// that misses the tail has its bodies read and encoded again. The leaders' upload memory bounds their sum.
const UNCOMMITTED_BYTES: usize = 4 << 20;

/// Consecutive entries that end where the log ends, with their bodies.
#[derive(Default)]
pub(crate) struct Tail {
    cached: Mutex<Cached>,
    /// The index after the last entry that this process has begun to append; 0 before the first.
    end: AtomicU64,
}

#[derive(Default)]
struct Cached {
    entries: VecDeque<Entry>,
    bytes: usize,
    /// Entries before this index were here at the last call of [`Tail::age`].
    aged: u64,
    /// Entries before this index are committed.
    committed: u64,
}

/// Bytes of an entry's commands and bodies.
pub(crate) fn size(entry: &Entry) -> usize {
    let EntryPayload::Normal(batch) = &entry.payload else {
        return 0;
    };
    let commands = batch.commands.iter();
    commands
        .map(|one| one.command.len() + one.body.len() as usize)
        .sum()
}

impl Tail {
    fn cached(&self) -> MutexGuard<'_, Cached> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records an entry before it is written, and so before any replica can have it.
    pub(crate) fn announce(&self, index: u64) {
        self.end.store(index + 1, Ordering::SeqCst);
    }

    /// Whether the last entry that was announced has this index.
    pub(crate) fn ends_at(&self, index: u64) -> bool {
        self.end.load(Ordering::SeqCst) == index + 1
    }

    /// Adds entries that were written to the log.
    pub(crate) fn extend(&self, entries: Vec<Entry>) {
        let mut cached = self.cached();
        for entry in entries {
            if cached.end() != Some(entry.log_id.index) {
                *cached = Cached::default();
            }
            cached.bytes += size(&entry);
            cached.entries.push_back(entry);
        }
        cached.trim();
    }

    /// Records that the entries before `end` are committed.
    pub(crate) fn commit(&self, end: u64) {
        let mut cached = self.cached();
        cached.committed = end;
        cached.trim();
    }

    /// Forgets all entries, before the log is truncated or purged.
    pub(crate) fn clear(&self) {
        *self.cached() = Cached::default();
    }

    /// Forgets the entries that were here at the last call, so that an idle group holds none.
    pub(crate) fn age(&self) {
        let mut cached = self.cached();
        cached.drop_while(|cached, first| first < cached.aged);
        cached.aged = cached.end().unwrap_or(0);
    }

    /// The entries of `range`, if all are here: the first one, and as many more as fit into `bytes`.
    pub(crate) fn read(&self, range: Range<u64>, bytes: usize) -> Option<Vec<Entry>> {
        let cached = self.cached();
        let first = cached.entries.front()?.log_id.index;
        if range.start < first || range.is_empty() || range.end > cached.end()? {
            return None;
        }
        let places = (range.start - first) as usize..(range.end - first) as usize;
        let (mut entries, mut total) = (Vec::with_capacity(places.len()), 0);
        for entry in cached.entries.range(places) {
            total += size(entry);
            if total > bytes && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        Some(entries)
    }
}

impl Cached {
    fn end(&self) -> Option<u64> {
        self.entries.back().map(|entry| entry.log_id.index + 1)
    }

    fn trim(&mut self) {
        self.drop_while(|cached, first| {
            let limit = match first < cached.committed {
                true => BYTES,
                false => UNCOMMITTED_BYTES,
            };
            cached.entries.len() > ENTRIES || cached.bytes > limit
        });
    }

    fn drop_while(&mut self, goes: impl Fn(&Self, u64) -> bool) {
        while let Some(first) = self.entries.front()
            && goes(self, first.log_id.index)
        {
            self.bytes -= size(first);
            self.entries.pop_front();
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::types::{Batch, Body, Command, CommittedLeaderId, LogId};

    /// Entries of term 1, each with a body of `bytes`.
    pub(crate) fn entries(indexes: Range<u64>, bytes: usize) -> Vec<Entry> {
        let entry = |index| Entry {
            log_id: LogId::new(CommittedLeaderId::new(1), index),
            payload: EntryPayload::Normal(Batch {
                time_ms: 0,
                commands: vec![Command {
                    command: bytes::Bytes::new(),
                    body: Body::Inline(vec![0; bytes].into()),
                }],
            }),
        };
        indexes.map(entry).collect()
    }

    #[test]
    fn a_range_is_read_only_if_it_is_all_here() {
        let tail = Tail::default();
        tail.extend(entries(5..8, 10));
        assert_eq!(tail.read(6..8, 100), Some(entries(6..8, 10)));
        assert_eq!(tail.read(5..8, 25), Some(entries(5..7, 10)));
        assert_eq!(tail.read(5..8, 1), Some(entries(5..6, 10)));
        assert_eq!((tail.read(4..6, 100), tail.read(7..9, 100)), (None, None));
        // As after a snapshot.
        tail.extend(entries(20..21, 10));
        assert_eq!(tail.read(7..8, 100), None);
        assert_eq!(tail.read(20..21, 100), Some(entries(20..21, 10)));
    }

    #[test]
    fn entries_go_by_number_size_and_age() {
        let tail = Tail::default();
        tail.extend(entries(0..100, 1));
        assert!(tail.read(35..36, 1).is_none() && tail.read(36..37, 1).is_some());
        tail.extend(entries(100..102, BYTES));
        assert!(tail.read(100..101, 1).is_some());
        tail.commit(101);
        assert!(tail.read(100..101, 1).is_none() && tail.read(101..102, 1).is_some());
        tail.age();
        assert!(tail.read(101..102, 1).is_some());
        tail.age();
        assert!(tail.read(101..102, 1).is_none());
        tail.extend(entries(102..107, BYTES));
        assert!(tail.read(102..103, 1).is_none() && tail.read(103..107, 1).is_some());
    }
}
