//! `ApplicationMail`: the records of mail that applications send by HTTP.
//!
//! `states` derives the recipients' states from the spool, `failures` classifies their bounces, `reports` judges
//! late bounces and complaints, and `events` hands each endpoint's events to one access process.

pub(crate) mod events;
pub(crate) mod failures;
pub(crate) mod held;
pub(crate) mod reports;
mod scheduled;
pub(crate) mod states;

use std::sync::Arc;

use bytes::Bytes;
use postino_clock::now_ms;
use postino_proto::application::KEY_HASH;
use postino_proto::mail::v1::Envelope;
use postino_proto::store::v1::application_command::Change;
use postino_proto::store::v1::application_mail_server::ApplicationMail;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    ApiUse, ApplicationCommand, ApplicationDone, ChangeSuppressedRequest, FinishSentEventsRequest,
    GetApiUseRequest, GetBacklogsRequest, GetSentRequest, ListSuppressedRequest,
    PrepareSendRequest, PrepareSendResponse, ReportSentRequest, RescheduleSentRequest,
    ScheduledByKeyPage, ScheduledByKeyRequest, SentEventBatch, SentMessage, SuppressedAddress,
    SuppressionPage, TakeSentEventsRequest, WebhookBacklogs,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_raft::Group;
use postino_store_request::pages::Pages;
use postino_store_request::{accounts, convert};
use postino_store_state::model::applications::{CountRow, EventQueue, MAX_SUPPRESSED};
use postino_store_state::model::{Range, Rows, applications, decode};
use postino_types::QueueId;
use prost::Message as _;
use tonic::{Request, Response, Status};

use crate::outbox::progress;
use crate::{SpoolService, letter};

/// Addresses in one request.
const MAX_ADDRESSES: usize = 5_000;
/// Suppressions in one page.
const PAGE: usize = 500;

type Done = Result<Response<ApplicationDone>, Status>;

/// The service. Clones share their state.
#[derive(Clone)]
pub(crate) struct Applications {
    spool: SpoolService,
    endpoints: Arc<events::Endpoints>,
}

impl Applications {
    pub(crate) fn new(spool: SpoolService) -> Self {
        Self {
            spool,
            endpoints: Arc::default(),
        }
    }

    async fn commit(&self, group: &Group, change: Change) -> Done {
        let change = Some(change);
        let kind = Kind::Application(ApplicationCommand { change });
        self.spool.shards.propose(group, kind, None).await?;
        Ok(Response::new(ApplicationDone::default()))
    }

    /// Apply adds no suppression to a full list.
    async fn warn_if_full(&self, group: &Group, account: u64) {
        let shards = &self.spool.shards;
        let size = shards.look_small(group.shard(), move |rows, space| {
            let key = applications::suppressed_count(space, account);
            rows.row::<CountRow>(Family::Mailbox, key).map_err(broken)
        });
        let size = size.await.ok().flatten().unwrap_or_default();
        if size.count >= MAX_SUPPRESSED {
            tracing::warn!(
                account,
                limit = MAX_SUPPRESSED,
                "the account's suppression list is full, so new entries are dropped"
            );
        }
    }

    /// A queue id of a request, and the group of its shard.
    fn locate(&self, queue_id: &str) -> Result<(QueueId, Group), Status> {
        let id = convert::queue_id(queue_id)?;
        Ok((id, self.spool.shards.mail(id.shard().get())?))
    }
}

#[tonic::async_trait]
impl ApplicationMail for Applications {
    async fn prepare_send(
        &self,
        request: Request<PrepareSendRequest>,
    ) -> Result<Response<PrepareSendResponse>, Status> {
        let request = request.into_inner();
        check_addresses(request.addresses.len())?;
        if !request.key.is_empty() && request.key.len() != KEY_HASH {
            return Err(Status::invalid_argument("the key's hash is not valid"));
        }
        let (group, account) = accounts::of(&self.spool.shards, request.account)?;
        let read = self.spool.shards.read_small(&group, move |rows, space| {
            accounts::standing(rows, space, account)?;
            prepare(rows, space, account, &request).map_err(broken)
        });
        read.await.map(Response::new)
    }

    async fn record_unsent(&self, request: Request<SentMessage>) -> Done {
        let message = request.into_inner();
        let (_, group) = self.locate(&message.queue_id)?;
        self.commit(&group, Change::Unsent(message)).await
    }

