//! A peer, as openraft's replication and elections of one shard see it.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{BasicNode, OptionalSend, Snapshot};
use postino_proto::raft::v1 as proto;
use postino_types::{NodeId, ShardId};
use prost::Message as _;
use tokio::sync::OwnedSemaphorePermit;

use super::link::{Link, LinkError, Receipt};
use super::snapshot::{self, Shipment};
use super::{Network, Spares, guard, merge, message};
use crate::codec::CodecError;
use crate::election;
use crate::lease::Lease;
use crate::retention::Retention;
use crate::round::Rounds;
use crate::runtime::{self, Instant, timeout};
use crate::snapshot::ShardSnapshot;
use crate::types::{CommittedLeaderId, Config, LogId, Membership, Vote};

type Kind = proto::message::Kind;

/// Entries behind the last committed one from which on a peer counts as catching up.
const FAR_BEHIND: u64 = 256;

/// How long an append may be without an answer. A peer that lives, and whose disk does not, must
/// not keep this node's log from being purged.
const SILENCE: Duration = Duration::from_secs(60);

/// Makes the clients of one shard.
pub(crate) struct Factory {
    pub network: Arc<Network>,
    pub shard: ShardId,
    pub(crate) retention: Arc<Retention>,
    pub lease: Arc<Lease>,
    pub spares: Arc<Spares>,
    pub rounds: Arc<Rounds>,
}

impl RaftNetworkFactory<Config> for Factory {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> Client {
        Client {
            link: self.network.link(NodeId::new(target), &node.addr),
            shard: self.shard,
            network: Arc::clone(&self.network),
            retention: Arc::clone(&self.retention),
            lease: Arc::clone(&self.lease),
            spares: Arc::clone(&self.spares),
            rounds: Arc::clone(&self.rounds),
            silence: SILENCE,
        }
    }

    /// openraft sends a peer no further heartbeat while one has no answer.
    async fn new_heartbeat_client(&mut self, target: u64, node: &BasicNode) -> Client {
        Client {
            silence: self.network.settings.heartbeat,
            ..self.new_client(target, node).await
        }
    }
}

/// One shard's way to one peer.
pub(crate) struct Client {
    link: Arc<Link>,
    shard: ShardId,
    network: Arc<Network>,
    retention: Arc<Retention>,
    lease: Arc<Lease>,
    spares: Arc<Spares>,
    rounds: Arc<Rounds>,
    /// How long a streamed append may be without an answer.
    silence: Duration,
}

/// An append that was sent, and what openraft wants to know when it is answered.
struct Sent {
    receipt: Receipt,
    previous: Option<LogId>,
    last: Option<LogId>,
    at: Instant,
    /// Held until the answer: the entries are in memory, here or at the peer.
    _budget: Option<OwnedSemaphorePermit>,
}

impl Client {
    async fn ask(&self, kind: Kind, option: &RPCOption) -> Result<Kind, RPCError<Config>> {
        within(option, self.exchange(kind)).await
    }

    /// The same for what nobody says again soon: a connection that is not up is waited for. A
    /// follower may never have had anything to say to the others before.
    async fn ask_once(&self, kind: Kind, option: &RPCOption) -> Result<Kind, RPCError<Config>> {
        let asked = async {
            self.link.up().await;
            self.exchange(kind).await
        };
        within(option, asked).await
    }

    async fn exchange(&self, kind: Kind) -> Result<Kind, LinkError> {
        let receipt = self.link.send(self.shard, kind).await?;
        receipt.answer().await
    }
}

async fn within(
    option: &RPCOption,
    asked: impl Future<Output = Result<Kind, LinkError>>,
) -> Result<Kind, RPCError<Config>> {
    match timeout(option.hard_ttl(), asked).await {
        Ok(answer) => refusal(answer.map_err(link_error)?),
        Err(late) => Err(RPCError::Network(NetworkError::new(&late))),
    }
}

/// Whether the entries of a request are old news: the peer is far behind.
fn is_catching_up(request: &AppendEntriesRequest<Config>) -> bool {
    let last = request.entries.last().map(|entry| entry.log_id.index);
    let committed = request.leader_commit.map_or(0, |id| id.index);
    last.is_some_and(|last| last + FAR_BEHIND < committed)
}

/// Whether the log is to be purged past the peer. openraft puts that off for as long as the peer is sent
/// entries of there, and one that is slow, but answers, would hold it up for ever. Once a request fails,
/// openraft purges, and sends a snapshot.
fn is_left_behind(request: &AppendEntriesRequest<Config>, retention: &Retention) -> bool {
    let previous = request.prev_log_id.map_or(0, |id| id.index);
    // Without entries it only tells what is committed.
    !request.entries.is_empty() && retention.leaves_behind(previous)
}

