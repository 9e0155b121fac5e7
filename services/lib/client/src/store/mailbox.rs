//! Mailboxes: every call goes to the shard of its account.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures::{Stream, StreamExt};
use postino_proto::store::v1::deliver_request::Step;
use postino_proto::store::v1::mail_store_client::MailStoreClient;
use postino_proto::store::v1::{
    AppendBegin, CheckRoomRequest, CheckRoomResponse, CopyMessagesRequest, CopyMessagesResponse,
    CreateMailboxRequest, CreateMailboxResponse, DeleteMailboxRequest, DeleteMailboxResponse,
    DeliverBegin, DeliverFinish, DeliverRequest, DeliverResponse, EmailPage, ExpungeRequest,
    ExpungeResponse, GetCredentialRequest, GetCredentialResponse, GetEmailsRequest,
    HoldMaildropEvent, HoldMaildropRequest, ListMailboxesRequest, ListMailboxesResponse,
    ListMessagesRequest, ListUidsRequest, ListUidsResponse, MailboxState, MessagePage,
    MoveMessagesRequest, MoveMessagesResponse, OpenMailboxRequest, RenameMailboxRequest,
    RenameMailboxResponse, SetSubscriptionRequest, SetSubscriptionResponse, StoreFlagsRequest,
    StoreFlagsResponse, WatchEvent, WatchRequest,
};
use postino_types::ShardId;

use super::{BodyStream, Place, StoreClient, streaming, timed, unary};
use crate::lane::Lane;
use crate::retry::Method;
use crate::upload::{AppendUpload, Upload};
use crate::{CallError, Items};

unary! { MailStoreClient, quick:
    /// The credential of an account.
    get_credential(GetCredentialRequest) -> GetCredentialResponse,
        Place::Account(|r| &mut r.account);
    /// Whether a letter fits into an account's quota.
    check_room(CheckRoomRequest) -> CheckRoomResponse, Place::Account(|r| &mut r.account);
    /// All mailboxes of an account.
    list_mailboxes(ListMailboxesRequest) -> ListMailboxesResponse,
        Place::Account(|r| &mut r.account);
    /// Makes a mailbox. Not repeated once it may have been made.
    create_mailbox(CreateMailboxRequest) -> CreateMailboxResponse,
        Place::Account(|r| &mut r.account);
    /// Removes a mailbox. Not repeated once it may be gone.
    delete_mailbox(DeleteMailboxRequest) -> DeleteMailboxResponse,
        Place::Account(|r| &mut r.account);
    /// Sets or removes a subscription.
    set_subscription(SetSubscriptionRequest) -> SetSubscriptionResponse,
        Place::Account(|r| &mut r.account);
    /// State of a mailbox. A repeated SELECT may miss \Recent flags that its lost twin took.
    open_mailbox(OpenMailboxRequest) -> MailboxState, Place::Account(|r| &mut r.account);
    /// All UIDs as runs.
    list_uids(ListUidsRequest) -> ListUidsResponse, Place::Account(|r| &mut r.account);
}

// These can be about any number of messages.
unary! { MailStoreClient, patient:
    /// Renames a mailbox. Not repeated once it may have been renamed.
    rename_mailbox(RenameMailboxRequest) -> RenameMailboxResponse,
        Place::Account(|r| &mut r.account);
    /// Changes flags. Not repeated once they may have been changed.
    store_flags(StoreFlagsRequest) -> StoreFlagsResponse, Place::Account(|r| &mut r.account);
    /// Copies messages. Not repeated once they may have been copied.
    copy_messages(CopyMessagesRequest) -> CopyMessagesResponse, Place::Account(|r| &mut r.account);
    /// Moves messages. Not repeated once they may have been moved.
    move_messages(MoveMessagesRequest) -> MoveMessagesResponse, Place::Account(|r| &mut r.account);
    /// Removes messages. Not repeated once they may be gone: the answer would miss them.
    expunge(ExpungeRequest) -> ExpungeResponse, Place::Account(|r| &mut r.account);
}

