//! Taking shards: for each one, the lease is asked for, kept, and given back.

use std::collections::HashSet;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use futures::future::BoxFuture;
use postino_clock::now_ms;
use postino_proto::store::v1::{AcquireLeaseRequest, ReleaseLeaseRequest, RenewLeaseRequest};
use postino_types::{LeaseEpoch, ShardId};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::ended::Unfinished;
use super::unsettled::Predecessors;
use crate::lease::{Lease, Renewal, Tenure, Terms, Vacancy};
use crate::peers::Peers;
use crate::ports::Store;

/// The time from which the renewals of all shards are counted.
static START: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Works a shard under its lease: until the lease is lost, or its tenure is leaving and what was
/// begun has ended.
pub(crate) type Work =
    Arc<dyn Fn(Lease, Predecessors) -> BoxFuture<'static, Unfinished> + Send + Sync>;

/// Takes the shards that hashing suggests, and works them.
pub(crate) struct Leases {
    /// The store.
    pub(crate) store: Arc<dyn Store>,
    /// This process's name.
    pub(crate) holder: Arc<str>,
    /// How long leases hold.
    pub(crate) terms: Terms,
    /// How often shards are looked for.
    pub(crate) interval: Duration,
    /// Who is there.
    pub(crate) peers: watch::Receiver<Peers>,
    /// What is done under a lease.
    pub(crate) work: Work,
}

impl Leases {
    /// Runs until `draining` is cancelled and every lease is given back.
    pub(crate) async fn run(self, draining: CancellationToken) {
        let mut shards = loop {
            match self.store.mail_shards().await {
                Ok(shards) => break shards,
                Err(error) => tracing::debug!(%error, "the shards are not known yet"),
            }
            tokio::select! {
                () = draining.cancelled() => return,
                () = sleep(self.interval.min(Duration::from_millis(200))) => {}
            }
        };
        // Who does not know its peers would take their shards, only to give them back.
        let mut peers = self.peers.clone();
        tokio::select! {
            () = draining.cancelled() => return,
            _ = timeout(self.interval * 3, peers.wait_for(Peers::is_told)) => {}
        }
        let this = Arc::new(self);
        let mut shards_at_work = JoinSet::new();
        let mut kept = HashSet::new();
        while !draining.is_cancelled() {
            for shard in shards.drain(..).filter(|shard| kept.insert(*shard)) {
                let keeper = Arc::clone(&this).keep(shard, draining.clone());
                shards_at_work.spawn(postino_telemetry::in_current_role(keeper));
            }
            // Shards can be added at any time.
            let again = draining.run_until_cancelled(async {
                sleep(this.interval).await;
                this.store.mail_shards().await.unwrap_or_default()
            });
            shards = again.await.unwrap_or_default();
        }
        while shards_at_work.join_next().await.is_some() {}
    }

    /// Takes and works one shard, again and again.
    async fn keep(self: Arc<Self>, shard: u32, draining: CancellationToken) {
        let mut peers = self.peers.clone();
        let predecessors = Predecessors::default();
        let mut ended = JoinSet::new();
        let mut asking_since_ms = None;
        while !draining.is_cancelled() {
            while ended.try_join_next().is_some() {}
            if !peers.borrow_and_update().suggests_shard(shard) {
                asking_since_ms = None;
                tokio::select! {
                    _ = peers.changed() => {}
                    () = sleep(self.interval) => {}
                    () = draining.cancelled() => {}
                }
                continue;
            }
            let since_ms = *asking_since_ms.get_or_insert_with(now_ms);
            let lease = match self
                .acquire(shard, since_ms, &predecessors, &draining)
                .await
            {
                Ok(lease) => lease,
                Err(wait) => {
                    draining.run_until_cancelled(sleep(wait)).await;
                    continue;
                }
            };
            asking_since_ms = None;
            if let Some(unfinished) = self.hold(&lease, &predecessors, &mut peers).await {
                let this = Arc::clone(&self);
                let (predecessors, draining) = (predecessors.clone(), draining.clone());
                ended.spawn(postino_telemetry::in_current_role(async move {
                    this.wind_up(&lease, &predecessors, &draining).await;
                    drop(unfinished);
                    predecessors.forget(lease.epoch);
                }));
            }
        }
        while ended.join_next().await.is_some() {}
    }

    /// The lease, or how long to wait before asking again. The first request was made at `since_ms`.
    async fn acquire(
        &self,
        shard: u32,
        since_ms: u64,
        predecessors: &Predecessors,
        draining: &CancellationToken,
    ) -> Result<Lease, Duration> {
        let asked = Instant::now();
        let ttl_ms = postino_scheduler::schedule::millis(self.terms.ttl);
        let request = AcquireLeaseRequest {
            shard,
            holder: self.holder.to_string(),
            ttl_ms,
        };
        match self.store.acquire(request).await {
            Ok(granted) if granted.granted => {
                tracing::info!(shard, epoch = granted.lease_epoch, "shard lease acquired");
                let epoch = LeaseEpoch::new(granted.lease_epoch);
                predecessors.acquired(epoch);
                predecessors.learn(&granted.unsettled, asked, Instant::now(), self.terms.ttl);
                let until_ms = now_ms();
                let vacant_ms = granted.vacant_ms;
                Ok(Lease {
                    vacancy: Vacancy {
                        since_ms: vacant_ms.map_or(since_ms, |it| until_ms.saturating_sub(it)),
                        until_ms,
                        is_exact: vacant_ms.is_some(),
                    },
                    shard: ShardId::new(shard),
                    epoch,
                    holder: Arc::clone(&self.holder),
                    tenure: Tenure::until(self.terms.deadline(asked), CancellationToken::new())
                        .leaving_with(draining),
                })
            }
            Ok(held) => {
                // It may be given back early; asking costs little.
                let left = Duration::from_millis(held.remaining_ms);
                Err(left.clamp(Duration::from_millis(50), self.interval))
            }
            Err(error) => {
                tracing::debug!(shard, %error, "no answer to the request for a lease");
                Err(self.interval.min(Duration::from_millis(500)))
            }
        }
    }

