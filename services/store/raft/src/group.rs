//! One shard on this node: proposing commands, reading linearizably, knowing the leader.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use postino_store_db::{Room, ShareId};
use postino_types::{NodeId, Opaque, ShardId};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

use super::address::{AddressBook, NodeAddress};
use super::barrier;
use super::batcher::{Batcher, Pending};
use super::beat;
use super::counters::Counters;
use super::error::{ProposeError, ReadError};
use super::halt::Halted;
use super::health::Monitor;
use super::lease::Lease;
use super::log::SyncTimes;
use super::network::{Prober, Spares};
use super::recall::Gate;
use super::recall::duty::Tenancy;
use super::release::{Place, log_end};
use super::retention::Retention;
use super::round::Rounds;
use super::settings::RaftSettings;
use super::shipments::Shipments;
use super::status::{GroupStatus, Leadership, MemberProgress, Publisher, watch_leadership};
use super::tail::Tail;
use super::tasks::Tasks;
use super::types::{LogId, Raft};
use crate::runtime;
use crate::shares::Shares;

/// A command to be replicated and applied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The command, in the store's own encoding.
    pub command: Bytes,
    /// A body that goes with it, written beside the log and never through apply.
    pub body: Option<Bytes>,
    /// It makes room, or what is acknowledged depends on it: taken while the disk has little room,
    /// too.
    pub urgent: bool,
    /// The account that it is for, if it is for one, which may take a part of the budget only.
    pub account: Option<u64>,
}

impl Proposal {
    /// A command without a body.
    pub fn new(command: impl Into<Bytes>) -> Self {
        Self {
            command: command.into(),
            body: None,
            urgent: false,
            account: None,
        }
    }

    /// The command with this body.
    #[must_use]
    pub fn with_body(mut self, body: impl Into<Bytes>) -> Self {
        self.body = Some(body.into());
        self
    }

    /// The same, to be taken while the disk has little room, too.
    #[must_use]
    pub fn urgently(mut self, urgent: bool) -> Self {
        self.urgent = urgent;
        self
    }

    /// The same, for one account.
    #[must_use]
    pub fn of(mut self, account: Option<u64>) -> Self {
        self.account = account;
        self
    }

    pub(crate) fn size(&self) -> usize {
        self.command.len() + self.body.as_ref().map_or(0, Bytes::len)
    }
}

/// A command that has been committed by a majority and applied on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The log index of its entry, which it may share with other commands.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// What [`super::Machine::apply`] answered.
    pub answer: Bytes,
    /// How long the sync took that made the entry durable on this node; `None` if
    /// a majority of other nodes was faster.
    pub fsync: Option<Duration>,
}

/// One shard on this node. Clones share it.
#[derive(Clone)]
pub struct Group {
    inner: Opaque<Inner>,
}

struct Inner {
    shard: ShardId,
    raft: Raft,
    tasks: Tasks,
    settings: Arc<RaftSettings>,
    addresses: Arc<AddressBook>,
    halted: Halted,
    room: watch::Receiver<Room>,
    budget: Arc<Semaphore>,
    shares: Shares,
    retention: Arc<Retention>,
    lease: Arc<Lease>,
    spares: Arc<Spares>,
    tail: Arc<Tail>,
    proposals: mpsc::UnboundedSender<Pending>,
    barriers: mpsc::UnboundedSender<barrier::Waiter>,
    prober: Prober,
    leadership: watch::Receiver<Leadership>,
    lead_changes: Arc<AtomicU64>,
    counters: Arc<Counters>,
    shipments: Arc<Shipments>,
    /// Held while a snapshot of the shard is received.
    receiving: tokio::sync::Mutex<()>,
    /// Who leads, as other nodes said: for a shard that this node holds no replica of.
    heard: Mutex<Option<(u64, NodeAddress)>>,
    removed_at: Place,
    gate: Gate,
    monitor: Arc<Monitor>,
    /// Of `leadership`, until the replica stops.
    publisher: Weak<Publisher>,
    /// The last term in which this node, as the leader, has found that no jump is due.
    served: AtomicU64,
    ended: tokio::sync::Mutex<mpsc::Receiver<()>>,
}

