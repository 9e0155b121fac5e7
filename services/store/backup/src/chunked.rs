//! Reading the rows of a shard from its chunks.

use std::collections::VecDeque;
use std::sync::Arc;

use data_encoding::HEXLOWER_PERMISSIVE;
use postino_proto::admin::v1::ShardHead;
use postino_proto::raft::v1::SnapshotRows;
use postino_proto::raft::v1::snapshot_rows::Row;
use postino_seal::Keyring;
use postino_store_db::Family;

use super::BackupError;
use super::codec::Codec;
use super::index::{Chunk, Indexed, Volatile};
use super::rows::{Order, Page, family_of};

/// Bytes after which a page is full, as in a snapshot.
const PAGE: usize = 512 << 10;

/// Which rows of a shard are read.
#[derive(Clone, Copy)]
pub(super) enum Scope<'a> {
    All,
    State,
    /// The chunks of bodies that pass this test.
    Bodies(&'a dyn Fn(&Chunk) -> bool),
}

/// A backup of format 3 with its key.
#[derive(Clone)]
pub struct Unlocked {
    pub backup: Indexed,
    pub(super) codec: Codec,
    volatile: Volatile,
}

impl Unlocked {
    pub(super) fn new(backup: Indexed, keys: Option<&Keyring>) -> Result<Self, BackupError> {
        let (codec, volatile) = backup.unlock(keys)?;
        Ok(Self {
            backup,
            codec,
            volatile,
        })
    }

    /// How many rows of a shard are in no chunk.
    pub(super) fn volatile_rows(&self, shard: u32) -> u64 {
        let pages = self.volatile.shards.get(shard as usize).into_iter();
        let pages = pages.flat_map(|rows| &rows.pages);
        pages.map(|page| page.rows.len() as u64).sum()
    }
}

/// The rows of one shard. Holds one chunk in memory.
pub(super) struct ChunkRows {
    source: Arc<Unlocked>,
    shard: u32,
    chunks: std::vec::IntoIter<Chunk>,
    /// Rows that belong between those of the chunks.
    volatile: VecDeque<(Family, Row)>,
    order: Order,
    pages: VecDeque<Page>,
    /// The size of the last page.
    filled: usize,
}

impl ChunkRows {
    /// The shard must exist.
    pub(super) fn open(
        source: &Arc<Unlocked>,
        shard: u32,
        scope: Scope<'_>,
    ) -> Result<Self, BackupError> {
        let mut list = source.backup.list(shard)?;
        let mut volatile = source.volatile.shards.get(shard as usize);
        match scope {
            Scope::All => {}
            Scope::State => list.bodies.clear(),
            Scope::Bodies(is_wanted) => {
                volatile = None;
                list.state.clear();
                list.bodies.retain(is_wanted);
            }
        }
        list.state.append(&mut list.bodies);
        let mut rows = Self {
            source: Arc::clone(source),
            shard,
            chunks: list.state.into_iter(),
            volatile: VecDeque::new(),
            order: Order::default(),
            pages: VecDeque::new(),
            filled: 0,
        };
        for page in volatile.iter().flat_map(|rows| &rows.pages) {
            let family = family_of(page).map_err(|what| rows.damaged(what))?;
            rows.volatile
                .extend(page.rows.iter().map(|row| (family, row.clone())));
        }
        Ok(rows)
    }

    pub(super) fn head(&self) -> ShardHead {
        let index = &self.source.backup.index;
        let entry = &index.shards[self.shard as usize];
        let cluster_id = HEXLOWER_PERMISSIVE.decode(index.cluster.as_bytes());
        ShardHead {
            cluster_id: cluster_id.unwrap_or_default().into(),
            shard_count: u32::try_from(index.shards.len() - 1).unwrap_or(u32::MAX),
            shard: self.shard,
            term: entry.term,
            index: entry.index,
            bodies_after: 0,
        }
    }

    pub(super) fn damaged(&self, what: impl std::fmt::Display) -> BackupError {
        let directory = Chunk::directory(self.shard);
        BackupError::damaged(&self.source.backup.storage.path(&directory), what)
    }

    pub(super) fn next(&mut self) -> Result<Option<Page>, BackupError> {
        while self.pages.is_empty() {
            let Some(chunk) = self.chunks.next() else {
                self.push_volatile_before(Family::Bodies, &[])?;
                break;
            };
            let Unlocked { backup, codec, .. } = &*self.source;
            let rows: SnapshotRows = backup.chunk(codec, self.shard, &chunk)?;
            let family = family_of(&rows).map_err(|what| self.damaged(what))?;
            for row in rows.rows {
                self.push_volatile_before(family, &row.key)?;
                self.push(family, row)?;
            }
        }
        Ok(self.pages.pop_front())
    }

    fn push_volatile_before(&mut self, family: Family, key: &[u8]) -> Result<(), BackupError> {
        let rank = |family| Family::STATE.iter().take_while(|it| **it != family).count();
        let is_before = |it: &mut (Family, Row)| (rank(it.0), &it.1.key[..]) < (rank(family), key);
        while let Some((family, row)) = self.volatile.pop_front_if(is_before) {
            self.push(family, row)?;
        }
        Ok(())
    }

    fn push(&mut self, family: Family, row: Row) -> Result<(), BackupError> {
        self.order
            .next(family, &row.key)
            .map_err(|what| self.damaged(what))?;
        let size = row.key.len() + row.value.len() + 16;
        match self.pages.back_mut() {
            Some(page) if page.family == family && self.filled < PAGE => {
                self.filled += size;
                page.rows.rows.push(row);
            }
            _ => {
                self.filled = size;
                self.pages.push_back(Page {
                    family,
                    rows: SnapshotRows {
                        family: family.name().to_owned(),
                        rows: vec![row],
                    },
                    may_be_stale: family == Family::Bodies,
                });
            }
        }
        Ok(())
    }
}
