//! The rows of a replayed shard: its state, the base's bodies, and then the log's. Everything here blocks.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use postino_proto::admin::v1::ShardHead;
use postino_proto::raft::v1::SnapshotRows;
use postino_proto::raft::v1::snapshot_rows::Row;
use postino_proto::store::v1::Pack;
use postino_store_db::{Bodies, BodyId, DbError, Family, ShareId};
use postino_store_state::apply::mend::Shard;
use postino_store_state::model::{Flow, Range, Rows as _, decode, packs};

use super::replay::Replay;
use crate::chunked::Scope;
use crate::index::Chunk;
use crate::objects::{is_needed, without_key};
use crate::scratch::{PAGE, StatePages, unusable};
use crate::source::Rows;
use crate::{BackupError, Manifest, Page, ShardFile, Source};

/// Log entries whose bodies are chosen together, as those of a chunk are.
const BLOCK: u16 = 64;

/// What a [`Source`] has in place of its base's state.
pub(crate) struct Rewound {
    pub(super) replay: Replay,
    reached_ms: u64,
    /// By shard, the packs whose objects are needed, without their keys.
    pub(crate) packs: Vec<Vec<Pack>>,
    /// The same for the same rows.
    pub(crate) digest: OnceLock<String>,
}

impl Rewound {
    pub(super) fn new(replay: Replay, reached_ms: u64) -> Result<Self, BackupError> {
        let packs: Result<_, DbError> = replay.shards.iter().map(needed_packs).collect();
        Ok(Self {
            packs: packs.map_err(unusable)?,
            replay,
            reached_ms,
            digest: OnceLock::new(),
        })
    }

    pub(super) fn source(self: &Arc<Self>) -> Source {
        let base = &self.replay.base;
        let file = |state: &Shard| {
            let head = self.head(state);
            let old = base.manifest().shards.get(head.shard as usize);
            ShardFile {
                shard: head.shard,
                file: String::new(),
                term: head.term,
                index: head.index,
                rows: old.map_or(0, |file| file.rows),
                bytes: old.map_or(0, |file| file.bytes),
                blake3: String::new(),
                bodies_after: 0,
                earlier: Vec::new(),
            }
        };
        let manifest = Manifest {
            cluster: self.replay.cluster.clone(),
            taken_ms: self.reached_ms,
            shard_count: self.shard_count(),
            shards: self.replay.shards.iter().map(file).collect(),
            ..base.manifest().clone()
        };
        base.clone().with_rewound(manifest, Arc::clone(self))
    }

    fn shard_count(&self) -> u32 {
        self.replay.shards.last().map_or(0, Shard::number)
    }

    fn head(&self, state: &Shard) -> ShardHead {
        let cluster_id = HEXLOWER_PERMISSIVE.decode(self.replay.cluster.as_bytes());
        ShardHead {
            cluster_id: cluster_id.unwrap_or_default().into(),
            shard_count: self.shard_count(),
            shard: state.number(),
            term: state.end.term.max(1),
            index: state.end.index.max(1),
            bodies_after: 0,
        }
    }

    /// The base's bytes, and all that the log has added.
    pub(crate) fn shard_bytes(&self, shard: u32) -> u64 {
        let notes = self.replay.notes.get(&shard);
        self.replay.base.shard_bytes(shard) + notes.map_or(0, |notes| notes.bytes)
    }

    /// The shard must exist.
    pub(crate) fn rows(
        self: &Arc<Self>,
        shard: u32,
        scope: Scope<'_>,
    ) -> Result<RewoundRows, BackupError> {
        let (base, state) = (&self.replay.base, &self.replay.shards[shard as usize]);
        let file = base.manifest().shards.get(shard as usize);
        let mut rows = RewoundRows {
            state: (!matches!(scope, Scope::Bodies(_))).then(|| StatePages::new(state)),
            base: None,
            base_index: file.map_or(0, |file| file.index),
            blocks: VecDeque::new(),
            shard,
            rewound: Arc::clone(self),
        };
        let is_wanted: &dyn Fn(&Chunk) -> bool = match scope {
            Scope::State => return Ok(rows),
            Scope::All => &|_| true,
            Scope::Bodies(is_wanted) => is_wanted,
        };
        if file.is_some() {
            rows.base = Some(base.rows(shard, Scope::Bodies(is_wanted))?);
        }
        for first in (rows.base_index + 1..=state.end.index).step_by(BLOCK.into()) {
            let last = first + u64::from(BLOCK) - 1;
            let chunk = Chunk {
                first,
                last,
                ..Chunk::default()
            };
            if is_wanted(&chunk) {
                rows.blocks.push_back((BodyId::new(first, 0), last));
            }
        }
        Ok(rows)
    }
}

