//! A lease as its holder sees it: the holder's own deadline on the monotonic clock, always earlier
//! than the store's, and the signal that ends all work under it.

mod activity;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use postino_types::{LeaseEpoch, ShardId};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use activity::Activity;
pub(crate) use activity::Renewal;

/// How long a holder trusts its own lease.
#[derive(Debug, Clone, Copy)]
pub struct Terms {
    /// What is asked of the store.
    pub ttl: Duration,
    /// How much earlier the holder stops: for its clock's rate and the last reply's way.
    pub margin: Duration,
}

impl Terms {
    /// The holder's own deadline for a grant that was *asked for* at `asked`. The store counts from
    /// when it got the question, which is later.
    pub fn deadline(&self, asked: Instant) -> Instant {
        asked + self.ttl.saturating_sub(self.margin)
    }

    /// When to renew a tenure that ends at `deadline`: with two thirds of its length left for trying
    /// again.
    pub fn renewal(&self, deadline: Instant) -> Instant {
        let length = self.ttl.saturating_sub(self.margin);
        deadline.checked_sub(length * 2 / 3).unwrap_or(deadline)
    }

    /// As [`Self::renewal`], but moved forward to a whole number of periods after `start`. The renewals
    /// of all shards then share one wake-up of this process, and one of each store.
    pub(crate) fn shared_renewal(&self, start: Instant, deadline: Instant) -> Instant {
        let period = self.ttl.saturating_sub(self.margin) / 3;
        Self::in_step(start, self.renewal(deadline), period)
    }

    /// The same for a lease with work, twice as often. It then outlasts a change of the shard's leader.
    pub(crate) fn busy_renewal(&self, start: Instant, deadline: Instant) -> Instant {
        let period = self.ttl.saturating_sub(self.margin) / 6;
        let latest = deadline.checked_sub(period * 5).unwrap_or(deadline);
        Self::in_step(start, latest, period)
    }

    fn in_step(start: Instant, latest: Instant, period: Duration) -> Instant {
        let since = latest.saturating_duration_since(start).as_nanos();
        let early = since.checked_rem(period.as_nanos()).unwrap_or(0);
        latest - Duration::from_nanos(u64::try_from(early).unwrap_or(0))
    }
}

/// How long somebody may work on a shard's letters: until a deadline that moves while the lease is
/// renewed, or until it is lost. Clones share it. An attempt that runs in another process has one of
/// its own, kept up by the lease holder.
#[derive(Debug, Clone)]
pub(crate) struct Tenure {
    deadline: Arc<Mutex<Instant>>,
    lost: CancellationToken,
    leaving: CancellationToken,
    /// Set if a final dot needs the lease holder's acknowledgement, which cancels it.
    acknowledgement: Option<CancellationToken>,
    activity: Activity,
}

impl Tenure {
    /// Until this deadline, at first.
    pub(crate) fn until(deadline: Instant, lost: CancellationToken) -> Self {
        Self {
            deadline: Arc::new(Mutex::new(deadline)),
            lost,
            leaving: CancellationToken::new(),
            acknowledgement: None,
            activity: Activity::default(),
        }
    }

    /// The same tenure, which also [leaves](Self::leaving) when `stopping` is cancelled.
    pub(crate) fn leaving_with(self, stopping: &CancellationToken) -> Self {
        let leaving = stopping.child_token();
        Self { leaving, ..self }
    }

    /// Cancelled when the shard is being given back or the process stops. Remote attempts that have not sent
    /// their final dot then end as postponed.
    pub(crate) fn leaving(&self) -> &CancellationToken {
        &self.leaving
    }

    /// The same tenure, under which final dots wait for [`acknowledge`](Self::acknowledge).
    pub(crate) fn unacknowledged(self) -> Self {
        Self {
            acknowledgement: Some(CancellationToken::new()),
            ..self
        }
    }

    /// The lease holder knows that the attempt has started.
    pub(crate) fn acknowledge(&self) {
        if let Some(acknowledgement) = &self.acknowledgement {
            acknowledgement.cancel();
        }
    }

    /// Waits for the acknowledgement, if one is needed. False if the tenure leaves or ends first.
    pub(crate) async fn is_acknowledged(&self) -> bool {
        let Some(acknowledgement) = &self.acknowledgement else {
            return true;
        };
        tokio::select! {
            biased;
            () = acknowledgement.cancelled() => true,
            () = self.leaving.cancelled() => false,
            () = tokio::time::sleep_until(self.deadline()) => false,
        }
    }

    /// Whether there is work under this tenure.
    pub(crate) fn activity(&self) -> &Activity {
        &self.activity
    }

