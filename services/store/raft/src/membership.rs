//! Who is in a group: adding a node, handing over the lead. Replacing one is in `exchange`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{ChangeMembershipError, ClientWriteError, ForwardToLeader, RaftError};
use openraft::metrics::RaftMetrics;
use openraft::type_config::TypeConfigExt;
use openraft::{BasicNode, ChangeMembers, Instant as _};
use postino_types::NodeId;

use super::NodeAddress;
use super::address::AddressBook;
use super::beat;
use super::error::MembershipError;
use super::group::Group;
use super::health::Fitness;
use super::lease::Lease;
use super::logging::read_state;
use super::release::Place;
use super::runtime::{self, sleep, timeout, timeout_at};
use super::succession::{self, Heir};
use super::types::{Config, Raft, StoredMembership};

/// Entries that a learner may be behind when it is made a voter.
pub const CAUGHT_UP: u64 = 16;

/// Whether a member has nearly everything that the leader has; and the entry that made it a member,
/// before which it may be mute. `matched` is what the leader knows it to have.
pub(super) fn is_near(now: &RaftMetrics<Config>, matched: Option<u64>) -> bool {
    let least = now.last_log_index.unwrap_or(0).saturating_sub(CAUGHT_UP);
    let made = now.membership_config.log_id().map_or(0, |id| id.index);
    matched.is_some_and(|index| index >= least.max(made))
}

/// A change of the members, in openraft's words.
pub(super) type Change = ChangeMembers<u64, BasicNode>;

/// How long the others may take to have everything that a member has which begins anew.
const SPARED: Duration = Duration::from_secs(1);

/// How long a successor has before it, or another one, is asked to take the lead.
const ONE_TRY: Duration = Duration::from_millis(300);

/// The leader that openraft points to, at the address that it last announced.
pub(crate) fn forward(
    to: &ForwardToLeader<Config>,
    addresses: &AddressBook,
) -> Option<NodeAddress> {
    let id = NodeId::new(to.leader_id?);
    let recorded = to.leader_node.as_ref().map_or("", |node| &node.addr);
    let endpoint = addresses.resolve(id, recorded);
    (!endpoint.is_empty()).then_some(NodeAddress { id, endpoint })
}

impl Group {
    /// Makes `node` a voter of this group: adds it as a learner, waits until it has
    /// caught up, promotes it. Harmless to repeat. Only the leader can do it.
    #[postino_boxed::boxed]
    pub async fn enlist(
        &self,
        node: NodeAddress,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        let work = async {
            let id = node.id.get();
            if self.members()?.have_settled_on(id) {
                return self.confirm_leader().await;
            }
            let learner = BTreeMap::from([(id, BasicNode::new(node.endpoint))]);
            self.change(Change::AddNodes(learner)).await?;
            self.caught_up(id).await?;
            self.change(Change::AddVoterIds(BTreeSet::from([id]))).await
        };
        timeout(deadline, work)
            .await
            .map_err(|_| MembershipError::Timeout)?
    }

