//! An upload of several messages that are appended in one commit.

use bytes::Bytes;
use futures::Stream;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::append_all_request::Step;
use postino_proto::store::v1::mail_append_client::MailAppendClient;
use postino_proto::store::v1::{
    Account, AppendAllBegin, AppendAllCommit, AppendAllRequest, AppendFinish, AppendResponse,
};
use tonic::Response;

use super::{Answer, Kind, Resolved, Upload, UploadError};
use crate::Channel;
use crate::store::StoreClient;

/// Messages on their way into a mailbox, all or none.
pub type AppendAllUpload = Upload<MessagesUpload>;

/// The kind of an [`AppendAllUpload`].
#[derive(Debug, Clone)]
pub struct MessagesUpload(AppendAllBegin);

impl Upload<MessagesUpload> {
    pub(crate) fn of_messages(client: StoreClient, mut begin: AppendAllBegin) -> Self {
        let shard = client.home(begin.account.get_or_insert_default());
        Self::new(client, shard, MessagesUpload(begin))
    }

    /// Ends one message. Further chunks belong to the next.
    pub async fn end_message(&mut self, finish: AppendFinish) -> Result<(), UploadError> {
        let keywords: usize = finish.keywords.iter().map(String::len).sum();
        let size = keywords + finish.email.as_ref().map_or(0, EmailContent::measure);
        self.push(request(Step::End(finish)), size).await
    }
}

fn request(step: Step) -> AppendAllRequest {
    AppendAllRequest { step: Some(step) }
}

impl Kind for MessagesUpload {
    type Request = AppendAllRequest;
    type Finish = AppendAllCommit;
    type Response = AppendResponse;

    const PATH: &'static str = MailAppendClient::CALLS.append_all.path;

    fn account(&mut self) -> Option<&mut Account> {
        self.0.account.as_mut()
    }

    fn begin(&self) -> AppendAllRequest {
        request(Step::Begin(self.0.clone()))
    }

    fn chunk(octets: Bytes) -> AppendAllRequest {
        request(Step::Chunk(octets))
    }

    fn finish(commit: AppendAllCommit) -> AppendAllRequest {
        request(Step::Commit(commit))
    }

    fn call<S>(channel: Channel, max: usize, steps: S) -> Answer<AppendResponse>
    where
        S: Stream<Item = AppendAllRequest> + Send + 'static,
    {
        let mut stub = MailAppendClient::new(channel)
            .max_decoding_message_size(max)
            .max_encoding_message_size(max);
        Box::pin(async move { stub.append_all(steps).await.map(Response::into_inner) })
    }

    async fn resolve(&self, _: &StoreClient) -> Resolved<AppendResponse> {
        Resolved::Never
    }
}