/// What a proposal takes from the budget besides its bytes.
const OVERHEAD: usize = 256;
/// How long a proposal waits for a connection that was reset to come up again.
const RECONNECT: Duration = Duration::from_millis(200);

pub(crate) struct Parts {
    pub shard: ShardId,
    pub raft: Raft,
    /// Those of `raft`.
    pub(crate) tasks: Tasks,
    pub settings: Arc<RaftSettings>,
    pub addresses: Arc<AddressBook>,
    pub halted: Halted,
    pub room: watch::Receiver<Room>,
    pub(crate) sync_times: Arc<SyncTimes>,
    pub counters: Arc<Counters>,
    pub(crate) shipments: Arc<Shipments>,
    pub(crate) prober: Prober,
    pub(crate) retention: Arc<Retention>,
    pub(crate) lease: Arc<Lease>,
    pub(crate) spares: Arc<Spares>,
    pub(crate) tail: Arc<Tail>,
    pub(crate) rounds: Arc<Rounds>,
    /// Where the log must be again before this node votes, since it let its rows go.
    pub(crate) removed_at: Place,
    pub(crate) gate: Gate,
    pub(crate) monitor: Arc<Monitor>,
    /// Ends when nothing of the replica writes any more.
    pub ended: mpsc::Receiver<()>,
}

impl Group {
    pub(crate) fn start(parts: Parts) -> Self {
        let (proposals, queue) = mpsc::unbounded_channel();
        let batcher = Batcher {
            raft: parts.raft.clone(),
            settings: Arc::clone(&parts.settings),
            sync_times: parts.sync_times,
            addresses: Arc::clone(&parts.addresses),
            lease: Arc::clone(&parts.lease),
            rounds: parts.rounds,
        };
        parts.tasks.spawn(batcher.run(queue));
        let (barriers, queue) = mpsc::unbounded_channel();
        let addresses = Arc::clone(&parts.addresses);
        parts.tasks.spawn(barrier::run(
            parts.raft.clone(),
            parts.prober.clone(),
            addresses,
            queue,
        ));
        let lead_changes = Arc::default();
        let addresses = Arc::clone(&parts.addresses);
        let changes = Arc::clone(&lead_changes);
        let (leadership, publisher) =
            watch_leadership(&parts.raft, &parts.tasks, addresses, changes);
        let budget = parts.settings.queued_bytes.min(Semaphore::MAX_PERMITS);
        let shares = Shares::new(parts.settings.account_bytes);
        Self {
            inner: Opaque::new(Inner {
                shard: parts.shard,
                raft: parts.raft,
                tasks: parts.tasks,
                settings: parts.settings,
                addresses: parts.addresses,
                halted: parts.halted,
                room: parts.room,
                budget: Arc::new(Semaphore::new(budget)),
                shares,
                retention: parts.retention,
                lease: parts.lease,
                spares: parts.spares,
                tail: parts.tail,
                proposals,
                barriers,
                prober: parts.prober,
                leadership,
                lead_changes,
                counters: parts.counters,
                shipments: parts.shipments,
                receiving: tokio::sync::Mutex::default(),
                heard: Mutex::default(),
                removed_at: parts.removed_at,
                gate: parts.gate,
                monitor: parts.monitor,
                publisher,
                served: AtomicU64::new(u64::MAX),
                ended: tokio::sync::Mutex::new(parts.ended),
            }),
        }
    }

    /// Ends the replica. What was acknowledged is on disk.
    pub(super) async fn end(&self) {
        if let Err(error) = self.inner.raft.shutdown().await {
            tracing::error!(shard = %self.inner.shard, %error, "the Raft group ended with an error");
        }
    }

    /// Returns when nothing of the replica writes any more.
    pub(super) async fn ended(&self) {
        // Nothing is ever sent; it ends with the last sender.
        let _ = self.inner.ended.lock().await.recv().await;
    }

    /// Whether this node must vote for nobody, nor lead: it let its rows go, and its log does not
    /// reach yet what it had.
    pub fn is_mute(&self) -> bool {
        log_end(&self.inner.raft) < self.inner.removed_at
    }

