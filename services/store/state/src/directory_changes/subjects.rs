//! Subjects: hashed names of directory rows.
//!
//! An answer lists the subjects of the rows that it has read, absent ones too. Apply logs the subjects of
//! the rows that it writes. So an answer holds until one of its subjects is logged.
//!
//! A client may get an answer from one store and the changes from another. The subjects of a row must
//! therefore stay the same in all releases. A tag may be added together with the feature level of its rows.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use postino_proto::store::v1::{ChangedSubject, ChangedSubjects};
use postino_store_db::{DbError, Family, Key, Space};

use crate::model::account_status::STATUS;
use crate::model::aliases::{BACKFILL, TARGET};
use crate::model::directory::{ACCOUNT, ADDRESS, DOMAIN};
use crate::model::domain_limits::{LIMITS, USAGE};
use crate::model::grants::GRANT;
use crate::model::groups::{GROUP, MEMBERSHIP};
use crate::model::names::{PROFILE, RENAME};
use crate::model::organisations::{BY_NAME, MEMBER};
use crate::model::records::RECORD;
use crate::model::rules::RULES;
use crate::model::share_links::{BY_AUDIENCE, SHARE_LINK};
use crate::model::targets::GONE;
use crate::model::{Range, Rows, Visitor};

/// The most changes that the log keeps, and so that a response reports.
const LOG_LENGTH: usize = 1 << 14;

/// The subjects of a key.
struct Subjects {
    /// For a read of this row.
    row: Option<u64>,
    /// For a read of rows that start with this many of the key's bytes.
    prefix: Option<(u64, usize)>,
    /// For any other read of rows with this tag.
    table: u64,
}

fn hash(scope: u8, tag: u8, name: &[u8]) -> u64 {
    let hash = blake3::Hasher::new()
        .update(&[scope, tag])
        .update(name)
        .finalize();
    u64::from_be_bytes(*hash.as_bytes().first_chunk().expect("a hash has 32 bytes"))
}

/// `key` has no shard and generation. `None` for a tag that no cached answer reads.
fn of_key(key: &[u8]) -> Option<Subjects> {
    let (&tag, rest) = key.split_first()?;
    let text = rest
        .iter()
        .position(|byte| *byte == 0)
        .map(|end| &rest[..=end]);
    let (class, name) = match tag {
        // All settings of a domain are one subject, and so is all about an account or a group.
        DOMAIN | LIMITS | USAGE | MEMBER | RENAME | RULES => (DOMAIN, text),
        ACCOUNT | PROFILE | STATUS | GRANT | GROUP | MEMBERSHIP | SHARE_LINK | BY_AUDIENCE => {
            (ACCOUNT, rest.get(..8))
        }
        ADDRESS | TARGET | BY_NAME => (tag, text),
        // Gone targets are read only for deferred aliases, which need feature level 14.
        RECORD | BACKFILL | GONE => (tag, None),
        _ => return None,
    };
    let prefix = name.map(|name| (hash(b'p', class, name), 1 + name.len()));
    let row = match tag {
        ADDRESS | RECORD | BACKFILL | GONE => Some(hash(b'r', tag, rest)),
        _ => prefix.map(|(subject, _)| subject),
    };
    let table = hash(b't', tag, &[]);
    Some(Subjects { row, prefix, table })
}

/// The subjects that a write of this key changes.
pub(super) fn of_write(key: &[u8]) -> impl Iterator<Item = u64> + use<> {
    let all = of_key(key).map(|it| {
        [
            it.row,
            it.prefix.map(|(subject, _)| subject),
            Some(it.table),
        ]
    });
    all.into_iter().flatten().flatten()
}

/// Rows that note the subjects of all reads.
pub struct Recorder<'a, R> {
    rows: &'a R,
    space: Space,
    /// `None` after a read that has no subject.
    subjects: RefCell<Option<Vec<u64>>>,
}

impl<'a, R> Recorder<'a, R> {
    /// Reads `rows`, of shard 0.
    pub fn new(rows: &'a R, space: Space) -> Self {
        let subjects = RefCell::new(Some(Vec::new()));
        Self {
            rows,
            space,
            subjects,
        }
    }

    /// The subjects of all reads. Empty if any read has none: the client then uses the slot.
    pub fn into_subjects(self) -> Vec<u64> {
        let mut subjects = self.subjects.into_inner().unwrap_or_default();
        subjects.sort_unstable();
        subjects.dedup();
        subjects
    }

    fn tail<'k>(&self, family: Family, key: &'k [u8]) -> Option<&'k [u8]> {
        let tail = key.strip_prefix(self.space.key().as_slice());
        tail.filter(|_| family == Family::Directory)
    }

    fn of_range(&self, family: Family, range: &Range) -> Option<u64> {
        let start = self.tail(family, &range.start)?;
        let subjects = of_key(start)?;
        let contains = |length: usize| {
            range.end <= Range::prefix(self.space.key().bytes(&start[..length])).end
        };
        let mut candidates = subjects.prefix.into_iter().chain([(subjects.table, 1)]);
        let (subject, _) = candidates.find(|(_, length)| contains(*length))?;
        Some(subject)
    }

    fn note(&self, subject: Option<u64>) {
        let mut subjects = self.subjects.borrow_mut();
        match (subjects.as_mut(), subject) {
            (Some(all), Some(subject)) => all.push(subject),
            _ => *subjects = None,
        }
    }
}

