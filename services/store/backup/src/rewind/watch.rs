//! The state machine of a replay: the real one, and notes on what it applies.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use postino_proto::store::v1::command::Kind;
use postino_store_db::{Db, Space};
use postino_store_raft::{ApplyHalt, CommittedEntry, Machine, Progress};
use postino_store_state::apply::Applier;
use postino_store_state::levels::Levels;
use postino_store_state::{checksum, command};
use postino_types::ShardId;

/// What was applied to one shard.
#[derive(Debug, Clone, Default)]
pub(super) struct Notes {
    pub(super) entries: u64,
    pub(super) bytes: u64,
    /// The queue ids that were accepted in an uncommitted tail.
    pub(super) tail_messages: Vec<String>,
    /// The checksums of the rows at the marks of `cluster verify`.
    pub(super) marks: Vec<(u64, String)>,
}

pub(super) struct Watch {
    db: Db,
    applier: Applier,
    has_checksums: bool,
    /// By shard, the last entry that is known to be committed.
    pub(super) committed: BTreeMap<u32, u64>,
    notes: Mutex<BTreeMap<u32, Notes>>,
}

impl Watch {
    pub(super) fn new(db: &Db, has_checksums: bool) -> Self {
        let applier = Applier::new(db.clone(), Arc::default(), Levels::of_this_process(), 0);
        // Its checksums would need the base's bodies.
        applier.checksummer().close();
        Self {
            db: db.clone(),
            applier,
            has_checksums,
            committed: BTreeMap::new(),
            notes: Mutex::default(),
        }
    }

    pub(super) fn into_notes(self) -> BTreeMap<u32, Notes> {
        let notes = self.notes.into_inner();
        notes.unwrap_or_else(PoisonError::into_inner)
    }

    fn note(&self, shard: ShardId, change: impl FnOnce(&mut Notes)) {
        let mut notes = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        change(notes.entry(shard.get()).or_default());
    }
}

impl Machine for Watch {
    fn apply(
        &self,
        shard: ShardId,
        entries: Vec<CommittedEntry>,
        progress: Progress,
    ) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
        let committed = self.committed.get(&shard.get()).copied();
        self.note(shard, |notes| {
            for entry in &entries {
                notes.entries += 1;
                for it in &entry.commands {
                    notes.bytes += it.command.len() as u64 + it.body_len;
                    if committed.is_some_and(|last| entry.index > last)
                        && let Ok(Kind::Accept(accept)) = command::decode(it.command.clone())
                    {
                        notes.tail_messages.push(accept.queue_id);
                    }
                }
            }
        });
        let last = entries.last().filter(|_| self.has_checksums);
        let mark = last.filter(|it| self.is_last(shard, it)).map(|it| it.index);
        let answers = self.applier.apply(shard, entries, progress)?;
        if let Some(index) = mark {
            let sum = checksum::rows(&self.db, shard)?.to_hex().to_string();
            self.note(shard, |notes| notes.marks.push((index, sum)));
        }
        Ok(answers)
    }

    fn is_last(&self, shard: ShardId, entry: &CommittedEntry) -> bool {
        self.applier.is_last(shard, entry)
    }

    fn accepts(&self, space: Space) -> Result<(), ApplyHalt> {
        self.applier.accepts(space)
    }
}
