//! The queue's view of the store and of routing, answered with gRPC.

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::BoxStream;
use postino_client::{CallError as Failure, RoutingClient, StoreClient};
use postino_proto::FaultKind;
use postino_proto::mail::v1::{Passage, Recipient, TlsOption};
use postino_proto::routing::v1::{
    CheckSenderRequest, ExpandGroupRequest, ExpandGroupResponse, FindRouteRequest, ResolveRequest,
    RewriteRequest, Route, find_route_response, resolve_response,
};
use postino_proto::store::v1::{
    AcquireLeaseRequest, AcquireLeaseResponse, AnnounceRequest, BodyChunk, DeliverBatchRequest,
    DeliverBegin, DeliverResult, DkimKeys, FollowEvent, FollowRequest, GetLetterRequest, Letter,
    ListDueRequest, ListDueResponse, MessageProgress, PastHolders, Peer, ReadLetterBodyRequest,
    RecordKind, ReleaseLeaseRequest, RenewLeaseRequest, RenewLeaseResponse, SettleRequest,
    SettleResponse, TrackMessagesRequest,
};
use postino_types::{Domain, EmailAddress, EnhancedStatus, Flow, QueueId, Reply};
use prost::Message as _;
use tonic::Code;

use crate::ports::{BatchResults, Body, CallError, Routing, Store};

/// Routing asks of an account only whether there is one: what Postino sends itself, notifications,
/// may go to any domain. No account has this number.
const OURSELVES: u64 = u64::MAX;

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        match failure.fault() {
            Some(FaultKind::LeaseLost) => Self::LeaseLost,
            _ if failure.is_temporary() => Self::Unavailable(failure.to_string()),
            _ => Self::Refused(failure.to_string()),
        }
    }
}

#[tonic::async_trait]
impl Store for StoreClient {
    async fn mail_shards(&self) -> Result<Vec<u32>, CallError> {
        Ok((1..=StoreClient::mail_shards(self).await?).collect())
    }

    async fn announce(&self, request: AnnounceRequest) -> Result<Vec<Peer>, CallError> {
        Ok(StoreClient::announce(self, request).await?.peers)
    }

    async fn acquire(
        &self,
        request: AcquireLeaseRequest,
    ) -> Result<AcquireLeaseResponse, CallError> {
        Ok(self.acquire_lease(request).await?)
    }

    async fn renew(&self, request: RenewLeaseRequest) -> Result<RenewLeaseResponse, CallError> {
        Ok(self.renew_lease(request).await?)
    }

    async fn release(&self, request: ReleaseLeaseRequest) -> Result<(), CallError> {
        self.release_lease(request).await?;
        Ok(())
    }

    async fn list_due(&self, request: ListDueRequest) -> Result<ListDueResponse, CallError> {
        Ok(StoreClient::list_due(self, request).await?)
    }

