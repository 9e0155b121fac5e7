//! Mailbox/set (RFC 8621 section 2.5). Each object is one commit in the store.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use postino_jmap::set::{Checks, Set, SetResponse};
use postino_jmap::{Arguments, MethodError, Object, SetError, id, patch};
use postino_proto::FaultKind;
use postino_proto::store::v1::{
    EditMailboxRequest, MailboxEdit, MailboxOutcome, MailboxPlace, SpecialUse,
};
use serde_json::{Value, json};
use tonic::Code;

use super::share::Share;
use super::{COUNTS, SETTABLE, rights, to_json};
use crate::call::{Call, Outcome};
use crate::failure::refused;
use crate::index::{Index, Role, Transition};
use crate::sharing::{acl, no_right};

/// `maxMailboxDepth`: that of a `MailboxName`.
pub(crate) const MAX_DEPTH: usize = 32;
/// `maxSizeMailboxName`, in bytes. With its ancestors, a name may have 512.
pub(crate) const MAX_NAME: usize = 255;

pub(crate) async fn set(call: &mut Call, mut arguments: Arguments) -> Outcome {
    let mut request = Set::take(&mut arguments)?;
    let remove_emails = arguments.or_default("onDestroyRemoveEmails")?;
    arguments.finish()?;
    let mut index = call.index().await?;
    let mut transition = Transition::begin(&index, &request)?;
    let mut response = SetResponse::default();
    while let Some((creation_id, mut object)) = next_creation(&mut request.create) {
        let shares = acl::take(&mut object);
        let (edit, mut defaults) = creation(call, &index, object);
        let outcome = put(call, &index, &mut transition, edit, &shares)
            .await?
            .map(|id| {
                // The client has got the provisional Archive, which keeps its role.
                if let Some(known) = index.find_mailbox(&id) {
                    defaults.insert(
                        "role".to_owned(),
                        to_json(call, &index, known)["role"].clone(),
                    );
                }
                defaults.insert("id".to_owned(), id.into());
                Value::Object(defaults)
            });
        response.create(&mut call.created, creation_id, outcome);
        // Without the new mailbox, what refers to it is refused.
        index = call.index().await.unwrap_or(index);
    }
    for (id, mut patch) in request.update {
        let shares = acl::take(&mut patch);
        let id = call.created.resolve(&id).to_owned();
        let edit = update(call, &index, &id, &patch);
        let outcome = put(call, &index, &mut transition, edit, &shares).await?;
        response.update(id, outcome.map(|_| Value::Null));
    }
    let mut doomed = Vec::new();
    for id in &request.destroy {
        let id = call.created.resolve(id);
        doomed.push((id.to_owned(), index.find_mailbox(id)));
    }
    // Children first.
    doomed.sort_by_key(|(_, mailbox)| Reverse(mailbox.map(|is| is.path.len())));
    for (id, mailbox) in doomed {
        let edit = mailbox
            .ok_or_else(SetError::not_found)
            .map(|is| MailboxEdit {
                mailbox: is.number,
                destroy: true,
                remove_emails,
                ..MailboxEdit::default()
            });
        let outcome = submit(call, &mut transition, edit).await?;
        response.destroy(id, outcome.map(drop));
    }
    Ok(transition.finish(response))
}

/// Takes a creation whose parent is not still to be created, if there is one (RFC 8620 section 5.3).
fn next_creation(waiting: &mut BTreeMap<String, Object>) -> Option<(String, Object)> {
    let waits = |object: &Object| {
        let parent = object.get("parentId").and_then(Value::as_str);
        let parent = parent.and_then(|id| id.strip_prefix('#'));
        parent.is_some_and(|parent| waiting.contains_key(parent))
    };
    let ready = waiting.iter().find(|(_, object)| !waits(object));
    let next = ready.or(waiting.first_key_value())?.0.clone();
    waiting.remove_entry(&next)
}