/// Sends one append, once the peer's budget has room for its entries; to one that is far behind at
/// the pace of snapshots.
async fn send_append(
    network: &Network,
    link: &Link,
    shard: ShardId,
    request: AppendEntriesRequest<Config>,
) -> Result<Sent, RPCError<Config>> {
    guard::check_commit(&request)?;
    let previous = request.prev_log_id;
    let last = merge::last(&request);
    let append = message::append_out(&request).map_err(codec_error)?;
    let size = append.encoded_len();
    if is_catching_up(&request) {
        network.pacer.pass(size).await;
    }
    let budget = if append.entries.is_empty() {
        None
    } else {
        link.reserve(size).await
    };
    let receipt = link
        .send(shard, Kind::Append(append))
        .await
        .map_err(link_error)?;
    Ok(Sent {
        receipt,
        previous,
        last,
        at: runtime::now(),
        _budget: budget,
    })
}

async fn append_answer(
    network: &Network,
    spares: &Spares,
    peer: NodeId,
    sent: Sent,
    silence: Duration,
) -> Result<AppendResult<Config>, RPCError<Config>> {
    let answer = timeout(silence, sent.receipt.answer()).await;
    let silent =
        |_| RPCError::Network(NetworkError::from_string("the peer's disk does not answer"));
    match refusal(answer.map_err(silent)?.map_err(link_error)?)? {
        Kind::Appended(response) => {
            network.heard_of_disk(peer, response.disk_full);
            let result = message::appended_in(response, sent.previous, sent.last);
            let result = result.map_err(codec_error)?;
            if let Ok(Some(last)) = result
                && sent.last != sent.previous
            {
                spares.acknowledged(peer.get(), last.index, runtime::now() - sent.at);
            }
            Ok(result)
        }
        _ => Err(unexpected()),
    }
}

