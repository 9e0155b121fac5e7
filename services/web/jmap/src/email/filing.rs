//! Stores a new email in its mailboxes.

use postino_client::CallError;
use postino_jmap::set::Checks;
use postino_jmap::{Object, SetError, date};
use postino_message::{Limits, Scanner, keep};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{
    Account, AppendBegin, AppendEntry, AppendFinish, AppendResponse, EmailFlags, EmailUpdate,
    ReadMessageRequest,
};
use serde_json::Value;

use super::create::{apply, created, destroy, now_ms, too_large};
use super::new_message::NewMessage;
use super::update;
use crate::call::Call;
use crate::failure::{of_object, refused};
use crate::index::{Email, Index, keywords};
use crate::sharing::forbidden;

/// Bytes of one chunk for the store.
const CHUNK: usize = 256 << 10;

/// Where and how a new email is stored.
pub(super) struct Filing {
    /// The path of the first mailbox.
    path: String,
    other_mailboxes: Vec<u64>,
    flags: EmailFlags,
    pub(super) received_ms: Option<i64>,
}

impl Filing {
    /// The result is of no use if `checks` has errors afterwards.
    pub(super) fn parse(call: &Call, index: &Index, email: &Object, checks: &mut Checks) -> Self {
        let get = |name: &str| email.get(name).cloned().unwrap_or_default();
        let mailboxes = checks.take(update::mailboxes(call, index, &get("mailboxIds")));
        // The response describes the new email, which the user must therefore be able to read.
        let is_open = |id: &u64| index.rights(*id).contains(Rights::READ | Rights::INSERT);
        if !mailboxes.iter().flatten().all(is_open) {
            checks.take::<()>(Err(forbidden("You may not add emails to this mailbox.")));
        }
        let mut mailboxes = mailboxes.into_iter().flatten();
        let first = mailboxes.next().and_then(|first| index.mailbox(first));
        let received: Option<String> = checks.property(email, "receivedAt");
        let invalid_date = || SetError::invalid("receivedAt", "The value is not a date.");
        Self {
            path: first.map(|it| it.path.clone()).unwrap_or_default(),
            other_mailboxes: mailboxes.collect(),
            flags: checks
                .take(keywords::parse(&get("keywords")))
                .unwrap_or_default(),
            received_ms: received
                .and_then(|text| checks.take(date::parse(&text).ok_or_else(invalid_date))),
        }
    }

    pub(super) async fn file(
        self,
        call: &Call,
        creation_id: &str,
        message: NewMessage,
    ) -> Result<Value, SetError> {
        if message.size > call.server.message_size {
            return Err(too_large(call.server.message_size));
        }
        // The store appends once for each upload id.
        let upload_id = call.sequencing.name(creation_id).map_err(of_object)?;
        let appended = self.append(call, message, upload_id).await?;
        self.complete(call, &appended).await
    }

    /// Stores a copy of an email of another account. Also returns its log entry, if the shard is archived.
    pub(super) async fn copy(
        self,
        call: &Call,
        creation_id: &str,
        from: Account,
        email: &Email,
    ) -> Result<(Value, Option<AppendEntry>), SetError> {
        let at = email.locations()[0];
        let source = ReadMessageRequest {
            account: Some(from),
            mailbox: at.mailbox,
            uid: at.uid,
            ..ReadMessageRequest::default()
        };
        let upload_id = call.sequencing.name(creation_id).map_err(of_object)?;
        let (begin, finish) = (
            self.begin(call, email.size, upload_id),
            self.finish(call, email.received_ms),
        );
        let appended = call
            .store()
            .copy_between_accounts(source, begin, finish)
            .await;
        let appended = appended.map_err(refused)?;
        Ok((self.complete(call, &appended).await?, appended.entry))
    }

    fn begin(&self, call: &Call, size: u64, upload_id: String) -> AppendBegin {
        AppendBegin {
            account: Some(call.account()),
            mailbox: self.path.clone(),
            size,
            upload_id,
        }
    }

    fn finish(&self, call: &Call, default_ms: i64) -> AppendFinish {
        AppendFinish {
            system_flags: self.flags.system_flags,
            keywords: self.flags.keywords.clone(),
            internal_date_ms: self.received_ms.unwrap_or(default_ms),
            sequence: call.sequencing.get(),
            ..AppendFinish::default()
        }
    }

    /// Adds the appended email to its other mailboxes.
    async fn complete(self, call: &Call, appended: &AppendResponse) -> Result<Value, SetError> {
        call.sequencing.recorded();
        let unknown =
            || SetError::described("serverPartialFail", "The email may have been created.");
        let index = call.index().await.map_err(|_| unknown())?;
        let is_new = |email: &&Email| {
            let mut locations = email.locations().iter();
            locations.any(|at| (at.mailbox, at.uid) == (appended.mailbox, appended.uid))
        };
        // Repeating a request with a sequence number would find the same.
        let gone = || match call.sequencing.get() {
            Some(_) => SetError::described("notFound", "The new email was moved or destroyed."),
            None => unknown(),
        };
        let email = index.emails().rfind(is_new).ok_or_else(gone)?;
        if !self.other_mailboxes.is_empty() {
            add_to_mailboxes(call, email.id, self.other_mailboxes).await?;
        }
        Ok(created(email))
    }

    async fn append(
        &self,
        call: &Call,
        mut message: NewMessage,
        upload_id: String,
    ) -> Result<AppendResponse, SetError> {
        let begin = self.begin(call, message.size, upload_id);
        let mut upload = call.store().append(begin).map_err(not_stored)?;
        let mut scanner = Scanner::new(Limits::default());
        while let Some(bytes) = message.read(call).await? {
            for chunk in bytes.chunks(CHUNK) {
                scanner.feed(chunk);
                let sent = upload.chunk(bytes.slice_ref(chunk)).await;
                sent.map_err(not_stored)?;
            }
        }
        let finish = AppendFinish {
            email: Some(keep(scanner.finish()).into()),
            ..self.finish(call, now_ms())
        };
        upload.finish(finish).await.map_err(not_stored)
    }
}

/// Destroys the new email if that fails, so that a refused creation leaves nothing.
async fn add_to_mailboxes(
    call: &Call,
    email: u64,
    add_mailboxes: Vec<u64>,
) -> Result<(), SetError> {
    let add = EmailUpdate {
        email,
        add_mailboxes,
        ..EmailUpdate::default()
    };
    let Err(refusal) = apply(call, add).await else {
        return Ok(());
    };
    // A repetition completes this email, and may have reported it already.
    if call.sequencing.get().is_some() && refusal.kind.starts_with("server") {
        return Err(refusal);
    }
    Err(match destroy(call, email).await {
        Ok(()) => refusal,
        Err(_) => SetError::described(
            "serverPartialFail",
            "The email may be in only some of its mailboxes.",
        ),
    })
}

fn not_stored(error: impl Into<CallError>) -> SetError {
    let error: CallError = error.into();
    match error.is_not_found() {
        true => SetError::invalid("mailboxIds", "there is no such mailbox"),
        false => refused(error),
    }
}
