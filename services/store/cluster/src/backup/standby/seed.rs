//! Loads a base backup unchanged, with all shards and bodies.
//!
//! A store that has whole shards keeps them until all new ones are loaded, if its disk has the space. Otherwise each
//! shard replaces the old one at once, and an interrupted load resumes with the next shard.

use std::ops::ControlFlow;
use std::sync::{Mutex, PoisonError};

use postino_proto::admin::v1::ShardPart;
use postino_proto::admin::v1::shard_part::Part;
use postino_proto::raft::v1::{SnapshotPart, snapshot_part};
use postino_store_backup::log::{Base, Claim};
use postino_store_backup::reading::read_shard;
use postino_store_db::{Db, DbError};
use postino_store_raft::{Machine, Staged, stage};
use postino_types::ShardId;
use tokio::sync::mpsc;

use super::follow::{Follower, Yields};
use super::{Saved, broken, refused};
use crate::backup::{BackupError, Source, in_parallel};

impl Follower {
    pub(super) fn seed(&self, claim: &Claim, base: &Base) -> Result<(), BackupError> {
        let (db, old) = (self.db(), self.saved());
        let storage = self
            .archive()
            .base_storage(&claim.history)
            .child(&base.name);
        let source = Source::read(storage, self.archive().keys())?;
        tracing::info!(base = %base.location, "the standby loads a base backup");
        if !old.has_data() {
            // The rest of an interrupted restore.
            self.cluster.unload().map_err(broken)?;
        }
        db.clear_sorted_files().map_err(broken)?;
        db.sweep().map_err(broken)?;
        let shards = 0..=source.shard_count();
        let bytes: u64 = shards.clone().map(|shard| source.shard_bytes(shard)).sum();
        let keeps_old = old.is_whole && db.disk().map_err(broken)?.free / 5 * 4 > bytes;
        let new = Saved {
            history: claim.history.clone(),
            primary: claim.cluster.clone(),
            base: base.name.clone(),
            reaches_ms: vec![base.taken_ms; source.shard_count() as usize + 1],
            ..Saved::default()
        };
        let is_resumed = !old.is_whole && (&old.history, &old.base) == (&new.history, &new.base);
        if !keeps_old && !is_resumed {
            self.forget_shards()?;
            self.save(|saved| *saved = new.clone())?;
        }
        let (cluster, machine) = (&self.cluster, &self.machine);
        let (may_go_on, staged) = (self.may_go_on(Yields::ToCalls), Mutex::new(Vec::new()));
        let end = |shard: u32| base.positions.get(&shard).copied().unwrap_or_default();
        let load = |shard: u32| -> Result<(), BackupError> {
            let rows = download(&source, shard, db, machine, &may_go_on)?;
            let mut staged = staged.lock().unwrap_or_else(PoisonError::into_inner);
            if keeps_old {
                staged.push((shard, rows));
                return Ok(());
            }
            rows.flip(end(shard)).map_err(refused)?;
            let mut saved = cluster.standby().saved();
            saved.loaded.push(shard);
            saved.store(db).map_err(broken)?;
            cluster.standby().state().saved = saved;
            Ok(())
        };
        let missing: Vec<u32> = shards
            .filter(|it| !(is_resumed && old.loaded.contains(it)))
            .collect();
        // The first one alone shows whether this build can use the backup.
        if let Some((first, others)) = missing.split_first() {
            load(*first)?;
            in_parallel(others.len(), &|at| load(others[at]))?;
        }
        if keeps_old {
            self.forget_shards_from(new.reaches_ms.len())?;
            for (shard, rows) in staged.into_inner().unwrap_or_else(PoisonError::into_inner) {
                rows.flip(end(shard)).map_err(refused)?;
            }
        }
        self.save(|saved| {
            *saved = new;
            saved.is_whole = true;
        })?;
        db.sweep().map_err(broken)?;
        tracing::info!(history = claim.history, "the standby follows the archive");
        Ok(())
    }

    /// Deletes all shards, and frees their space.
    pub(super) fn forget_shards(&self) -> Result<(), BackupError> {
        self.forget_shards_from(0)?;
        self.db().sweep().map(drop).map_err(broken)
    }

    /// From here on, the shards are not whole.
    fn forget_shards_from(&self, first: usize) -> Result<(), BackupError> {
        self.save(|saved| {
            saved.is_whole = false;
            saved.base.clear();
            saved.loaded.clear();
        })?;
        let db = self.db();
        let forget = |shard| -> Result<(), DbError> { db.new_generation(shard)?.flip(db.batch()) };
        self.saved()
            .shards()
            .skip(first)
            .try_for_each(forget)
            .map_err(broken)
    }
}

fn download(
    source: &Source,
    shard: u32,
    db: &Db,
    machine: &dyn Machine,
    may_go_on: &(dyn Fn() -> bool + Sync),
) -> Result<Staged, BackupError> {
    let (sender, parts) = mpsc::channel(2);
    let put = move |part: ShardPart| {
        let part = match part.part {
            Some(Part::Rows(rows)) => Some(snapshot_part::Part::Rows(rows)),
            Some(Part::End(end)) => Some(snapshot_part::Part::End(end)),
            Some(Part::Head(_)) | None => return ControlFlow::Continue(()),
        };
        match may_go_on() && sender.blocking_send(SnapshotPart { part }).is_ok() {
            true => ControlFlow::Continue(()),
            false => ControlFlow::Break(()),
        }
    };
    std::thread::scope(|scope| {
        let writing = scope.spawn(move || stage(db, machine, ShardId::new(shard), parts));
        let read = read_shard(source, shard, &|_| {}, &put);
        drop(put);
        let written = writing
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        // If the backup cannot be read, the writer only knows that its parts have ended.
        let _ = read?;
        written.map_err(|error| refused(format!("shard {shard}: {error}")))
    })
}
