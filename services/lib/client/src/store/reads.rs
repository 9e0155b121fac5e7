//! Mailbox reads in one call. A store without `MailboxReads` gives the same answers through `MailStore`.
//!
//! `postino_proto::packed` reads the rows of the answers, and `postino_proto::uid_set` their UID sets.

mod fallback;

use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::Stream;
use postino_proto::store::v1::mailbox_reads_client::MailboxReadsClient;
use postino_proto::store::v1::{
    FetchPage, FetchRequest, MailboxState, OpenMailboxRequest, SelectRequest, SelectResponse,
};
use tokio::time::Instant;

use super::{Place, StoreClient, timed};
use crate::{CallError, Items};

/// How long the service is not tried again after a store lacked it.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The pages of [`StoreClient::fetch`]. The stream ends after its first error.
pub type FetchPages = Pin<Box<dyn Stream<Item = Result<FetchPage, CallError>> + Send>>;

/// When a store last lacked the service.
#[derive(Default)]
pub(super) struct Missing(Mutex<Option<Instant>>);

impl Missing {
    fn lock(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_recent(&self) -> bool {
        self.lock().is_some_and(|at| at.elapsed() < RETRY_AFTER)
    }

    pub(super) fn record(&self) {
        *self.lock() = Some(Instant::now());
    }
}

impl StoreClient {
    /// As [`Self::open_mailbox`], without a gRPC call of its own where possible.
    pub async fn mailbox_state(
        &self,
        request: OpenMailboxRequest,
    ) -> Result<MailboxState, CallError> {
        if let Some(state) = Box::pin(self.open_locally(&request)).await {
            return Ok(state);
        }
        match Box::pin(self.open_streamed(&request)).await {
            Some(state) => Ok(state),
            None => Box::pin(self.open_mailbox(request)).await,
        }
    }

    /// The state of a mailbox with its UIDs, or with the changes since `request.known`. A repeated
    /// call may miss \Recent flags that the lost attempt claimed.
    pub async fn select(&self, request: SelectRequest) -> Result<SelectResponse, CallError> {
        if let Some(response) = Box::pin(self.select_locally(&request)).await {
            return Ok(response);
        }
        if let Some(response) = Box::pin(self.select_streamed(&request)).await {
            return Ok(response);
        }
        if !self.0.reads_missing.is_recent() {
            match self.call_select(request.clone()).await {
                Err(error) if error.is_unknown_method() => self.0.reads_missing.record(),
                outcome => return outcome,
            }
        }
        fallback::select(self, request).await
    }

    /// The changes of a mailbox, then its messages. Opening is retried, the stream is not.
    pub async fn fetch(&self, request: FetchRequest) -> Result<FetchPages, CallError> {
        if let Some(pages) = Box::pin(self.fetch_locally(&request)).await {
            return Ok(pages);
        }
        if let Some(page) = Box::pin(self.fetch_streamed(&request)).await {
            return Ok(Box::pin(futures::stream::iter([Ok(page)])));
        }
        if !self.0.reads_missing.is_recent() {
            match self.call_fetch(request.clone()).await {
                Ok(pages) => return Ok(Box::pin(pages)),
                Err(error) if error.is_unknown_method() => self.0.reads_missing.record(),
                Err(error) => return Err(error),
            }
        }
        fallback::fetch(self.clone(), request).await
    }

    #[postino_boxed::boxed]
    async fn call_select(&self, request: SelectRequest) -> Result<SelectResponse, CallError> {
        let max = self.max_message();
        let place = Place::Account(|r: &mut SelectRequest| &mut r.account);
        self.placed(request, place, |request, shard| async move {
            self.call(
                shard,
                MailboxReadsClient::CALLS.select.repeat,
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
                MailboxReadsClient::CALLS.fetch.repeat,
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