    /// Makes one change, after whatever change is under way: a new leader has to
    /// commit the last one first. Voters that are removed stay as learners.
    pub(super) async fn change(&self, change: Change) -> Result<(), MembershipError> {
        loop {
            beat::wake(self.raft(), self.lease(), self.settings()).await;
            match self.raft().change_membership(change.clone(), true).await {
                Ok(_) => return Ok(()),
                Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                    ChangeMembershipError::InProgress(_)
                    | ChangeMembershipError::UncommittedLeaderLog(_),
                ))) => sleep(Duration::from_millis(50)).await,
                Err(error) => return Err(self.membership_error(error)),
            }
        }
    }

    /// What this node believes of the members may be old news unless it leads.
    async fn confirm_leader(&self) -> Result<(), MembershipError> {
        self.read_barrier().await.map_err(|error| match error {
            super::ReadError::NotLeader { leader } => MembershipError::NotLeader { leader },
            super::ReadError::NoQuorum => MembershipError::Timeout,
            super::ReadError::Stopped => MembershipError::Stopped,
        })
    }

    /// The entry of the membership, if a node is no part of it and it is committed; only the leader
    /// can tell. `None` if the node is a member, or may be.
    #[postino_boxed::boxed]
    pub async fn without(&self, node: NodeId) -> Result<Option<Place>, MembershipError> {
        self.confirm_leader().await?;
        // The replica itself: its metrics may be older than that.
        let asked = read_state(self.raft(), move |state| {
            let members = &state.membership_state;
            without(members.effective(), members.committed(), node.get())
        });
        asked.await.ok_or(MembershipError::Stopped)
    }

    /// A node that has ended its replica will begin anew, with nothing: everything is to be sent to it
    /// again. Returns where its log must be before it votes: nothing that it had lies behind that.
    #[postino_boxed::boxed]
    pub async fn begin_anew(&self, node: NodeId) -> Result<Place, MembershipError> {
        match self.without(node).await? {
            Some(place) => Ok(place),
            None => let_begin_anew(self.raft(), node.get()).await,
        }
    }

    /// Returns once a member is near.
    pub(super) async fn caught_up(&self, id: u64) -> Result<(), MembershipError> {
        let mut metrics = self.raft().metrics();
        loop {
            {
                let now = metrics.borrow_watched();
                let Some(replication) = &now.replication else {
                    return Err(MembershipError::NotLeader { leader: None });
                };
                let matched = replication.get(&id).cloned().flatten();
                if is_near(&now, matched.map(|matched| matched.index)) {
                    return Ok(());
                }
            }
            let changed = metrics.changed().await;
            changed.map_err(|_| MembershipError::Stopped)?;
        }
    }

    fn membership_error(
        &self,
        error: RaftError<Config, ClientWriteError<Config>>,
    ) -> MembershipError {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => {
                MembershipError::NotLeader {
                    leader: forward(&to, self.addresses()),
                }
            }
            RaftError::APIError(error) => MembershipError::Refused(error.to_string()),
            RaftError::Fatal(_) => MembershipError::Stopped,
        }
    }

    /// Hands the lead to another voter that answers and whose disk has room, one of those that
    /// are furthest, and waits until this node no longer leads. Does nothing if it does not lead,
    /// or if there is nobody else.
    #[postino_boxed::boxed]
    pub async fn transfer_leadership(&self, deadline: Duration) -> Result<(), MembershipError> {
        let chosen = |tries| {
            let mut heirs = self.heirs();
            heirs.retain(|it| !self.addresses().has_full_disk(NodeId::new(it.node)));
            succession::choose(heirs, self.shard(), tries)
        };
        self.hand_over(chosen, deadline).await
    }

    /// Transfers the leadership of a sick node to a healthy one.
    pub(crate) async fn step_down(&self) {
        let chosen =
            |tries| succession::choose(succession::sound(self.heirs()), self.shard(), tries);
        // If it fails, the leader abdicates.
        let _ = self.hand_over(chosen, self.settings().election_max).await;
    }

    /// Hands the lead to this voter, and waits until this node no longer leads. Does
    /// nothing if it does not lead, or if that node does not vote, does not answer or is not healthy.
    #[postino_boxed::boxed]
    pub async fn give_lead(&self, to: NodeId, deadline: Duration) -> Result<(), MembershipError> {
        let chosen = |_| {
            let fit = self
                .heirs()
                .into_iter()
                .filter(|it| it.fitness == Fitness::Fit);
            fit.map(|heir| heir.node).find(|id| *id == to.get())
        };
        self.hand_over(chosen, deadline).await
    }

    async fn hand_over(
        &self,
        choose: impl Fn(usize) -> Option<u64>,
        deadline: Duration,
    ) -> Result<(), MembershipError> {
        let deadline = runtime::now() + deadline;
        let mut leadership = self.leadership();
        let mut tries = 0;
        let term = leadership.borrow().term;
        while self.is_leader() && leadership.borrow().term == term {
            let Some(to) = choose(tries) else {
                return Ok(());
            };
            tries += 1;
            // Now, so that the leader abdicates in time even if openraft waits for a hung disk.
            self.lease().revoke(term);
            let asked = self.raft().trigger().transfer_leader(to).await;
            asked.map_err(|_| MembershipError::Stopped)?;
            // A successor that is a little behind refuses; it is asked again.
            let again = sleep(ONE_TRY);
            let handed_over = leadership.wait_for(|now| !now.is_leader);
            let wait = async {
                tokio::select! {
                    biased;
                    now = handed_over => now.map(drop).map_err(|_| MembershipError::Stopped),
                    () = again => Ok(()),
                }
            };
            timeout_at(deadline, wait)
                .await
                .map_err(|_| MembershipError::Timeout)??;
        }
        Ok(())
    }

    fn heirs(&self) -> Vec<Heir> {
        let (raft, lease) = (self.raft(), self.lease());
        succession::heirs(self.shard(), raft, lease, self.monitor(), self.settings())
    }

    /// Whether this node leads, and has heard of a majority lately: a leader that was cut off from the
    /// others does not know of its successor.
    pub fn is_followed(&self) -> bool {
        self.members().is_ok_and(|members| members.follow())
    }

    /// Whether this node still leads, but no quorum has answered it lately.
    pub(super) fn is_cut_off(&self) -> bool {
        let acked = self.raft().metrics().borrow_watched().last_quorum_acked;
        let is_old = acked.is_some_and(|at| at.elapsed() > self.patience());
        // The followers of a quiet group answer only beats.
        is_old && self.members().is_ok_and(|members| !members.follow())
    }

    /// After how long without an answer a member is taken to be away.
    pub(super) fn patience(&self) -> Duration {
        self.settings().patience()
    }
}