/// The edit for a new mailbox, and the properties that the server sets beside `id`.
fn creation(call: &Call, index: &Index, given: Object) -> (Result<MailboxEdit, SetError>, Object) {
    let mut defaults = Object::new();
    for (name, value) in [
        ("parentId", Value::Null),
        ("role", Value::Null),
        ("sortOrder", json!(0)),
        ("isSubscribed", json!(true)),
    ] {
        if !given.contains_key(name) {
            defaults.insert(name.to_owned(), value);
        }
    }
    let mut whole = given;
    whole.extend(defaults.clone());
    defaults.extend(COUNTS.map(|name| (name.to_owned(), json!(0))));
    let inherited = index.rights(parent(call, index, &whole["parentId"]).unwrap_or_default());
    defaults.insert("myRights".to_owned(), rights(call, inherited, None));
    (edit(call, index, 0, &Value::Null, &whole), defaults)
}

fn update(call: &Call, index: &Index, id: &str, changes: &Object) -> Result<MailboxEdit, SetError> {
    let mailbox = index.find_mailbox(id).ok_or_else(SetError::not_found)?;
    let old = to_json(call, index, mailbox);
    let mut new = old.as_object().cloned().unwrap_or_default();
    patch::apply(&mut new, changes)?;
    edit(call, index, mailbox.number, &old, &new)
}

/// The edit from one object to another. `old` is null for a new mailbox.
fn edit(
    call: &Call,
    index: &Index,
    mailbox: u64,
    old: &Value,
    new: &Object,
) -> Result<MailboxEdit, SetError> {
    let value = |name: &str| new.get(name).unwrap_or(&Value::Null);
    let is_changed = |name: &str| old[name] != *value(name);
    let old_names = old.as_object().into_iter().flat_map(Object::keys);
    let mut checks = Checks::default();
    for name in new.keys().chain(old_names) {
        if !SETTABLE.contains(&name.as_str()) && is_changed(name) {
            checks.refuse(name, "the property cannot be set");
        }
    }
    let mut edit = MailboxEdit {
        mailbox,
        ..MailboxEdit::default()
    };
    if mailbox == 0 || is_changed("name") || is_changed("parentId") {
        let name = value("name").as_str().unwrap_or_default();
        if mailbox == 0 || is_changed("name") {
            checks.take(check_name(name));
        }
        edit.place = Some(MailboxPlace {
            parent: checks
                .take(parent(call, index, value("parentId")))
                .unwrap_or_default(),
            name: name.to_owned(),
        });
    }
    if is_changed("role") {
        if old["role"] == Role::Inbox.name() {
            return Err(inbox());
        }
        edit.special_use = checks.take(special_use(value("role"))).map(Into::into);
    }
    if is_changed("sortOrder") {
        let order = value("sortOrder");
        let order = order.as_u64().or(order.is_null().then_some(0));
        let order = order.and_then(|order| u32::try_from(order).ok());
        let invalid = || SetError::invalid("sortOrder", "it must be from 0 to 2147483647");
        edit.sort_order = checks.take(order.filter(|order| *order < 1 << 31).ok_or_else(invalid));
    }
    if is_changed("isSubscribed") {
        let invalid = || SetError::invalid("isSubscribed", "it must be true or false");
        edit.subscribed = checks.take(value("isSubscribed").as_bool().ok_or_else(invalid));
    }
    checks.finish_with(Ok(edit))
}

fn check_name(name: &str) -> Result<(), SetError> {
    if !(1..=MAX_NAME).contains(&name.len()) {
        let why = format!("a name must have 1 to {MAX_NAME} bytes");
        return Err(SetError::invalid("name", why));
    }
    match name.contains(|character: char| character == '/' || character.is_control()) {
        true => Err(SetError::invalid(
            "name",
            "a name must not contain / or control characters",
        )),
        false => Ok(()),
    }
}

/// 0 for the top level.
fn parent(call: &Call, index: &Index, id: &Value) -> Result<u64, SetError> {
    let found = id
        .as_str()
        .and_then(|id| index.find_mailbox(call.created.resolve(id)));
    match found {
        Some(parent) => Ok(parent.number),
        None if id.is_null() => Ok(0),
        None => Err(SetError::invalid("parentId", "there is no such mailbox")),
    }
}

