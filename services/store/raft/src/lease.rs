//! Leader leases (Raft dissertation, section 6.4.1): what one replica has promised, and was promised.
//!
//! A follower that confirms a beat promises to vote for no other node for a while. While a quorum's
//! promises hold, no later leader exists, so the leader reads without a round. Every vote request, sent
//! or received, passes [`Lease::admit`], which keeps the promises. Only the rates of clocks matter: the
//! leader counts from before it sent the beat, and uses nine tenths of each promise.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::settings::RaftSettings;
use super::types::Membership;

/// The longest promise. A replica that starts keeps one, since it has forgotten those that it made.
const LONGEST_PROMISE: Duration = Duration::from_millis(900);

/// Reads the time since some fixed moment.
pub(crate) type Clock = Arc<dyn Fn() -> Duration + Send + Sync>;

/// The lease state of one replica.
pub(crate) struct Lease {
    clock: Clock,
    /// How long this replica refuses votes after it heard its leader.
    loyalty: Duration,
    started: Duration,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    heard: Option<Heard>,
    /// Vote requests that were admitted and have no outcome yet.
    voting: usize,
    /// Promises and leases of earlier terms are void: this replica voted in this term, or gave way to it.
    floor: u64,
    promises: BTreeMap<u64, Promise>,
}

/// The last sign of life from a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Heard {
    pub leader: u64,
    pub term: u64,
    pub at: Duration,
    /// The leader's connection has closed since, or it has given up its leadership.
    pub is_gone: bool,
}

/// A follower's response to a beat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Promise {
    pub term: u64,
    /// When the beat was sent.
    pub sent: Duration,
    pub length: Duration,
    /// The last index that the follower knew to be committed.
    pub committed: u64,
}

/// Why a node asks for votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Campaign {
    /// It has not heard from a leader.
    Timeout,
    /// The leader has ended its lease, and named this node.
    Transfer,
}

/// An admitted vote request. Unless it is [refused](Ballot::refused), the vote counts as granted.
pub(crate) struct Ballot<'a> {
    lease: &'a Lease,
    term: u64,
}

impl Lease {
    pub(crate) fn new(clock: Clock, settings: &RaftSettings) -> Self {
        Self {
            started: clock(),
            clock,
            loyalty: settings.election_min * 3 / 4,
            state: Mutex::default(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn now(&self) -> Duration {
        (self.clock)()
    }

    pub(crate) fn heard(&self) -> Option<Heard> {
        self.state().heard
    }

    /// Records a message from a leader, unless a later leader was heard.
    pub(crate) fn hear(&self, leader: u64, term: u64) {
        self.state().hear(leader, term, self.now());
    }

    /// Records that `leader` has closed its connection or is transferring its leadership.
    pub(crate) fn lose(&self, leader: u64) {
        let mut state = self.state();
        if let Some(heard) = state.heard.as_mut().filter(|heard| heard.leader == leader) {
            heard.is_gone = true;
        }
    }

    /// Promises a leader to vote for no other node, and returns for how long. `None` if this replica may
    /// have voted in a later term.
    pub(crate) fn promise(&self, leader: u64, term: u64) -> Option<Duration> {
        let mut state = self.state();
        let is_free = state.allows(term) && state.hear(leader, term, self.now());
        is_free.then_some(self.loyalty.min(LONGEST_PROMISE))
    }

    /// From when on this replica may vote.
    pub(crate) fn free_at(&self) -> Duration {
        self.free_after(self.heard())
    }

    fn free_after(&self, heard: Option<Heard>) -> Duration {
        let promised = heard.map_or(Duration::ZERO, |heard| heard.at + self.loyalty);
        promised.max(self.started + LONGEST_PROMISE)
    }

    /// Admits a vote request for `term`, or returns `None` while a promise holds.
    pub(crate) fn admit(&self, term: u64, campaign: Campaign) -> Option<Ballot<'_>> {
        let mut state = self.state();
        if campaign == Campaign::Timeout && self.now() < self.free_after(state.heard) {
            return None;
        }
        state.voting += 1;
        Some(Ballot { lease: self, term })
    }

    /// Ends this leader's lease for the rest of its term. Must precede a leadership transfer.
    pub(crate) fn revoke(&self, term: u64) {
        let mut state = self.state();
        state.floor = state.floor.max(term.saturating_add(1));
    }

    pub(crate) fn is_revoked(&self, term: u64) -> bool {
        term < self.state().floor
    }

    /// Records a follower's response to a beat. Responses may arrive out of order.
    pub(crate) fn promised(&self, follower: u64, promise: Promise) {
        let mut state = self.state();
        let known = state.promises.entry(follower).or_insert(promise);
        if known.sent <= promise.sent {
            *known = promise;
        }
    }

    /// A follower's last promise in `term`.
    pub(crate) fn promise_of(&self, follower: u64, term: u64) -> Option<Promise> {
        let promise = self.state().promises.get(&follower).copied();
        promise.filter(|promise| promise.term == term)
    }

    /// The followers that confirmed a beat of `term` that was sent within `age`.
    pub(crate) fn followers(&self, term: u64, age: Duration) -> BTreeSet<u64> {
        let now = self.now();
        self.state()
            .followers(term, |promise| now < promise.sent + age)
    }

    /// Whether no leader after `term` can exist now, if `leader` leads these members in that term.
    pub(crate) fn holds(&self, leader: u64, term: u64, members: &Membership) -> bool {
        let state = self.state();
        let now = self.now();
        let mut bound = state.followers(term, |one| now < one.sent + one.length * 9 / 10);
        bound.insert(leader);
        // A remaining sole voter elects itself without a vote request.
        let votes = members.voter_ids().any(|voter| voter == leader);
        votes && state.allows(term) && is_quorum(members.get_joint_config(), &bound)
    }
}

impl State {
    fn allows(&self, term: u64) -> bool {
        self.voting == 0 && term >= self.floor
    }

    fn hear(&mut self, leader: u64, term: u64, at: Duration) -> bool {
        let is_current = self.heard.is_none_or(|heard| heard.term <= term);
        if is_current {
            self.heard = Some(Heard {
                leader,
                term,
                at,
                is_gone: false,
            });
        }
        is_current
    }

    fn followers(&self, term: u64, counts: impl Fn(&Promise) -> bool) -> BTreeSet<u64> {
        let promises = self.promises.iter();
        let counted = promises.filter(|(_, promise)| promise.term == term && counts(promise));
        counted.map(|(follower, _)| *follower).collect()
    }
}

impl Ballot<'_> {
    /// The replica did not grant the vote.
    pub(crate) fn refused(mut self) {
        self.term = 0;
    }
}

impl Drop for Ballot<'_> {
    fn drop(&mut self) {
        let mut state = self.lease.state();
        state.floor = state.floor.max(self.term);
        state.voting -= 1;
    }
}

