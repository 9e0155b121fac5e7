//! `MailImport`: batches of messages, mailboxes that keep the UIDs of another server, and what was imported.

use bytes::Bytes;
use futures::future::join_all;
use futures::{StreamExt, stream};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::mail_import_server::MailImport;
use postino_proto::store::v1::open_mailbox_request::Which;
use postino_proto::store::v1::*;
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_raft::Group;
use postino_store_request::{accounts, convert, required};
use postino_store_state::levels::IMPORTED_KEYS;
use postino_store_state::model::imported;
use tonic::{Code, Request, Response, Status};

use super::{MailboxService, append};

/// Most messages that are proposed at once.
const WINDOW: usize = 256;
/// Messages of a batch that are prepared at once; those over `inline_limit` wait for their upload.
const UPLOADS: usize = 8;
/// Keys of imported messages in one request or response.
const KEYS: usize = 10_000;

/// A message that is ready to be proposed. Each has a command of its own, so that its body is read and
/// freed alone; Raft puts the commands of a window into few entries.
struct Prepared {
    /// Its index in the batch.
    place: usize,
    append: AppendCommand,
    origin: Option<MessageOrigin>,
    body: Option<Bytes>,
}

#[tonic::async_trait]
impl MailImport for MailboxService {
    async fn import_mailbox(
        &self,
        request: Request<ImportMailboxRequest>,
    ) -> Result<Response<ImportMailboxResponse>, Status> {
        let request = request.into_inner();
        let (group, account) = accounts::of(&self.shards, request.account)?;
        let command = Kind::ImportMailbox(ImportMailboxCommand {
            account,
            name: convert::mailbox_name(&request.name)?,
            uid_validity: request.uid_validity,
            uid_next: request.uid_next,
            finish: request.finish,
        });
        if request.uid_validity == 0 {
            return Ok(Response::new(ImportMailboxResponse::default()));
        }
        match self.shards.propose(&group, command, None).await?.answer {
            Answer::ImportedMailbox(answer) => Ok(Response::new(answer)),
            answer => unexpected(&answer),
        }
    }

    async fn append_batch(
        &self,
        request: Request<AppendBatchRequest>,
    ) -> Result<Response<AppendBatchResponse>, Status> {
        let _work = self.work.begin();
        let request = request.into_inner();
        let (group, account) = accounts::of(&self.shards, request.account)?;
        let mailbox = convert::mailbox_name(&request.mailbox)?;
        let mut results = vec![BatchResult::default(); request.messages.len()];
        let mut preparing = Vec::new();
        for (place, message) in request.messages.into_iter().enumerate() {
            preparing.push(self.prepare_import(&group, account, &mailbox, place, message));
        }
        let outcomes: Vec<_> = stream::iter(preparing).buffered(UPLOADS).collect().await;
        let mut prepared = Vec::new();
        for (result, outcome) in results.iter_mut().zip(outcomes) {
            match outcome {
                Ok(message) => prepared.push(message),
                Err(status) => result.rejection = rejection(status)?,
            }
        }
        self.propose_in_order(&group, &prepared, &mut results)
            .await?;
        Ok(Response::new(AppendBatchResponse { results }))
    }

    async fn list_imported(
        &self,
        request: Request<ListImportedRequest>,
    ) -> Result<Response<ListImportedResponse>, Status> {
        let ListImportedRequest {
            account,
            folder,
            after,
        } = request.into_inner();
        let (group, account) = accounts::of(&self.shards, account)?;
        let is_supported = self.shards.level(group.shard()) >= IMPORTED_KEYS;
        let read = accounts::read_account(&self.shards, &group, account, move |rows, space| {
            let keys =
                imported::page(rows, space, account, folder, &after, KEYS).map_err(broken)?;
            let row = imported::find_folder(rows, space, account, folder).map_err(broken)?;
            Ok(ListImportedResponse {
                next: keys.get(KEYS - 1).cloned().unwrap_or_default(),
                keys,
                generation: row.generation,
                is_supported,
            })
        });
        read.await.map(Response::new)
    }

    async fn remember_imported(
        &self,
        request: Request<RememberImportedRequest>,
    ) -> Result<Response<RememberImportedResponse>, Status> {
        let request = request.into_inner();
        let (group, account) = accounts::of(&self.shards, request.account)?;
        let (remember, forget) = (request.remember, request.forget);
        let is_key = |key: &Bytes| key.len() == imported::KEY_LENGTH;
        if remember.len() + forget.len() > KEYS || !remember.iter().chain(&forget).all(is_key) {
            return Err(Status::invalid_argument(
                "too many keys, or a key of the wrong length",
            ));
        }
        let command = Kind::RememberImported(RememberImportedCommand {
            account,
            folder: request.folder,
            remember,
            forget,
        });
        self.shards.propose(&group, command, None).await?;
        Ok(Response::new(RememberImportedResponse {}))
    }
}

impl MailboxService {
    async fn prepare_import(
        &self,
        group: &Group,
        account: u64,
        mailbox: &str,
        place: usize,
        message: BatchMessage,
    ) -> Result<Prepared, Status> {
        convert::upload_id(&message.upload_id)?;
        let finish = required(message.finish, "the message's attributes")?;
        let keywords = convert::keywords(&finish.keywords)?;
        let which = Which::Name(mailbox.to_owned());
        let keywords = self.spelled(group, account, which, keywords).await?;
        let (mailbox, upload_id) = (mailbox.to_owned(), message.upload_id);
        let mut append = append::command(account, mailbox, upload_id, &finish, keywords)?;
        let body = self
            .attach_body(group, &mut append, message.content)
            .await?;
        Ok(Prepared {
            place,
            append,
            origin: finish.origin,
            body,
        })
    }

    /// Proposes a window at a time. Each command names the one before it, so all that follow a failure
    /// are refused, and are proposed again in a smaller window.
    async fn propose_in_order(
        &self,
        group: &Group,
        mut rest: &[Prepared],
        results: &mut [BatchResult],
    ) -> Result<(), Status> {
        let mut size = WINDOW;
        while !rest.is_empty() {
            let window = &rest[..size.min(rest.len())];
            let mut proposals = Vec::with_capacity(window.len());
            let mut previous = "";
            for message in window {
                let command = Kind::AppendImported(AppendImportedCommand {
                    append: Some(message.append.clone()),
                    origin: message.origin.clone(),
                    after_upload_id: previous.to_owned(),
                });
                proposals.push(self.shards.propose(group, command, message.body.clone()));
                previous = &message.append.upload_id;
            }
            let mut done = 0;
            for outcome in join_all(proposals).await {
                let result = &mut results[window[done].place];
                match outcome.map(|committed| committed.answer) {
                    Ok(Answer::Appended(appended)) => result.uid = appended.uid,
                    Ok(answer) => return unexpected(&answer),
                    Err(_) if done > 0 => break,
                    Err(status) => {
                        result.rejection = rejection(status)?;
                        done = 1;
                        break;
                    }
                }
                done += 1;
            }
            size = match done == window.len() {
                true => WINDOW.min(2 * size),
                false => done,
            };
            rest = &rest[done..];
        }
        Ok(())
    }
}

/// Why one message is rejected; an error if the failure is not that message's.
fn rejection(status: Status) -> Result<String, Status> {
    let is_own = match Fault::of(&status) {
        Some(fault) => matches!(
            fault.kind,
            FaultKind::OverQuota | FaultKind::TooBig | FaultKind::Limit
        ),
        None => status.code() == Code::InvalidArgument,
    };
    match is_own {
        true => Ok(status.message().to_owned()),
        false => Err(status),
    }
}
