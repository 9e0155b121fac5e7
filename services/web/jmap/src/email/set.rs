//! Email/set (RFC 8621 section 4.6). All updates and destroys of a call are one commit in the store.

use std::collections::HashMap;

use postino_jmap::id::EMAIL;
use postino_jmap::set::{Set, SetResponse};
use postino_jmap::{Arguments, SetError};
use postino_proto::store::v1::{AppendEntry, EmailUpdate, UpdateEmailsRequest};
use serde_json::{Value, json};

use super::{create, repeat, training, update};
use crate::call::{Call, Outcome};
use crate::failure::{failed, refused};
use crate::index::{Index, Transition};

pub(crate) async fn set(call: &mut Call, arguments: Arguments) -> Outcome {
    set_after_copy(call, arguments, &HashMap::new()).await
}

/// `copied` has the log entries that copied emails to another account, by the original's id.
pub(super) async fn set_after_copy(
    call: &mut Call,
    mut arguments: Arguments,
    copied: &HashMap<u64, AppendEntry>,
) -> Outcome {
    let mut request = Set::take(&mut arguments)?;
    arguments.finish()?;
    let mut index = call.index().await?;
    let mut transition = Transition::begin(&index, &request)?;
    let mut response = SetResponse::default();
    for (creation_id, email) in std::mem::take(&mut request.create) {
        let key = call.repeats.note(&creation_id, &email);
        let creation = create::create(call, &index, &creation_id, email);
        let outcome = repeat::create_once(call, key, creation).await;
        response.create(&mut call.created, creation_id, outcome);
    }
    // The client must learn of its new emails, whatever fails afterwards.
    let has_created = !response.created.is_empty();
    if has_created {
        index = call.index().await.unwrap_or(index);
        let ids = response.created.values();
        let ids: Vec<u64> = ids
            .filter_map(|is| EMAIL.parse(is["id"].as_str()?))
            .collect();
        transition.record_created(&index, &ids);
    }
    let mut updates = updates(call, &index, &request, &mut response);
    for update in &mut updates {
        update.copied = copied.get(&update.email).copied();
    }
    if updates.is_empty() {
        return Ok(transition.finish(response));
    }
    let request = UpdateEmailsRequest {
        account: Some(call.account()),
        if_mod_seq: transition.if_mod_seq(),
        updates: updates.clone(),
        sequence: call.sequencing.get(),
    };
    let mut keywords_dropped: Vec<u64> = Vec::new();
    let results = match call.store().update_emails(request).await {
        Ok(answer) => {
            call.sequencing.recorded();
            transition.record(answer.previous_mod_seq, answer.mod_seq)?;
            training::report(call, &index, &updates).await;
            keywords_dropped.clone_from(&answer.keywords_dropped);
            answer.outcomes().map(update::result).collect()
        }
        Err(error) if has_created => vec![Err(refused(error)); updates.len()],
        Err(error) => return Err(failed(error)),
    };
    if !keywords_dropped.is_empty() {
        index = call.index().await.unwrap_or(index);
    }
    // `updated` has the properties that the server changed by itself (RFC 8620 section 5.3).
    let changes = |email: u64| match index.email(email) {
        Some(it) if keywords_dropped.contains(&email) => {
            json!({ "keywords": it.keywords.to_json() })
        }
        _ => Value::Null,
    };
    for (update, result) in updates.iter().zip(results) {
        let id = EMAIL.format(update.email);
        match update.destroy {
            true => response.destroy(id, result),
            false => response.update(id, result.map(|()| changes(update.email))),
        }
    }
    Ok(transition.finish(response))
}

/// The updates and destroys that are valid. The others go into the response.
fn updates(
    call: &Call,
    index: &Index,
    request: &Set,
    response: &mut SetResponse,
) -> Vec<EmailUpdate> {
    let mut updates = Vec::new();
    for (id, patch) in &request.update {
        let id = call.created.resolve(id);
        let email = index.find_email(id).ok_or_else(SetError::not_found);
        match email.and_then(|email| update::parse(call, index, email, patch)) {
            Ok(update) => updates.push(update),
            Err(error) => response.update(id.to_owned(), Err(error)),
        }
    }
    for id in &request.destroy {
        let id = call.created.resolve(id);
        match index.find_email(id) {
            Some(email) => updates.push(EmailUpdate {
                email: email.id,
                destroy: true,
                ..EmailUpdate::default()
            }),
            None => response.destroy(id.to_owned(), Err(SetError::not_found())),
        }
    }
    updates
}
