//! One replica of a shard: openraft, the log, the state and the commands are the real ones, on a real
//! database; its syncs are made when the simulation says so.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use openraft::AsyncRuntime;
use openraft::storage::RaftLogStorage;
use postino_store_db::{Db, Family, Space};
use postino_store_state::apply::Applier;
use postino_store_state::checksum;
use postino_store_state::levels::Levels;
use postino_store_state::notify::Notifier;
use postino_types::ShardId;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use super::chance::{below, millis, one_in};
use super::faults::spoil;
use super::history::Event;
use super::runtime::Runtime;
use super::wire::{Factory, Peer, Wire};
use super::world::{Mutant, Recorder, SHARD, number_of};
use super::{bridge, executor, pulse};
use crate::apply::StateMachine;
use crate::halt::Halted;
use crate::lease::{Clock, Lease};
use crate::log::LogStore;
use crate::node::sweep;
use crate::purge::Purger;
use crate::release::{Alive, Place, forget, log_end, removed_at};
use crate::retention::{Extent, Retention};
use crate::snapshot::applied_index;
use crate::sync::SyncQueue;
use crate::tests::upkeep::EagerUpkeep;
use crate::types::Raft;
use crate::{ApplyHalt, CommittedEntry, Machine, Progress, RaftSettings, rows};

/// What is kept of a log: little, so that whoever is away for some seconds needs a snapshot.
const KEPT: Extent = Extent {
    entries: 32,
    bytes: u64::MAX,
};

/// The index at which a node adopts the arrival order of bodies, by its id modulo 3: never, at once, or midway.
const ADOPTION: [u64; 3] = [u64::MAX, 0, 40];
/// Entries between two steps of the upkeep of bodies, once the old ones are converted.
const UPKEEP_EVERY: u64 = 64;

/// What a node's disk holds.
pub(super) struct Volume {
    pub(super) directory: TempDir,
}

impl Volume {
    pub(super) fn empty() -> Self {
        Self {
            directory: tempfile::tempdir().unwrap(),
        }
    }

    /// Lets go of the rows. The log must be at `place` again before the node votes.
    pub(super) fn forget(&self, place: Place) {
        let db = Db::open_still(self.directory.path()).unwrap();
        forget(&db, SHARD, place).unwrap();
    }
}

/// A process of a node.
pub(super) struct Replica {
    pub(super) node: u64,
    pub(super) life: u64,
    pub(super) raft: Raft,
    pub(super) db: Db,
    pub(super) lease: Arc<Lease>,
    /// Milliseconds that its clock has missed.
    pub(super) missed: Arc<AtomicU64>,
    /// Where the log must be again before the node votes, since it let its rows go.
    removed_at: Place,
    halted: Halted,
    ended: Arc<AtomicBool>,
    /// Ends what runs beside openraft.
    closed: CancellationToken,
    /// Until the simulation is over: the old process may still hold it open.
    _volume: Volume,
}

/// What all replicas share.
#[derive(Clone)]
pub(super) struct Surroundings {
    pub(super) wire: Wire,
    pub(super) recorder: Recorder,
    pub(super) mutant: Option<Mutant>,
    /// Syncs take up to so many milliseconds now.
    pub(super) slowness: Arc<AtomicU64>,
}

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// The kernel keeps what was written.
    Kill,
    /// What was not synced is lost.
    PowerCut,
}

fn settings(mutant: Option<Mutant>) -> openraft::Config {
    let settings = RaftSettings::default().openraft("simulation".to_owned());
    let forgets = matches!(
        mutant,
        Some(Mutant::UnsyncedLog | Mutant::OldIdentity | Mutant::ForgottenPlace)
    );
    openraft::Config {
        // Otherwise openraft sees that something is wrong before anything comes of it.
        allow_log_reversion: Some(forgets),
        ..settings.unwrap()
    }
}

/// A clock that runs up to 5 % fast or slow.
fn drifting(missed: Arc<AtomicU64>) -> Clock {
    let rate = 950 + u32::try_from(below(101)).unwrap();
    Arc::new(move || {
        let now = executor::current().map_or(Duration::ZERO, |executor| executor.now());
        let missed = Duration::from_millis(missed.load(Ordering::Relaxed));
        now.saturating_sub(missed) * rate / 1000
    })
}

/// The feature levels that every node supports: all that there are.
pub(super) fn levels() -> Levels {
    Levels::up_to(u32::MAX)
}

