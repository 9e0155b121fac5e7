//! The network of a simulation: messages are late, lost, doubled and out of order, as the seed will
//! have it. What is on it are the messages of the real protocol, encoded and decoded.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::{Either, select};
use openraft::errors::{
    NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable,
};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{AsyncRuntime, BasicNode, OptionalSend, Snapshot};
use postino_store_db::Db;
use tokio::sync::oneshot;

use super::chance::{millis, one_in};
use super::executor;
use super::history::Event;
use super::parcel::Parcel;
use super::replica::state_of;
use super::runtime::Runtime;
use super::world::{Mutant, Recorder};
use crate::lease::Lease;
use crate::network::message;
use crate::release::{Place, log_end};
use crate::retention::{LINGER, Retention};
use crate::snapshot::ShardSnapshot;
use crate::types::{CommittedLeaderId, Config, Membership, Raft, Vote};
use crate::{RaftSettings, beat, codec, election};

/// How it is on the network now.
#[derive(Debug, Clone, Copy)]
pub(super) struct Weather {
    /// A message takes up to so many milliseconds.
    pub(super) delay: u64,
    /// One in so many messages is lost.
    pub(super) lost: u64,
    /// One in so many comes twice.
    pub(super) doubled: u64,
}

impl Weather {
    pub(super) const FINE: Self = Self {
        delay: 5,
        lost: 1000,
        doubled: 1000,
    };
    pub(super) const ROUGH: Self = Self {
        delay: 300,
        lost: 6,
        doubled: 6,
    };
}

/// How long a snapshot may take to be there and installed. One that is lost is missed after that.
const SNAPSHOT: Duration = Duration::from_secs(5);

/// A process, as the other nodes reach it.
#[derive(Clone)]
pub(super) struct Peer {
    /// Which one of its node's it is.
    pub(super) life: u64,
    pub(super) raft: Raft,
    pub(super) db: Db,
    pub(super) lease: Arc<Lease>,
    /// Where its log must be before it votes or leads.
    pub(super) removed_at: Place,
    /// Held while it takes a snapshot in.
    pub(super) receiving: Arc<tokio::sync::Mutex<()>>,
}

impl Peer {
    /// The process, if it may say who leads.
    pub(super) fn with_a_voice(&self) -> Option<&Raft> {
        (log_end(&self.raft) >= self.removed_at).then_some(&self.raft)
    }
}

/// All ways between the nodes. Clones share it.
#[derive(Clone)]
pub(super) struct Wire {
    state: Arc<Mutex<State>>,
    recorder: Recorder,
}

struct State {
    weather: Weather,
    /// Ways on which nothing comes through: from, to.
    cut: BTreeSet<(u64, u64)>,
    peers: BTreeMap<u64, Peer>,
}

