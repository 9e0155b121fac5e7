//! `MailboxDetails`: threads, save dates, quota usage and metadata.

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::mailbox_details_server::MailboxDetails;
use postino_proto::store::v1::{
    DescribeMessagesRequest, DescribeMessagesResponse, GetMetadataRequest, GetMetadataResponse,
    GetUsageRequest, GetUsageResponse, ListMetadataRequest, ListMetadataResponse, MessageDetails,
    MetadataEntry, SetMetadataCommand, SetMetadataRequest, SetMetadataResponse,
};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_request::accounts::{self, no_mailbox, read_account};
use postino_store_request::convert;
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::{Flow, Rows, account, catalog, last_u32, mailbox, metadata};
use tonic::{Request, Response, Status};

use super::MailboxService;

/// UIDs of one `DescribeMessages`.
const MAX_UIDS: usize = 4096;

#[tonic::async_trait]
impl MailboxDetails for MailboxService {
    async fn describe_messages(
        &self,
        request: Request<DescribeMessagesRequest>,
    ) -> Result<Response<DescribeMessagesResponse>, Status> {
        let request = request.into_inner();
        let (group, id) = accounts::readable(&self.shards, request.account)?;
        if request.uids.len() > MAX_UIDS {
            let why = format!("a request may name at most {MAX_UIDS} UIDs");
            return Err(Status::invalid_argument(why));
        }
        let read = read_account(&self.shards, &group, id, move |snapshot, space| {
            let found = mailbox::find(snapshot, space, id, request.mailbox).map_err(broken)?;
            found.ok_or_else(no_mailbox)?;
            describe(snapshot, space, id, &request).map_err(broken)
        });
        let messages = read.await?;
        Ok(Response::new(DescribeMessagesResponse { messages }))
    }

    async fn get_usage(
        &self,
        request: Request<GetUsageRequest>,
    ) -> Result<Response<GetUsageResponse>, Status> {
        let request = request.into_inner();
        let (group, id) = accounts::readable(&self.shards, request.account)?;
        let read = read_account(&self.shards, &group, id, move |snapshot, space| {
            usage(snapshot, space, id, request.deleted_in).map_err(broken)
        });
        read.await.map(Response::new)
    }

    async fn get_metadata(
        &self,
        request: Request<GetMetadataRequest>,
    ) -> Result<Response<GetMetadataResponse>, Status> {
        let request = request.into_inner();
        let (group, id) = accounts::readable(&self.shards, request.account)?;
        let name = name_or_empty(&request.mailbox)?;
        let read = read_account(&self.shards, &group, id, move |snapshot, space| {
            let owner = match name.as_str() {
                "" => Some(metadata::OF_ACCOUNT),
                name => mailbox::find_named(snapshot, space, id, name).map_err(broken)?,
            };
            metadata::list(snapshot, space, id, owner.ok_or_else(no_mailbox)?).map_err(broken)
        });
        let entries = read.await?.into_iter().map(|(name, value)| MetadataEntry {
            name,
            value: Some(value),
        });
        let entries = entries.collect();
        Ok(Response::new(GetMetadataResponse { entries }))
    }

    async fn list_metadata(
        &self,
        request: Request<ListMetadataRequest>,
    ) -> Result<Response<ListMetadataResponse>, Status> {
        let (group, id) = accounts::readable(&self.shards, request.into_inner().account)?;
        let read = read_account(&self.shards, &group, id, move |snapshot, space| {
            metadata::digests(snapshot, space, id).map_err(broken)
        });
        let entries = read.await?;
        Ok(Response::new(ListMetadataResponse { entries }))
    }

    async fn set_metadata(
        &self,
        request: Request<SetMetadataRequest>,
    ) -> Result<Response<SetMetadataResponse>, Status> {
        let service = self.serving(&request)?;
        let request = request.into_inner();
        let (group, account) = accounts::of(&self.shards, request.account)?;
        let command = Kind::SetMetadata(SetMetadataCommand {
            account,
            mailbox: name_or_empty(&request.mailbox)?,
            entries: request.entries,
        });
        let command = service.attributed(command).await?;
        self.shards.propose(&group, command, None).await?;
        Ok(Response::new(SetMetadataResponse {}))
    }
}

pub(crate) fn name_or_empty(name: &str) -> Result<String, Status> {
    match name {
        "" => Ok(String::new()),
        name => convert::mailbox_name(name),
    }
}

fn find_message(
    rows: &impl Rows,
    space: Space,
    id: u64,
    mailbox: u64,
    uid: u32,
) -> Result<Option<MessageRow>, DbError> {
    let row = rows.get(Family::Mailbox, message::message(space, id, mailbox, uid))?;
    row.map(|row| MessageRow::decode(&row)).transpose()
}

fn describe(
    rows: &impl Rows,
    space: Space,
    id: u64,
    request: &DescribeMessagesRequest,
) -> Result<Vec<MessageDetails>, DbError> {
    let threads =
        request.threads && account::row(rows, space, id)?.is_some_and(|row| row.is_cataloged());
    let mut messages = Vec::with_capacity(request.uids.len());
    for &uid in &request.uids {
        let Some(row) = find_message(rows, space, id, request.mailbox, uid)? else {
            continue;
        };
        let entry = match threads {
            true => catalog::find(rows, space, id, row.email)?,
            false => None,
        };
        messages.push(MessageDetails {
            uid,
            thread: entry.map_or(0, |entry| entry.thread),
            saved_ms: row.saved_ms.unwrap_or(row.date_ms),
        });
    }
    Ok(messages)
}

fn usage(
    rows: &impl Rows,
    space: Space,
    id: u64,
    deleted_in: u64,
) -> Result<GetUsageResponse, DbError> {
    let row = account::row(rows, space, id)?.unwrap_or_default();
    let mut deleted_octets = 0_u64;
    if deleted_in != 0 {
        let deleted = mailbox::deleted_all(space, id, deleted_in);
        rows.visit(Family::Mailbox, &deleted, &mut |key, _| {
            let message = find_message(rows, space, id, deleted_in, last_u32(key)?)?;
            deleted_octets = deleted_octets.saturating_add(message.map_or(0, |row| row.size));
            Ok(Flow::Continue(()))
        })?;
    }
    Ok(GetUsageResponse {
        octets: row.octets,
        messages: row.messages,
        quota_octets: row.quota_octets,
        quota_messages: row.quota_messages,
        deleted_octets,
    })
}