/// How far a state has come, and what its rows sum up to there.
pub(super) fn state_of(db: &Db) -> (u64, u64) {
    let (view, space) = db.view(SHARD).unwrap();
    let applied = applied_index(&view, space).unwrap();
    // In one thread nothing comes in between.
    let sum = checksum::rows(db, SHARD).unwrap();
    (applied, number_of(sum.as_bytes()))
}

impl Replica {
    /// Starts a process on a volume.
    pub(super) async fn start(node: u64, life: u64, volume: Volume, around: &Surroundings) -> Self {
        executor::enter(node).await;
        let db = Db::open_still(volume.directory.path()).unwrap();
        db.clear_sorted_files().unwrap();
        // Mutants get no upkeep, whose syncs would hide some. This layout is the cheaper one to open.
        if around.mutant.is_some() {
            db.adopt_arrival_order().unwrap();
        }
        // What is durable is taken down from now on.
        db.watch(|_, _| {});
        match around.mutant {
            Some(Mutant::UnsyncedLog) => db.lose_syncs(),
            Some(Mutant::ForgottenVote) if life > 0 => {
                let mut batch = db.batch();
                batch.delete(Family::Raft, rows::vote_key(SHARD));
                db.write(batch).unwrap();
            }
            _ => {}
        }
        let sync = SyncQueue::unattended();
        let ended = Arc::new(AtomicBool::new(false));
        Runtime::spawn(attend(
            sync.clone(),
            db.clone(),
            Arc::clone(&ended),
            Arc::clone(&around.slowness),
        ));
        let closed = CancellationToken::new();
        Runtime::spawn(sweep(db.clone(), closed.clone()));
        let retention = Arc::new(Retention::new(KEPT));
        let halted = Halted::new(SHARD);
        let (alive, _) = Alive::new(halted.clone());
        let mut log = LogStore::new(
            db.clone(),
            SHARD,
            sync.clone(),
            Arc::default(),
            Arc::clone(&retention),
            RaftSettings::default().message_bytes,
            alive.clone(),
        );
        let found = log.get_log_state().await.unwrap().last_log_id;
        let removed_at = removed_at(&db, SHARD).unwrap();
        let missed = Arc::default();
        let clock = drifting(Arc::clone(&missed));
        let lease = Arc::new(Lease::new(clock, &RaftSettings::default()));
        let applier = Applier::new(db.clone(), Arc::new(Notifier::default()), levels(), 0);
        let machine = Observed {
            applier,
            upkeep: Mutex::new(EagerUpkeep::new(&db)),
            db: db.clone(),
            node,
            ended: Arc::clone(&ended),
            recorder: around.recorder.clone(),
            mutant: around.mutant,
        };
        let machine: Arc<dyn Machine> = Arc::new(machine);
        let state = StateMachine::new(db.clone(), SHARD, Arc::clone(&machine), sync, alive);
        let factory = Factory {
            wire: around.wire.clone(),
            node,
            life,
            retention: Arc::clone(&retention),
            lease: Arc::clone(&lease),
            mutant: around.mutant,
        };
        around.recorder.record(Event::Started { node });
        let settings = Arc::new(settings(around.mutant));
        let raft = Raft::new(node, settings, factory, log, state).await;
        let raft = raft.unwrap();
        let purger = Purger {
            raft: raft.clone(),
            shard: SHARD,
            retention,
            machine,
        };
        let found = found.map_or(0, |id| id.index);
        Runtime::spawn(purger.run(db.clone(), found, closed.clone()));
        let peer = Peer {
            life,
            raft: raft.clone(),
            db: db.clone(),
            lease: Arc::clone(&lease),
            removed_at,
            receiving: Arc::default(),
        };
        let beats = pulse::beat_on(node, peer.clone(), around.wire.clone());
        Runtime::spawn(closed.clone().run_until_cancelled_owned(beats));
        let elections = pulse::elect_on(peer.clone());
        Runtime::spawn(closed.clone().run_until_cancelled_owned(elections));
        around.wire.join(node, peer);
        executor::enter(0).await;
        Self {
            node,
            life,
            raft,
            db,
            lease,
            missed,
            removed_at,
            halted,
            ended,
            closed,
            _volume: volume,
        }
    }