impl Wire {
    pub(super) fn new(recorder: Recorder) -> Self {
        Self {
            state: Arc::new(Mutex::new(State {
                weather: Weather::FINE,
                cut: BTreeSet::new(),
                peers: BTreeMap::new(),
            })),
            recorder,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// A node is there.
    pub(super) fn join(&self, node: u64, peer: Peer) {
        self.state().peers.insert(node, peer);
    }

    /// It is gone.
    pub(super) fn leave(&self, node: u64) {
        self.state().peers.remove(&node);
    }

    /// The others see its connections close, whether or not it has ended.
    pub(super) fn disconnect(&self, node: u64) {
        for peer in self.state().peers.values() {
            peer.lease.lose(node);
        }
    }

    /// Sends a beat. Returns what `beat::confirm` says at the peer.
    pub(super) async fn beat(
        &self,
        from: u64,
        life: u64,
        to: u64,
        term: u64,
    ) -> Option<(Duration, u64)> {
        let way = Way {
            wire: self.clone(),
            from,
            life,
            to,
        };
        let ask = move |peer: Peer| async move {
            beat::confirm(peer.with_a_voice()?, &peer.lease, from, term)
        };
        let option = RPCOption::new(RaftSettings::default().patience());
        way.carry("beat", &option, ask).await.ok()
    }

    pub(super) fn set_weather(&self, weather: Weather) {
        self.state().weather = weather;
    }

    pub(super) fn cut(&self, from: u64, to: u64) {
        self.state().cut.insert((from, to));
    }

    pub(super) fn heal(&self) {
        let mut state = self.state();
        state.cut.clear();
        state.weather = Weather::FINE;
    }

    /// When a message comes, each time that it does.
    fn arrivals(&self, from: u64, to: u64) -> Vec<Duration> {
        let state = self.state();
        let weather = state.weather;
        if state.cut.contains(&(from, to)) || one_in(weather.lost) {
            return Vec::new();
        }
        let copies = if one_in(weather.doubled) { 2 } else { 1 };
        (0..copies).map(|_| millis(weather.delay)).collect()
    }

    fn peer(&self, node: u64) -> Option<Peer> {
        self.state().peers.get(&node).cloned()
    }

    fn lives(&self, node: u64, life: u64) -> bool {
        let state = self.state();
        state.peers.get(&node).is_some_and(|now| now.life == life)
    }
}

/// Makes the clients of one node, in one life of its process.
pub(super) struct Factory {
    pub(super) wire: Wire,
    pub(super) node: u64,
    pub(super) life: u64,
    pub(super) retention: Arc<Retention>,
    pub(super) lease: Arc<Lease>,
    pub(super) mutant: Option<Mutant>,
}

impl RaftNetworkFactory<Config> for Factory {
    type Network = Client;

    async fn new_client(&mut self, target: u64, _node: &BasicNode) -> Client {
        Client {
            way: Way {
                wire: self.wire.clone(),
                from: self.node,
                life: self.life,
                to: target,
            },
            retention: Arc::clone(&self.retention),
            lease: Arc::clone(&self.lease),
            mutant: self.mutant,
        }
    }
}

/// What openraft sends its requests with.
pub(super) struct Client {
    way: Way,
    retention: Arc<Retention>,
    lease: Arc<Lease>,
    mutant: Option<Mutant>,
}

/// One node's way to another.
struct Way {
    wire: Wire,
    from: u64,
    life: u64,
    to: u64,
}

impl Way {
    /// Asks the peer, as often as the request arrives, and gives the first answer that comes back.
    async fn carry<A, F>(
        &self,
        kind: &'static str,
        option: &RPCOption,
        ask: impl Fn(Peer) -> F + Clone + Send + 'static,
    ) -> Result<A, RPCError<Config>>
    where
        A: Send + 'static,
        F: Future<Output = Option<A>> + Send + 'static,
    {
        let (sender, answer) = oneshot::channel();
        let sender = Arc::new(Mutex::new(Some(sender)));
        // What a process says that has ended is not heard.
        let arrivals = match self.wire.lives(self.from, self.life) {
            true => self.wire.arrivals(self.from, self.to),
            false => Vec::new(),
        };
        for delay in arrivals {
            let (wire, from, to) = (self.wire.clone(), self.from, self.to);
            let (ask, sender) = (ask.clone(), Arc::clone(&sender));
            Runtime::spawn(async move {
                executor::enter(to).await;
                Runtime::sleep(delay).await;
                let Some(peer) = wire.peer(to) else { return };
                wire.recorder.record(Event::Delivered { from, to, kind });
                let Some(answer) = ask(peer).await else {
                    return;
                };
                let Some(back) = wire.arrivals(to, from).first().copied() else {
                    return;
                };
                executor::enter(0).await;
                Runtime::sleep(back).await;
                if let Some(sender) = sender.lock().unwrap().take() {
                    // It may have been given up.
                    let _ = sender.send(answer);
                }
            });
        }
        let late = |what: &str| RPCError::Network(NetworkError::from_string(what));
        match Runtime::timeout(option.hard_ttl(), answer).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(_)) => {
                // Nobody will answer; the caller does not know that.
                Runtime::sleep(option.hard_ttl()).await;
                Err(late("lost"))
            }
            Err(_) => Err(late("late")),
        }
    }
}

