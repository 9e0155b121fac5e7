//! Divides the time before an attempt among its causes, without a clock or I/O.
//!
//! Where the facts leave open whether a remote site or the cluster has caused a wait, it counts as the site's.

use std::ops::Range;

use postino_proto::mail::v1::DelayStep;
use postino_proto::store::v1::{CancelCause, OutcomeCause, RecipientState};
use postino_scheduler::site::Postponed;
use postino_types::Scope;

use crate::lease::Vacancy;

/// A longer wait before a hold is no ordinary commit.
const COMMIT_MS: u64 = 1_000;

/// A step of a delay, with its detail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cause(pub(crate) DelayStep, pub(crate) &'static str);

impl Cause {
    const STORE: Self = Self(DelayStep::Store, "");
    const FAILOVER: Self = Self(DelayStep::Failover, "");
    const RETRY: Self = Self(DelayStep::Retry, "");
    const PAUSE: Self = Self(DelayStep::SiteLimit, "pause");
    pub(crate) const TURN: Self = Self(DelayStep::Turn, "");
    /// A wait in a lane's line. Only the site's owner knows the limit, so the attempt gives the detail.
    pub(crate) const LINE: Self = Self(DelayStep::SiteLimit, "");

    /// Why recipients are postponed. `is_partial`: a remote host has answered for others of their group.
    pub(crate) fn of_postponed(postponed: &Postponed, is_partial: bool) -> Self {
        match (postponed.scope, &postponed.reason) {
            (Some(Scope::Sender), _) => Self(DelayStep::SiteLimit, "sender"),
            (Some(Scope::Recipient), _) => Self(DelayStep::SiteLimit, "recipient"),
            (_, Some(_)) => Self::PAUSE,
            (Some(_), None) => Self::LINE,
            (None, None) if is_partial => Self(DelayStep::SiteLimit, "recipient"),
            (None, None) => Self::FAILOVER,
        }
    }
}

/// A time with one cause, in Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Stretch {
    pub(super) cause: Cause,
    pub(super) ms: Range<u64>,
}

/// What a lease holder knows of one read of a message. Times are Unix milliseconds.
#[derive(Debug, Clone, Default)]
pub(crate) struct Read {
    /// When the store said that the message is due; 0 if a listing or a timer did.
    pub(super) told_ms: u64,
    /// The call to the store.
    pub(super) ms: Range<u64>,
    /// The part of that call which went into failed tries.
    pub(super) failover_ms: u64,
    /// Set if earlier reads have failed.
    pub(super) failure: Option<Failure>,
    pub(super) vacancy: Vacancy,
    /// The last time in which the shard's events did not arrive.
    pub(super) interruption: Range<u64>,
    /// The last time at which the holder had no memory for the cause of some message's wait.
    pub(super) forgotten_ms: u64,
}

/// A message that could not be read, or that an earlier lease holder still claims.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failure {
    pub(super) since_ms: u64,
    /// As in [`Facts`], for the place that the failure has cost.
    pub(super) in_lane_until_ms: Option<u64>,
}

/// What is known of one recipient's wait. Times are Unix milliseconds.
pub(super) struct Facts<'a> {
    pub(super) read: &'a Read,
    pub(super) state: &'a RecipientState,
    pub(super) is_remote: bool,
    /// The time in the message's queue id.
    pub(super) minted_ms: u64,
    /// The end of the recipient's delay so far.
    pub(super) from_ms: u64,
    /// The part of `state.paused_ms` that this delay has already.
    pub(super) held_ms: u64,
    /// Why this holder has left the recipient waiting at `from_ms`, if it has.
    pub(super) cause: Option<Cause>,
    /// Until when it was parked in a lane, if it was.
    pub(super) in_lane_until_ms: Option<u64>,
    /// Whether its site limits it now.
    pub(super) meets_limit: bool,
}