    /// Whether this replica has more of the log than it may have without having applied it. Only what will
    /// be applied without further entries counts, or it could refuse them for ever: what is committed, and
    /// known to be the same on the present leader. Behind that openraft applies nothing.
    pub(super) fn is_glutted(&self) -> bool {
        let taken = self.inner.raft.watch_log_progress().get();
        let taken = taken.and_then(|flushed| flushed.last_log_id);
        let (applied, committed) = {
            let metrics = self.inner.raft.data_metrics();
            let now = metrics.borrow_watched();
            (now.last_applied, now.local_committed)
        };
        let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
        let upto = index(committed).min(index(taken));
        let waiting = self.inner.retention.bytes_between(index(applied), upto);
        waiting > self.inner.settings.unapplied_bytes
    }

    /// Why the replica goes no further, if it does not: it answers nobody then.
    pub fn halted(&self) -> &Halted {
        &self.inner.halted
    }

    /// Whether the replica has halted, and would go on if it had its rows anew.
    pub fn wants_rows(&self) -> bool {
        self.inner.halted.wants_rows()
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.inner.raft
    }

    pub(crate) fn tasks(&self) -> &Tasks {
        &self.inner.tasks
    }

    pub(crate) fn lease(&self) -> &Arc<Lease> {
        &self.inner.lease
    }

    pub(crate) fn gate(&self) -> &Gate {
        &self.inner.gate
    }

    pub(crate) fn monitor(&self) -> &Monitor {
        &self.inner.monitor
    }

    pub(crate) fn removed_at(&self) -> Place {
        self.inner.removed_at
    }

    /// From now on, this node does not call itself the leader of `term`.
    pub(crate) fn resign(&self, term: u64) {
        self.inner.lease.revoke(term);
        if let Some(publisher) = self.inner.publisher.upgrade() {
            publisher.resign(term);
        }
    }

    pub(crate) fn spares(&self) -> &Spares {
        &self.inner.spares
    }

    pub(crate) fn tail(&self) -> &Tail {
        &self.inner.tail
    }

    pub(super) fn settings(&self) -> &RaftSettings {
        &self.inner.settings
    }

    pub(crate) fn addresses(&self) -> &AddressBook {
        &self.inner.addresses
    }

    /// The shard.
    pub fn shard(&self) -> ShardId {
        self.inner.shard
    }

    /// Has a command committed by a majority and applied here, and returns its answer.
    ///
    /// Proposals that wait at the same time share an entry and a sync. Dropping
    /// the future does not take the command back.
    pub async fn propose(&self, proposal: Proposal) -> Result<Applied, ProposeError> {
        self.propose_shared(proposal, None).await
    }

    /// As [`Group::propose`]. Each node stores the bodies with one `shared` id once, so they must be equal.
    pub async fn propose_shared(
        &self,
        proposal: Proposal,
        shared: Option<ShareId>,
    ) -> Result<Applied, ProposeError> {
        let began = Instant::now();
        let outcome = self.submit(vec![proposal], shared).await;
        self.inner.counters.proposed(&outcome, began);
        outcome?.pop().ok_or(ProposeError::Unknown)
    }

    /// As [`Group::propose`] for commands of one account. They go into one entry, in order, so all are
    /// committed or none. The limits of one proposal apply to their sum.
    pub async fn propose_together(
        &self,
        proposals: Vec<Proposal>,
    ) -> Result<Vec<Applied>, ProposeError> {
        if proposals.is_empty() {
            return Ok(Vec::new());
        }
        let began = Instant::now();
        let outcome = self.submit(proposals, None).await;
        self.inner.counters.proposed(&outcome, began);
        outcome
    }

    /// Whether this node still leads, but cannot commit.
    pub fn has_lost_quorum(&self) -> bool {
        self.is_disconnected() || self.is_cut_off()
    }

    /// The voters to which this node has lost its connection.
    pub fn disconnected_voters(&self) -> Vec<NodeAddress> {
        let mut voters = self.status().voters;
        voters.retain(|voter| self.inner.prober.has_lost(voter.id));
        voters
    }

