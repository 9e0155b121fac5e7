//! `EmailSubmission/withdraw`: cancels a submission whose request may be lost, late or still running.
//!
//! It ends the attempt that the request's receipt names, and then marks the receipt by compare-and-set, so that
//! no other attempt can claim it.

use postino_clock::now_ms;
use postino_jmap::{Arguments, MethodError, Object, SetError};
use postino_proto::store::v1::{DocumentWrite, Sequence};
use postino_types::QueueId;
use serde_json::json;

use super::record::{KIND, Submission, Undo};
use super::send::{self, Earlier, RECEIPT, Request, WITHDRAWN};
use super::set;
use crate::call::{Call, Outcome};
use crate::documents::{self, ATTEMPTS, Documents};
use crate::email::repeat::RECEIPT_MS;
use crate::failure::of_object;

pub(crate) async fn withdraw(call: &Call, mut arguments: Arguments) -> Outcome {
    let creation_id: String = arguments.required("creationId")?;
    let object: Object = arguments.required("submission")?;
    arguments.finish()?;
    let request = Request::parse(call, &object);
    let request = request.map_err(|error| MethodError::invalid(error.to_string()))?;
    if request.email_id.starts_with('#') {
        return Err(MethodError::invalid("emailId must be the id of an email"));
    }
    match close(call, &request, &request.receipt_id(&creation_id)).await {
        Ok(()) => Ok(json!({"undoStatus": Undo::Canceled})),
        Err(error) if error.kind == "cannotUnsend" => Ok(json!({"undoStatus": Undo::Final})),
        Err(SetError {
            kind, description, ..
        }) => Err(MethodError { kind, description }),
    }
}

async fn close(call: &Call, request: &Request, receipt_id: &str) -> Result<(), SetError> {
    for _ in 0..ATTEMPTS {
        let receipt = documents::find(call, RECEIPT, receipt_id).await?;
        let queue_id = match receipt.as_ref().and_then(documents::value::<String>) {
            Some(named) => named.parse().ok(),
            None => latest(call, request).await?,
        };
        if let Some(queue_id) = queue_id {
            send::abandon(call, queue_id).await?;
            if let Earlier::Sent(mut submission) = send::earlier(call, request, queue_id).await? {
                set::cancel(call, &mut submission).await?;
            }
        }
        let version = receipt.map_or(0, |receipt| receipt.version);
        let mark = DocumentWrite {
            expires_ms: now_ms() + RECEIPT_MS,
            ..documents::put(RECEIPT, receipt_id, version, &WITHDRAWN)
        };
        // The attempt may still be about to move the email to Sent.
        let after_filing = queue_id.map(set::filing).map(|filing| Sequence {
            number: filing.number + 1,
            once: false,
            ..filing
        });
        if documents::write_with(call, vec![mark], after_filing).await? {
            return Ok(());
        }
    }
    Err(documents::contended())
}

/// The email's latest submission. Its receipt may have expired, or been evicted.
async fn latest(call: &Call, request: &Request) -> Result<Option<QueueId>, SetError> {
    let stored = Documents::read(call, KIND).await.map_err(of_object)?;
    let all = stored.live().filter_map(Submission::decode);
    let own = all.filter(|it| it.record.email_id == request.email_id);
    let latest = own.max_by_key(|it| it.queue_id.unix_millis());
    Ok(latest.map(|it| it.queue_id))
}