    async fn get_sent(
        &self,
        request: Request<GetSentRequest>,
    ) -> Result<Response<SentMessage>, Status> {
        let GetSentRequest { account, queue_id } = request.into_inner();
        let (id, group) = self.locate(&queue_id)?;
        let read = self.spool.shards.read(&group, move |rows, space| {
            let mut message = own_message(rows, space, &id, account)?;
            let updates = states::updates(rows, space, &id, &message).map_err(broken)?;
            states::overlay(&mut message, updates);
            Ok(message)
        });
        read.await.map(Response::new)
    }

    async fn reschedule_sent(&self, request: Request<RescheduleSentRequest>) -> Done {
        let mut request = request.into_inner();
        let (id, group) = self.locate(&request.queue_id)?;
        let account = request.account;
        let read = self.spool.shards.read(&group, move |rows, space| {
            own_message(rows, space, &id, account)?;
            letter::read(rows, space, &id).map_err(broken)
        });
        let Some(mut envelope) = read.await?.and_then(|letter| letter.envelope) else {
            return Err(Status::failed_precondition("the message is not scheduled"));
        };
        // A time in the past would hide that the delay was long.
        request.release_ms = request.release_ms.max(now_ms());
        envelope.release_ms = request.release_ms;
        self.spool.check_release(&id, &envelope)?;
        self.commit(&group, Change::Reschedule(request)).await
    }

    async fn report_sent(&self, request: Request<ReportSentRequest>) -> Done {
        self.report(request.into_inner()).await
    }

    async fn get_api_use(
        &self,
        request: Request<GetApiUseRequest>,
    ) -> Result<Response<ApiUse>, Status> {
        self.api_use(request.into_inner()).await.map(Response::new)
    }

    async fn list_suppressed(
        &self,
        request: Request<ListSuppressedRequest>,
    ) -> Result<Response<SuppressionPage>, Status> {
        let request = request.into_inner();
        let (group, account) = accounts::of(&self.spool.shards, request.account)?;
        let read = self.spool.shards.read(&group, move |rows, space| {
            accounts::standing(rows, space, account)?;
            suppressions(rows, space, account, &request.after).map_err(broken)
        });
        read.await.map(Response::new)
    }

    async fn change_suppressed(&self, request: Request<ChangeSuppressedRequest>) -> Done {
        let request = in_lower_case(request.into_inner())?;
        let (group, account) = accounts::of(&self.spool.shards, request.account)?;
        let is_adding = !request.add.is_empty();
        let done = self.commit(&group, Change::Suppressed(request)).await?;
        if is_adding {
            self.warn_if_full(&group, account).await;
        }
        Ok(done)
    }

    async fn add_suppressed(&self, request: Request<ChangeSuppressedRequest>) -> Done {
        let request = in_lower_case(request.into_inner())?;
        let (group, _) = accounts::of(&self.spool.shards, request.account)?;
        self.commit(&group, Change::Added(request)).await
    }

    async fn get_backlogs(
        &self,
        request: Request<GetBacklogsRequest>,
    ) -> Result<Response<WebhookBacklogs>, Status> {
        let GetBacklogsRequest { shard, account } = request.into_inner();
        let group = self.spool.shards.mail(shard)?;
        let read = self.spool.shards.read(&group, move |rows, space| {
            let queues = EventQueue::of_account(rows, space, account).map_err(broken)?;
            let backlogs = queues.iter().map(|queue| queue.backlog(rows));
            let backlogs = backlogs.collect::<Result<_, _>>().map_err(broken)?;
            Ok(WebhookBacklogs { backlogs })
        });
        read.await.map(Response::new)
    }

    async fn list_scheduled_by_key(
        &self,
        request: Request<ScheduledByKeyRequest>,
    ) -> Result<Response<ScheduledByKeyPage>, Status> {
        let request = request.into_inner();
        let group = self.spool.shards.mail(request.shard)?;
        let read = self.spool.shards.read(&group, move |rows, space| {
            scheduled::page(rows, space, &request).map_err(broken)
        });
        read.await.map(Response::new)
    }

    type TakeSentEventsStream = Pages<SentEventBatch>;

    async fn take_sent_events(
        &self,
        request: Request<TakeSentEventsRequest>,
    ) -> Result<Response<Self::TakeSentEventsStream>, Status> {
        let group = self.spool.shards.mail(request.into_inner().shard)?;
        Ok(Response::new(self.hand_out(group)))
    }