/// The stretches from `facts.from_ms` to the end of the read, in order and without gaps.
pub(super) fn divide(facts: &Facts<'_>) -> Vec<Stretch> {
    let Facts { read, state, .. } = *facts;
    let failing_ms = read.failure.map_or(u64::MAX, |it| it.since_ms);
    let lost_place_ms = read.failure.and_then(|it| it.in_lane_until_ms);
    let woken_ms = facts.in_lane_until_ms.or(lost_place_ms);
    let was_untried = state.record.as_ref().map(|it| it.cause()) == Some(OutcomeCause::Untried);
    let was_deferred = facts.is_remote && state.attempts > 0;
    let site = if was_untried {
        Cause::PAUSE
    } else {
        Cause::LINE
    };
    let mut outages = [read.interruption.clone(), failing_ms..u64::MAX];
    outages.sort_by_key(|it| it.start);
    let mut time = Timeline {
        stretches: Vec::new(),
        at_ms: facts.from_ms,
        end_ms: read.ms.start,
        outages,
    };

    // Until the recipient is due.
    let hold = hold(facts);
    let hold_ms = hold.as_ref().map_or(u64::MAX, |it| it.ms.start);
    let due_ms = state.next_attempt_ms.max(state.last_attempt_ms);
    let is_slow = hold.is_some() && hold_ms.saturating_sub(facts.from_ms) > COMMIT_MS;
    let ready_ms = failing_ms.min(woken_ms.unwrap_or(u64::MAX));
    let (cause, until_ms) = match facts.cause {
        Some(cause) => (cause, ready_ms),
        None if was_untried => (Cause::PAUSE, due_ms),
        None if state.attempts > 0 => (Cause::RETRY, due_ms),
        None if is_slow && facts.is_remote && state.release_ms == 0 => (Cause::LINE, due_ms),
        None => (Cause::STORE, due_ms),
    };
    time.add(cause, until_ms.min(hold_ms));
    if let Some(hold) = hold {
        time.add(hold.cause, hold.ms.end);
    }

    // Until this process has the shard.
    let vacancy = read.vacancy;
    let is_limited = was_deferred || woken_ms.is_some() || facts.meets_limit;
    let earlier = match vacancy.is_exact {
        _ if facts.is_remote && is_limited => site,
        true if facts.is_remote => site,
        true => Cause::TURN,
        false => Cause::FAILOVER,
    };
    time.add(earlier, vacancy.since_ms);
    time.add(Cause::FAILOVER, vacancy.until_ms);

    // Until the read. Its site may have postponed it while the holder's memory was full.
    let is_unexplained = facts.cause.is_none() && read.told_ms == 0;
    if facts.is_remote && is_unexplained && read.forgotten_ms >= time.at_ms {
        time.add(site, ready_ms);
    }
    time.add(Cause::STORE, read.told_ms);
    time.add(Cause::LINE, woken_ms.unwrap_or(0));
    time.add(Cause::TURN, u64::MAX);

    time.end_ms = read.ms.end;
    time.push(
        Cause::FAILOVER,
        read.ms.start.saturating_add(read.failover_ms),
    );
    time.push(Cause::STORE, u64::MAX);
    time.stretches
}

/// The hold that has ended after `facts.from_ms`. The store records only the sum of a recipient's holds, and makes
/// it due at the end of the last one.
fn hold(facts: &Facts<'_>) -> Option<Stretch> {
    let (state, from_ms) = (facts.state, facts.from_ms);
    let due_ms = state.next_attempt_ms;
    let length_ms = state.paused_ms.saturating_sub(facts.held_ms);
    // After a restore, the whole age counts as paused, and the due time stays.
    let released_ms = facts.minted_ms.saturating_add(state.paused_ms);
    let (detail, ms) = if state.cancelled && facts.cause.is_none() {
        // A cancellation ends a hold without recording its length.
        let detail = match state.cancellation().0 {
            CancelCause::QuarantineDeleted => "quarantine",
            CancelCause::SenderRefused => "scheduled",
            CancelCause::Unspecified => "operator",
        };
        let since_ms = if state.attempts == 0 { 0 } else { due_ms };
        (detail, since_ms..due_ms.max(facts.read.told_ms))
    } else if length_ms == 0 {
        return None;
    } else {
        let ms = due_ms.saturating_sub(length_ms)..due_ms;
        match released_ms > due_ms.saturating_add(COMMIT_MS) {
            true => ("restore", 0..released_ms),
            false if state.released_ms > from_ms => ("quarantine", ms),
            false if state.release_ms > from_ms => ("scheduled", ms),
            false => ("operator", ms),
        }
    };
    let cause = Cause(DelayStep::Hold, detail);
    (ms.end > from_ms).then_some(Stretch { cause, ms })
}

/// Stretches that grow from one end. A time that is not later than that end adds nothing.
struct Timeline {
    stretches: Vec<Stretch>,
    at_ms: u64,
    /// No stretch goes beyond this time.
    end_ms: u64,
    /// Ordered by their start.
    outages: [Range<u64>; 2],
}

