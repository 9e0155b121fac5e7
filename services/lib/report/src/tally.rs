//! Counts for outgoing reports, in bounded memory.
//!
//! Domains are spread over buckets. A process saves its totals of a bucket under a key of its own, so
//! saving twice counts nothing twice, and processes never contend.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Kind;

/// The start of every key with counts: `counts/PERIOD/KIND/BUCKET/PROCESS`.
pub const COUNTS_PREFIX: &str = "counts/";
const BUCKETS: u8 = 32;
/// Bytes of a saved bucket. One domain may take half.
const BUCKET_LIMIT: usize = 240 << 10;

/// When counts are saved and reports are due. Times are in Unix seconds.
#[derive(Debug, Clone, Copy)]
pub struct Schedule(u64);

impl Schedule {
    /// Periods of this length. Those of one day start at midnight UTC.
    pub fn new(interval: Duration) -> Self {
        Self(interval.as_secs().max(1))
    }

    /// The pause between two saves, and between two looks for due reports.
    pub fn tick(self) -> Duration {
        (Duration::from_secs(self.0) / 2).min(Duration::from_secs(600))
    }

    /// The last second of a period.
    pub fn end(self, begin: u64) -> u64 {
        begin.saturating_add(self.0 - 1)
    }

    /// Whether a period is over, and every process has had time to save its counts.
    pub fn is_due(self, begin: u64, now: u64) -> bool {
        now > self.end(begin).saturating_add((self.tick() * 3).as_secs())
    }
}

/// The parts of a key with counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountsKey {
    /// The first second of the period.
    pub begin: u64,
    /// The kind of report.
    pub kind: Kind,
    /// The prefix of all processes' keys for this bucket.
    pub bucket: String,
}

impl CountsKey {
    /// `None` if the key has another form.
    pub fn parse(key: &str) -> Option<Self> {
        let mut parts = key.strip_prefix(COUNTS_PREFIX)?.split('/');
        let (begin, name) = (parts.next()?.parse().ok()?, parts.next()?);
        let mut kinds = [Kind::Dmarc, Kind::Tls].into_iter();
        Some(Self {
            begin,
            kind: kinds.find(|kind| kind.as_str() == name)?,
            bucket: format!("{}/", key.rsplit_once('/')?.0),
        })
    }
}

/// The counts of one process, by domain and row.
pub struct Tally<R> {
    kind: Kind,
    schedule: Schedule,
    process: u64,
    buckets: Mutex<BTreeMap<(u64, u8), Bucket<R>>>,
}

struct Bucket<R> {
    /// Each domain's size in bytes, and its rows.
    domains: BTreeMap<String, (usize, BTreeMap<R, u64>)>,
    size: usize,
    added: u64,
    saved: u64,
}

/// A bucket that has changed since it was saved.
pub struct Unsaved {
    /// Where to save it.
    pub key: String,
    /// What to save.
    pub value: Vec<u8>,
    bucket: (u64, u8),
    added: u64,
}

impl<R: Ord + Serialize> Tally<R> {
    /// `process` is a random number.
    pub fn new(kind: Kind, schedule: Schedule, process: u64) -> Self {
        Self {
            kind,
            schedule,
            process,
            buckets: Mutex::default(),
        }
    }

    /// The schedule that it was created with.
    pub fn schedule(&self) -> Schedule {
        self.schedule
    }

    fn buckets(&self) -> MutexGuard<'_, BTreeMap<(u64, u8), Bucket<R>>> {
        self.buckets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts one event. False if its row is new and exceeds a limit.
    pub fn add(&self, now: u64, domain: &str, row: R) -> bool {
        let number = blake3::hash(domain.as_bytes()).as_bytes()[0] % BUCKETS;
        let mut buckets = self.buckets();
        let bucket = buckets.entry((now - now % self.schedule.0, number));
        let bucket = bucket.or_insert_with(|| Bucket {
            domains: BTreeMap::new(),
            size: 0,
            added: 0,
            saved: 0,
        });
        let known = bucket.domains.get_mut(domain);
        let used = known.as_ref().map_or(0, |(size, _)| *size);
        if let Some(count) = known.and_then(|(_, rows)| rows.get_mut(&row)) {
            *count += 1;
        } else {
            let size = encode(&(domain, &row, u64::MAX)).len() + 1;
            if bucket.size + size > BUCKET_LIMIT || used + size > BUCKET_LIMIT / 2 {
                return false;
            }
            let (used, rows) = bucket.domains.entry(domain.to_owned()).or_default();
            rows.insert(row, 1);
            *used += size;
            bucket.size += size;
        }
        bucket.added += 1;
        true
    }