fn needed_packs(state: &Shard) -> Result<Vec<Pack>, DbError> {
    let (mut found, all) = (Vec::new(), Range::prefix(state.space.key().u8(packs::PACK)));
    state.db.visit(Family::Email, &all, &mut |_, row| {
        let pack: Pack = decode(Bytes::copy_from_slice(row))?;
        found.extend(Some(pack).filter(is_needed).map(without_key));
        Ok(Flow::Continue(()))
    })?;
    Ok(found)
}

/// Some of the bodies may be deleted or packed at the restored moment.
pub(crate) struct RewoundRows {
    state: Option<StatePages>,
    base: Option<Rows>,
    /// The last log entry of the base.
    base_index: u64,
    /// The log's bodies that are left: the first one, and the last log entry.
    blocks: VecDeque<(BodyId, u64)>,
    shard: u32,
    rewound: Arc<Rewound>,
}

impl RewoundRows {
    pub(crate) fn head(&self) -> ShardHead {
        let rewound = &self.rewound;
        rewound.head(&rewound.replay.shards[self.shard as usize])
    }

    pub(crate) fn damaged(&self, what: impl std::fmt::Display) -> BackupError {
        let shard = self.shard;
        BackupError::Refused(format!(
            "shard {shard} is incomplete after the replay: {what}"
        ))
    }

    pub(crate) fn next(&mut self) -> Result<Option<Page>, BackupError> {
        if let Some(state) = &mut self.state {
            match state.next()? {
                None => self.state = None,
                page => return Ok(page),
            }
        }
        let rows = match self.of_base()? {
            Some(rows) => rows,
            None => self.of_log().map_err(unusable)?,
        };
        Ok((!rows.is_empty()).then(|| Page {
            family: Family::Bodies,
            rows: SnapshotRows {
                family: Family::Bodies.name().to_owned(),
                rows,
            },
            may_be_stale: true,
        }))
    }

    fn of_base(&mut self) -> Result<Option<Vec<Row>>, BackupError> {
        let last = self.base_index;
        while let Some(page) = self.base.as_mut().map(Rows::next).transpose()?.flatten() {
            let mut rows = page.rows.rows;
            rows.retain(|row| BodyId::of_key(&row.key).is_ok_and(|id| id.index <= last));
            if page.family == Family::Bodies && !rows.is_empty() {
                return Ok(Some(rows));
            }
        }
        self.base = None;
        Ok(None)
    }

    /// Empty after the last one.
    fn of_log(&mut self) -> Result<Vec<Row>, DbError> {
        let state = &self.rewound.replay.shards[self.shard as usize];
        let (view, bodies) = (state.db.snapshot(), Bodies::of(state.space));
        let (mut rows, mut bytes, skip) = (Vec::new(), 0, state.space.key().as_slice().len());
        while let Some((first, last)) = self.blocks.pop_front() {
            let (family, range) = bodies.rows(first.index, last);
            let mut scan = view.scan_once(family, range.from(bodies.key(first)));
            while let Some((key, value)) = scan.advance()? {
                let id = BodyId::of_key(key)?;
                if bytes >= PAGE {
                    self.blocks.push_front((id, last));
                    return Ok(rows);
                }
                bytes += key.len() + value.len();
                let share = bodies.share_id(&view, id, value.len() as u64)?;
                rows.push(Row {
                    key: Bytes::copy_from_slice(&key[skip..]),
                    value: Bytes::copy_from_slice(value),
                    share_id: share.map(ShareId::to_bytes).unwrap_or_default(),
                });
            }
        }
        Ok(rows)
    }
}