impl Timeline {
    /// As [`Self::push`], but during an outage the cluster's own steps count as a failover.
    fn add(&mut self, cause: Cause, until_ms: u64) {
        if cause.0.is_own() {
            for outage in self.outages.clone() {
                self.push(cause, outage.start.min(until_ms));
                self.push(Cause::FAILOVER, outage.end.min(until_ms));
            }
        }
        self.push(cause, until_ms);
    }

    fn push(&mut self, cause: Cause, until_ms: u64) {
        let ms = self.at_ms..until_ms.min(self.end_ms);
        if ms.is_empty() {
            return;
        }
        self.at_ms = ms.end;
        match self.stretches.last_mut() {
            Some(last) if last.cause == cause => last.ms.end = ms.end,
            _ => self.stretches.push(Stretch { cause, ms }),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// The message goes to the store at 1,000, and is read from 60,000 to 60,005.
    struct Case {
        read: Read,
        state: RecipientState,
        is_remote: bool,
        from_ms: u64,
        held_ms: u64,
        cause: Option<Cause>,
        in_lane_until_ms: Option<u64>,
        meets_limit: bool,
    }

    /// The stretches as `step:detail=end`, after a check that they leave no gap.
    fn divided(change: impl FnOnce(&mut Case)) -> String {
        let mut case = Case {
            read: Read {
                ms: 60_000..60_005,
                ..Read::default()
            },
            state: RecipientState {
                next_attempt_ms: 1_002,
                ..RecipientState::default()
            },
            is_remote: true,
            from_ms: 1_000,
            held_ms: 0,
            cause: None,
            in_lane_until_ms: None,
            meets_limit: false,
        };
        change(&mut case);
        let stretches = divide(&Facts {
            read: &case.read,
            state: &case.state,
            is_remote: case.is_remote,
            minted_ms: 900,
            from_ms: case.from_ms,
            held_ms: case.held_ms,
            cause: case.cause,
            in_lane_until_ms: case.in_lane_until_ms,
            meets_limit: case.meets_limit,
        });
        let (mut at_ms, mut words) = (case.from_ms, Vec::new());
        for Stretch { cause, ms } in stretches {
            assert_eq!(std::mem::replace(&mut at_ms, ms.end), ms.start);
            let name = format!("{}:{}", cause.0.name(), cause.1);
            words.push(format!("{}={}", name.trim_end_matches(':'), ms.end));
        }
        assert_eq!(words.pop().as_deref(), Some("store=60005"));
        words.join(" ")
    }

    /// The first attempt has failed at 2,000.
    fn defer(case: &mut Case, next_attempt_ms: u64) {
        (case.from_ms, case.state.attempts) = (2_000, 1);
        case.state.last_attempt_ms = 2_010;
        case.state.next_attempt_ms = next_attempt_ms;
    }

    fn vacancy(is_exact: bool) -> Vacancy {
        Vacancy {
            since_ms: 40_000,
            until_ms: 50_000,
            is_exact,
        }
    }

    #[test]
    fn the_store_has_a_new_message_until_it_tells_the_queue() {
        assert_eq!(
            divided(|it| it.read.told_ms = 4_000),
            "store=4000 turn=60000"
        );
    }

    #[test]
    fn a_deferral_lasts_until_the_next_attempt_is_due() {
        assert_eq!(divided(|it| defer(it, 50_000)), "retry=50000 turn=60000");
        let untried = divided(|it| {
            defer(it, 50_000);
            it.state.record = Some(OutcomeCause::Untried.into());
        });
        assert_eq!(untried, "site_limit:pause=50000 turn=60000");
        let without_stored_delay = divided(|it| {
            defer(it, 1_002);
            it.from_ms = 1_000;
        });
        assert_eq!(without_stored_delay, "retry=2010 turn=60000");
    }

    #[test]
    fn a_parked_message_waits_for_its_site_until_it_is_woken() {
        let unread = divided(|it| it.in_lane_until_ms = Some(59_000));
        assert_eq!(unread, "store=1002 site_limit=59000 turn=60000");
        let read = divided(|it| {
            (it.from_ms, it.cause) = (9_000, Some(Cause::LINE));
            it.in_lane_until_ms = Some(59_000);
        });
        assert_eq!(read, "site_limit=59000 turn=60000");
    }

    #[test]
    fn a_full_memory_does_not_make_a_paused_site_our_fault() {
        let forgotten = |change: fn(&mut Case)| {
            divided(|it| {
                it.read.forgotten_ms = 20_000;
                change(it);
            })
        };
        assert_eq!(forgotten(|_| ()), "store=1002 site_limit=60000");
        assert_eq!(
            forgotten(|it| defer(it, 9_000)),
            "retry=9000 site_limit=60000"
        );
        assert_eq!(forgotten(|it| defer(it, 30_000)), "retry=30000 turn=60000");
        assert_eq!(
            forgotten(|it| it.read.told_ms = 4_000),
            "store=4000 turn=60000"
        );
        assert_eq!(
            forgotten(|it| it.is_remote = false),
            "store=1002 turn=60000"
        );
    }

    #[test]
    fn each_kind_of_hold_is_named_and_counted_once() {
        let held = |paused_ms: u64, change: fn(&mut Case)| {
            divided(|it| {
                (it.state.paused_ms, it.state.next_attempt_ms) = (paused_ms, 60_000);
                change(it);
            })
        };
        assert_eq!(
            held(58_998, |it| it.state.release_ms = 60_000),
            "store=1002 hold:scheduled=60000"
        );
        assert_eq!(
            held(59_100, |it| it.state.released_ms = 60_000),
            "hold:quarantine=60000"
        );
        assert_eq!(held(10_000, |_| ()), "site_limit=50000 hold:operator=60000");
        assert_eq!(
            held(10_000, |it| defer(it, 60_000)),
            "retry=50000 hold:operator=60000"
        );
        let counted = held(500, |it| {
            defer(it, 60_000);
            it.held_ms = 500;
        });
        assert_eq!(counted, "retry=60000");
        assert_eq!(
            held(0, |it| it.state.cancelled = true),
            "hold:operator=60000"
        );
        let restored = divided(|it| {
            it.state.paused_ms = 58_100;
            it.read.vacancy = vacancy(false);
        });
        assert_eq!(restored, "hold:restore=59000 turn=60000");
    }

    #[test]
    fn a_change_of_holder_does_not_make_a_slow_site_our_fault() {
        let after = |is_exact: bool, change: fn(&mut Case)| {
            divided(|it| {
                it.read.vacancy = vacancy(is_exact);
                change(it);
            })
        };
        let of_site = "store=1002 site_limit=40000 failover=50000 turn=60000";
        assert_eq!(after(true, |_| ()), of_site);
        assert_eq!(after(false, |it| it.meets_limit = true), of_site);
        assert_eq!(
            after(false, |it| defer(it, 9_000)),
            "retry=9000 site_limit=40000 failover=50000 turn=60000"
        );
        assert_eq!(after(false, |_| ()), "store=1002 failover=50000 turn=60000");
        assert_eq!(
            after(true, |it| it.is_remote = false),
            "store=1002 turn=40000 failover=50000 turn=60000"
        );
        assert_eq!(after(true, |it| defer(it, 60_000)), "retry=60000");
    }

    #[test]
    fn a_failed_store_takes_the_time_of_our_own_steps_only() {
        assert_eq!(
            divided(|it| it.read.interruption = 500..59_000),
            "failover=59000 turn=60000"
        );
        let deferred = divided(|it| {
            defer(it, 50_000);
            it.read.interruption = 40_000..55_000;
        });
        assert_eq!(deferred, "retry=50000 failover=55000 turn=60000");
        let unread = divided(|it| {
            it.read.failover_ms = 3;
            it.read.failure = Some(Failure {
                since_ms: 50_001,
                in_lane_until_ms: Some(50_000),
            });
        });
        assert_eq!(
            unread,
            "store=1002 site_limit=50000 turn=50001 failover=60003"
        );
    }

    #[test]
    fn only_a_postponement_inside_the_cluster_is_a_failover() {
        let wait = Duration::from_secs(1);
        for (postponed, is_partial, expected) in [
            (Postponed::briefly(wait), false, DelayStep::Failover),
            (Postponed::briefly(wait), true, DelayStep::SiteLimit),
            (Postponed::crowded(wait), false, DelayStep::SiteLimit),
            (
                Postponed::paused_elsewhere(wait),
                false,
                DelayStep::SiteLimit,
            ),
        ] {
            assert_eq!(Cause::of_postponed(&postponed, is_partial).0, expected);
        }
    }
}