    /// Whether this node still leads, but is not connected to a quorum.
    pub(crate) fn is_disconnected(&self) -> bool {
        self.is_leader() && self.inner.prober.is_disconnected(&self.inner.raft)
    }

    async fn submit(
        &self,
        proposals: Vec<Proposal>,
        shared: Option<ShareId>,
    ) -> Result<Vec<Applied>, ProposeError> {
        let room = *self.inner.room.borrow();
        let is_urgent = proposals.iter().all(|proposal| proposal.urgent);
        let has_room = room.is_ample() || is_urgent && room == Room::Low;
        if !has_room || self.is_blocked_by_full_disks() {
            return Err(ProposeError::DiskFull);
        }
        let size: usize = proposals.iter().map(Proposal::size).sum();
        let limit = self.inner.settings.proposal_bytes;
        if size > limit {
            return Err(ProposeError::TooLarge { size, limit });
        }
        let mut is_disconnected = self.is_disconnected();
        if is_disconnected {
            runtime::sleep(RECONNECT).await;
            is_disconnected = self.is_disconnected();
        }
        // Queued behind entries that cannot commit, its outcome would be unknown until the quorum returns.
        if is_disconnected || self.is_cut_off() {
            return Err(ProposeError::NotLeader { leader: None });
        }
        let needed = size.saturating_add(OVERHEAD * proposals.len());
        let permits = u32::try_from(needed.min(self.inner.settings.queued_bytes));
        let permits = permits.map_err(|_| ProposeError::TooLarge { size, limit })?;
        let take = |account| self.inner.shares.try_take(account, needed);
        let account = proposals.first().and_then(|proposal| proposal.account);
        let share = match account.map(take) {
            Some(None) => return Err(ProposeError::Overloaded),
            share => share.flatten(),
        };
        let budget = Arc::clone(&self.inner.budget);
        let budget = budget
            .try_acquire_many_owned(permits)
            .map_err(|_| ProposeError::Overloaded)?;
        let (answer, answered) = oneshot::channel();
        let claimed = Arc::new(AtomicBool::new(false));
        let pending = Pending {
            proposals,
            share: shared,
            answer,
            claimed: Arc::clone(&claimed),
            budget: (budget, share),
        };
        let queued = self.inner.proposals.send(pending);
        queued.map_err(|_| ProposeError::Stopped)?;
        tokio::select! {
            biased;
            // The batcher answers everything that it takes, unless the runtime ends.
            answer = answered => answer.unwrap_or(Err(ProposeError::Unknown)),
            () = self.stuck() => Err(match claimed.swap(true, Ordering::Relaxed) {
                true => ProposeError::Unknown,
                false => ProposeError::NotLeader { leader: None },
            }),
        }
    }

    /// Returns once a read on this node sees every write that was acknowledged, on
    /// whatever node, before this call. Only the leader can do it; callers that wait
    /// at the same time share one round, and a group of one node asks nobody.
    pub async fn read_barrier(&self) -> Result<(), ReadError> {
        self.read_index().await.map(drop)
    }

    /// The same; returns the index that a replica must have applied for a read on it to see every
    /// write that was acknowledged before this call.
    pub async fn read_index(&self) -> Result<u64, ReadError> {
        let (waiter, passed) = oneshot::channel();
        let queued = self.inner.barriers.send(waiter);
        queued.map_err(|_| ReadError::Stopped)?;
        let passed = async { passed.await.unwrap_or(Err(ReadError::Stopped)) };
        self.unless_stuck(passed).await
    }

    /// As [`Group::read_index`], but without a round while this leader's lease holds. It relies on the
    /// nodes' clocks running at rates within 10 % of each other.
    #[postino_boxed::boxed]
    pub async fn leased_read_index(&self) -> Result<u64, ReadError> {
        if let Some(index) = self.settled_lease_index() {
            return Ok(index);
        }
        let leased = async {
            match beat::lease_index(&self.inner.raft, &self.inner.lease).await {
                Some(index) => self.applied(index).await.map(|()| Some(index)),
                None => Ok(None),
            }
        };
        match self.unless_stuck(leased).await? {
            Some(index) => Ok(index),
            None => self.read_index().await,
        }
    }