/// Lets a member begin anew, if this replica leads; the rest is as for [`Group::begin_anew`].
pub(super) async fn let_begin_anew(raft: &Raft, node: u64) -> Result<Place, MembershipError> {
    let spared = Config::timeout(SPARED, spare(raft, node)).await;
    let place = spared.map_err(|_| MembershipError::Needed)??;
    // Otherwise openraft would take it for a fault that the log goes back.
    let allowed = raft.trigger().allow_next_revert(&node, true).await;
    let allowed = allowed.map_err(|_| MembershipError::Stopped)?;
    allowed.map_err(|error| MembershipError::Refused(error.to_string()))?;
    Ok(place)
}

/// Returns once a majority has everything without this node, up to an entry that is written for it.
/// Otherwise a letter could be left on one disk alone; and of three, two that begin anew at once are both
/// mute, and could never again let anybody lead.
///
/// What a leader knew of the others before is no proof: one of them may have begun anew, and not have
/// answered since.
async fn spare(raft: &Raft, node: u64) -> Result<Place, MembershipError> {
    let written = raft.write_blank().await.map_err(|error| match error {
        RaftError::APIError(_) => MembershipError::NotLeader { leader: None },
        RaftError::Fatal(_) => MembershipError::Stopped,
    })?;
    let mut metrics = raft.metrics();
    while !have_without(&metrics.borrow_watched(), written.log_id.index, node) {
        let changed = metrics.changed().await;
        changed.map_err(|_| MembershipError::Stopped)?;
    }
    Ok(written.log_id.into())
}

/// Whether a majority has the log up to an index, as its leader knows, without this node.
fn have_without(now: &RaftMetrics<Config>, index: u64, node: u64) -> bool {
    let others = now.replication.iter().flatten();
    let others = others.filter(|(id, matched)| {
        **id != node && matched.is_some_and(|matched| matched.index >= index)
    });
    let having: BTreeSet<u64> = others.map(|(id, _)| *id).collect();
    let is_majority = |voters: &BTreeSet<u64>| (voters & &having).len() > voters.len() / 2;
    let membership = now.membership_config.membership();
    membership.get_joint_config().iter().all(is_majority)
}

/// The entry of the membership that a leader knows, the last one and the last committed one, if a node is
/// no part of it and it is committed.
pub(super) fn without(
    effective: &StoredMembership,
    committed: &StoredMembership,
    node: u64,
) -> Option<Place> {
    let settled = effective.log_id() == committed.log_id()
        && effective.membership().get_joint_config().len() == 1;
    let member = effective.membership().get_node(&node).is_some();
    let place = effective.log_id().filter(|_| settled && !member);
    place.map(Place::from)
}

/// The members that a leader has heard of for `patience`, and itself.
pub(super) fn answering(
    now: &RaftMetrics<Config>,
    lease: &Lease,
    patience: Duration,
) -> BTreeSet<u64> {
    let heard = now.heartbeat.iter().flatten();
    let lately = heard.filter(|(_, at)| at.is_some_and(|at| at.elapsed() < patience));
    let mut answering = lease.followers(now.vote.leader_id.term, patience);
    answering.retain(|id| now.membership_config.membership().get_node(id).is_some());
    answering.extend(lately.map(|(id, _)| *id).chain([now.id]));
    answering
}
