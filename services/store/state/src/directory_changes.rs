//! What has changed in the directory on this replica, by subject and by slot (`postino_proto::directory`).
//!
//! The table has a bounded size and is not stored. A client whose version is older than the table is told
//! that everything has changed.

mod subjects;

use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use postino_proto::directory::{OLDEST, RULES, SENDERS, SLOTS, slot};
use postino_proto::store::v1::{ChangedSubjects, DomainUsage, GroupEntry, RecordKind};
use postino_store_db::{Db, DbError, Family, Space};

use crate::model::directory::{ACCOUNT, ADDRESS, AccountRow, DOMAIN, DomainRow};
use crate::model::domain_limits::{LIMITS, USAGE};
use crate::model::grants::GRANT;
use crate::model::groups::GROUP;
use crate::model::records::RECORD;
use crate::model::share_links::SHARE_LINK;
use crate::model::{Rows, decode, organisations, rules};
pub use subjects::Recorder;

/// The changes that this process has applied to shard 0.
#[derive(Default)]
pub struct DirectoryChanges(Mutex<Option<Table>>);

struct Table {
    space: Space,
    /// The table has all changes after this log index.
    floor: u64,
    /// The log index of each slot's last change, and the highest of them.
    slots: Vec<u64>,
    latest: u64,
    subjects: subjects::Log,
}

impl DirectoryChanges {
    fn lock(&self) -> MutexGuard<'_, Option<Table>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The slots that have changed after the log index `since`; `None` if any may have. The caller has
    /// read `space` at the index `applied`.
    pub fn since(&self, space: Space, applied: u64, since: u64) -> Option<Vec<u32>> {
        let table = self.lock();
        match table.as_ref().filter(|table| table.space == space) {
            _ if since == applied => Some(Vec::new()),
            Some(table) if since < table.floor => None,
            Some(table) if since >= table.latest => Some(Vec::new()),
            Some(table) => {
                let changed = (0..).zip(&table.slots).filter(|(_, at)| **at > since);
                Some(changed.map(|(slot, _)| slot).collect())
            }
            None => None,
        }
    }

    /// The same for subjects.
    pub fn subjects_since(
        &self,
        space: Space,
        applied: u64,
        since: u64,
    ) -> Option<ChangedSubjects> {
        if since == applied {
            return Some(ChangedSubjects::default());
        }
        let table = self.lock();
        let table = table.as_ref().filter(|table| table.space == space)?;
        table.subjects.between(since, applied)
    }

    /// The rows are replaced by other means than apply.
    pub(crate) fn forget(&self) {
        *self.lock() = None;
    }

    /// Notes the directory rows that these entries are about to write to `db`.
    pub(crate) fn note<'a>(
        &self,
        db: &Db,
        space: Space,
        entries: RangeInclusive<u64>,
        writes: impl Iterator<Item = (&'a [u8], Option<&'a Bytes>)>,
    ) -> Result<(), DbError> {
        let (mut changed, mut all_changed) = (Vec::new(), false);
        let skip = space.key().as_slice().len();
        let scripts = crate::model::records::name(RecordKind::Sieve.into(), "");
        let splits = crate::model::split::record_key("");
        let splits = crate::model::records::name(RecordKind::Cluster.into(), &splits);
        let sending = crate::model::domain_sending::record_key("");
        let sending = crate::model::records::name(RecordKind::Cluster.into(), &sending);
        let deferred = crate::model::deferred_aliases::PREFIX;
        let deferred = crate::model::records::name(RecordKind::Cluster.into(), deferred);
        let (mut has_principals, mut written) = (false, Vec::new());
        for (key, value) in writes {
            has_principals |= matches!(key.get(skip), Some(&(ACCOUNT | GROUP)));
            match &key[skip..] {
                // Each new address rewrites its domain's row, which changes no answer.
                tail @ [DOMAIN, ..] => {
                    let old = db.row::<DomainRow>(Family::Directory, space.key().bytes(tail))?;
                    let new = value.cloned().map(decode::<DomainRow>).transpose()?;
                    if old.map(|row| row.alias_of) == new.map(|row| row.alias_of) {
                        continue;
                    }
                    all_changed = true;
                }
                [LIMITS, ..] => all_changed = true,
                tail @ [USAGE, ..] => {
                    let old = db.row::<DomainUsage>(Family::Directory, space.key().bytes(tail))?;
                    let new = value.cloned().map(decode::<DomainUsage>).transpose()?;
                    if old.map(|row| row.full) == new.map(|row| row.full) {
                        continue;
                    }
                    all_changed = true;
                }
                [ADDRESS, name @ ..] => {
                    changed.extend(name.split(|byte| *byte == 0).nth(1).map(slot));
                    changed.push(SENDERS);
                }
                [organisations::MEMBER, ..] => all_changed = true,
                [rules::RULES, ..] => changed.push(RULES),
                [GRANT, id @ ..] => changed.push(slot(id)),
                [SHARE_LINK, ..] => changed.push(SENDERS),
                [ACCOUNT, id @ ..] => {
                    let new = value.cloned().map(decode::<AccountRow>).transpose()?;
                    changed.extend(new.map(|row| slot(row.local_part.as_bytes())));
                    changed.extend([OLDEST, SENDERS, slot(id)]);
                }
                // Each change of its members rewrites a group's row.
                [GROUP, id @ ..] => {
                    let new = value.cloned().map(decode::<GroupEntry>).transpose()?;
                    changed.extend(new.map(|row| slot(row.local_part.as_bytes())));
                    changed.extend([SENDERS, slot(id)]);
                }
                // A domain's scripts also say whether its accounts may forward to outside addresses.
                [RECORD, name @ ..] if name.starts_with(&scripts) => all_changed = true,
                [RECORD, name @ ..] if name.starts_with(&splits) => all_changed = true,
                [RECORD, name @ ..] if name.starts_with(&sending) => all_changed = true,
                // A deferral also covers the aliases that led to the removed one.
                [RECORD, name @ ..] if name.starts_with(&deferred) => all_changed = true,
                [RECORD, _, _, _, _, key @ ..] => changed.push(slot(key)),
                _ => {}
            }
            written.extend(subjects::of_write(&key[skip..]));
        }
        // Rules are read with the current addresses of their accounts and groups.
        if has_principals && rules::in_use(db, space)? {
            changed.push(RULES);
        }
        let mut table = self.lock();
        table.take_if(|table| table.space != space);
        let floor = entries.start().saturating_sub(1);
        let table = table.get_or_insert_with(|| Table {
            space,
            floor,
            subjects: subjects::Log::after(floor),
            slots: vec![0; SLOTS],
            latest: 0,
        });
        let index = *entries.end();
        table.subjects.push(index, written);
        if all_changed {
            table.floor = table.floor.max(index);
        }
        for slot in changed {
            table.latest = table.latest.max(index);
            table.slots[slot as usize] = table.latest;
        }
        Ok(())
    }
}
