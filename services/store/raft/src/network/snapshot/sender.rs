//! Sends a snapshot, over as many connections as it takes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use postino_client::is_broken_stream;
use postino_proto::raft::v1 as proto;
use postino_proto::raft::v1::snapshot_part::Part;
use postino_store_db::Db;
use postino_types::ShardId;
use prost::Message as _;
use tokio::sync::{SemaphorePermit, mpsc};
use tonic::{Code, Status};

use super::GRACE;
use crate::codec::vote_in;
use crate::network::link::Link;
use crate::network::service::HELLO;
use crate::network::{Network, message};
use crate::runtime::{self, sleep, timeout};
use crate::shipments::Shipping;
use crate::snapshot::{self, Parts};
use crate::types::Vote;

/// Bytes of sent parts that are kept: more than the buffers of a connection can lose.
const KEPT: usize = 16 << 20;

/// The pause between two attempts to reach the receiver again.
const PAUSE: Duration = Duration::from_millis(250);

/// What is sent.
pub(crate) struct Shipment {
    pub(crate) db: Db,
    pub(crate) shard: ShardId,
    pub(crate) vote: Vote,
}

/// Sends a snapshot and waits until it is installed. Returns the receiver's vote: if that is
/// higher than the sender's, it was not.
///
/// The state is read once it is this one's turn, so it may be newer than what openraft decided to
/// send: all the better.
pub(in crate::network) async fn send(
    network: &Arc<Network>,
    link: &Link,
    shipment: Shipment,
) -> Result<Vote, Status> {
    let mut turn = take_turn(network).await?;
    let (shard, peer) = (shipment.shard, link.peer());
    tracing::info!(%shard, %peer, "sending a snapshot");
    let read = snapshot::read(shipment.db, shard).await;
    let read = read.map_err(|error| Status::internal(error.to_string()))?;
    let (meta, parts) = read.ok_or_else(|| Status::internal("there is nothing to send"))?;
    let hello = Some(network.hello(peer));
    let head = message::snapshot_head_out(hello, shard, &shipment.vote, &meta);
    let mut outbox = Outbox {
        network,
        link,
        shipping: network.shipments.begin(shard, peer),
        parts,
        kept: VecDeque::new(),
        kept_bytes: 0,
        dropped: 0,
    };
    let (mut first, mut skipped) = (Part::Head(head.clone()), 0);
    loop {
        let status = match outbox.call(first, skipped).await {
            Ok(response) => {
                let vote = response.vote.as_ref().map(vote_in);
                return vote.ok_or_else(|| Status::internal("the peer answered without a vote"));
            }
            Err(status) if !outbox.can_resume() || !is_interruption(&status) => return Err(status),
            Err(status) => status,
        };
        // Other snapshots must not wait for a receiver that is away.
        drop(turn);
        let received = outbox.ask_received(&head).await;
        let is_kept = |received: &u64| *received >= outbox.dropped;
        skipped = received.filter(is_kept).ok_or(status)?;
        turn = take_turn(network).await?;
        tracing::info!(%shard, %peer, skipped, "resuming a snapshot");
        first = resume(&head, Some(skipped));
    }
}

async fn take_turn(network: &Network) -> Result<SemaphorePermit<'_>, Status> {
    let turn = network.sending.acquire().await;
    turn.map_err(|_| Status::cancelled("the node is stopping"))
}

fn resume(head: &proto::SnapshotHead, skipped: Option<u64>) -> Part {
    let head = Some(head.clone());
    Part::Resume(proto::SnapshotResume { head, skipped })
}

/// Whether the connection failed, and not the receiver.
fn is_interruption(status: &Status) -> bool {
    use Code::{Cancelled, DeadlineExceeded, Unavailable, Unknown};
    matches!(
        status.code(),
        Unavailable | Unknown | Cancelled | DeadlineExceeded
    ) || is_broken_stream(status)
}

/// The parts of a snapshot, of which the latest can be sent again.
struct Outbox<'a> {
    network: &'a Network,
    link: &'a Link,
    shipping: Shipping,
    parts: Parts,
    kept: VecDeque<proto::SnapshotPart>,
    kept_bytes: usize,
    /// How many parts came before `kept`.
    dropped: u64,
}

impl Outbox<'_> {
    /// False before the first part, and after the shard has failed to be read to its end.
    fn can_resume(&self) -> bool {
        let is_over = self.parts.is_closed() && self.parts.is_empty();
        let last = self.kept.back();
        last.is_some_and(|last| !is_over || matches!(last.part, Some(Part::End(_))))
    }

    /// The part with this number, from 0; `None` after the last. Can be cancelled.
    async fn part(&mut self, number: u64) -> Option<proto::SnapshotPart> {
        let place = usize::try_from(number.checked_sub(self.dropped)?).ok()?;
        if let Some(part) = self.kept.get(place) {
            return Some(part.clone());
        }
        let part = self.parts.recv().await?;
        while self.kept_bytes > KEPT
            && let Some(old) = self.kept.pop_front()
        {
            self.kept_bytes -= old.encoded_len();
            self.dropped += 1;
        }
        self.kept_bytes += part.encoded_len();
        self.kept.push_back(part.clone());
        Some(part)
    }

    /// One call on a new connection: `first`, then all parts but the `skipped` ones.
    async fn call(&mut self, first: Part, skipped: u64) -> Result<proto::SnapshotResponse, Status> {
        let endpoint = self.link.endpoint(&self.network.addresses);
        let mut client = self.network.connect(endpoint).await?;
        let (queue, mut queued) = mpsc::channel(1);
        let first = stream::iter([proto::SnapshotPart { part: Some(first) }]);
        let parts = first.chain(stream::poll_fn(move |task| queued.poll_recv(task)));
        let pump = async move {
            for number in skipped.. {
                let Some(part) = self.part(number).await else {
                    break;
                };
                let size = part.encoded_len();
                self.network.pacer.pass(size).await;
                if queue.send(part).await.is_err() {
                    break;
                }
                self.shipping.add(size);
            }
            drop(queue);
            std::future::pending().await
        };
        tokio::select! {
        biased;
                    response = client.snapshot(parts) => response,
                    never = pump => never,
                }
    }

    /// How many parts the receiver has; `None` if it cannot resume, or stays away.
    async fn ask_received(&self, head: &proto::SnapshotHead) -> Option<u64> {
        let deadline = runtime::now() + GRACE;
        while runtime::now() < deadline {
            sleep(PAUSE).await;
            let ask = async {
                let endpoint = self.link.endpoint(&self.network.addresses);
                let mut client = self.network.connect(endpoint).await?;
                let part = Some(resume(head, None));
                client
                    .snapshot(stream::iter([proto::SnapshotPart { part }]))
                    .await
            };
            match timeout(HELLO, ask).await {
                Ok(Ok(response)) => return Some(response.parts_received),
                Ok(Err(status)) if !is_interruption(&status) => return None,
                _ => {}
            }
        }
        None
    }
}