fn special_use(role: &Value) -> Result<SpecialUse, SetError> {
    match role.as_str().and_then(Role::parse) {
        Some(Role::Inbox) => Err(SetError::invalid("role", "another mailbox has this role")),
        Some(role) => Ok(role.special_use()),
        None if role.is_null() => Ok(SpecialUse::Unspecified),
        None => Err(SetError::invalid(
            "role",
            "the roles are archive, drafts, junk, sent and trash",
        )),
    }
}

/// As [`submit`], and then changes the ACL.
async fn put(
    call: &Call,
    index: &Index,
    transition: &mut Transition,
    edit: Result<MailboxEdit, SetError>,
    shares: &Object,
) -> Result<Result<String, SetError>, MethodError> {
    let share = match &edit {
        Ok(edit) => Share::parse(call, index, edit, shares).await,
        Err(error) => Err(error.clone()),
    };
    let share = match share {
        Ok(share) => share,
        Err(error) => return Ok(Err(error)),
    };
    let is_new = edit.as_ref().is_ok_and(|it| it.mailbox == 0);
    let partial = |error| match is_new {
        true => SetError::described(
            "serverPartialFail",
            "The mailbox was created, but shareWith was not set.",
        ),
        false => error,
    };
    let outcome = submit(call, transition, edit).await?;
    match outcome.as_deref().ok().and_then(id::parse_mailbox) {
        Some((number, _)) => Ok(share
            .write(call, transition, number)
            .await
            .map_err(partial)
            .and(outcome)),
        None => Ok(outcome),
    }
}

/// Makes the edit, and returns the mailbox's id. Only `stateMismatch` fails the whole method.
async fn submit(
    call: &Call,
    transition: &mut Transition,
    edit: Result<MailboxEdit, SetError>,
) -> Result<Result<String, SetError>, MethodError> {
    let edit = match edit {
        Ok(edit) => edit,
        Err(error) => return Ok(Err(error)),
    };
    let request = EditMailboxRequest {
        account: Some(call.account()),
        if_mod_seq: transition.if_mod_seq(),
        edit: Some(edit),
        importing: false,
        sequence: call.sequencing.get(),
    };
    let answer = match call.store().edit_mailbox(request).await {
        Ok(answer) => answer,
        Err(error) => {
            return Ok(Err(match (error.code(), error.fault()) {
                (Some(Code::InvalidArgument | Code::AlreadyExists), _) => {
                    SetError::invalid("name", error.to_string())
                }
                (_, Some(FaultKind::Limit)) => SetError::described("overQuota", error.to_string()),
                _ => refused(error),
            }));
        }
    };
    transition.record(answer.previous_mod_seq, answer.mod_seq)?;
    let id = id::mailbox(answer.mailbox, answer.uid_validity);
    Ok(Err(match answer.outcome() {
        MailboxOutcome::Done => return Ok(Ok(id)),
        MailboxOutcome::NotFound => SetError::not_found(),
        MailboxOutcome::InvalidParent => SetError::invalid(
            "parentId",
            "the parent must exist, and not be inside the mailbox",
        ),
        MailboxOutcome::Forbidden => no_right(),
        MailboxOutcome::NameTaken if answer.mailbox == 0 && call.shared.is_some() => no_right(),
        MailboxOutcome::NameTaken => {
            SetError::described("alreadyExists", "a sibling has this name").with("existingId", id)
        }
        MailboxOutcome::SpecialUseTaken => {
            SetError::invalid("role", "another mailbox has this role")
        }
        MailboxOutcome::HasChild => SetError::new("mailboxHasChild"),
        MailboxOutcome::HasEmail => SetError::new("mailboxHasEmail"),
        MailboxOutcome::Inbox => inbox(),
        MailboxOutcome::RetentionRule => SetError::described(
            "forbidden",
            "a retention rule covers this mailbox, so it keeps its role and cannot be destroyed",
        ),
        MailboxOutcome::StateMismatch | MailboxOutcome::Unspecified => SetError::new("serverFail"),
    }))
}

fn inbox() -> SetError {
    SetError::described(
        "forbidden",
        "the inbox keeps its name and role, and cannot be destroyed",
    )
}