    /// Works a shard while the lease lasts and is wanted; then gives it back, or returns what must be wound up.
    async fn hold(
        &self,
        lease: &Lease,
        predecessors: &Predecessors,
        peers: &mut watch::Receiver<Peers>,
    ) -> Option<Unfinished> {
        let leave = lease.tenure.leaving().clone();
        let work = (self.work)(lease.clone(), predecessors.clone());
        let mut work = tokio::spawn(postino_telemetry::in_current_role(work));
        let shard = lease.shard.get();
        let ended = async {
            loop {
                tokio::select! {
                    ended = &mut work => return ended,
                    () = self.renewed(lease, predecessors, &leave) => {}
                    Ok(()) = peers.changed() => {
                        if !peers.borrow().suggests_shard(shard) {
                            tracing::info!(shard, "handing the shard over to another process");
                            leave.cancel();
                        }
                    }
                }
            }
        };
        let ended = tokio::select! {
            ended = ended => Some(ended),
            () = lost(&lease.tenure) => None,
        };
        let is_lost = !lease.tenure.holds(Instant::now());
        lease.tenure.lose();
        let mut unfinished = match ended {
            Some(ended) => ended.unwrap_or_default(),
            None => work.await.unwrap_or_default(),
        };
        predecessors.keep(lease.epoch, std::mem::take(&mut unfinished.flights));
        if is_lost {
            tracing::warn!(shard, epoch = lease.epoch.get(), "lease lost");
        } else if predecessors.are_done() {
            predecessors.forget(lease.epoch);
            self.release(lease).await;
            return None;
        }
        Some(unfinished)
    }

    pub(super) async fn release(&self, lease: &Lease) {
        let shard = lease.shard.get();
        let request = ReleaseLeaseRequest {
            shard,
            holder: self.holder.to_string(),
            lease_epoch: lease.epoch.get(),
        };
        match self.store.release(request).await {
            Ok(()) => tracing::info!(shard, "shard lease released"),
            Err(error) => {
                tracing::debug!(shard, %error, "cannot release the lease; it will expire")
            }
        }
    }

    pub(super) fn renewal_of(&self, lease: &Lease) -> RenewLeaseRequest {
        RenewLeaseRequest {
            shard: lease.shard.get(),
            holder: self.holder.to_string(),
            lease_epoch: lease.epoch.get(),
            ttl_ms: postino_scheduler::schedule::millis(self.terms.ttl),
            ..RenewLeaseRequest::default()
        }
    }

    /// Waits for the time to renew and renews once. Cancels `leave` if the shard is closing.
    async fn renewed(&self, lease: &Lease, predecessors: &Predecessors, leave: &CancellationToken) {
        let activity = lease.tenure.activity();
        let due = match activity.is_quiet() {
            true => self.terms.shared_renewal(*START, lease.tenure.deadline()),
            false => self.terms.busy_renewal(*START, lease.tenure.deadline()),
        };
        tokio::select! {
            () = sleep_until(due) => {}
            () = activity.waking() => {}
        }
        let renewal = activity.begin_renewal();
        let asked = Instant::now();
        let request = RenewLeaseRequest {
            idle: renewal == Renewal::Idle,
            ..self.renewal_of(lease)
        };
        match self.store.renew(request).await {
            Ok(answer) if answer.held => {
                if answer.closing && !leave.is_cancelled() {
                    let shard = lease.shard.get();
                    tracing::info!(
                        shard,
                        "the cluster is demoted or fenced; giving the shard up"
                    );
                    leave.cancel();
                }
                predecessors.learn(&answer.unsettled, asked, Instant::now(), self.terms.ttl);
                lease.tenure.extend(self.terms.deadline(asked));
                activity.renewed(renewal);
            }
            Ok(_) => lease.tenure.lose(),
            Err(error) => {
                tracing::debug!(shard = lease.shard.get(), %error, "lease not renewed yet");
                sleep(self.terms.ttl / 20).await;
            }
        }
    }
}

/// Waits until a tenure is over.
async fn lost(tenure: &Tenure) {
    loop {
        let deadline = tenure.deadline();
        tokio::select! {
            () = tenure.lost().cancelled() => return,
            () = sleep_until(deadline) => {
                if !tenure.holds(Instant::now()) {
                    return;
                }
            }
        }
    }
}
