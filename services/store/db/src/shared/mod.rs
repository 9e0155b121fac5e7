//! Shared bodies: bytes that several shards of a node refer to, stored once.
//!
//! | family | key                        | value                                     |
//! |--------|----------------------------|-------------------------------------------|
//! | Bodies | a body's key               | empty: the body is a link                 |
//! | Meta   | `link/`, that key          | the share id (16 bytes), the length (8)   |
//! | Meta   | `shared/`, the share id    | the number of links (8)                   |
//! | Bodies | shard 2^32 - 1, generation 0, the share id | the bytes                 |
//!
//! Reads of [`Family::Bodies`] follow links, so every caller sees whole bodies. A writer always brings the
//! bytes. One batch stores them with the first link, and deletes them with the last.

mod recent;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use super::{Db, DbError, Family, Key, KeyRange, Read, Snapshot, Space, WriteBatch, last_u64};
use recent::Recent;

const LINK: &[u8] = b"link/";
/// Links that one batch of a sweep releases. Appends of shared bodies wait meanwhile.
const SWEEP_PAGE: usize = 256;

/// Names the bytes of a shared body on all nodes. It is random, so it reveals nothing about them.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ShareId([u8; 16]);

impl ShareId {
    /// Shorter bodies are not worth sharing: a link costs two rows, and two lookups for each read.
    pub const MIN_LENGTH: usize = 16 << 10;

    /// A new id. It must never be used for other bytes than the first.
    pub fn random() -> Self {
        Self(postino_seal::random())
    }

    /// The id in a message; `None` if the field is empty or invalid.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// The id for a message.
    pub fn to_bytes(self) -> Bytes {
        Bytes::copy_from_slice(&self.0)
    }

    /// The key of the bytes.
    pub(super) fn key(self) -> Key {
        Key::new().u32(u32::MAX).u32(0).bytes(&self.0)
    }

    fn count_key(self) -> Key {
        Key::new().bytes(b"shared/").bytes(&self.0)
    }
}

/// The value of a link's row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Link {
    pub(super) id: ShareId,
    pub(super) length: u64,
}

impl Link {
    /// The link of the body with this key, if it is one.
    pub(super) fn of(rows: &impl Read, body: &[u8]) -> Result<Option<Self>, DbError> {
        let row = rows.get(Family::Meta, link_key(body))?;
        row.map(|row| Self::decode(&row)).transpose()
    }

    fn decode(row: &[u8]) -> Result<Self, DbError> {
        let id = row.first_chunk().filter(|_| row.len() == 24);
        let id = ShareId(*id.ok_or_else(|| DbError::corrupt("the link of a body"))?);
        let length = last_u64(row)?;
        Ok(Self { id, length })
    }

    fn encode(self) -> Vec<u8> {
        [&self.id.0[..], &self.length.to_be_bytes()].concat()
    }
}

fn link_key(body: &[u8]) -> Key {
    Key::new().bytes(LINK).bytes(body)
}

fn link_range(bodies: &KeyRange) -> KeyRange {
    KeyRange::new(link_key(&bodies.start), link_key(&bodies.cut_end()))
}

/// What a batch does to body rows, in order. Keys are those of the bodies.
pub(super) enum LinkChange {
    Add(Vec<u8>, ShareId, Bytes),
    /// The bytes of an `Add` replace the stored ones if they differ.
    Repair(ShareId),
    /// The body is deleted. It need not be a link.
    Remove(Vec<u8>),
    RemoveRange(KeyRange),
}

/// The node's state for shared bodies.
#[derive(Default)]
pub(super) struct Sharing {
    /// Held from the read of a count until its write.
    counts: Mutex<()>,
    recent: Mutex<Recent>,
    /// An overlay is thrown away, and a damaged count must not stop its writes.
    is_uncounted: AtomicBool,
}

impl Sharing {
    pub(super) fn cache_beside(&self, block_cache: usize) {
        *lock(&self.recent) = Recent::beside(block_cache);
    }

    pub(super) fn stop_counting(&self) {
        self.is_uncounted.store(true, Ordering::Relaxed);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The links and counts that one batch changes.
struct Tally<'a> {
    db: &'a Db,
    links: BTreeMap<Vec<u8>, Option<Link>>,
    counts: BTreeMap<ShareId, Count>,
}

struct Count {
    before: u64,
    after: u64,
    /// From a link that the batch adds.
    bytes: Option<Bytes>,
    /// Whether the stored bytes may be missing or wrong.
    is_doubted: bool,
}

impl Tally<'_> {
    fn count(&mut self, id: ShareId) -> Result<&mut Count, DbError> {
        Ok(match self.counts.entry(id) {
            Entry::Occupied(count) => count.into_mut(),
            Entry::Vacant(place) => {
                let row = self.db.get(Family::Meta, id.count_key())?;
                let before = row.map_or(Ok(0), |row| last_u64(&row))?;
                place.insert(Count {
                    before,
                    after: before,
                    bytes: None,
                    is_doubted: false,
                })
            }
        })
    }

    fn remove(&mut self, body: Vec<u8>) -> Result<(), DbError> {
        let link = match self.links.get(&body) {
            Some(link) => *link,
            None => Link::of(self.db, &body)?,
        };
        if let Some(link) = link {
            let count = self.count(link.id)?;
            count.after = count.after.saturating_sub(1);
            self.links.insert(body, None);
        }
        Ok(())
    }