    async fn finish_sent_events(&self, request: Request<FinishSentEventsRequest>) -> Done {
        self.finish(request.into_inner()).await
    }
}

/// Checks the record that an `Accept` carries: apply trusts it.
pub(crate) fn check_record(
    id: &QueueId,
    envelope: &Envelope,
    encoded: &Bytes,
) -> Result<(), Status> {
    let is_valid = SentMessage::decode(encoded.clone()).is_ok_and(|message| {
        message.queue_id == id.to_string() && progress::is_of(envelope, message.account)
    });
    match is_valid {
        true => Ok(()),
        false => Err(Status::invalid_argument(
            "the application's record does not belong to the message",
        )),
    }
}

fn check_addresses(count: usize) -> Result<(), Status> {
    if count > MAX_ADDRESSES {
        let why = format!("a request may name at most {MAX_ADDRESSES} addresses");
        return Err(Status::invalid_argument(why));
    }
    Ok(())
}

fn in_lower_case(mut request: ChangeSuppressedRequest) -> Result<ChangeSuppressedRequest, Status> {
    check_addresses(request.add.len() + request.lift.len())?;
    let added = request.add.iter_mut().map(|entry| &mut entry.address);
    for address in added.chain(&mut request.lift) {
        *address = address.to_lowercase();
    }
    Ok(request)
}

fn own_message(
    rows: &impl Rows,
    space: Space,
    id: &QueueId,
    account: u64,
) -> Result<SentMessage, Status> {
    let message = applications::find_message(rows, space, id).map_err(broken)?;
    let message = message.filter(|it| it.account == account);
    message.ok_or_else(|| Status::not_found("there is no such message"))
}

fn prepare(
    rows: &impl Rows,
    space: Space,
    account: u64,
    request: &PrepareSendRequest,
) -> Result<PrepareSendResponse, DbError> {
    let mut response = PrepareSendResponse {
        suppression: applications::settings(rows, space, account)?.suppression,
        shard: space.shard().get(),
        ..PrepareSendResponse::default()
    };
    if !request.key.is_empty() {
        response.used = applications::used_keys(rows, space, account, &request.key, now_ms())?;
    }
    if response.suppression {
        for address in &request.addresses {
            let key = applications::suppressed(space, account, address);
            let entry: Option<SuppressedAddress> = rows.row(Family::Mailbox, key)?;
            response.suppressed.extend(entry);
        }
    }
    Ok(response)
}

fn suppressions(
    rows: &impl Rows,
    space: Space,
    account: u64,
    after: &str,
) -> Result<SuppressionPage, DbError> {
    let key = |address: &str| applications::suppressed(space, account, address);
    let range = Range::prefix(key("")).after(key(after));
    let mut page = SuppressionPage::default();
    for (_, row) in rows.page(Family::Mailbox, &range, PAGE + 1)? {
        page.entries.push(decode(row)?);
    }
    if page.entries.len() > PAGE {
        page.entries.truncate(PAGE);
        page.next = page.entries[PAGE - 1].address.clone();
    }
    Ok(page)
}

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn suppressions_come_in_pages_and_count_only_while_they_are_on() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = db.space(ShardId::new(1)).unwrap();
        let addresses = Vec::from_iter((0..=PAGE).map(|number| format!("r{number:03}@a.test")));
        let mut batch = db.batch();
        for address in &addresses {
            let entry = SuppressedAddress {
                address: address.clone(),
                ..SuppressedAddress::default()
            };
            let key = applications::suppressed(space, 7, address);
            batch.put(Family::Mailbox, key, encode(&entry));
        }
        db.write(batch).unwrap();

        let first = suppressions(&db, space, 7, "").unwrap();
        let second = suppressions(&db, space, 7, &first.next).unwrap();
        assert_eq!((first.entries.len(), second.next.as_str()), (PAGE, ""));
        let entries = first.entries.into_iter().chain(second.entries);
        assert_eq!(Vec::from_iter(entries.map(|it| it.address)), addresses);
        assert!(suppressions(&db, space, 8, "").unwrap().entries.is_empty());

        let request = PrepareSendRequest {
            addresses,
            ..PrepareSendRequest::default()
        };
        let prepared = prepare(&db, space, 7, &request).unwrap();
        assert_eq!((prepared.suppressed.len(), prepared.shard), (0, 1));
    }
}
