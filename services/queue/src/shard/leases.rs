//! Taking shards: for each one, the lease is asked for, kept, and given back.

use std::collections::HashSet;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use futures::future::BoxFuture;
use postino_proto::store::v1::{AcquireLeaseRequest, ReleaseLeaseRequest, RenewLeaseRequest};
use postino_types::{LeaseEpoch, ShardId};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use crate::lease::{Lease, Renewal, Tenure, Terms};
use crate::peers::Peers;
use crate::ports::Store;

/// The time from which the renewals of all shards are counted.
static START: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Works a shard under its lease: until the lease is lost, or `draining` is cancelled and what was
/// begun has ended.
pub(crate) type Work =
    Arc<dyn Fn(Lease, CancellationToken) -> BoxFuture<'static, ()> + Send + Sync>;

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
        while !draining.is_cancelled() {
            if !peers.borrow_and_update().suggests_shard(shard) {
                tokio::select! {
                    _ = peers.changed() => {}
                    () = sleep(self.interval) => {}
                    () = draining.cancelled() => {}
                }
                continue;
            }
            match self.acquire(shard, &draining).await {
                Ok(lease) => self.hold(lease, &mut peers).await,
                Err(wait) => tokio::select! {
                    () = sleep(wait) => {}
                    () = draining.cancelled() => {}
                },
            }
        }
    }

    /// The lease, or how long to wait before asking again.
    async fn acquire(&self, shard: u32, draining: &CancellationToken) -> Result<Lease, Duration> {
        let asked = Instant::now();
        let ttl_ms = crate::schedule::millis(self.terms.ttl);
        let request = AcquireLeaseRequest {
            shard,
            holder: self.holder.to_string(),
            ttl_ms,
        };
        match self.store.acquire(request).await {
            Ok(granted) if granted.granted => {
                tracing::info!(shard, epoch = granted.lease_epoch, "shard lease acquired");
                Ok(Lease {
                    shard: ShardId::new(shard),
                    epoch: LeaseEpoch::new(granted.lease_epoch),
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

    /// Works a shard while the lease lasts and is wanted; then gives it back.
    async fn hold(&self, lease: Lease, peers: &mut watch::Receiver<Peers>) {
        let leave = lease.tenure.leaving().clone();
        let work = (self.work)(lease.clone(), leave.clone());
        let mut work = tokio::spawn(postino_telemetry::in_current_role(work));
        let shard = lease.shard.get();
        let ended = async {
            loop {
                tokio::select! {
                    _ = &mut work => return,
                    () = self.renewed(&lease, &leave) => {}
                    Ok(()) = peers.changed() => {
                        if !peers.borrow().suggests_shard(shard) {
                            tracing::info!(shard, "handing the shard over to another process");
                            leave.cancel();
                        }
                    }
                }
            }
        };
        tokio::select! {
            () = ended => {}
            () = lost(&lease.tenure) => {}
        }
        if !lease.tenure.holds(Instant::now()) {
            // The memory of a lost shard goes at once; what is under way finds its tenure gone.
            lease.tenure.lose();
            work.abort();
            let _ = work.await;
            tracing::warn!(shard, epoch = lease.epoch.get(), "lease lost");
            return;
        }
        lease.tenure.lose();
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

    /// Waits for the time to renew and renews once. Cancels `leave` if the shard is closing.
    async fn renewed(&self, lease: &Lease, leave: &CancellationToken) {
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
            shard: lease.shard.get(),
            holder: self.holder.to_string(),
            lease_epoch: lease.epoch.get(),
            ttl_ms: crate::schedule::millis(self.terms.ttl),
            idle: renewal == Renewal::Idle,
        };
        match self.store.renewal(request).await {
            Ok(answer) if answer.held => {
                if answer.closing && !leave.is_cancelled() {
                    let shard = lease.shard.get();
                    tracing::info!(
                        shard,
                        "the cluster is demoted or fenced; giving the shard up"
                    );
                    leave.cancel();
                }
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
