//! What the queue asks of the store and of routing. `crate::process::clients` answers it with gRPC; tests of
//! the shell answer it themselves.

use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use postino_client::StoreClient;
use postino_proto::mail::v1::{Passage, Recipient, TlsOption};
use postino_proto::routing::v1::{ExpandGroupRequest, ExpandGroupResponse, RewriteRequest, Route};
use postino_proto::store::v1::{
    AcquireLeaseRequest, AcquireLeaseResponse, AnnounceRequest, DeliverBatchRequest,
    DeliverBatchResponse, DeliverBegin, DeliverResult, DkimKeys, FollowEvent, FollowRequest,
    Letter, ListDueRequest, ListDueResponse, MessageProgress, Peer, ReleaseLeaseRequest,
    RenewLeaseRequest, RenewLeaseResponse, SettleRequest, SettleResponse, TrackMessagesRequest,
};
use postino_types::{Domain, EmailAddress, Flow, QueueId, Reply, ShardId};

/// Why a call came back without an answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The lease epoch is not the current one; nothing was recorded.
    #[error("the lease is lost")]
    LeaseLost,
    /// Asked again later, it may work; what was to be written may or may not be.
    #[error("not available: {0}")]
    Unavailable(String),
    /// Asked again, it will fail again.
    #[error("refused: {0}")]
    Refused(String),
}

/// Octets of a letter, in order.
pub type Body = BoxStream<'static, Result<Bytes, CallError>>;

/// The results of a batch of local deliveries, as they end.
pub type BatchResults = BoxStream<'static, Result<DeliverBatchResponse, CallError>>;

/// The store, as the queue uses it.
#[tonic::async_trait]
pub trait Store: Send + Sync + 'static {
    /// The shards that hold mail.
    async fn mail_shards(&self) -> Result<Vec<u32>, CallError>;
    /// Tells that this process lives; gives the peers that do.
    async fn announce(&self, request: AnnounceRequest) -> Result<Vec<Peer>, CallError>;
    /// Asks for a shard's lease.
    async fn acquire(
        &self,
        request: AcquireLeaseRequest,
    ) -> Result<AcquireLeaseResponse, CallError>;
    /// Keeps a lease. The response says whether it is held, and whether the shard is closing.
    async fn renew(&self, request: RenewLeaseRequest) -> Result<RenewLeaseResponse, CallError>;
    /// Gives a lease back.
    async fn release(&self, request: ReleaseLeaseRequest) -> Result<(), CallError>;
    /// A page of the due-time index.
    async fn list_due(&self, request: ListDueRequest) -> Result<ListDueResponse, CallError>;
    /// Events of a shard.
    async fn follow(
        &self,
        request: FollowRequest,
    ) -> Result<BoxStream<'static, Result<FollowEvent, CallError>>, CallError>;
    /// A letter; `None` if it is settled and gone.
    async fn letter(&self, id: QueueId) -> Result<Option<Letter>, CallError>;
    /// As [`letter`](Self::letter), with the content if the store sends it along.
    async fn due(&self, id: QueueId) -> Result<Option<(Letter, Option<Bytes>)>, CallError>;
    /// A letter's accepted message from an offset; length 0 is to the end.
    async fn body(&self, id: QueueId, offset: u64, length: u64) -> Result<Body, CallError>;
    /// Records outcomes. The response says whether the commit records their events.
    async fn settle(&self, request: SettleRequest) -> Result<SettleResponse, CallError>;
    /// Delivers one message at once. It follows the leader of `begin.shard`, and fails if no shard has a result.
    async fn deliver(&self, begin: DeliverBegin) -> Result<Vec<DeliverResult>, CallError>;
    /// Makes one attempt to deliver messages to shards that one node leads.
    async fn deliver_batch(&self, request: DeliverBatchRequest) -> Result<BatchResults, CallError>;
    /// Groups shards by the node that leads them.
    fn by_leader(&self, shards: &[u32]) -> Vec<Vec<u32>>;
    /// The delivery state of an account's messages.
    async fn track(&self, request: TrackMessagesRequest)
    -> Result<Vec<MessageProgress>, CallError>;
    /// The account or group that a folded address led to at a time in Unix milliseconds, if it has lost the
    /// address since.
    async fn past_holder(&self, address: &str, time_ms: u64) -> Result<Option<u64>, CallError>;
    /// The client that caches the rules and the directory. Without one, no rule applies.
    fn directory(&self) -> Option<&StoreClient>;
    /// The current message has waited this long for calls that other tasks make to a shard. If those have met an
    /// outage, its trace names the failed store, and the time counts as failover.
    fn waited_for(&self, shard: u32, wait: Duration) {
        if let Some(client) = self.directory() {
            client.waited_for(ShardId::new(shard), wait);
        }
    }
    /// A domain's DKIM keys.
    async fn dkim_keys(&self, domain: &str) -> Result<DkimKeys, CallError>;
}

/// Routing, as the queue uses it.
#[tonic::async_trait]
pub trait Routing: Send + Sync + 'static {
    /// Resolves a recipient of a message of `size` bytes that an account submits.
    async fn resolve_for(
        &self,
        account: u64,
        address: &str,
        size: u64,
    ) -> Result<Result<Vec<Recipient>, Reply>, CallError>;
    /// Who gets a letter that Postino itself sends to an address, or the reply it fails with.
    /// `passage` is that of a redirected message.
    async fn resolve(
        &self,
        passage: Option<&Passage>,
        address: &str,
    ) -> Result<Result<Vec<Recipient>, Reply>, CallError>;
    /// The reply that new mail of this size to an address is refused with, such as for a full mailbox.
    async fn refusal(&self, address: &str, size: u64) -> Result<Option<Reply>, CallError>;
    /// The reply for a local recipient whose mailbox has no space for `size` bytes.
    async fn full_mailbox(&self, to: &Recipient, size: u64) -> Result<Option<Reply>, CallError>;
    /// The targets of a page of a group's members.
    async fn expand_group(
        &self,
        request: ExpandGroupRequest,
    ) -> Result<ExpandGroupResponse, CallError>;
    /// Whether an account may send from an address.
    async fn may_send(&self, account: u64, from: &EmailAddress) -> Result<bool, CallError>;
    /// The SRS address for a message that a recipient redirects. Empty leaves the sender as it is.
    async fn srs_address(&self, request: RewriteRequest) -> Result<String, CallError>;
    /// The route from a sender domain to a recipient domain, or the reply that the message fails with.
    /// A `next_hop` that is not empty is an operator's choice. The lookups wait for the turn of `flow`.
    async fn route(
        &self,
        flow: Flow,
        domain: &Domain,
        sender: Option<&Domain>,
        next_hop: &str,
        tls: TlsOption,
    ) -> Result<Result<Route, Reply>, CallError>;
}
