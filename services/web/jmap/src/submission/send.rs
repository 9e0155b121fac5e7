//! Creates a submission, and sends its message at most once.
//!
//! A request first claims a *receipt* by compare-and-set. The receipt's id is a hash of the request,
//! and its value is the only queue id under which this attempt can be accepted. A request that finds
//! a receipt asks the spool about that id:
//!
//! | the spool says              | the request                                       |
//! |-----------------------------|---------------------------------------------------|
//! | accepted                    | returns that submission                           |
//! | abandoned or canceled       | claims the receipt with a new queue id            |
//! | unseen, and the id is new   | waits                                             |
//! | unseen, and the id is older | has the spool abandon the id, then asks again     |
//!
//! A request sends nothing if its receipt is withdrawn. With a sequence number, the same holds after a cancel.

use std::time::Duration;

use postino_clock::now_ms;
use postino_jmap::set::{Checks, check_properties};
use postino_jmap::{Object, SetError};
use postino_proto::store::v1::{DocumentKind, DocumentWrite, MessageStage, OutboxMessageRequest};
use postino_types::{QueueId, ShardId};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::draft::Draft;
use super::envelope::Envelope;
use super::record::{Record, Submission, Undo};
use super::{scheduled, status};
use crate::call::Call;
use crate::documents;
use crate::email::repeat::{Key, RECEIPT_MS};
use crate::failure::refused;

pub(super) const RECEIPT: DocumentKind = DocumentKind::Receipt;
/// The value of a receipt that no request can claim.
pub(super) const WITHDRAWN: &str = "withdrawn";
/// How long an attempt may run before a repeated request takes over.
const ATTEMPT_MS: u64 = 10_000;
/// How often and how long a request looks for the outcome of another one's attempt.
const POLL: Duration = Duration::from_millis(100);
const WAIT: Duration = Duration::from_secs(30);

/// What the client asks to create.
pub(super) struct Request {
    pub(super) identity_id: String,
    pub(super) email_id: String,
    pub(super) envelope: Option<Envelope>,
    /// Set if the same request has created the email.
    key: Option<Key>,
}

impl Request {
    pub(super) fn parse(call: &Call, object: &Object) -> Result<Self, SetError> {
        let mut checks = Checks::default();
        checks.take(check_properties(
            object,
            &["identityId", "emailId", "envelope", "undoStatus"],
        ));
        // The server sets it, but some clients send it too.
        if checks.property(object, "undoStatus") == Some(Undo::Canceled) {
            checks.refuse("undoStatus", "The server sets this property.");
        }
        let [identity, email] = ["identityId", "emailId"]
            .map(|name| checks.required::<String>(object, name).unwrap_or_default());
        let request = Self {
            identity_id: call.created.resolve(&identity).to_owned(),
            email_id: call.created.resolve(&email).to_owned(),
            envelope: checks.property(object, "envelope"),
            key: call.repeats.key(&email).cloned(),
        };
        checks.finish_with(Ok(request))
    }

    /// Whether this request repeats an equal one that has got this queue id.
    fn repeats(&self, queue_id: &QueueId) -> bool {
        let window_ms = self.key.as_ref().map_or(RECEIPT_MS, |key| key.window_ms);
        now_ms() < queue_id.unix_millis() + window_ms
    }

    /// Parameters are left out: a client may compute HOLDUNTIL anew for a repetition.
    pub(super) fn receipt_id(&self, creation_id: &str) -> String {
        let envelope = self.envelope.as_ref();
        let addresses = envelope.map(|it| (&it.mail_from.email, it.recipients()));
        let email = self.key.as_ref().map_or(&self.email_id, |key| &key.hash);
        let key = json!([creation_id, self.identity_id, email, addresses]);
        blake3::hash(key.to_string().as_bytes()).to_hex()[..32].to_owned()
    }
}

/// What became of the attempt that a receipt names.
pub(super) enum Earlier {
    Sent(Box<Submission>),
    Running,
    Canceled,
    Void,
}

fn withdrawn() -> SetError {
    let text = "This submission was canceled. To send the email, use another creation id.";
    SetError::described("withdrawn", text)
}