    fn apply(&mut self, change: LinkChange) -> Result<(), DbError> {
        match change {
            LinkChange::Add(body, id, bytes) => {
                self.remove(body.clone())?;
                let length = bytes.len() as u64;
                self.links.insert(body, Some(Link { id, length }));
                let count = self.count(id)?;
                (count.after, count.bytes) = (count.after + 1, Some(bytes));
                Ok(())
            }
            LinkChange::Repair(id) => self.count(id).map(|count| count.is_doubted = true),
            LinkChange::Remove(body) => self.remove(body),
            LinkChange::RemoveRange(range) => {
                let end = range.cut_end();
                let added = self.links.keys();
                let added = added.filter(|body| (&range.start..&end).contains(body));
                let mut bodies: Vec<Vec<u8>> = added.cloned().collect();
                for row in self.db.scan(Family::Meta, link_range(&range)) {
                    bodies.push(row?.key[LINK.len()..].to_vec());
                }
                bodies.into_iter().try_for_each(|body| self.remove(body))
            }
        }
    }

    fn write_into(self, batch: &mut WriteBatch) {
        for (body, link) in self.links {
            match link {
                Some(link) => batch.put(Family::Meta, link_key(&body), link.encode()),
                None => batch.delete(Family::Meta, link_key(&body)),
            }
        }
        for (id, count) in self.counts {
            if count.after == 0 {
                batch.delete(Family::Meta, id.count_key());
                batch.delete(Family::Bodies, id.key());
                continue;
            }
            batch.put(Family::Meta, id.count_key(), count.after.to_be_bytes());
            let differs = |bytes: &Bytes| {
                let stored = self.db.snapshot().get_once(Family::Bodies, id.key());
                stored.ok().flatten().as_ref() != Some(bytes)
            };
            if let Some(bytes) = count.bytes
                && (count.before == 0 || (count.is_doubted && differs(&bytes)))
            {
                batch.put(Family::Bodies, id.key(), bytes);
            }
        }
    }
}

impl Db {
    /// Adds the rows that follow from a batch's links and deleted bodies. The result must be held until
    /// the batch is written.
    pub(super) fn count_links(
        &self,
        batch: &mut WriteBatch,
    ) -> Result<Option<MutexGuard<'_, ()>>, DbError> {
        let mut changes = batch.take_link_changes();
        if self.inner.sharing.is_uncounted.load(Ordering::Relaxed) {
            changes.retain(|change| matches!(change, LinkChange::Add(..)));
        }
        // Most deleted bodies are no links, and need no lock.
        let mut unlinked = 0;
        while let Some(LinkChange::Remove(body)) = changes.get(unlinked)
            && Link::of(self, body)?.is_none()
        {
            unlinked += 1;
        }
        if unlinked == changes.len() {
            return Ok(None);
        }
        let turn = lock(&self.inner.sharing.counts);
        let mut tally = Tally {
            db: self,
            links: BTreeMap::new(),
            counts: BTreeMap::new(),
        };
        for change in changes.drain(unlinked..) {
            tally.apply(change)?;
        }
        tally.write_into(batch);
        Ok(Some(turn))
    }

    /// Deletes the linked bodies of a generation that nobody reads any more, a page at a time.
    pub(super) fn release_links(&self, space: Space) -> Result<(), DbError> {
        let mut rest = link_range(&KeyRange::prefix(space.key()));
        loop {
            let page = self.scan(Family::Meta, rest.clone()).take(SWEEP_PAGE);
            let page = page.collect::<Result<Vec<_>, _>>()?;
            let Some(last) = page.last() else {
                return Ok(());
            };
            rest = rest.after(&last.key);
            let mut batch = self.batch();
            for row in &page {
                batch.delete(Family::Bodies, &row.key[LINK.len()..]);
                self.count_deleted(Link::decode(&row.value)?.length);
            }
            self.write(batch)?;
        }
    }

    /// The value of a body's row that was read without a snapshot. `None` if it was deleted since.
    pub(super) fn followed(
        &self,
        family: Family,
        key: &[u8],
        value: Option<Bytes>,
    ) -> Result<Option<Bytes>, DbError> {
        match is_link(family, value.as_deref()) {
            true => self.snapshot().get_once(family, key),
            false => Ok(value),
        }
    }

    /// Keeps a shared body in memory for a moment: its other shards usually need it next.
    #[doc(hidden)]
    pub fn keep_recent(&self, id: ShareId, bytes: &Bytes) {
        lock(&self.inner.sharing.recent).insert(id, bytes);
    }

    /// A shared body, if it is in memory.
    #[doc(hidden)]
    pub fn recent(&self, id: ShareId) -> Option<Bytes> {
        lock(&self.inner.sharing.recent).get(id)
    }

    /// Drops the bodies that have been in memory for several calls, so that an idle node holds none.
    #[doc(hidden)]
    pub fn age_recent(&self) {
        lock(&self.inner.sharing.recent).age();
    }

    /// A shared body, if any shard of this node has it. May wait for the disk.
    #[doc(hidden)]
    pub fn shared(&self, id: ShareId) -> Result<Option<Bytes>, DbError> {
        let stored = Snapshot::new(self).get_once(Family::Bodies, id.key())?;
        Ok(stored.inspect(|bytes| self.keep_recent(id, bytes)))
    }
}

/// Whether a row's value stands for a shared body. No body is empty.
pub(super) fn is_link(family: Family, value: Option<&[u8]>) -> bool {
    family == Family::Bodies && value.is_some_and(<[u8]>::is_empty)
}
