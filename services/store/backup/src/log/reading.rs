//! Fetches the entries between two positions, and replays them into a database.

use std::collections::VecDeque;
use std::sync::mpsc;
use std::thread::{self, ScopedJoinHandle};

use postino_proto::raft::v1::Entry;
use postino_store_db::{Db, DbError};
use postino_store_raft::{Machine, Place, apply_entries, discard_unapplied, position};
use postino_types::ShardId;
use prost::Message as _;

use super::chain::Runs;
use super::schedule::{self, Step};
use super::{Catalog, End, Positions};
use crate::BackupError;

/// The limits of what is fetched ahead.
const AHEAD_SEGMENTS: usize = 16;
const AHEAD_BYTES: u64 = 96 << 20;
/// The most threads that apply, and the runs that wait for each. A run keeps its segment in memory.
const THREADS: usize = 8;
const QUEUED_RUNS: usize = 4;

/// Takes a shard and its next entries.
type Visit<'a> = dyn FnMut(u32, Vec<Entry>) -> Result<(), BackupError> + 'a;

impl Catalog {
    /// Visits the entries after `from` and up to `ends`, in order within each shard. Other runs replace
    /// those of a damaged segment; without any, this fails, and later ends stop before that segment.
    pub fn read(
        &self,
        history: &str,
        from: &Positions,
        ends: &[End],
        visit: &mut Visit<'_>,
    ) -> Result<(), BackupError> {
        let (none, mut reached) = (Runs::default(), from.clone());
        let runs = self.runs(history).unwrap_or(&none);
        loop {
            let damaged = self.unreadable().clone();
            let pieces = schedule::pieces(runs, &reached, ends, &damaged);
            let steps = schedule::steps(pieces.map_err(|lack| self.lacks(&lack))?);
            match self.fetch(history, &steps, &mut reached, visit)? {
                Some(name) => self.unreadable().insert(name),
                None => return Ok(()),
            };
        }
    }

    /// Stops at the first damaged segment, and returns its name.
    fn fetch(
        &self,
        history: &str,
        steps: &[Step<'_>],
        reached: &mut Positions,
        visit: &mut Visit<'_>,
    ) -> Result<Option<String>, BackupError> {
        let archive = self.archive();
        thread::scope(|scope| {
            let (mut ahead, mut bytes, mut next) = (VecDeque::new(), 0_u64, 0_usize);
            for step in steps {
                while let Some(segment) = steps.get(next).map(|step| step.segment)
                    && (ahead.is_empty()
                        || ahead.len() < AHEAD_SEGMENTS && bytes + segment.size <= AHEAD_BYTES)
                {
                    ahead.push_back(scope.spawn(move || archive.entries(history, segment)));
                    (bytes, next) = (bytes + segment.size, next + 1);
                }
                bytes -= step.segment.size;
                let fetched = join(ahead.pop_front().expect("this step's fetch has started"))?;
                let Ok(mut runs) = fetched else {
                    return Ok(Some(step.segment.name.clone()));
                };
                for piece in &step.pieces {
                    let run = runs.get_mut(piece.run.number);
                    let mut entries = run.map(std::mem::take).unwrap_or_default();
                    entries.retain(|it| piece.after < it.index && it.index <= piece.upto);
                    let Some(last) = entries.last().filter(|it| it.index == piece.upto) else {
                        return Ok(Some(step.segment.name.clone()));
                    };
                    let (shard, term, index) = (piece.run.header.shard, last.term, last.index);
                    visit(shard, entries)?;
                    reached.insert(shard, Place { term, index });
                }
            }
            Ok(None)
        })
    }

    /// Applies the entries from the positions of `db` up to `ends`, shards in parallel, and syncs. It can be
    /// repeated after a crash or a failure. `progress` gets the size of each run, and returns whether to go on.
    pub fn replay(
        &self,
        history: &str,
        ends: &[End],
        db: &Db,
        machine: &dyn Machine,
        progress: &(dyn Fn(u64) -> bool + Sync),
    ) -> Result<(), BackupError> {
        let from = positions(db, ends)?;
        let behind = ends.iter().filter(|it| from[&it.shard].index < it.index);
        let behind: Vec<u32> = behind.map(|end| end.shard).collect();
        for &shard in &behind {
            discard_unapplied(db, ShardId::new(shard)).map_err(unusable)?;
        }
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let threads = cores.min(THREADS).min(behind.len());
        let apply = |runs: mpsc::Receiver<(u32, Vec<Entry>)>| -> Result<(), BackupError> {
            for (shard, entries) in runs {
                let bytes = entries.iter().map(|it| it.encoded_len() as u64).sum();
                apply_entries(db, ShardId::new(shard), machine, entries).map_err(|halt| {
                    BackupError::Refused(format!("shard {shard} cannot be replayed: {halt}"))
                })?;
                if !progress(bytes) {
                    return Err(interrupted());
                }
            }
            Ok(())
        };
        thread::scope(|scope| {
            let (mut queues, mut workers) = (Vec::new(), Vec::new());
            for _ in 0..threads {
                let (queue, runs) = mpsc::sync_channel::<(u32, Vec<Entry>)>(QUEUED_RUNS);
                queues.push(queue);
                workers.push(scope.spawn(move || apply(runs)));
            }
            let read = self.read(history, &from, ends, &mut |shard, entries| {
                let number = behind.iter().position(|it| *it == shard).unwrap_or(0);
                let sent = queues[number % threads].send((shard, entries));
                sent.map_err(|_| interrupted())
            });
            drop(queues);
            // A worker's failure is the reason why reading was interrupted.
            workers.into_iter().try_for_each(join).and(read)
        })?;
        db.sync_wal().map_err(unusable)
    }
}

/// Fails if a shard of `db` cannot get to its end.
fn positions(db: &Db, ends: &[End]) -> Result<Positions, BackupError> {
    let mut positions = Positions::new();
    for end in ends {
        let place = position(db, ShardId::new(end.shard)).map_err(unusable)?;
        if place.index >= end.index && place != end.place() {
            return Err(BackupError::Refused(format!(
                "shard {} is at entry {} of term {}, so it cannot end at entry {} of term {}",
                end.shard, place.index, place.term, end.index, end.term
            )));
        }
        positions.insert(end.shard, place);
    }
    Ok(positions)
}

fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    let joined = thread.join();
    joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn interrupted() -> BackupError {
    BackupError::Refused("the replay was interrupted".to_owned())
}

fn unusable(error: DbError) -> BackupError {
    BackupError::Refused(format!("the log cannot be replayed: {error}"))
}
