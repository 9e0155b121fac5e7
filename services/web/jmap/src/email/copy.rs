//! Email/copy (RFC 8621 section 4.7). Each message is streamed from one account to the other.

use std::collections::HashMap;

use postino_jmap::id::EMAIL;
use postino_jmap::set::{Checks, Set, SetResponse, check_properties};
use postino_jmap::{Arguments, MethodError, Object, SetError, limits};
use postino_proto::store::v1::AppendEntry;
use serde_json::{Value, json};

use super::create::finish_creations;
use super::filing::Filing;
use crate::call::{Call, Outcome};
use crate::index::{Index, Transition};

pub(crate) async fn copy(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let from: String = arguments.required("fromAccountId")?;
    let mut source = call.source(&from).await?;
    let request = Set {
        if_in_state: arguments.optional("ifInState")?,
        create: arguments.required("create")?,
        ..Set::default()
    };
    let from_state: Option<String> = arguments.optional("ifFromInState")?;
    let destroys: bool = arguments.or_default("onSuccessDestroyOriginal")?;
    let destroy_state: Option<String> = arguments.optional("destroyFromIfInState")?;
    arguments.finish()?;
    if request.create.len() > limits::OBJECTS_IN_SET {
        return Err(MethodError::too_large("more emails than maxObjectsInSet"));
    }
    let (originals, index) = (source.index().await?, call.index().await?);
    if from_state.is_some_and(|state| state != originals.state()) {
        return Err(MethodError::new("stateMismatch"));
    }
    let transition = Transition::begin(&index, &request)?;
    let (mut response, mut copied) = (SetResponse::default(), Vec::new());
    let mut entries = HashMap::new();
    for (creation_id, object) in request.create {
        let outcome = copy_one(call, &index, (&source, &originals), &creation_id, object).await;
        let outcome = outcome.map(|(original, (created, entry))| {
            entries.extend(entry.map(|entry| (original, entry)));
            copied.push(EMAIL.format(original));
            created
        });
        response.create(&mut call.created, creation_id, outcome);
    }
    let mut response = finish_creations(call, index, transition, response).await;
    response["fromAccountId"] = json!(from);
    if destroys && !copied.is_empty() {
        let arguments = [
            ("destroy", json!(copied)),
            ("ifInState", json!(destroy_state)),
        ];
        let arguments = arguments.map(|(name, value)| (name.to_owned(), value));
        let arguments = Arguments(Object::from_iter(arguments));
        let outcome = super::set::set_after_copy(&mut source, arguments, &entries).await;
        call.implicit
            .push(("Email/set", outcome.map(|it| source.with_account(it))));
    }
    Ok(response)
}

/// Returns the original's id, the copy's entry in `created`, and its log entry.
async fn copy_one(
    call: &Call,
    index: &Index,
    (source, originals): (&Call, &Index),
    creation_id: &str,
    mut object: Object,
) -> Result<(u64, (Value, Option<AppendEntry>)), SetError> {
    let mut checks = Checks::default();
    checks.take(check_properties(
        &object,
        &["id", "mailboxIds", "keywords", "receivedAt"],
    ));
    let id: String = checks.required(&object, "id").unwrap_or_default();
    let original = originals.find_email(call.created.resolve(&id));
    if let Some(original) = original {
        object
            .entry("keywords")
            .or_insert_with(|| original.keywords.to_json());
    }
    let filing = Filing::parse(call, index, &object, &mut checks);
    let original = checks.finish_with(original.ok_or_else(SetError::not_found))?;
    Ok((
        original.id,
        filing
            .copy(call, creation_id, source.account(), original)
            .await?,
    ))
}