impl Client {
    /// Sends what the shard's state is now, and waits until it is installed. Gives the receiver's
    /// vote.
    async fn ship(&self, vote: Vote, db: Db) -> Result<Vote, RPCError<Config>> {
        let parcel = Parcel::pack(db, &vote, self.mutant).await;
        let hold = self.retention.hold(parcel.last);
        let (wire, to) = (self.way.wire.clone(), self.way.to);
        let ask = move |peer: Peer| {
            let (parcel, wire) = (parcel.clone(), wire.clone());
            async move {
                let answer = parcel.install(&peer).await?;
                // A later vote means that it was not wanted.
                if answer == vote && wire.lives(to, peer.life) {
                    let (index, sum) = state_of(&peer.db);
                    let node = to;
                    wire.recorder.record(Event::Installed { node, index, sum });
                }
                Some(answer)
            }
        };
        let answer = self
            .way
            .carry("snapshot", &RPCOption::new(SNAPSHOT), ask)
            .await?;
        // As the product does, where there is a runtime to wait in.
        Runtime::spawn(async move {
            Runtime::sleep(LINGER).await;
            drop(hold);
        });
        Ok(codec::vote_in(&codec::vote_out(&answer)))
    }
}

fn known<A>(answer: Result<A, RaftError<Config>>) -> Option<A> {
    answer.ok()
}

impl RaftNetworkV2<Config> for Client {
    type SnapshotData = ShardSnapshot;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Config>,
        option: RPCOption,
    ) -> Result<AppendResult<Config>, RPCError<Config>> {
        if self.way.wire.lives(self.way.from, self.way.life) {
            self.way.wire.recorder.record(Event::Led {
                leader: self.way.from,
                term: request.vote.leader_id.term,
            });
        }
        let sent = message::append_out(&request).unwrap();
        let ask = move |peer: Peer| {
            let request = message::append_in(sent.clone()).unwrap();
            let leader = request.vote.leader_id;
            beat::hear_append(&peer.raft, &peer.lease, leader.voted_for, leader.term);
            async move { known(peer.raft.append_entries(request).await) }
        };
        let answer = self.way.carry("append", &option, ask).await?;
        let (previous, last) = (request.prev_log_id, crate::network::merge::last(&request));
        Ok(message::appended_in(message::appended_out(&answer), previous, last).unwrap())
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Config>,
        option: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        if election::admit(&self.lease, &request).is_none() {
            return Err(RPCError::Unreachable(Unreachable::from_string(
                election::PROMISED,
            )));
        }
        let sent = message::vote_request_out(&request);
        let (recorder, voter, candidate) =
            (self.way.wire.recorder.clone(), self.way.to, self.way.from);
        let ask = move |peer: Peer| {
            let request = message::vote_request_in(&sent).unwrap();
            let recorder = recorder.clone();
            async move {
                let term = request.vote.leader_id.term;
                let answer = election::vote(peer.with_a_voice()?, &peer.lease, request)
                    .await
                    .ok()?;
                if answer.vote_granted {
                    recorder.record(Event::Granted {
                        voter,
                        term,
                        candidate,
                    });
                }
                Some(answer)
            }
        };
        let answer = self.way.carry("vote", &option, ask).await?;
        Ok(message::voted_in(&message::voted_out(&answer)).unwrap())
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Config>,
        option: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        let sent = message::vote_request_out(&request);
        let ask = move |peer: Peer| {
            let request = message::vote_request_in(&sent).unwrap();
            async move {
                election::pre_vote(peer.with_a_voice()?, &peer.lease, request)
                    .await
                    .ok()
            }
        };
        self.way.carry("pre-vote", &option, ask).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<CommittedLeaderId, Membership, ShardSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Config>, StreamingError<Config>> {
        let db = match snapshot.snapshot {
            ShardSnapshot::State(db) if self.mutant != Some(Mutant::UnsentSnapshots) => db,
            _ => return Err(Unreachable::from_string("there is no snapshot to send").into()),
        };
        // Who no longer leads reads nothing more: its state may be ahead of its vote.
        let (cancel, sent) = (Box::pin(cancel), Box::pin(self.ship(vote, db)));
        match select(cancel, sent).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((sent, _)) => Ok(SnapshotResponse::new(sent?)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Config>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Config>, RPCError<Config>> {
        self.lease.revoke(request.from_leader().leader_id.term);
        let sent = message::transfer_out(&request);
        let ask = move |peer: Peer| {
            let request = message::transfer_in(&sent).unwrap();
            async move {
                let raft = peer.with_a_voice()?;
                peer.lease.lose(request.from_leader().leader_id.voted_for);
                raft.handle_transfer_leader(request).await.ok()
            }
        };
        self.way.carry("transfer", &option, ask).await
    }
}
