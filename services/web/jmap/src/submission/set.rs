//! `EmailSubmission/set` (RFC 8621 section 7.5).

use std::collections::{BTreeMap, HashMap};

use postino_jmap::set::{Checks, Set, SetResponse};
use postino_jmap::{Arguments, Object, SetError, patch};
use postino_proto::store::v1::{DocumentWrite, MessageStage, OutboxMessageRequest, Sequence};
use postino_types::QueueId;
use serde_json::{Value, json};

use super::record::{KIND, State, Submission, Undo};
use super::{send, status};
use crate::call::{Call, Outcome};
use crate::documents;
use crate::failure::refused;
use crate::sequence::{self, Sequencing};

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let set = Set::take(&mut arguments)?;
    let patches: BTreeMap<String, Object> = arguments.or_default("onSuccessUpdateEmail")?;
    let doomed: Vec<String> = arguments.or_default("onSuccessDestroyEmail")?;
    arguments.finish()?;
    let only_creates = set.update.is_empty() && set.destroy.is_empty();
    if !only_creates {
        sequence::fence(call).await?;
    }
    let files_once = only_creates && set.create.len() == 1 && call.sequencing.get().is_some();
    let mut once = None;
    let [old_state] = documents::states(call, [KIND]).await?;
    set.check_state(&old_state)?;
    let mut response = SetResponse::default();
    // The email of each submission that was changed.
    let mut emails = HashMap::new();
    for (creation_id, object) in set.create {
        let outcome = send::create(call, &creation_id, &object).await;
        let outcome = outcome.map(|submission| {
            once = files_once.then(|| Sequencing::new(filing(submission.queue_id), &[]));
            let created = server_set(call, &submission);
            // A repeated request may have created the email again.
            let email = object
                .get("emailId")
                .and_then(Value::as_str)
                .unwrap_or_default();
            emails.insert(submission.id, call.created.resolve(email).to_owned());
            created
        });
        response.create(&mut call.created, creation_id, outcome);
    }
    for (id, patch) in set.update {
        let id = call.created.resolve(&id).to_owned();
        let outcome = update(call, &id, &patch).await;
        emails.extend(outcome.iter().map(|email| (id.clone(), email.clone())));
        response.update(id, outcome.map(|_| Value::Null));
    }
    for id in set.destroy {
        let id = call.created.resolve(&id).to_owned();
        let outcome = destroy(call, &id).await;
        emails.extend(outcome.iter().map(|email| (id.clone(), email.clone())));
        response.destroy(id, outcome.map(drop));
    }
    let email = |id: &String| emails.get(call.created.resolve(id));
    let patches = patches.iter();
    let updates: BTreeMap<_, _> = patches
        .filter_map(|(id, patch)| Some((email(id)?, patch)))
        .collect();
    let destroys: Vec<_> = doomed.iter().filter_map(email).collect();
    if !updates.is_empty() || !destroys.is_empty() {
        let arguments = [("update", json!(updates)), ("destroy", json!(destroys))];
        let arguments = arguments.map(|(name, value)| (name.to_owned(), value));
        let of_request = once.map(|once| std::mem::replace(&mut call.sequencing, once));
        let outcome =
            crate::email::set::set(call, Arguments(arguments.into_iter().collect())).await;
        if let Some(of_request) = of_request {
            call.sequencing = of_request;
        }
        let outcome = outcome.map(|result| call.with_account(result));
        call.implicit.push(("Email/set", outcome));
    }
    // An error now would hide that messages were sent. An old state only costs the client a `/changes`.
    let new_state = documents::states(call, [KIND]).await;
    let [new_state] = new_state.unwrap_or_else(|_| [old_state.clone()]);
    Ok(response.finish(&old_state, &new_state))
}

/// The sequence number of the change of a submitted email. The user's next action on the email may come under
/// another client id, so the change counts as a client of its own, which writes once.
pub(super) fn filing(queue_id: QueueId) -> Sequence {
    Sequence {
        client: sequence::client_id(&queue_id.to_string()),
        number: 1,
        once: true,
    }
}

fn server_set(call: &Call, submission: &Submission) -> Value {
    let mut object = submission.object(call);
    let is_destroyed = submission.record.identity_id.is_empty();
    object.retain(|name, _| match name.as_str() {
        "id" => true,
        "identityId" | "emailId" => false,
        _ => !is_destroyed,
    });
    Value::Object(object)
}

async fn find(call: &Call, id: &str) -> Result<Submission, SetError> {
    let found = Submission::find(call, id).await?;
    let visible = found.filter(|it| it.record.accepted);
    visible.ok_or_else(SetError::not_found)
}

/// Only a cancel changes a submission. Returns the id of its email.
async fn update(call: &Call, id: &str, patch: &Object) -> Result<String, SetError> {
    let mut submission = find(call, id).await?;
    let before = submission.object(call);
    let mut after = before.clone();
    patch::apply(&mut after, patch)?;
    let is_changed =
        |name: &&String| *name != "undoStatus" && before.get(*name) != after.get(*name);
    let mut checks = Checks::default();
    for name in before.keys().chain(after.keys()).filter(is_changed) {
        checks.refuse(name, "This property cannot change.");
    }
    let undo = checks.property::<Undo>(&after, "undoStatus");
    if undo != Some(submission.record.undo) && undo != Some(Undo::Canceled) {
        checks.refuse("undoStatus", "It can only become canceled.");
    }
    checks.finish()?;
    if undo != Some(submission.record.undo) {
        cancel(call, &mut submission).await?;
    }
    Ok(submission.record.email_id)
}

pub(super) async fn cancel(call: &Call, submission: &mut Submission) -> Result<(), SetError> {
    let request = OutboxMessageRequest {
        account: call.account().account,
        queue_id: submission.queue_id.to_string(),
    };
    call.store()
        .cancel_message(request)
        .await
        .map_err(refused)?;
    let stage = status::refresh(call, submission).await?;
    match submission.record.undo {
        Undo::Canceled => Ok(()),
        // A filter has discarded the message, so the spool had nothing to cancel.
        Undo::Pending if stage != MessageStage::Scheduled => {
            submission.record.close(Undo::Canceled, State::Canceled);
            match documents::write(call, vec![submission.put()]).await? {
                true => Ok(()),
                false => Err(documents::contended()),
            }
        }
        Undo::Pending | Undo::Final => {
            let text = "The message has already been sent.";
            Err(SetError::described("cannotUnsend", text))
        }
    }
}

/// Removes the record; the delivery goes on. Returns the id of its email.
async fn destroy(call: &Call, id: &str) -> Result<String, SetError> {
    let submission = find(call, id).await?;
    let write = DocumentWrite {
        if_version: None,
        ..documents::delete(KIND, id, 0)
    };
    documents::write(call, vec![write]).await?;
    Ok(submission.record.email_id)
}