    /// The applied index, if the lease holds and this leader has applied its whole log. Nothing later can be
    /// committed then, so the read need not ask openraft's task for the commit index. The metrics may be old:
    /// every entry passes the tail first, and every vote the lease.
    pub(crate) fn settled_lease_index(&self) -> Option<u64> {
        let metrics = self.inner.raft.metrics();
        let now = metrics.borrow_watched();
        let (applied, term) = (now.last_applied?, now.vote.leader_id.term);
        let members = now.membership_config.membership();
        let is_settled = now.state == ServerState::Leader
            && now.running_state.is_ok()
            && applied.leader_id.term == term
            && self.inner.tail.ends_at(applied.index)
            && self.inner.lease.holds(now.id, term, members)
            && self.inner.halted.why().is_none();
        is_settled.then_some(applied.index)
    }

    /// Sends the followers at once what they need to apply `index`, because a read on one waits for it.
    pub fn hasten_followers(&self, index: u64) {
        self.inner.spares.await_index(index);
    }

    /// An applied index, if reads on this node need no barrier: it leads, is the only member, and has
    /// applied an entry of its term. Writes are acknowledged after apply, so its rows hold them all,
    /// although the index may be older.
    ///
    /// A learner ends this: the metrics read here show it before it can be promoted.
    pub fn sole_member_index(&self) -> Option<u64> {
        let metrics = self.inner.raft.metrics();
        let now = metrics.borrow_watched();
        let applied = now.last_applied?;
        let members = now.membership_config.membership().nodes();
        let is_sole = now.state == ServerState::Leader
            && now.running_state.is_ok()
            && applied.leader_id.term == now.vote.leader_id.term
            && members.map(|(id, _)| *id).eq([now.id])
            && self.inner.halted.why().is_none();
        is_sole.then_some(applied.index)
    }

    /// Returns once this replica has applied `index`.
    #[postino_boxed::boxed]
    pub async fn applied(&self, index: u64) -> Result<(), ReadError> {
        let mut metrics = self.inner.raft.data_metrics();
        while metrics
            .borrow_watched()
            .last_applied
            .is_none_or(|applied| applied.index < index)
        {
            let changed = metrics.changed().await;
            changed.map_err(|_| ReadError::Stopped)?;
        }
        Ok(())
    }

    /// Whether this node has a vote in the shard, and more than so many entries to apply that a
    /// majority has; or if it does not know, since it has heard of no leader since it started.
    pub fn is_behind(&self, entries: u64) -> bool {
        let is_voter = {
            let metrics = self.inner.raft.server_metrics();
            let now = metrics.borrow_watched();
            now.membership_config.voter_ids().any(|id| id == now.id)
        };
        let metrics = self.inner.raft.data_metrics();
        let now = metrics.borrow_watched();
        let applied = now.last_applied.map_or(0, |id| id.index);
        let committed = now.cluster_committed.map(|id| id.index);
        is_voter && committed.is_none_or(|committed| committed.saturating_sub(applied) > entries)
    }

    /// Whether this node holds a replica of the shard, as far as it knows.
    pub fn is_member(&self) -> bool {
        let metrics = self.inner.raft.server_metrics();
        let now = metrics.borrow_watched();
        now.membership_config
            .membership()
            .get_node(&now.id)
            .is_some()
    }

    /// Whether this node's disk has room for anything new.
    pub fn has_room(&self) -> bool {
        self.inner.room.borrow().is_ample()
    }

    /// Whether this node believes that it leads the shard.
    pub fn is_leader(&self) -> bool {
        self.inner.leadership.borrow().is_leader
    }

    /// The term in which this node leads the shard, and whether it takes writes in it already.
    pub fn tenancy(&self) -> Option<(u64, Tenancy)> {
        let now = self.inner.leadership.borrow();
        let tenancy = match self.inner.served.load(Ordering::Relaxed) == now.term {
            true => Tenancy::Serving,
            false => Tenancy::New,
        };
        now.is_leader.then_some((now.term, tenancy))
    }