pub(super) async fn create(
    call: &Call,
    creation_id: &str,
    object: &Object,
) -> Result<Submission, SetError> {
    let request = Request::parse(call, object)?;
    let receipt_id = request.receipt_id(creation_id);
    let mut deadline = Instant::now() + WAIT;
    // A request makes one attempt. After a failure, it looks whether any attempt has succeeded.
    let mut failure = None;
    while Instant::now() < deadline {
        let receipt = documents::find(call, RECEIPT, &receipt_id).await?;
        let live = receipt.as_ref().filter(|it| it.expires_ms > now_ms());
        let named = live.and_then(documents::value::<String>);
        if named.as_deref() == Some(WITHDRAWN) {
            return Err(withdrawn());
        }
        let named = named.and_then(|id| id.parse::<QueueId>().ok());
        if let Some(queue_id) = named.filter(|id| request.repeats(id)) {
            let is_overdue = failure.is_none() && now_ms() > queue_id.unix_millis() + ATTEMPT_MS;
            if is_overdue {
                abandon(call, queue_id).await?;
            }
            match earlier(call, &request, queue_id).await? {
                Earlier::Sent(submission) => return Ok(*submission),
                // An id that is too old to be accepted stays unseen when it is abandoned.
                Earlier::Running if !is_overdue => {
                    sleep(POLL).await;
                    continue;
                }
                Earlier::Canceled if call.sequencing.get().is_some() => return Err(withdrawn()),
                Earlier::Running | Earlier::Canceled | Earlier::Void => {}
            }
        }
        if let Some(error) = failure {
            return Err(error);
        }
        let version = receipt.map_or(0, |receipt| receipt.version);
        match attempt(call, &request, &receipt_id, version).await {
            Ok(Some(submission)) => return Ok(submission),
            Ok(None) => {}
            Err(error) => (failure, deadline) = (Some(error), Instant::now() + WAIT),
        }
    }
    let text = "Another request is still sending this message. Try again later.";
    Err(SetError::described("serverUnavailable", text))
}

pub(super) async fn earlier(
    call: &Call,
    request: &Request,
    queue_id: QueueId,
) -> Result<Earlier, SetError> {
    // Stands in for a submission that the client has destroyed.
    let record = Record {
        email_id: request.email_id.clone(),
        ..Record::default()
    };
    let destroyed = Submission::new(queue_id, record);
    let stored = Submission::find(call, &destroyed.id).await?;
    let mut submission = stored.unwrap_or(destroyed);
    let stage = status::refresh(call, &mut submission).await?;
    Ok(match (submission.record.accepted, submission.record.undo) {
        (true, Undo::Canceled) => Earlier::Canceled,
        (true, _) => Earlier::Sent(Box::new(submission)),
        (false, _) if stage == MessageStage::Abandoned => Earlier::Void,
        (false, _) => Earlier::Running,
    })
}

/// Claims the receipt that has this version, and submits the message. `None` if another request has
/// claimed it first, or has scheduled a message meanwhile.
async fn attempt(
    call: &Call,
    request: &Request,
    receipt_id: &str,
    version: u64,
) -> Result<Option<Submission>, SetError> {
    let draft = Draft::open(call, request).await?;
    let shard = ShardId::new(call.account().shard);
    let queue_id = call.store().mint_queue_id(Some(shard)).await;
    let queue_id = queue_id.map_err(refused)?;
    let mut submission = Submission::new(queue_id, draft.record.clone());
    let receipt = DocumentWrite {
        expires_ms: now_ms() + RECEIPT_MS,
        ..documents::put(RECEIPT, receipt_id, version, &queue_id.to_string())
    };
    let mut writes = vec![receipt, submission.put()];
    writes.extend(scheduled::reserve(call, &submission, draft.size).await?);
    if !documents::write(call, writes).await? {
        return Ok(None);
    }
    if let Err(error) = draft.submit(queue_id).await {
        abandon(call, queue_id).await?;
        return Err(error);
    }
    // The message is accepted, so no error may be reported from here on.
    let stored = Submission::find(call, &submission.id).await;
    if let Ok(Some(stored)) = stored {
        submission = stored;
    }
    let _ = status::refresh(call, &mut submission).await;
    if !submission.record.accepted {
        // A filter has discarded the message, or the spool cannot be asked now.
        submission.record.accepted = true;
        let write = DocumentWrite {
            recreate: true,
            ..submission.put()
        };
        status::save(call, vec![write]).await;
    }
    Ok(Some(submission))
}

pub(super) async fn abandon(call: &Call, queue_id: QueueId) -> Result<(), SetError> {
    let request = OutboxMessageRequest {
        account: call.account().account,
        queue_id: queue_id.to_string(),
    };
    let answer = call.store().abandon_message(request).await;
    answer.map(drop).map_err(refused)
}
