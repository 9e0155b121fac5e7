//! Local delivery of messages that name their parts.

use std::collections::BTreeSet;
use std::time::Instant;

use futures::StreamExt as _;
use postino_proto::store::v1::local_deliveries_client::LocalDeliveriesClient;
use postino_proto::store::v1::{
    DeliverBatchRequest, DeliverBatchResponse, DeliverBegin, DeliverResult,
};
use postino_types::ShardId;
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::{GivesUp, Limits, Source, StoreClient};
use crate::retry::{Method, Repeat, timed_out};
use crate::{CallError, Channel, Items};

const PATH: &str = LocalDeliveriesClient::CALLS.deliver_batch.path;

impl StoreClient {
    /// Makes one attempt, on the leader of the first message's first shard. It fails at once if calls to
    /// that shard fail. [`deliver_named`](Self::deliver_named) finds the leaders of whatever gets no result.
    #[postino_boxed::boxed]
    pub async fn deliver_batch(
        &self,
        request: DeliverBatchRequest,
    ) -> Result<Items<DeliverBatchResponse>, CallError> {
        let shard = ShardId::new(request.messages.first().map_or(0, |it| it.shard));
        let Some(endpoint) = self.available_leader(shard) else {
            let why = "the shard has no leader";
            return Err(CallError::Unavailable(why.to_owned()));
        };
        let channel = self.channel_to(self.lane(), &endpoint);
        let channel = channel.map_err(|error| CallError::Unavailable(error.to_string()))?;
        let source = Source {
            client: self.clone(),
            path: PATH,
            endpoint,
            shards: shards(&request),
        };
        let (patience, began) = (self.quick().attempt, Instant::now());
        let started = timeout(patience, self.start_batch(channel, request)).await;
        match started.unwrap_or_else(|_| Err(timed_out("no answer in time"))) {
            Ok(responses) => Ok(Items::from_source(responses, patience, Some(source))),
            Err(status) => {
                source.failed(&status, began);
                Err(status.into())
            }
        }
    }

    /// Delivers a message with `parts` as a batch of one, on the leader of `begin.shard`. The results lack
    /// each shard that has failed. If all have, the call fails.
    #[postino_boxed::boxed]
    pub async fn deliver_named(
        &self,
        begin: DeliverBegin,
    ) -> Result<Vec<DeliverResult>, CallError> {
        let shard = ShardId::new(begin.shard);
        let attempt = |channel, _| self.deliver_once(channel, begin.clone());
        // The deduplication record makes a repeat harmless.
        let method = Method {
            path: PATH,
            repeat: Repeat::Always,
        };
        let results = self.call(shard, method, self.delivery_limits(), attempt);
        let results = results.await?;
        if !results.is_empty() {
            return Ok(results);
        }
        // A store of 0.6.0 reports errors only in `Deliver`.
        let delivered = self.deliver(begin, || futures::stream::empty().boxed());
        Ok(delivered.await?.results)
    }

    /// Deliveries that wait for a shard without quorum would take all of the queue's slots.
    pub(super) fn delivery_limits(&self) -> Limits {
        Limits {
            gives_up: GivesUp::InOutage,
            ..self.slow()
        }
    }

    async fn deliver_once(
        &self,
        channel: Channel,
        begin: DeliverBegin,
    ) -> Result<Vec<DeliverResult>, Status> {
        let messages = vec![begin];
        let responses = self.start_batch(channel, DeliverBatchRequest { messages });
        let (mut responses, mut results) = (responses.await?, Vec::new());
        while let Some(response) = responses.message().await? {
            results.extend(response.deliveries.into_iter().flat_map(|it| it.results));
        }
        Ok(results)
    }

    async fn start_batch(
        &self,
        channel: Channel,
        request: DeliverBatchRequest,
    ) -> Result<Streaming<DeliverBatchResponse>, Status> {
        let mut stub = LocalDeliveriesClient::new(channel)
            .max_decoding_message_size(self.max_message())
            .max_encoding_message_size(self.max_message());
        Ok(stub.deliver_batch(request).await?.into_inner())
    }

    fn available_leader(&self, shard: ShardId) -> Option<String> {
        let leader = {
            let view = self.lock_view();
            let leader = view.leader(shard).filter(|_| view.is_available(shard));
            leader.map(str::to_owned)
        };
        leader.filter(|it| !self.is_skipped(it))
    }
}

/// The shards that a batch delivers to.
fn shards(request: &DeliverBatchRequest) -> Vec<ShardId> {
    let mut shards = BTreeSet::new();
    for message in &request.messages {
        shards.insert(message.shard);
        shards.extend(message.others.iter().map(|it| it.shard));
    }
    shards.into_iter().map(ShardId::new).collect()
}