/// Whether the nodes are a majority of each set of voters.
pub(crate) fn is_quorum(configs: &[BTreeSet<u64>], nodes: &BTreeSet<u64>) -> bool {
    let is_majority =
        |voters: &BTreeSet<u64>| voters.intersection(nodes).count() > voters.len() / 2;
    !configs.is_empty() && configs.iter().all(is_majority)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    /// A lease, and a function that sets its clock in milliseconds.
    fn started() -> (Lease, impl Fn(u64)) {
        let time = Arc::new(AtomicU64::new(0));
        let read = Arc::clone(&time);
        let clock = Arc::new(move || Duration::from_millis(read.load(Ordering::Relaxed)));
        let lease = Lease::new(clock, &RaftSettings::default());
        (lease, move |ms| time.store(ms, Ordering::Relaxed))
    }

    fn members(voters: &[u64]) -> Membership {
        Membership::new_with_defaults(vec![voters.iter().copied().collect()], [1, 9])
    }

    fn promise(term: u64, sent: u64) -> Promise {
        Promise {
            term,
            sent: Duration::from_millis(sent),
            length: Duration::from_millis(900),
            committed: 0,
        }
    }

    #[test]
    fn a_joint_configuration_needs_both_majorities() {
        let joint = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 4, 5])];
        assert!(!is_quorum(&joint, &[1, 2, 3].into()));
        assert!(is_quorum(&joint, &[1, 2, 5].into()));
        assert!(!is_quorum(&joint[..1], &[1, 4].into()));
        assert!(!is_quorum(&[], &[1].into()));
    }

    #[test]
    fn a_replica_votes_only_after_its_promises_and_those_of_its_last_process() {
        let (lease, set) = started();
        set(899);
        assert!(lease.admit(2, Campaign::Timeout).is_none());
        set(1000);
        assert_eq!(lease.promise(1, 1), Some(Duration::from_millis(900)));
        lease.lose(1);
        set(1899);
        assert!(lease.admit(2, Campaign::Timeout).is_none());
        lease.admit(2, Campaign::Transfer).unwrap().refused();
        set(1900);
        assert!(lease.admit(2, Campaign::Timeout).is_some());
    }

    #[test]
    fn a_replica_that_may_have_voted_promises_nothing_to_the_old_leader() {
        let (lease, set) = started();
        set(1000);
        let ballot = lease.admit(2, Campaign::Timeout).unwrap();
        assert_eq!(lease.promise(1, 1), None);
        ballot.refused();
        assert!(lease.promise(1, 1).is_some());
        drop(lease.admit(2, Campaign::Transfer));
        assert_eq!(lease.promise(1, 1), None);
        assert!(lease.promise(3, 2).is_some());
    }

    #[test]
    fn a_lease_needs_unexpired_promises_of_a_quorum_of_voters_in_its_term() {
        let (lease, set) = started();
        let three = members(&[1, 2, 3]);
        set(1100);
        lease.promised(9, promise(5, 1000));
        lease.promised(3, promise(4, 1000));
        assert!(!lease.holds(1, 5, &three));
        lease.promised(2, promise(5, 1000));
        lease.promised(2, promise(5, 0));
        set(1809);
        assert!(lease.holds(1, 5, &three));
        assert!(!lease.holds(1, 5, &members(&[2])));
        set(1810);
        assert!(!lease.holds(1, 5, &three));
    }

    #[test]
    fn a_transfer_or_a_vote_of_the_leader_ends_its_lease() {
        for transfers in [true, false] {
            let (lease, set) = started();
            set(1000);
            lease.promised(2, promise(5, 1000));
            assert!(lease.holds(1, 5, &members(&[1, 2, 3])));
            match transfers {
                true => lease.revoke(5),
                false => drop(lease.admit(6, Campaign::Timeout)),
            }
            lease.promised(3, promise(5, 1000));
            assert!(!lease.holds(1, 5, &members(&[1, 2, 3])));
        }
    }
}
