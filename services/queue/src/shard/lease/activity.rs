//! Whether a lease is in use, and whether its last renewal permits work.
//!
//! The store renews the lease of an idle holder without a read barrier, so that the shard's Raft group
//! can stay quiet. A deposed leader may grant such a renewal. Work therefore starts only after a
//! confirmed renewal, and all renewals are confirmed while it lasts.
//!
//! | State | Work is due | No work is left | Time to renew | Confirmed renewal |
//! |---|---|---|---|---|
//! | `Working` | | `Worked` | confirmed | |
//! | `Worked` | `Working` | | confirmed, to `Ready` | |
//! | `Ready` | `Working` | | idle, to `Resting` | |
//! | `Resting` | `Waking` | | idle | |
//! | `Waking` | | | confirmed, at once | `Worked` |

use tokio::sync::watch;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    Working,
    #[default]
    Worked,
    Ready,
    Resting,
    Waking,
}

/// The kind of a renewal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Renewal {
    /// The leader confirms its leadership with a quorum.
    Confirmed,
    /// The leader answers alone.
    Idle,
}

/// Shared by the task that works a shard and the task that renews its lease.
#[derive(Debug, Clone, Default)]
pub(crate) struct Activity(watch::Sender<State>);

impl Activity {
    /// Makes one transition, and returns the new state. Only those into and out of `Waking` have waiters.
    fn change(&self, next: impl FnOnce(State) -> State) -> State {
        let mut new = State::default();
        self.0.send_if_modified(|state| {
            new = next(*state);
            (std::mem::replace(state, new) == State::Waking) != (new == State::Waking)
        });
        new
    }

    /// Whether work may start. If not, a confirmed renewal is requested; see [`Self::awake`].
    pub(crate) fn begin_work(&self) -> bool {
        let new = self.change(|state| match state {
            State::Resting | State::Waking => State::Waking,
            _ => State::Working,
        });
        new == State::Working
    }

    /// Whether work would have to wait for a confirmed renewal.
    pub(crate) fn is_quiet(&self) -> bool {
        matches!(*self.0.borrow(), State::Resting)
    }

    /// All work has ended.
    pub(crate) fn end_work(&self) {
        self.change(|state| match state {
            State::Working => State::Worked,
            other => other,
        });
    }

    /// Chooses the kind of the renewal that is about to be sent.
    pub(crate) fn begin_renewal(&self) -> Renewal {
        let new = self.change(|state| match state {
            State::Worked => State::Ready,
            State::Ready => State::Resting,
            other => other,
        });
        match new {
            State::Resting => Renewal::Idle,
            _ => Renewal::Confirmed,
        }
    }

    /// A renewal has succeeded.
    pub(crate) fn renewed(&self, renewal: Renewal) {
        self.change(|state| match (state, renewal) {
            (State::Waking, Renewal::Confirmed) => State::Worked,
            _ => state,
        });
    }

    /// Returns once work waits for a confirmed renewal.
    pub(crate) async fn waking(&self) {
        self.until(|state| *state == State::Waking).await;
    }

    /// Returns once no work waits for a confirmed renewal.
    pub(crate) async fn awake(&self) {
        self.until(|state| *state != State::Waking).await;
    }

    async fn until(&self, holds: fn(&State) -> bool) {
        // The channel is open, since `self` is its sender.
        let _ = self.0.subscribe().wait_for(holds).await;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn renewals_are_idle_after_a_period_without_work() {
        let activity = Activity::default();
        assert!(activity.begin_work());
        for _ in 0..3 {
            assert_eq!(activity.begin_renewal(), Renewal::Confirmed);
        }
        activity.end_work();
        let renewals = [(); 3].map(|()| activity.begin_renewal());
        assert_eq!(renewals, [Renewal::Confirmed, Renewal::Idle, Renewal::Idle]);
    }

    #[test]
    fn after_an_idle_renewal_work_waits_for_a_confirmed_one() {
        let activity = Activity::default();
        while activity.begin_renewal() != Renewal::Idle {}
        let (mut waking, mut awake) = (activity.waking().boxed(), activity.awake().boxed());
        assert!((&mut waking).now_or_never().is_none());
        assert!(!activity.begin_work());
        assert!(waking.now_or_never().is_some());
        // The answer to the idle renewal comes late.
        activity.renewed(Renewal::Idle);
        activity.end_work();
        assert!(!activity.begin_work() && (&mut awake).now_or_never().is_none());
        assert_eq!(activity.begin_renewal(), Renewal::Confirmed);
        activity.renewed(Renewal::Confirmed);
        assert!(awake.now_or_never().is_some() && activity.begin_work());
    }
}