impl RaftNetworkV2<Config> for Client {
    type SnapshotData = ShardSnapshot;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Config>,
        option: RPCOption,
    ) -> Result<AppendResult<Config>, RPCError<Config>> {
        guard::check_commit(&request)?;
        let append = message::append_out(&request).map_err(codec_error)?;
        match self.ask(Kind::Append(append), &option).await? {
            Kind::Appended(response) => {
                self.network
                    .heard_of_disk(self.link.peer(), response.disk_full);
                message::appended_in(response, request.prev_log_id, merge::last(&request))
                    .map_err(codec_error)
            }
            _ => Err(unexpected()),
        }
    }

    /// Pipelined: further appends leave while earlier ones have no answer. The deadline
    /// is long: a peer whose disk is slow must not be sent everything again, and a peer
    /// that is gone breaks the link.
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<
        's,
        Result<BoxStream<'s, Result<AppendResult<Config>, RPCError<Config>>>, RPCError<Config>>,
    >
    where
        S: Stream<Item = AppendEntriesRequest<Config>> + OptionalSend + Unpin + 'static,
    {
        let (link, shard) = (Arc::clone(&self.link), self.shard);
        let (network, peer) = (Arc::clone(&self.network), self.link.peer());
        let pacing = Arc::clone(&network);
        let retention = Arc::clone(&self.retention);
        let (in_flight, silence) = (self.network.settings.messages_in_flight, self.silence);
        let spares = Arc::clone(&self.spares);
        let (ranks, rounds) = (Arc::clone(&spares), Arc::clone(&self.rounds));
        let is_spare = move |previous| match rounds.is_busy() {
            true => ranks.is_spare(peer.get(), previous),
            false => rounds.is_serial() && ranks.is_spare_without_delay(peer.get(), previous),
        };
        let answers = merge::merged(input, is_spare, spares.awaited())
            .then(move |request| {
                let (pacing, link) = (Arc::clone(&pacing), Arc::clone(&link));
                let is_left_behind = is_left_behind(&request, &retention);
                async move {
                    if is_left_behind {
                        let why = "the peer lags behind the log and gets a snapshot";
                        return Err(RPCError::Unreachable(Unreachable::from_string(why)));
                    }
                    send_append(&pacing, &link, shard, request).await
                }
            })
            .map(move |sent| {
                let (network, spares) = (Arc::clone(&network), Arc::clone(&spares));
                async move { append_answer(&network, &spares, peer, sent?, silence).await }
            })
            .buffered(in_flight);
        let answers: BoxStream<'s, _> = Box::pin(answers);
        Box::pin(async move { Ok(answers) })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Config>,
        option: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        // A candidate has voted for itself.
        if election::admit(&self.lease, &request).is_none() {
            return Err(RPCError::Unreachable(Unreachable::from_string(
                election::PROMISED,
            )));
        }
        let request = message::vote_request_out(&request);
        match self.ask_once(Kind::Vote(request), &option).await? {
            Kind::Voted(response) => message::voted_in(&response).map_err(codec_error),
            _ => Err(unexpected()),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Config>,
        option: RPCOption,
    ) -> Result<VoteResponse<Config>, RPCError<Config>> {
        let request = message::vote_request_out(&request);
        match self.ask_once(Kind::PreVote(request), &option).await? {
            Kind::Voted(response) => message::voted_in(&response).map_err(codec_error),
            _ => Err(unexpected()),
        }
    }

    /// No deadline: it may be large. A peer that is gone breaks its connection.
    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot<CommittedLeaderId, Membership, ShardSnapshot>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Config>, StreamingError<Config>> {
        // What is sent may be newer, but the log goes on from where openraft took the state to be.
        let last = snapshot.meta.last_log_id.map_or(0, |id| id.index);
        let _hold = self.retention.hold(last);
        let ShardSnapshot::State(db) = snapshot.snapshot else {
            return Err(Unreachable::from_string("there is no snapshot to send").into());
        };
        let shipment = Shipment {
            db,
            shard: self.shard,
            vote,
        };
        let sent = snapshot::send(&self.network, &self.link, shipment);
        tokio::select! {
        biased;
                    closed = cancel => Err(closed.into()),
                    sent = sent => match sent {
                        Ok(vote) => Ok(SnapshotResponse::new(vote)),
                        Err(status) => {
                            let (peer, reason) = (self.link.peer(), status.message());
                            tracing::info!(shard = %self.shard, %peer, reason, "a snapshot did not arrive");
                            Err(Unreachable::new(&status).into())
                        }
                    },
                }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Config>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Config>, RPCError<Config>> {
        self.lease.revoke(request.from_leader().leader_id.term);
        let request = message::transfer_out(&request);
        match self.ask_once(Kind::Transfer(request), &option).await? {
            Kind::Transferred(response) => message::transferred_in(&response).map_err(codec_error),
            _ => Err(unexpected()),
        }
    }
}

fn refusal(answer: Kind) -> Result<Kind, RPCError<Config>> {
    match answer {
        // Without a pause: the next attempt has the bytes.
        Kind::Refused(refusal) if refusal.lacks_body => {
            Err(RPCError::Network(NetworkError::from_string(refusal.reason)))
        }
        Kind::Refused(refusal) => Err(RPCError::Unreachable(Unreachable::from_string(
            refusal.reason,
        ))),
        answer => Ok(answer),
    }
}

fn link_error(error: LinkError) -> RPCError<Config> {
    RPCError::Unreachable(Unreachable::new(&error))
}

fn codec_error(error: CodecError) -> RPCError<Config> {
    RPCError::Unreachable(Unreachable::new(&error))
}

fn unexpected() -> RPCError<Config> {
    RPCError::Unreachable(Unreachable::from_string(
        "the peer sent an unexpected response",
    ))
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use openraft::EntryPayload;

    use super::*;
    use crate::retention::Extent;
    use crate::types::Entry;

    /// So many entries that follow this index.
    fn request(previous: u64, count: u64) -> AppendEntriesRequest<Config> {
        let id = |index| LogId::new(CommittedLeaderId::new(1), index);
        let entry = |number| Entry {
            log_id: id(previous + number),
            payload: EntryPayload::Blank,
        };
        AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(previous)),
            leader_commit: None,
            entries: (1..=count).map(entry).collect(),
        }
    }

    #[test]
    fn a_peer_that_needs_what_is_to_be_purged_is_left_behind() {
        let retention = Retention::new(Extent::default());
        assert!(!is_left_behind(&request(5, 2), &retention));
        retention.purging(9);
        assert!(is_left_behind(&request(8, 2), &retention));
        assert!(!is_left_behind(&request(9, 2), &retention));
        // It is still told what is committed.
        assert!(!is_left_behind(&request(5, 0), &retention));
    }

    #[tokio::test]
    async fn old_entries_leave_at_the_pace_of_snapshots() {
        let network = Network::with_snapshot_rate(1);
        let link = Link::new(NodeId::new(2), String::new(), &network.settings);
        let send = |append| send_append(&network, &link, ShardId::new(1), append);
        let old = || AppendEntriesRequest {
            leader_commit: Some(LogId::new(CommittedLeaderId::new(1), 1000)),
            ..request(0, 1)
        };
        // Nobody is connected: whatever does not wait fails at once.
        assert!(send(old()).await.is_err());
        assert!(send(old()).now_or_never().is_none());
        assert!(send(request(0, 1)).now_or_never().is_some());
    }
}
