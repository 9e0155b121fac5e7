//! When a replica starts an election, and which vote requests reach openraft.
//!
//! openraft's own timers are off, so an idle group costs nothing.

use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::{TransferLeaderRequest, VoteRequest, VoteResponse};

use super::lease::{Ballot, Campaign, Heard, Lease};
use super::logging::read_state;
use super::settings::RaftSettings;
use super::types::{Config, Raft, Vote};

/// How much later than this replica another may have heard the leader.
const SKEW: Duration = Duration::from_millis(40);
/// The time between the campaigns of two followers whose leader is gone.
const STAGGER: Duration = Duration::from_millis(80);

/// The election timer of one replica.
pub(crate) struct Timer {
    vote: Option<Vote>,
    /// When the timer first saw `vote`.
    since: Duration,
    /// Where the timeout lies between its bounds, from 0 to 1.
    random: f64,
    tried: Option<Duration>,
}

/// What a replica does about elections.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Step {
    /// It leads, or has no vote.
    Rest,
    /// It looks again after this time.
    Wait(Duration),
    /// It calls [`campaign`] with this vote, and looks again after this time.
    Campaign(Vote, Duration),
}

impl Timer {
    pub(crate) fn new(now: Duration, random: f64) -> Self {
        Self {
            vote: None,
            since: now,
            random,
            tried: None,
        }
    }

    /// Decides what to do now. Followers take turns in an order that depends on `shard`, so that the shards
    /// of a lost leader go to different nodes. `random` is between 0 and 1.
    pub(crate) fn step(
        &mut self,
        raft: &Raft,
        lease: &Lease,
        settings: &RaftSettings,
        shard: u32,
        random: f64,
    ) -> Step {
        let now = lease.now();
        let metrics = raft.server_metrics();
        let server = metrics.borrow_watched();
        let vote = server.vote;
        if self.vote.replace(vote).is_some_and(|old| old != vote) {
            (self.since, self.random) = (now, random);
        }
        if server.state == ServerState::Leader {
            self.since = now;
            return Step::Rest;
        }
        let members = [
            &server.membership_config,
            &server.committed_membership_config,
        ];
        let mut voters = members.iter().flat_map(|members| members.voter_ids());
        if !voters.any(|id| id == server.id) {
            return Step::Rest;
        }
        let leader = vote.leader_id.voted_for;
        let heard = lease.heard().filter(|heard| {
            vote.committed && heard.term == vote.leader_id.term && leader != server.id
        });
        let followers = || members[0].voter_ids().filter(|id| *id != leader);
        let place = followers().take_while(|id| *id != server.id).count();
        let turn = (place + shard as usize) % followers().count().max(1);
        let turn = u32::try_from(turn).unwrap_or(0);
        let (due, retry) = self.due(heard, lease.free_at(), turn, settings);
        if now < due {
            return Step::Wait(due - now);
        }
        (self.tried, self.random) = (Some(now), random);
        Step::Campaign(vote, retry)
    }

    /// When the next campaign is due, and the pause after one.
    fn due(
        &self,
        heard: Option<Heard>,
        free_at: Duration,
        turn: u32,
        settings: &RaftSettings,
    ) -> (Duration, Duration) {
        let spread = settings.election_max.saturating_sub(settings.election_min);
        let timeout = settings.election_min + spread.mul_f64(self.random);
        let (first, retry) = match heard {
            // A closed connection is strong evidence; silence may only be load.
            Some(heard) if heard.is_gone => {
                let first = free_at + SKEW + STAGGER * turn;
                let is_recent = self.tried.is_none_or(|tried| tried < first + timeout);
                let soon = STAGGER.mul_f64(2.0 + self.random);
                (first, if is_recent { soon } else { timeout })
            }
            Some(heard) => (heard.at + settings.election_max + timeout, timeout),
            None => (self.since + timeout, timeout),
        };
        let again = self.tried.map_or(Duration::ZERO, |tried| tried + retry);
        (first.max(again).max(free_at), retry)
    }
}

