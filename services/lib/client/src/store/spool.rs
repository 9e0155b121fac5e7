//! The spool: letters that are accepted and not yet settled.

use std::time::Instant;

use bytes::Bytes;
use futures::StreamExt;
use postino_proto::store::v1::directory_client::DirectoryClient;
use postino_proto::store::v1::dispatch_client::DispatchClient;
use postino_proto::store::v1::shard_quarantine_client::ShardQuarantineClient;
use postino_proto::store::v1::spool_client::SpoolClient;
use postino_proto::store::v1::{
    AcquireLeaseRequest, AcquireLeaseResponse, BodyChunk, ConfirmLeaderRequest, FollowEvent,
    FollowRequest, GetDueResponse, GetLetterRequest, Letter, ListDueRequest, ListDueResponse,
    ListLettersRequest, ListLettersResponse, ListQuarantinedRequest, ReadLetterBodyRequest,
    ReleaseLeaseRequest, ReleaseLeaseResponse, RenewLeaseRequest, RenewLeaseResponse,
    ResolveAcceptRequest, ResolveAcceptResponse, RetryNowRequest, RetryNowResponse, SettleRequest,
    SettleResponse,
};
use postino_types::{QueueId, ShardId};

use super::{
    BodyStream, GivesUp, Limits, Place, StoreClient, leader_call, shard_of, timed, unary, untimed,
};
use crate::retry::Method;
use crate::upload::{AcceptUpload, Upload};
use crate::{CallError, Items};

unary! { SpoolClient, quick:
    /// Whether a letter was accepted; if not, it cannot be any more under this id.
    resolve_accept(ResolveAcceptRequest) -> ResolveAcceptResponse,
        Place::Shard(|r| shard_of(&r.queue_id));
    /// Records outcomes, all in one commit; repeatable, since recording them twice changes nothing.
    settle(SettleRequest) -> SettleResponse, Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// A page of letters that are due.
    list_due(ListDueRequest) -> ListDueResponse, Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// One letter with the state of its recipients.
    get_letter(GetLetterRequest) -> Letter, Place::Shard(|r| shard_of(&r.queue_id));
    /// Takes a shard's lease, or tells who has it. The same holder gets it again.
    acquire_lease(AcquireLeaseRequest) -> AcquireLeaseResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Keeps a lease.
    renew_lease(RenewLeaseRequest) -> RenewLeaseResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Gives a lease back.
    release_lease(ReleaseLeaseRequest) -> ReleaseLeaseResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Letters of one shard, for operators.
    list_letters(ListLettersRequest) -> ListLettersResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
    /// Makes deferred recipients due now.
    retry_now(RetryNowRequest) -> RetryNowResponse, Place::Shard(|r| Ok(ShardId::new(r.shard)));
}

unary! { DispatchClient, quick:
    /// A message that is due, with its content if that is small and about to be relayed.
    get_due(GetLetterRequest) -> GetDueResponse, Place::Shard(|r| shard_of(&r.queue_id));
    /// One part of a queued message.
    read_part(ReadLetterBodyRequest) -> BodyChunk, Place::Shard(|r| shard_of(&r.queue_id));
}

unary! { ShardQuarantineClient, quick:
    /// A page of a shard's quarantined messages. For stores only.
    list_quarantined(ListQuarantinedRequest) -> ListLettersResponse,
        Place::Shard(|r| Ok(ShardId::new(r.shard)));
}

impl StoreClient {
    /// Events of one shard for its lease holder; ends with an error after 5 s of silence.
    #[postino_boxed::boxed]
    pub async fn follow(&self, request: FollowRequest) -> Result<Items<FollowEvent>, CallError> {
        let place = Place::Shard(|r: &FollowRequest| Ok(ShardId::new(r.shard)));
        let opened = leader_call!(self, SpoolClient::follow, quick, untimed, request, place);
        let (shard, response) = opened?;
        // The holder has heard of no new message since its last stream broke.
        self.0.outages.extend(shard, Instant::now());
        let source = self.source(SpoolClient::CALLS.follow.path, shard);
        let patience = self.config().watch_timeout.get();
        Ok(Items::from_source(response.into_inner(), patience, source))
    }

    /// Begins to hand a letter over. `size_hint` is what the client announced, or 0. Nothing is
    /// accepted before [`finish`](Upload::finish) says so; dropping the upload accepts nothing.
    pub fn accept(&self, queue_id: QueueId, size_hint: u64) -> AcceptUpload {
        Upload::of_letter(self.clone(), queue_id, size_hint)
    }

    /// Finds a shard's leader. Returns whether it has answered.
    #[postino_boxed::boxed]
    pub(crate) async fn locate(&self, shard: ShardId, gives_up: GivesUp) -> bool {
        let limits = Limits {
            gives_up,
            finds_leader: true,
            ..self.quick()
        };
        let method = Method::of(&DirectoryClient::CALLS.confirm_leader);
        let asked = self.call(shard, method, limits, |channel, limit| {
            let request = timed(ConfirmLeaderRequest { shard: shard.get() }, limit);
            let mut directory = DirectoryClient::new(channel);
            async move { directory.confirm_leader(request).await.map(drop) }
        });
        !matches!(
            asked.await,
            Err(CallError::Unavailable(_) | CallError::Unknown(_))
        )
    }

    /// A source of a letter's accepted message that can be opened any number of times, as
    /// [`deliver`](Self::deliver) needs it.
    pub fn letter_body(&self, queue_id: QueueId) -> impl Fn() -> BodyStream + Send + Sync + use<> {
        let client = self.clone();
        move || {
            let client = client.clone();
            let queue_id = queue_id.to_string();
            let opened = async move {
                let request = ReadLetterBodyRequest {
                    queue_id,
                    offset: 0,
                    length: 0,
                };
                client.read_body(request).await
            };
            let chunks = futures::stream::once(opened).flat_map(|opened| match opened {
                Ok(items) => items.map(|item| item.map(|chunk| chunk.data)).boxed(),
                Err(error) => futures::stream::iter([Err::<Bytes, _>(error)]).boxed(),
            });
            chunks.boxed()
        }
    }
}
