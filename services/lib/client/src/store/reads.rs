//! Mailbox reads in one call.
//!
//! `postino_proto::packed` reads the rows of the answers, and `postino_proto::uid_set` their UID sets.

use std::pin::Pin;

use futures::Stream;
use postino_proto::store::v1::mailbox_reads_client::MailboxReadsClient;
use postino_proto::store::v1::{
    FetchPage, FetchRequest, MailboxState, OpenMailboxRequest, SelectRequest, SelectResponse,
};

use super::{Place, StoreClient, timed};
use crate::retry::Method;
use crate::{CallError, Items};

/// The pages of [`StoreClient::fetch`]. The stream ends after its first error.
pub type FetchPages = Pin<Box<dyn Stream<Item = Result<FetchPage, CallError>> + Send>>;

impl StoreClient {
    /// As [`Self::open_mailbox`], without a gRPC call of its own where possible.
    pub async fn mailbox_state(
        &self,
        request: OpenMailboxRequest,
    ) -> Result<MailboxState, CallError> {
        if let Some(state) = Box::pin(self.open_locally(&request)).await {
            return Ok(state);
        }
        self.open_mailbox(request).await
    }

    /// The state of a mailbox with its UIDs, or with the changes since `request.known`. A repeated
    /// call may miss \Recent flags that the lost attempt claimed.
    pub async fn select(&self, request: SelectRequest) -> Result<SelectResponse, CallError> {
        if let Some(response) = Box::pin(self.select_locally(&request)).await {
            return Ok(response);
        }
        self.call_select(request).await
    }

    /// The changes of a mailbox, then its messages. Opening is retried, the stream is not.
    pub async fn fetch(&self, request: FetchRequest) -> Result<FetchPages, CallError> {
        if let Some(pages) = Box::pin(self.fetch_locally(&request)).await {
            return Ok(pages);
        }
        Ok(Box::pin(self.call_fetch(request).await?))
    }

    #[postino_boxed::boxed]
    async fn call_select(&self, request: SelectRequest) -> Result<SelectResponse, CallError> {
        let max = self.max_message();
        let place = Place::Account(|r: &mut SelectRequest| &mut r.account);
        self.placed(request, place, |request, shard| async move {
            self.call(
                shard,
                Method::of(&MailboxReadsClient::CALLS.select),
                self.quick(),
                |channel, limit| {
                    let request = timed(request.clone(), limit);
                    async move {
                        let mut stub = MailboxReadsClient::new(channel)
                            .max_decoding_message_size(max)
                            .max_encoding_message_size(max);
                        stub.select(request).await.map(tonic::Response::into_inner)
                    }
                },
            )
            .await
        })
        .await
    }

    #[postino_boxed::boxed]
    async fn call_fetch(&self, request: FetchRequest) -> Result<Items<FetchPage>, CallError> {
        let (max, timeout) = (self.max_message(), self.config().read_timeout.get());
        let place = Place::Account(|r: &mut FetchRequest| &mut r.account);
        self.placed(request, place, |request, shard| async move {
            self.call(
                shard,
                Method::of(&MailboxReadsClient::CALLS.fetch),
                self.quick(),
                |channel, _| {
                    // A deadline would apply to the whole stream.
                    let request = request.clone();
                    async move {
                        let mut stub = MailboxReadsClient::new(channel)
                            .max_decoding_message_size(max)
                            .max_encoding_message_size(max);
                        Ok(Items::new(stub.fetch(request).await?.into_inner(), timeout))
                    }
                },
            )
            .await
        })
        .await
    }
}
