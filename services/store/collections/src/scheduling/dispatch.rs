//! The task of a shard's leader that follows pending messages. An idle one has no timer.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_request::leadership::{led_until, shared_ticks};
use postino_store_state::model::account::{self, Standing};
use postino_store_state::model::scheduling;
use postino_types::ShardId;
use tokio::sync::mpsc;
use tonic::Status;

use super::Scheduler;
use super::claims::{Claims, Job, PER_WORKER};

/// How often workers and moving accounts are checked while messages are pending.
const INTERVAL: Duration = Duration::from_millis(500);

/// Where workers join each shard's task.
pub(super) type Dispatchers = Mutex<HashMap<ShardId, mpsc::UnboundedSender<mpsc::Sender<Job>>>>;

impl Scheduler {
    /// Adds a worker. Its jobs end with this node's leadership, or when it times out.
    pub(super) fn join(&self, group: &Group) -> mpsc::Receiver<Job> {
        let (worker, jobs) = mpsc::channel(PER_WORKER);
        let mut all = self
            .dispatchers
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, task| !task.is_closed());
        let task = all.entry(group.shard()).or_insert_with(|| {
            let (task, workers) = mpsc::unbounded_channel();
            let (scheduler, group) = (self.clone(), group.clone());
            let term = group.leadership().borrow().term;
            postino_task::spawn(async move {
                tokio::select! {
                    () = led_until(group.leadership(), term) => {}
                    Err(status) = scheduler.dispatch(&group, workers) => {
                        tracing::debug!(shard = %group.shard(), %status, "scheduling messages wait");
                    }
                }
            });
            task
        });
        // If the task has just ended, so have the jobs, and the worker joins again.
        let _ = task.send(worker);
        jobs
    }

    /// Returns only with an error. It needs no read barrier: the follower reports all later commits.
    async fn dispatch(
        &self,
        group: &Group,
        mut workers: mpsc::UnboundedReceiver<mpsc::Sender<Job>>,
    ) -> Result<(), Status> {
        let shard = group.shard();
        let follower = self.notifier.follow_itip(shard);
        let pending = self.shards.look(shard, |snapshot, space| {
            scheduling::accounts(snapshot, space).map_err(broken)
        });
        let mut unread = pending.await?;
        let (mut claims, mut ticks) = (Claims::default(), shared_ticks(INTERVAL));
        loop {
            unread.extend(follower.take_itip());
            unread.extend(claims.expire(Instant::now()));
            if !unread.is_empty() {
                unread = self.refresh(shard, unread, &mut claims).await?;
            }
            claims.assign(Instant::now());
            tokio::select! {
                Some(worker) = workers.recv() => claims.join(worker),
                () = follower.arrived() => {}
                _ = ticks.tick(), if !claims.is_idle() || !unread.is_empty() => {}
            }
        }
    }

    /// Reads the oldest pending message of each account. Returns the accounts that are moving.
    async fn refresh(
        &self,
        shard: ShardId,
        accounts: BTreeSet<u64>,
        claims: &mut Claims,
    ) -> Result<BTreeSet<u64>, Status> {
        let read = self.shards.look(shard, move |snapshot, space| {
            let (mut oldest, mut moving) = (Vec::new(), BTreeSet::new());
            for id in accounts {
                let found = match account::standing(snapshot, space, id).map_err(broken)? {
                    Standing::Here(_) => scheduling::oldest(snapshot, space, id, 1)
                        .map_err(broken)?
                        .pop(),
                    Standing::Moving => {
                        moving.insert(id);
                        None
                    }
                    Standing::Absent | Standing::Moved(_) => None,
                };
                oldest.push((id, found.map(|(key, _)| key)));
            }
            Ok((oldest, moving))
        });
        let (oldest, moving) = read.await?;
        for (account, key) in oldest {
            claims.update(account, key);
        }
        Ok(moving)
    }
}
