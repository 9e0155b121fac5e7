//! Runs the jobs that write the index, one segment at a time per node.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use postino_store_db::{Db, DbError};
use postino_store_raft::shares::Shares;
use postino_telemetry::metric::Exposition;
use tokio_util::sync::CancellationToken;

use super::files::{Files, Source};
use super::plan::Plan;
use super::{build, pool};

/// How long no job starts after one has failed.
const PAUSE: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub(super) enum IndexError {
    #[error(transparent)]
    Db(#[from] DbError),
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
}

/// The search index of a node.
pub(super) struct Indexer {
    pub(super) db: Db,
    pub(super) files: Files,
    pub(super) stop: CancellationToken,
    /// Held while files are written or swept.
    turn: tokio::sync::Mutex<()>,
    /// Held by a job while it awaits or has the turn.
    accounts: Shares,
    jobs: Mutex<Jobs>,
}

#[derive(Default)]
struct Jobs {
    running: HashMap<Source, Job>,
    failed_at: Option<Instant>,
}

struct Job {
    done: CancellationToken,
    /// An upper bound of the messages left.
    pending: u32,
}

impl Indexer {
    /// The index in the directory `search`, beside the database.
    pub(super) fn new(db: Db) -> Self {
        Self {
            files: Files::new(db.clone()),
            db,
            stop: CancellationToken::new(),
            turn: tokio::sync::Mutex::default(),
            accounts: Shares::new(1),
            jobs: Mutex::default(),
        }
    }

    /// Starts the plan, unless the mailbox has a job. Returns a token that is cancelled when the job
    /// ends; `None` if there is no job.
    pub(super) fn start(self: &Arc<Self>, source: Source, plan: Plan) -> Option<CancellationToken> {
        let mut jobs = self.jobs();
        if let Some(job) = jobs.running.get(&source) {
            return Some(job.done.clone());
        }
        if plan.ranges.is_empty() || jobs.failed_at.is_some_and(|at| at.elapsed() < PAUSE) {
            return None;
        }
        let done = CancellationToken::new();
        let job = Job {
            done: done.clone(),
            pending: plan.unindexed,
        };
        jobs.running.insert(source, job);
        let indexer = Arc::clone(self);
        postino_task::spawn(async move {
            let outcome = indexer.run(source, plan.ranges).await;
            let mut jobs = indexer.jobs();
            if let Err(error) = outcome {
                tracing::warn!(%error, "indexing failed; searches scan the unindexed mail");
                jobs.failed_at = Some(Instant::now());
            }
            if let Some(job) = jobs.running.remove(&source) {
                job.done.cancel();
            }
        });
        Some(done)
    }

    async fn run(
        self: &Arc<Self>,
        source: Source,
        ranges: Vec<RangeInclusive<u32>>,
    ) -> Result<(), IndexError> {
        for range in ranges {
            let (mut first, last) = range.into_inner();
            while first <= last {
                let _place = self.accounts.take(source.account, 1).await;
                let step = self.in_turn(move |indexer| indexer.write_segment(source, first..=last));
                let Some(Some(next)) = step.await? else {
                    return Ok(());
                };
                first = next;
            }
        }
        Ok(())
    }

    /// Runs blocking work when it is its turn; `None` if the node is stopping.
    pub(super) async fn in_turn<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T, IndexError> + Send + 'static,
    ) -> Result<Option<T>, IndexError> {
        let _turn = self.turn.lock().await;
        if self.stop.is_cancelled() {
            return Ok(None);
        }
        let indexer = Arc::clone(self);
        postino_task::blocking(move || work(&indexer))
            .await?
            .map(Some)
    }

    /// Indexes the start of the range, and returns the next UID; `None` if the job cannot go on.
    fn write_segment(
        &self,
        source: Source,
        uids: RangeInclusive<u32>,
    ) -> Result<Option<u32>, IndexError> {
        let (snapshot, space) = self.db.view(source.space.shard())?;
        let uid_next = build::uid_next(&snapshot, space, source)?;
        let has_room = self.db.room().borrow().is_ample();
        if !has_room || uid_next.is_none_or(|next| next <= *uids.end()) {
            return Ok(None);
        }
        let (name, writer) = match source.is_pool() {
            true => pool::segment(&snapshot, source, uids, &self.stop)?,
            false => build::segment(&snapshot, source, uids, &self.stop)?,
        };
        drop(snapshot);
        self.files.write(source, name, &writer.finish()?)?;
        if let Some(job) = self.jobs().running.get_mut(&source) {
            job.pending = job.pending.saturating_sub(name.messages);
        }
        Ok(Some(name.last + 1))
    }

    /// Ends all jobs, and waits until none reads the database.
    pub(super) async fn shutdown(&self) {
        self.stop.cancel();
        drop(self.turn.lock().await);
    }

    pub(super) fn write_metrics(&self, to: &mut Exposition) {
        let size = self.files.size();
        let pending: u64 = self
            .jobs()
            .running
            .values()
            .map(|job| u64::from(job.pending))
            .sum();
        for (name, help, value) in [
            (
                "postino_store_search_index_bytes",
                "Size of the search index on disk",
                size.files,
            ),
            (
                "postino_store_search_text_bytes",
                "Size of the text that the search index covers",
                size.text,
            ),
            (
                "postino_store_search_pending_messages",
                "Messages of searched mailboxes that wait to be indexed, at most",
                pending,
            ),
        ] {
            to.gauge(name, help).put(&[], value);
        }
    }

    fn jobs(&self) -> MutexGuard<'_, Jobs> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