streaming! { MailStoreClient:
    /// Rows of messages, in pages.
    list_messages(ListMessagesRequest) -> MessagePage, read_timeout,
        Place::Account(|r| &mut r.account);
    /// Immutable content of messages.
    get_emails(GetEmailsRequest) -> EmailPage, read_timeout, Place::Account(|r| &mut r.account);
    /// Follows an account; ends with an error after 5 s of silence.
    watch(WatchRequest) -> WatchEvent, watch_timeout, Place::Account(|r| &mut r.account);
    /// Holds the maildrop while the stream is open: granted with the first event. If it is held,
    /// the call or the first item fails with the fault "in-use".
    hold_maildrop(HoldMaildropRequest) -> HoldMaildropEvent, watch_timeout,
        Place::Account(|r| &mut r.account);
}

impl StoreClient {
    /// Begins to append a message to a mailbox. Nothing is filed before
    /// [`finish`](Upload::finish) says so.
    pub fn append(&self, begin: AppendBegin) -> Result<AppendUpload, CallError> {
        match begin.account {
            Some(_) => Ok(Upload::of_message(self.clone(), begin)),
            None => Err(CallError::invalid("the call names no account")),
        }
    }

    /// Groups shards by the node that leads them. One without a leader, or whose calls fail, stays alone.
    pub fn by_leader(&self, shards: &[u32]) -> Vec<Vec<u32>> {
        let view = self.lock_view();
        let mut nodes: BTreeMap<Result<&str, u32>, Vec<u32>> = BTreeMap::new();
        for &shard in shards {
            let id = ShardId::new(shard);
            let leader = view.leader(id).filter(|_| view.is_available(id));
            nodes.entry(leader.ok_or(shard)).or_default().push(shard);
        }
        nodes.into_values().collect()
    }

    /// Files a letter for accounts of one shard, exactly once per (queue-id, recipient). `body` is
    /// opened for each attempt and gives the accepted message; see
    /// [`letter_body`](Self::letter_body).
    pub async fn deliver<B>(
        &self,
        begin: DeliverBegin,
        body: B,
    ) -> Result<DeliverResponse, CallError>
    where
        B: Fn() -> BodyStream + Sync,
    {
        let (shard, max) = (ShardId::new(begin.shard), self.max_message());
        // Why the last attempt's body ended too early.
        let broken = Arc::new(Mutex::new(None));
        let limits = self.delivery_limits();
        // A delivery that names the body's parts carries none of its bytes.
        let client = match begin.parts.is_empty() {
            true => self.on(Lane::of_upload(begin.size)),
            false => self.clone(),
        };
        let delivered = client.call(
            shard,
            Method::of(&MailStoreClient::CALLS.deliver),
            limits,
            |channel, limit| {
                let steps = steps(begin.clone(), body(), Arc::clone(&broken));
                let request = timed(steps, limit);
                async move {
                    let mut stub = MailStoreClient::new(channel)
                        .max_decoding_message_size(max)
                        .max_encoding_message_size(max);
                    stub.deliver(request).await.map(tonic::Response::into_inner)
                }
            },
        );
        let delivered = delivered.await;
        match broken.lock().unwrap_or_else(PoisonError::into_inner).take() {
            Some(error) => Err(error),
            None => delivered,
        }
    }
}

/// Begin, chunks, finish; no finish if the body breaks off, so that nothing is filed.
fn steps(
    begin: DeliverBegin,
    body: BodyStream,
    broken: Arc<Mutex<Option<CallError>>>,
) -> impl Stream<Item = DeliverRequest> + Send + 'static {
    *broken.lock().unwrap_or_else(PoisonError::into_inner) = None;
    let request = |step| DeliverRequest { step: Some(step) };
    let begin = futures::stream::iter([request(Step::Begin(begin))]);
    // None: the body is whole.
    let chunks = body.map(Some).chain(futures::stream::iter([None]));
    let rest = chunks.scan((), move |(), item| {
        let step = match item {
            Some(Ok(chunk)) => Some(request(Step::Chunk(chunk))),
            Some(Err(error)) => {
                *broken.lock().unwrap_or_else(PoisonError::into_inner) = Some(error);
                None
            }
            None => Some(request(Step::Finish(DeliverFinish {}))),
        };
        futures::future::ready(step)
    });
    begin.chain(rest)
}
