//! Sorts and groups more keys than fit in memory, through a scratch database.

use std::sync::atomic::{AtomicU32, Ordering};

use postino_store_db::{Db, DbError, Family, Key, KeyRange, Space, WriteBatch, last_u64};
use postino_types::ShardId;

/// No cluster has this shard. Each sorter has one generation of it.
const SHARD: ShardId = ShardId::new(u32::MAX - 1);
const FAMILY: Family = Family::Change;
/// Keys per write.
const BATCH: usize = 4096;

pub(super) struct Sorter {
    db: Db,
    space: Space,
    batch: WriteBatch,
    added: u64,
}

/// The additions of one key.
pub(super) struct Group {
    pub(super) key: Vec<u8>,
    pub(super) count: u64,
    /// Their highest value.
    pub(super) max: u64,
}

impl Sorter {
    pub(super) fn new(db: &Db) -> Self {
        static GENERATION: AtomicU32 = AtomicU32::new(1);
        Self {
            db: db.clone(),
            space: Space::new(SHARD, GENERATION.fetch_add(1, Ordering::Relaxed)),
            batch: db.batch(),
            added: 0,
        }
    }

    /// All keys must have the same length.
    pub(super) fn add(&mut self, key: &Key, value: u64) -> Result<(), DbError> {
        self.added += 1;
        let key = self.space.key().bytes(key.as_slice()).u64(self.added);
        self.batch.put(FAMILY, key, value.to_be_bytes());
        if self.batch.len() >= BATCH {
            let full = std::mem::replace(&mut self.batch, self.db.batch());
            self.db.write(full)?;
        }
        Ok(())
    }

    /// Calls `each` for every key, in ascending order.
    pub(super) fn drain<E: From<DbError>>(
        self,
        each: &mut dyn FnMut(Group) -> Result<(), E>,
    ) -> Result<(), E> {
        self.db.write(self.batch)?;
        let (view, skip) = (self.db.snapshot(), self.space.key().as_slice().len());
        let mut rows = view.scan_once(FAMILY, KeyRange::prefix(self.space.key()));
        let mut group: Option<Group> = None;
        while let Some((key, value)) = rows.advance()? {
            let key = &key[skip..key.len() - size_of::<u64>()];
            if let Some(ended) = group.take_if(|group| group.key != key) {
                each(ended)?;
            }
            let group = group.get_or_insert_with(|| Group {
                key: key.to_vec(),
                count: 0,
                max: 0,
            });
            group.count += 1;
            group.max = group.max.max(last_u64(value)?);
        }
        group.map_or(Ok(()), each)
    }
}