    /// Records that this node takes writes in `term`.
    pub fn serve(&self, term: u64) {
        self.inner.served.store(term, Ordering::Relaxed);
    }

    /// The leader that this node knows of: as its own replica sees it, or as it heard, whichever
    /// is of the later term.
    pub fn leader(&self) -> Option<NodeAddress> {
        self.known_leader().map(|(_, leader)| leader)
    }

    /// The leader that this node knows of, and its term.
    pub fn known_leader(&self) -> Option<(u64, NodeAddress)> {
        let own = self.inner.leadership.borrow().clone();
        let heard = self.heard().clone();
        match heard {
            Some((term, leader))
                if term > own.term || (term == own.term && own.leader.is_none()) =>
            {
                Some((term, leader))
            }
            _ => own.leader.map(|leader| (own.term, leader)),
        }
    }

    /// Takes down who leads, as another node said. A replica knows better, unless it was left
    /// behind.
    pub fn hear(&self, term: u64, leader: NodeAddress) {
        let mut heard = self.heard();
        if heard.as_ref().is_none_or(|(known, _)| *known <= term) {
            *heard = Some((term, leader));
        }
    }

    fn heard(&self) -> MutexGuard<'_, Option<(u64, NodeAddress)>> {
        self.inner
            .heard
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn receiving(&self) -> &tokio::sync::Mutex<()> {
        &self.inner.receiving
    }

    /// Who leads, as it changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.inner.leadership.clone()
    }

    pub(super) fn proposed_bytes(&self) -> usize {
        let most = self.inner.settings.queued_bytes.min(Semaphore::MAX_PERMITS);
        most.saturating_sub(self.inner.budget.available_permits())
    }

    /// Purges this replica's log up to `upto`, as far as it is applied and neither the machine nor a snapshot
    /// keeps it. Followers are not waited for. [`GroupStatus::purged_index`] shows the result.
    pub fn expire_log(&self, upto: u64) {
        self.inner.retention.expire(upto);
    }

    /// This node's view of the shard.
    pub fn status(&self) -> GroupStatus {
        let metrics = self.inner.raft.metrics();
        let now = metrics.borrow_watched();
        let membership = now.membership_config.membership();
        let voters: Vec<u64> = membership.voter_ids().collect();
        let member = |(id, node): (&u64, &openraft::BasicNode)| NodeAddress {
            id: NodeId::new(*id),
            endpoint: self.inner.addresses.resolve(NodeId::new(*id), &node.addr),
        };
        let (voters, learners): (Vec<_>, Vec<_>) =
            membership.nodes().partition(|(id, _)| voters.contains(id));
        let progress = now.replication.iter().flatten();
        let progress = progress
            .filter(|(id, _)| **id != now.id)
            .map(|(id, matched)| {
                let node = NodeId::new(*id);
                MemberProgress {
                    node,
                    matched: matched.as_ref().map_or(0, |matched| matched.index),
                    snapshot_bytes: self.inner.shipments.sent(self.inner.shard, node),
                }
            });
        let committed = now.committed_membership_config.log_id();
        let effective = now.membership_config.log_id();
        let halted = self.inner.halted.why().map(str::to_owned);
        let stopped = now.running_state.as_ref().err().map(ToString::to_string);
        GroupStatus {
            shard: self.inner.shard,
            leadership: self.inner.leadership.borrow().clone(),
            voters: voters.into_iter().map(member).collect(),
            learners: learners.into_iter().map(member).collect(),
            last_index: now.last_log_index.unwrap_or(0),
            applied_index: now.last_applied.map_or(0, |id| id.index),
            applicable_index: now.local_committed.map_or(0, |id| id.index),
            committed_index: now.cluster_committed.map(|id| id.index),
            purged_index: now.purged.map_or(0, |id| id.index),
            halted: halted.or(stopped),
            membership_index: effective.as_ref().map_or(0, |id| id.index),
            changing: effective != committed || membership.get_joint_config().len() > 1,
            progress: progress.collect(),
            lead_changes: self.inner.lead_changes.load(Ordering::Relaxed),
            proposed_bytes: self.proposed_bytes(),
        }
    }
}
