//! What the replicated log counts: syncs, commits, and what they took along.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use postino_telemetry::metric::{Buckets, Durations};

use super::error::ProposeError;

/// What the log of this node has done since it started.
#[derive(Debug)]
pub struct Counters {
    /// How long syncs of the write-ahead log took.
    pub syncs: Durations,
    /// From a proposal to its answer, of those that were committed.
    pub commits: Durations,
    synced_writes: AtomicU64,
    entries: AtomicU64,
    bytes: AtomicU64,
    /// Proposals that were not committed, in the order of [`FAILURES`].
    failures: [AtomicU64; FAILURES.len()],
}

/// Why proposals fail, in a word.
const FAILURES: [&str; 6] = [
    "not_leader",
    "overloaded",
    "disk_full",
    "too_large",
    "stopped",
    "unknown",
];

/// [`Counters`] at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CounterSnapshot {
    /// Times the write-ahead log was synced.
    pub syncs: u64,
    /// Microseconds spent in it.
    pub sync_micros: u64,
    /// Appends and votes that those syncs made durable.
    pub synced_writes: u64,
    /// Log entries appended, over all shards.
    pub entries: u64,
    /// Bytes of entries and bodies appended.
    pub bytes: u64,
}

impl Default for Counters {
    fn default() -> Self {
        Self {
            syncs: Durations::new(Buckets::SYNCS),
            commits: Durations::new(Buckets::SYNCS),
            synced_writes: AtomicU64::default(),
            entries: AtomicU64::default(),
            bytes: AtomicU64::default(),
            failures: Default::default(),
        }
    }
}

impl Counters {
    pub(crate) fn synced(&self, writes: usize, took: Duration) {
        self.syncs.observe(took);
        self.synced_writes
            .fetch_add(writes as u64, Ordering::Relaxed);
    }

    pub(crate) fn appended(&self, entries: u64, bytes: u64) {
        self.entries.fetch_add(entries, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// A proposal that was made then has its answer.
    pub(crate) fn proposed<T>(&self, outcome: &Result<T, ProposeError>, began: Instant) {
        let failure = match outcome {
            Ok(_) => return self.commits.since(began),
            Err(ProposeError::NotLeader { .. }) => 0,
            Err(ProposeError::Overloaded) => 1,
            Err(ProposeError::DiskFull) => 2,
            Err(ProposeError::TooLarge { .. }) => 3,
            Err(ProposeError::Stopped) => 4,
            Err(ProposeError::Unknown) => 5,
        };
        self.failures[failure].fetch_add(1, Ordering::Relaxed);
    }

    /// Proposals that were not committed, by why.
    pub fn failures(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        let counts = self.failures.iter();
        FAILURES
            .into_iter()
            .zip(counts.map(|count| count.load(Ordering::Relaxed)))
    }

    /// The numbers as they are now.
    pub fn snapshot(&self) -> CounterSnapshot {
        let sync_micros = self.syncs.total().as_micros();
        CounterSnapshot {
            syncs: self.syncs.count(),
            sync_micros: u64::try_from(sync_micros).unwrap_or(u64::MAX),
            synced_writes: self.synced_writes.load(Ordering::Relaxed),
            entries: self.entries.load(Ordering::Relaxed),
            bytes: self.bytes.load(Ordering::Relaxed),
        }
    }
}