    /// Ends the process. Gives what is left on the disk.
    pub(super) fn end(&self, how: End, around: &Surroundings) -> Volume {
        self.ended.store(true, Ordering::Relaxed);
        self.closed.cancel();
        around.wire.leave(self.node);
        around.recorder.record(Event::Crashed { node: self.node });
        if how == End::Kill {
            around.wire.disconnect(self.node);
        }
        let image = match how {
            End::Kill => self.db.image_of_kill(),
            End::PowerCut => self.db.image_of_power_cut(),
        };
        let raft = self.raft.clone();
        // Nobody hears of it any more.
        Runtime::spawn(async move { raft.shutdown().await });
        Volume {
            directory: image.directory,
        }
    }

    /// Prepares it for a write, if it is a quiet leader.
    pub(super) async fn wake(&self) {
        crate::beat::wake(&self.raft, &self.lease, &RaftSettings::default()).await;
    }

    /// Why it has stopped by itself, if it has.
    pub(super) fn halted(&self) -> Option<String> {
        self.halted.why().map(str::to_owned)
    }

    /// How far its state has come.
    pub(super) fn applied(&self) -> u64 {
        let (view, space) = self.db.view(SHARD).unwrap();
        applied_index(&view, space).unwrap()
    }

    /// The same, and what its rows sum up to there.
    pub(super) fn state(&self) -> (u64, u64) {
        state_of(&self.db)
    }

    /// Whether it has begun anew, and lacks something yet that it had before.
    pub(super) fn is_mute(&self) -> bool {
        log_end(&self.raft) < self.removed_at
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }
}

/// Syncs as the sync thread does: what waits, together; and tells of it a moment later.
async fn attend(sync: SyncQueue, db: Db, ended: Arc<AtomicBool>, slowness: Arc<AtomicU64>) {
    while !ended.load(Ordering::Relaxed) {
        Runtime::sleep(millis(slowness.load(Ordering::Relaxed))).await;
        let waiting = sync.take();
        if waiting.is_empty() || ended.load(Ordering::Relaxed) {
            continue;
        }
        db.sync_wal().unwrap();
        if one_in(2) {
            Runtime::sleep(millis(3)).await;
        }
        if ended.load(Ordering::Relaxed) {
            return;
        }
        for done in waiting {
            done(Ok(Duration::ZERO));
        }
        db.note_sync();
    }
}

/// The real state of a shard, and somebody who watches it.
struct Observed {
    applier: Applier,
    upkeep: Mutex<EagerUpkeep>,
    db: Db,
    node: u64,
    ended: Arc<AtomicBool>,
    recorder: Recorder,
    mutant: Option<Mutant>,
}

impl Observed {
    /// Converts and reclaims bodies. Indexes decide when, so that a seed repeats its run.
    fn keep_up(&self, index: u64) {
        if index < ADOPTION[usize::try_from(self.node % 3).unwrap()] {
            return;
        }
        self.db.adopt_arrival_order().unwrap();
        let is_converting = self.db.body_status().is_converting;
        if index.is_multiple_of(if is_converting { 4 } else { UPKEEP_EVERY }) {
            self.upkeep.lock().unwrap().step();
        }
    }
}

impl Machine for Observed {
    fn apply(
        &self,
        shard: ShardId,
        mut entries: Vec<CommittedEntry>,
        progress: Progress,
    ) -> Result<Vec<Vec<Bytes>>, ApplyHalt> {
        // What a process does that has ended is not seen by anybody.
        if self.ended.load(Ordering::Relaxed) {
            return Err(ApplyHalt::new("the process has ended"));
        }
        for entry in &mut entries {
            self.recorder.record(Event::Applied {
                node: self.node,
                index: entry.index,
                term: entry.term,
                commands: entry
                    .commands
                    .iter()
                    .map(|c| number_of(&c.command))
                    .collect(),
            });
            if self.mutant.is_none() {
                self.keep_up(entry.index);
            }
            if self.mutant == Some(Mutant::ImpureApply) {
                entry.time_ms += self.node;
            }
        }
        let last = entries.last().map(|entry| entry.index);
        spoil(&self.db, self.mutant);
        let answers = bridge::apply(&self.applier, shard, entries, progress)?;
        if let Some(index) = last {
            let sum = checksum::rows(&self.db, shard)?;
            self.recorder.record(Event::State {
                node: self.node,
                index,
                sum: number_of(sum.as_bytes()),
            });
        }
        Ok(answers)
    }

    fn accepts(&self, space: Space) -> Result<(), ApplyHalt> {
        bridge::accepts(&self.applier, space)
    }
}