    /// What has to be saved. Afterwards it forgets the periods whose reports are due.
    pub fn unsaved(&self, now: u64) -> Vec<Unsaved> {
        let mut buckets = self.buckets();
        let mut unsaved = Vec::new();
        for (&(begin, number), bucket) in buckets.iter().filter(|(_, b)| b.added > b.saved) {
            let mut all = Vec::new();
            for (domain, (_, rows)) in &bucket.domains {
                all.extend(rows.iter().map(|(row, count)| (domain, row, count)));
            }
            let (kind, process) = (self.kind.as_str(), self.process);
            unsaved.push(Unsaved {
                key: format!("{COUNTS_PREFIX}{begin:012}/{kind}/{number:02}/{process:016x}"),
                value: encode(&all),
                bucket: (begin, number),
                added: bucket.added,
            });
        }
        buckets.retain(|(begin, _), _| !self.schedule.is_due(*begin, now));
        unsaved
    }

    /// Notes that the store has these counts.
    pub fn saved(&self, unsaved: &Unsaved) {
        if let Some(bucket) = self.buckets().get_mut(&unsaved.bucket) {
            bucket.saved = unsaved.added;
        }
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("rows have no maps")
}

/// Adds up saved counts, by domain and row.
pub fn merge<'a, R: Ord + DeserializeOwned>(
    values: impl Iterator<Item = &'a [u8]>,
) -> Result<BTreeMap<String, BTreeMap<R, u64>>, serde_json::Error> {
    let mut domains: BTreeMap<String, BTreeMap<R, u64>> = BTreeMap::new();
    for value in values {
        for (domain, row, count) in serde_json::from_slice::<Vec<(String, R, u64)>>(value)? {
            let sum = domains.entry(domain).or_default().entry(row).or_default();
            *sum = sum.saturating_add(count);
        }
    }
    Ok(domains)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(process: u64) -> Tally<u32> {
        let day = Schedule::new(Duration::from_secs(86_400));
        Tally::new(Kind::Tls, day, process)
    }

    #[test]
    fn processes_add_up_and_only_changes_are_saved() {
        let (one, other) = (tally(1), tally(2));
        one.add(86_401, "a.test", 7);
        other.add(86_402, "a.test", 7);
        one.saved(&one.unsaved(86_403)[0]);
        assert!(one.unsaved(86_403).is_empty());
        one.add(86_404, "a.test", 7);
        let saved = [
            one.unsaved(86_405).remove(0),
            other.unsaved(86_405).remove(0),
        ];
        assert_eq!(saved[0].value, br#"[["a.test",7,2]]"#);
        assert_ne!(saved[0].key, saved[1].key);
        let key = CountsKey::parse(&saved[0].key).expect("a key");
        assert!(key.begin == 86_400 && saved[1].key.starts_with(&key.bucket));
        let merged = merge::<u32>(saved.iter().map(|it| &it.value[..])).expect("valid");
        assert_eq!(merged["a.test"][&7], 3);
    }

    #[test]
    fn one_domain_cannot_fill_a_bucket_and_known_rows_still_count() {
        let tally = tally(1);
        assert!(!(0..10_000).all(|row| tally.add(0, "a.test", row)));
        assert!(tally.add(0, "a.test", 0));
        assert!((0..999).all(|n| tally.add(0, &format!("{n}.test"), 0)));
        assert!(
            tally
                .unsaved(0)
                .iter()
                .all(|it| it.value.len() <= BUCKET_LIMIT)
        );
    }
}