    /// The deadline, as of the last renewal.
    pub(crate) fn deadline(&self) -> Instant {
        *self.deadline.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether work may start, and a final dot be sent, at `now`. A process that was stopped and
    /// continued finds out here, before it has heard anything from anyone.
    pub(crate) fn holds(&self, now: Instant) -> bool {
        now < self.deadline() && !self.lost.is_cancelled()
    }

    /// Moves the deadline; never back.
    pub(crate) fn extend(&self, deadline: Instant) {
        let mut current = self.deadline.lock().unwrap_or_else(PoisonError::into_inner);
        *current = deadline.max(*current);
    }

    /// Ends it: all work under it stops, except for awaiting and recording final replies.
    pub(crate) fn lose(&self) {
        self.lost.cancel();
        self.leaving.cancel();
    }

    /// Cancelled once it is lost.
    pub(crate) fn lost(&self) -> &CancellationToken {
        &self.lost
    }
}

/// A lease that was granted; clones share its fate.
#[derive(Debug, Clone)]
pub(crate) struct Lease {
    /// The shard.
    pub shard: ShardId,
    /// The epoch that every write under the lease carries.
    pub epoch: LeaseEpoch,
    /// The holder's name.
    pub holder: Arc<str>,
    /// How long it holds.
    pub tenure: Tenure,
    /// The time before it, in which nobody worked the shard.
    pub vacancy: Vacancy,
}

/// A time without a lease holder, in Unix milliseconds.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Vacancy {
    pub since_ms: u64,
    pub until_ms: u64,
    /// Whether the store has said when it began. Otherwise it may have begun before `since_ms`.
    pub is_exact: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERMS: Terms = Terms {
        ttl: Duration::from_secs(10),
        margin: Duration::from_secs(2),
    };

    fn tenure(deadline: Instant) -> Tenure {
        Tenure::until(deadline, CancellationToken::new())
    }

    #[test]
    fn leases_of_different_ages_are_renewed_together() {
        let start = Instant::now();
        let period = Duration::from_secs(8) / 3;
        for granted_ms in [0, 1, 1000, 2600] {
            let mut asked = start + Duration::from_millis(granted_ms);
            for round in 1..4 {
                asked = TERMS.shared_renewal(start, TERMS.deadline(asked));
                assert_eq!(asked, start + period * round);
            }
        }
    }

    #[test]
    fn a_lease_with_work_is_renewed_earlier() {
        let start = Instant::now();
        let renewal = TERMS.busy_renewal(start, TERMS.deadline(start));
        assert_eq!(renewal, start + Duration::from_secs(8) / 6);
    }

    #[test]
    fn the_holder_stops_before_the_store_does() {
        let asked = Instant::now();
        let tenure = tenure(TERMS.deadline(asked));
        assert!(tenure.holds(asked + Duration::from_millis(7_999)));
        assert!(!tenure.holds(asked + Duration::from_secs(8)));
        let renewal = TERMS.renewal(TERMS.deadline(asked));
        assert!(
            renewal > asked + Duration::from_secs(2) && renewal < asked + Duration::from_secs(3)
        );
    }

    #[test]
    fn a_renewal_moves_the_deadline_for_all_clones_and_never_back() {
        let asked = Instant::now();
        let first = tenure(TERMS.deadline(asked));
        let second = first.clone();
        second.extend(TERMS.deadline(asked + Duration::from_secs(5)));
        assert!(first.holds(asked + Duration::from_secs(12)));
        second.extend(asked);
        assert!(first.holds(asked + Duration::from_secs(12)));
        second.lose();
        assert!(!first.holds(asked));
    }

    #[tokio::test]
    async fn a_final_dot_for_a_peer_waits_for_the_acknowledgement() {
        use futures::FutureExt;
        let (stopping, hour) = (CancellationToken::new(), Duration::from_secs(3600));
        let new = || tenure(Instant::now() + hour).leaving_with(&stopping);
        let may_send = |tenure: &Tenure| tenure.is_acknowledged().now_or_never();
        assert_eq!(may_send(&new()), Some(true));
        let (first, second) = (new().unacknowledged(), new().unacknowledged());
        assert_eq!(may_send(&first), None);
        first.acknowledge();
        first.leaving().cancel();
        assert_eq!((may_send(&first), may_send(&second)), (Some(true), None));
        stopping.cancel();
        assert_eq!(may_send(&second), Some(false));
    }

    #[test]
    fn a_margin_longer_than_the_ttl_holds_nothing() {
        let asked = Instant::now();
        let terms = Terms {
            margin: Duration::from_secs(99),
            ..TERMS
        };
        assert!(!tenure(terms.deadline(asked)).holds(asked));
    }
}