/// Starts a pre-vote, unless the replica's vote has changed from `seen`.
pub(crate) async fn campaign(raft: Raft, seen: Vote) {
    let current = read_state(&raft, |state| state.vote_ref().leader_id).await;
    if current == Some(seen.leader_id) {
        release_follower(&raft).await;
        // An error means that the replica has stopped.
        let _ = raft.trigger().elect(true).await;
    }
}

/// Lifts openraft's own refusal to vote, which lasts longer than a promise. A transfer to another node
/// has no other effect on a follower.
async fn release_follower(raft: &Raft) {
    let (me, vote) = {
        let metrics = raft.server_metrics();
        let server = metrics.borrow_watched();
        (server.id, server.vote)
    };
    let leader = vote.leader_id.voted_for;
    if vote.committed && leader != me {
        let request = TransferLeaderRequest::new(vote, leader, None);
        // An error means that the replica has stopped.
        let _ = raft.handle_transfer_leader(request).await;
    }
}

/// Admits a vote request that this replica sends or receives; `None` while a promise holds.
pub(crate) fn admit<'a>(lease: &'a Lease, request: &VoteRequest<Config>) -> Option<Ballot<'a>> {
    let campaign = match request.leadership_transfer_from {
        Some(_) => Campaign::Transfer,
        None => Campaign::Timeout,
    };
    lease.admit(request.vote.leader_id.term, campaign)
}

/// Why a replica does not vote.
pub(crate) const PROMISED: &str = "this replica follows a live leader";

/// Answers a vote request.
pub(crate) async fn vote(
    raft: &Raft,
    lease: &Lease,
    mut request: VoteRequest<Config>,
) -> Result<VoteResponse<Config>, String> {
    let ballot = admit(lease, &request).ok_or(PROMISED)?;
    release_follower(raft).await;
    if request.leadership_transfer_from.is_some() {
        // The lease has admitted the transfer. openraft does so only if it names this replica's own vote.
        request.leadership_transfer_from = read_state(raft, |state| *state.vote_ref()).await;
    }
    let response = raft.vote(request).await;
    let response = response.map_err(|error| error.to_string())?;
    if !response.vote_granted {
        ballot.refused();
    }
    Ok(response)
}

/// Answers a pre-vote request.
pub(crate) async fn pre_vote(
    raft: &Raft,
    lease: &Lease,
    request: VoteRequest<Config>,
) -> Result<VoteResponse<Config>, String> {
    if lease.now() < lease.free_at() {
        // With its vote, so that a node that is terms behind learns the current term.
        let state = read_state(raft, |state| *state.vote_ref()).await;
        return Ok(VoteResponse::new(state.ok_or(PROMISED)?, None, false));
    }
    release_follower(raft).await;
    let response = raft.pre_vote(request).await;
    response.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn due(timer: &Timer, is_gone: Option<bool>, turn: u32) -> u128 {
        let heard = is_gone.map(|is_gone| Heard {
            leader: 1,
            term: 1,
            at: Duration::from_secs(10),
            is_gone,
        });
        let free_at = Duration::from_millis(if heard.is_some() { 10_900 } else { 900 });
        let settings = RaftSettings::default();
        timer.due(heard, free_at, turn, &settings).0.as_millis()
    }

    #[test]
    fn a_closed_connection_shortens_the_timeout_to_the_promise() {
        let mut timer = Timer::new(Duration::ZERO, 0.0);
        assert_eq!(due(&timer, None, 0), 1200);
        assert_eq!(due(&timer, Some(false), 0), 12_700);
        assert_eq!(due(&timer, Some(true), 0), 10_940);
        assert_eq!(due(&timer, Some(true), 1), 11_020);
        timer.tried = Some(Duration::from_millis(10_940));
        assert_eq!(due(&timer, Some(true), 0), 11_100);
        // A replica without a quorum slows down again.
        timer.tried = Some(Duration::from_secs(20));
        assert_eq!(due(&timer, Some(true), 0), 21_200);
    }
}