impl<R: Rows> Rows for Recorder<'_, R> {
    fn get(&self, family: Family, key: Key) -> Result<Option<Bytes>, DbError> {
        let subjects = self.tail(family, key.as_slice()).and_then(of_key);
        self.note(subjects.and_then(|it| it.row));
        self.rows.get(family, key)
    }

    fn visit(&self, family: Family, range: &Range, each: &mut Visitor<'_>) -> Result<(), DbError> {
        if !range.is_empty() {
            self.note(self.of_range(family, range));
        }
        self.rows.visit(family, range, each)
    }
}

/// The latest changes of subjects.
pub(super) struct Log {
    /// The log has all changes after this log index.
    floor: u64,
    /// Log index and subject, the oldest first.
    changes: VecDeque<(u64, u64)>,
}

impl Log {
    pub(super) fn after(floor: u64) -> Self {
        let changes = VecDeque::new();
        Self { floor, changes }
    }

    pub(super) fn push(&mut self, index: u64, mut subjects: Vec<u64>) {
        // The entries are applied again, after their write has failed.
        if self.changes.back().is_some_and(|(last, _)| *last > index) {
            self.floor = self
                .changes
                .drain(..)
                .fold(self.floor, |floor, (at, _)| floor.max(at));
        }
        subjects.sort_unstable();
        subjects.dedup();
        for subject in subjects {
            if self.changes.len() == LOG_LENGTH
                && let Some((dropped, _)) = self.changes.pop_front()
            {
                self.floor = self.floor.max(dropped);
            }
            self.changes.push_back((index, subject));
        }
    }

    /// The last change of each subject after `since`, up to `applied`. `None` if the log lacks some.
    pub(super) fn between(&self, since: u64, applied: u64) -> Option<ChangedSubjects> {
        if since < self.floor {
            return None;
        }
        let first = self.changes.partition_point(|(index, _)| *index <= since);
        let mut last = BTreeMap::new();
        for &(index, subject) in self.changes.range(first..).filter(|it| it.0 <= applied) {
            last.insert(subject, index);
        }
        let changed = |(subject, version)| ChangedSubject { subject, version };
        let subjects = last.into_iter().map(changed).collect();
        Some(ChangedSubjects { subjects })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_subjects_of_a_row_are_golden() {
        let named =
            |name: &[u8]| u64::from_be_bytes(*blake3::hash(name).as_bytes().first_chunk().unwrap());
        let check = |tag: u8, rest: &[u8], row: &[u8], prefix: Option<&[u8]>| {
            let found: Vec<u64> = of_write(&[&[tag][..], rest].concat()).collect();
            let table = [b't', tag];
            let names = [Some(row), prefix, Some(&table[..])].into_iter().flatten();
            assert_eq!(found, names.map(named).collect::<Vec<_>>(), "{tag}");
        };
        for tag in [1, 81, 144, 145, 146, 148] {
            check(tag, b"a\0", b"p\x01a\0", Some(b"p\x01a\0"));
        }
        for tag in [3, 80, 88, 90, 113, 114, 200, 230] {
            check(
                tag,
                b"12345678more",
                b"p\x0312345678",
                Some(b"p\x0312345678"),
            );
        }
        check(2, b"a\0info\0", b"r\x02a\0info\0", Some(b"p\x02a\0"));
        check(147, b"x\0a\0", b"p\x93x\0", Some(b"p\x93x\0"));
        check(202, b"x@a\0a\0y\0", b"p\xcax@a\0", Some(b"p\xcax@a\0"));
        check(11, b"\0\0\0\x01a", b"r\x0b\0\0\0\x01a", None);
        check(141, b"\0a\0x\0", b"r\x8d\0a\0x\0", None);
        check(203, b"", b"r\xcb", None);
        assert_eq!(of_write(b"\x0aaudit").count(), 0);
    }

    #[test]
    fn a_log_that_has_dropped_a_change_reports_nothing() {
        let mut log = Log::after(4);
        let count =
            |log: &Log, since, applied| log.between(since, applied).map(|it| it.subjects.len());
        log.push(5, vec![1, 2, 1]);
        log.push(7, vec![2, 3]);
        assert_eq!(count(&log, 3, 7), None);
        assert_eq!(count(&log, 4, 7), Some(3));
        // The reader's snapshot is older than the log, and `since` is from within a batch.
        assert_eq!(count(&log, 4, 5), Some(2));
        assert_eq!(count(&log, 6, 7), Some(2));
        log.push(8, (10..).take(LOG_LENGTH - 3).collect());
        assert_eq!(count(&log, 4, 8), None);
        assert_eq!(count(&log, 5, 8), Some(LOG_LENGTH - 1));
        log.push(9, (10..).take(LOG_LENGTH + 1).collect());
        assert_eq!(count(&log, 8, 9), None);
        log.push(8, vec![1]);
        assert_eq!(count(&log, 7, 8), None);
    }
}
