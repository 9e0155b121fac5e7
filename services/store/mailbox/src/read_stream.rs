//! `ReadStream`: many small reads, flag changes and appends of a shard over one stream.

use std::sync::Arc;
use std::time::Instant;

use futures::{StreamExt, TryStreamExt, stream};
use postino_proto::store::v1::read_stream_server::ReadStream;
use postino_proto::store::v1::stream_reads_request::Read;
use postino_proto::store::v1::stream_reads_response::Result as Found;
use postino_proto::store::v1::{AppendRequest, StreamReadsRequest, StreamReadsResponse};
use postino_proto::{Fault, FaultKind};
use postino_store_request::leadership::led_until;
use postino_store_request::pages::Pages;
use postino_store_request::required;
use tonic::{Code, Request, Response, Status, Streaming};

use super::MailboxService;
use super::reads::only_page;

/// Reads of one stream that run at a time. Clients send no more than this.
const CONCURRENT: usize = 64;

#[tonic::async_trait]
impl ReadStream for MailboxService {
    type StreamReadsStream = Pages<StreamReadsResponse>;

    async fn stream_reads(
        &self,
        request: Request<Streaming<StreamReadsRequest>>,
    ) -> Result<Response<Self::StreamReadsStream>, Status> {
        let mut requests = request.into_inner();
        let first = required(requests.message().await?, "the first request")?;
        let group = self.shards.mail(first.shard)?;
        let term = group.leadership().borrow().term;
        let service = Arc::new(self.clone());
        // The reads run on the task that sends the responses, so none wakes another thread.
        let responses = requests
            .take_until(led_until(group.leadership(), term))
            .map_ok(move |request| {
                let service = Arc::clone(&service);
                async move { Ok(service.respond(request).await) }
            })
            .try_buffer_unordered(CONCURRENT);
        let greeting = StreamReadsResponse {
            takes_changes: true,
            takes_appends: true,
            ..StreamReadsResponse::default()
        };
        let farewell = StreamReadsResponse {
            ended: true,
            ..StreamReadsResponse::default()
        };
        let greeting = stream::iter(first.sends_changes.then_some(Ok(greeting)));
        let farewell = stream::iter(first.sends_changes.then_some(Ok(farewell)));
        let responses = greeting.chain(responses).chain(farewell);
        Ok(Response::new(Box::pin(responses)))
    }
}

impl MailboxService {
    async fn respond(&self, request: StreamReadsRequest) -> StreamReadsResponse {
        let result = match request.read {
            Some(read) => self.read_streamed(read).await,
            None => None,
        };
        StreamReadsResponse {
            id: request.id,
            result,
            ..StreamReadsResponse::default()
        }
    }

    /// Counts the read as the call that it stands for. `None`: the client makes that call, which is counted.
    async fn read_streamed(&self, read: Read) -> Option<Found> {
        let began = Instant::now();
        let (path, found) = match read {
            Read::Open(request) => (
                "/postino.store.v1.MailStore/OpenMailbox",
                Found::Open(Box::pin(self.open(request)).await.ok()?),
            ),
            Read::Select(request) => (
                "/postino.store.v1.MailboxReads/Select",
                Found::Select(Box::pin(self.select_mailbox(request)).await.ok()?),
            ),
            Read::Fetch(request) => (
                "/postino.store.v1.MailboxReads/Fetch",
                Found::Fetch(Box::pin(only_page(self, request)).await?),
            ),
            Read::Flags(request) => (
                "/postino.store.v1.MailStore/StoreFlags",
                outcome(Box::pin(self.flags(request)).await.map(Found::Flags))?,
            ),
            Read::Append(request) => {
                let steps: Pages<AppendRequest> =
                    Box::pin(stream::iter(request.steps.into_iter().map(Ok)));
                let appended = Box::pin(self.append_message(steps)).await;
                (
                    "/postino.store.v1.MailStore/Append",
                    outcome(appended.map(Found::Appended))?,
                )
            }
        };
        // A response over the limit would end the stream for all reads. The id takes up to 11 bytes.
        if found.encoded_len() + 11 > self.shards.max_message() {
            let is_change = matches!(found, Found::Flags(_));
            return is_change.then(|| Found::Unknown("the response is too large".to_owned()));
        }
        if !matches!(found, Found::Unknown(_)) {
            self.shards.count_answered(path, began);
        }
        Some(found)
    }
}

/// The response to a change. `None` if the change may be repeated as a call.
fn outcome(changed: Result<Found, Status>) -> Option<Found> {
    match changed {
        Ok(found) => Some(found),
        Err(status) if is_refusal(&status) => None,
        Err(status) => Some(Found::Unknown(status.message().to_owned())),
    }
}

/// Whether the command was refused by apply, or not submitted.
fn is_refusal(status: &Status) -> bool {
    match Fault::of(status) {
        Some(fault) => fault.kind != FaultKind::Unknown,
        None => matches!(
            status.code(),
            Code::NotFound | Code::InvalidArgument | Code::FailedPrecondition
        ),
    }
}