    async fn follow(
        &self,
        request: FollowRequest,
    ) -> Result<BoxStream<'static, Result<FollowEvent, CallError>>, CallError> {
        let events = StoreClient::follow(self, request).await?;
        Ok(events.map(|event| event.map_err(CallError::from)).boxed())
    }

    async fn letter(&self, id: QueueId) -> Result<Option<Letter>, CallError> {
        match self
            .get_letter(GetLetterRequest {
                queue_id: id.to_string(),
                knows_treatments: true,
            })
            .await
        {
            Ok(letter) => Ok(Some(letter)),
            Err(failure) if failure.is_not_found() => Ok(None),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn due(&self, id: QueueId) -> Result<Option<(Letter, Option<Bytes>)>, CallError> {
        let request = GetLetterRequest {
            queue_id: id.to_string(),
            knows_treatments: true,
        };
        match self.get_due(request).await {
            Ok(due) => Ok(due.letter.map(|letter| (letter, due.content))),
            Err(failure) if failure.is_not_found() => Ok(None),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn body(&self, id: QueueId, offset: u64, length: u64) -> Result<Body, CallError> {
        let request = ReadLetterBodyRequest {
            queue_id: id.to_string(),
            offset,
            length,
        };
        let chunks = self.read_body(request).await.map_err(unread)?;
        let data =
            |chunk: Result<BodyChunk, Failure>| chunk.map(|chunk| chunk.data).map_err(unread);
        Ok(chunks.map(data).boxed())
    }

    async fn settle(&self, request: SettleRequest) -> Result<SettleResponse, CallError> {
        Ok(StoreClient::settle(self, request).await?)
    }

    async fn deliver(&self, begin: DeliverBegin) -> Result<Vec<DeliverResult>, CallError> {
        if !begin.parts.is_empty() {
            return Ok(self.deliver_named(begin).await?);
        }
        let id: QueueId = begin
            .queue_id
            .parse()
            .map_err(|_| CallError::Refused("an invalid queue id".into()))?;
        let delivered = StoreClient::deliver(self, begin, self.letter_body(id)).await?;
        Ok(delivered.results)
    }

    async fn deliver_batch(&self, request: DeliverBatchRequest) -> Result<BatchResults, CallError> {
        let results = StoreClient::deliver_batch(self, request).await?;
        Ok(results.map(|it| it.map_err(CallError::from)).boxed())
    }

    fn by_leader(&self, shards: &[u32]) -> Vec<Vec<u32>> {
        StoreClient::by_leader(self, shards)
    }

    async fn track(
        &self,
        request: TrackMessagesRequest,
    ) -> Result<Vec<MessageProgress>, CallError> {
        Ok(self.track_messages(request).await?.messages)
    }

    async fn past_holder(&self, address: &str, time_ms: u64) -> Result<Option<u64>, CallError> {
        let key = PastHolders::key(address);
        let record = self.cached_record(RecordKind::Cluster, &key).await?;
        let past = PastHolders::of(record).of_mail_at(time_ms);
        // A list that still worked was nobody's own.
        let past = past.filter(|(holder, last_account)| *holder != 0 || *last_account == 0);
        Ok(past.map(|(holder, _)| holder))
    }

    fn directory(&self) -> Option<&StoreClient> {
        Some(self)
    }

    async fn dkim_keys(&self, domain: &str) -> Result<DkimKeys, CallError> {
        let record = self.cached_record(RecordKind::Dkim, domain).await?;
        DkimKeys::decode(record.unwrap_or_default().value)
            .map_err(|_| CallError::Refused(format!("the DKIM keys of {domain} are damaged")))
    }
}

#[tonic::async_trait]
impl Routing for RoutingClient {
    async fn may_send(&self, account: u64, from: &EmailAddress) -> Result<bool, CallError> {
        let address = from.to_string();
        let request = CheckSenderRequest { account, address };
        Ok(self.check_sender(request).await?.allowed)
    }

    async fn expand_group(
        &self,
        request: ExpandGroupRequest,
    ) -> Result<ExpandGroupResponse, CallError> {
        Ok(RoutingClient::expand_group(self, request).await?)
    }

    async fn srs_address(&self, request: RewriteRequest) -> Result<String, CallError> {
        Ok(RoutingClient::rewrite(self, request).await?.reverse_path)
    }

    async fn refusal(&self, address: &str, size: u64) -> Result<Option<Reply>, CallError> {
        Ok(self.resolve_for(OURSELVES, address, size).await?.err())
    }

    async fn full_mailbox(&self, to: &Recipient, size: u64) -> Result<Option<Reply>, CallError> {
        // Routing of 0.6.0 ignores `mailbox`, and answers for the address.
        let request = ResolveRequest {
            recipient: to.original.clone(),
            authenticated_account: OURSELVES,
            announced: Some(size),
            mailbox: to.local,
            ..ResolveRequest::default()
        };
        let full = Some(EnhancedStatus::temporary(2, 2));
        let refusal = verdict(self, request).await?.err();
        Ok(refusal.filter(|it| it.status() == full))
    }

    async fn resolve(
        &self,
        passage: Option<&Passage>,
        address: &str,
    ) -> Result<Result<Vec<Recipient>, Reply>, CallError> {
        targets(self, OURSELVES, address, None, passage).await
    }

    async fn resolve_for(
        &self,
        account: u64,
        address: &str,
        size: u64,
    ) -> Result<Result<Vec<Recipient>, Reply>, CallError> {
        targets(self, account, address, Some(size), None).await
    }

    async fn route(
        &self,
        flow: Flow,
        domain: &Domain,
        sender: Option<&Domain>,
        next_hop: &str,
        tls: TlsOption,
    ) -> Result<Result<Route, Reply>, CallError> {
        let request = FindRouteRequest {
            tls: tls.into(),
            domain: domain.to_string(),
            sender_domain: sender.map(Domain::to_string).unwrap_or_default(),
            next_hop: next_hop.to_owned(),
            flow_customer: flow.customer,
            flow_sender: flow.sender,
            flow_bulk: flow.bulk,
        };
        let response = self.find_route(request).await?;
        match response.result.ok_or_else(broken_answer)? {
            find_route_response::Result::Route(route) => Ok(Ok(route)),
            find_route_response::Result::Failure(refusal) => {
                Ok(Err(refusal.try_into().map_err(|_| broken_answer())?))
            }
        }
    }
}

async fn targets(
    routing: &RoutingClient,
    authenticated_account: u64,
    address: &str,
    announced: Option<u64>,
    passage: Option<&Passage>,
) -> Result<Result<Vec<Recipient>, Reply>, CallError> {
    let request = ResolveRequest {
        recipient: address.to_owned(),
        authenticated_account,
        announced,
        passage: passage.cloned(),
        ..ResolveRequest::default()
    };
    verdict(routing, request).await
}

async fn verdict(
    routing: &RoutingClient,
    request: ResolveRequest,
) -> Result<Result<Vec<Recipient>, Reply>, CallError> {
    match routing.resolve(request).await?.verdict {
        Some(resolve_response::Verdict::Targets(targets)) => Ok(Ok(targets.recipients)),
        Some(resolve_response::Verdict::Refusal(refusal)) => {
            Ok(Err(refusal.try_into().map_err(|_| broken_answer())?))
        }
        None => Err(broken_answer()),
    }
}

/// Why a letter is not read. What the store itself cannot read, it cannot in a moment either.
fn unread(failure: Failure) -> CallError {
    match failure.code() {
        Some(Code::Internal) => CallError::Refused(failure.to_string()),
        _ => failure.into(),
    }
}

fn broken_answer() -> CallError {
    CallError::Unavailable("routing returned an invalid response".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_letter_is_told_from_a_store_that_is_away() {
        let refused = |code| {
            let text = "x".to_owned();
            unread(Failure::Refused { code, text })
        };
        assert_eq!(refused(Code::Internal), CallError::Refused("x".into()));
        assert_eq!(refused(Code::Aborted), CallError::Unavailable("x".into()));
        let away = unread(Failure::Unavailable("x".into()));
        assert!(matches!(away, CallError::Unavailable(_)));
    }
}
