//! Writes to several families that happen together or not at all.

use std::sync::atomic::Ordering;

use bytes::Bytes;

use super::journal::Touched;
use super::shared::LinkChange;
use super::{Db, Family, KeyRange, ShareId};

/// Writes that happen together or not at all.
pub struct WriteBatch {
    db: Db,
    rocks: rocksdb::WriteBatch,
    links: Vec<LinkChange>,
    /// Only while the database has a journal.
    touched: Option<Touched>,
    /// The number of single rows that it deletes, indexed by family.
    pub(super) deleted: [u64; Family::ALL.len()],
    /// The number of single rows of shard state that it sets or deletes.
    pub(super) state_rows: u64,
}

impl WriteBatch {
    pub(super) fn new(db: Db) -> Self {
        Self::with_capacity(db, 0)
    }

    pub(super) fn with_capacity(db: Db, bytes: usize) -> Self {
        let is_journaled = db.inner.is_journaled.load(Ordering::Relaxed);
        Self {
            db,
            touched: is_journaled.then(Touched::new),
            rocks: rocksdb::WriteBatch::with_capacity_bytes(bytes),
            links: Vec::new(),
            deleted: [0; Family::ALL.len()],
            state_rows: 0,
        }
    }

    pub(super) fn into_rocks(self) -> rocksdb::WriteBatch {
        self.rocks
    }

    pub(super) fn take_link_changes(&mut self) -> Vec<LinkChange> {
        std::mem::take(&mut self.links)
    }

    pub(super) fn take_touched(&mut self) -> Option<Touched> {
        self.touched.take()
    }

    fn touch(&mut self, family: Family, key: &[u8]) {
        self.state_rows += u64::from(Family::STATE.contains(&family));
        if let Some(touched) = &mut self.touched
            && Family::STATE.contains(&family)
        {
            touched.insert((family.name(), key.to_vec()));
        }
    }

    /// Sets the row of a body to a link. The bytes are written only if the node lacks them.
    pub(super) fn link(&mut self, key: Vec<u8>, id: ShareId, bytes: &Bytes) {
        self.db.keep_recent(id, bytes);
        self.put(Family::Bodies, &key, b"");
        self.links.push(LinkChange::Add(key, id, bytes.clone()));
    }

    /// Has the batch's link to `id` replace the node's bytes, if those are missing or wrong.
    #[doc(hidden)]
    pub fn repair_shared(&mut self, id: ShareId) {
        self.links.push(LinkChange::Repair(id));
    }

    /// Sets a row.
    pub fn put(&mut self, family: Family, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
        self.touch(family, key.as_ref());
        let handle = self.db.handle(family, key.as_ref());
        let value = self.db.seal(family, key.as_ref(), value.as_ref());
        self.rocks.put_cf(handle, key, value);
    }

    /// Removes a row; one that is not there is no error.
    pub fn delete(&mut self, family: Family, key: impl AsRef<[u8]>) {
        self.touch(family, key.as_ref());
        let handle = self.db.handle(family, key.as_ref());
        if family == Family::Bodies {
            self.links.push(LinkChange::Remove(key.as_ref().to_vec()));
        }
        self.rocks.delete_cf(handle, key);
        self.deleted[family as usize] += 1;
    }

    /// Sets or removes rows of one family; `None` removes. Faster than one call for each.
    #[doc(hidden)]
    pub fn write_all(
        &mut self,
        family: Family,
        rows: &mut dyn Iterator<Item = (Vec<u8>, Option<Bytes>)>,
    ) {
        if family == Family::Bodies || self.touched.is_some() {
            for (key, value) in rows {
                match value {
                    Some(value) => self.put(family, key, value),
                    None => self.delete(family, key),
                }
            }
            return;
        }
        let handle = self.db.column(family.name());
        for (key, value) in rows {
            self.state_rows += u64::from(Family::STATE.contains(&family));
            match value {
                Some(value) => {
                    let value = self.db.seal(family, &key, &value);
                    self.rocks.put_cf(handle, &key, value);
                }
                None => {
                    self.rocks.delete_cf(handle, &key);
                    self.deleted[family as usize] += 1;
                }
            }
        }
    }

    /// Removes every row of a range. Cheap to write, but each such range costs
    /// later reads near it a little: for many rows at once, not for one or two.
    pub fn delete_range(&mut self, family: Family, range: &KeyRange) {
        let end = range.cut_end();
        if family == Family::Bodies {
            self.links.push(LinkChange::RemoveRange(range.clone()));
        }
        for handle in self.db.handles(family) {
            self.rocks.delete_range_cf(handle, &range.start, &end);
        }
    }

    /// How many writes it holds.
    pub fn len(&self) -> usize {
        self.rocks.len()
    }

    /// Whether it holds no writes.
    pub fn is_empty(&self) -> bool {
        self.rocks.is_empty()
    }

    /// How many bytes it holds.
    pub fn size(&self) -> usize {
        self.rocks.size_in_bytes()
    }
}

impl std::fmt::Debug for WriteBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WriteBatch")
            .field("len", &self.len())
            .field("size", &self.size())
            .finish_non_exhaustive()
    }
}
