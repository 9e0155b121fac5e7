//! Patches of emails as updates for the store (RFC 8621 section 4.6).

use postino_jmap::id::{EMAIL, THREAD};
use postino_jmap::set::Checks;
use postino_jmap::{Object, SetError, date, patch};
use postino_proto::keywords::{LIMIT, TRASH_LIMIT};
use postino_proto::store::v1::{EmailOutcome, EmailUpdate};
use serde_json::Value;

use crate::call::Call;
use crate::index::{Email, Index, keywords};

/// The update for a PatchObject.
pub(super) fn parse(
    call: &Call,
    index: &Index,
    email: &Email,
    changes: &Object,
) -> Result<EmailUpdate, SetError> {
    let mut update = EmailUpdate {
        email: email.id,
        ..EmailUpdate::default()
    };
    let mut apply = |pointer: &String, value: &Value| {
        let Some((property, member)) = pointer.split_once('/') else {
            match pointer.as_str() {
                "keywords" => {
                    update.replace_flags = true;
                    update.add_flags = Some(keywords::parse(value)?);
                }
                "mailboxIds" => {
                    update.replace_mailboxes = true;
                    update.add_mailboxes = mailboxes(call, index, value)?;
                }
                _ if is_unchanged(email, pointer, value) => {}
                _ => return Err(immutable(pointer)),
            }
            return Ok(());
        };
        if changes.contains_key(property) || member.contains('/') {
            return Err(SetError::described(
                "invalidPatch",
                format!("{pointer} is not valid"),
            ));
        }
        let member = patch::unescape(member);
        let mailbox = || {
            index
                .find_mailbox(call.created.resolve(&member))
                .map(|is| is.number)
        };
        match (property, value) {
            ("keywords", Value::Bool(true)) => {
                keywords::add(update.add_flags.get_or_insert_default(), &member)?;
            }
            ("keywords", Value::Null) => {
                keywords::add(update.remove_flags.get_or_insert_default(), &member)?;
            }
            ("mailboxIds", Value::Bool(true)) => {
                update
                    .add_mailboxes
                    .push(mailbox().ok_or_else(unknown_mailbox)?);
            }
            ("mailboxIds", Value::Null) => update.remove_mailboxes.extend(mailbox()),
            ("keywords" | "mailboxIds", _) => {
                return Err(SetError::invalid(property, "a value must be true or null"));
            }
            _ => return Err(immutable(property)),
        }
        Ok(())
    };
    let mut checks = Checks::default();
    for (pointer, value) in changes {
        checks.take(apply(pointer, value));
    }
    checks.finish_with(Ok(update))
}

/// A patch may repeat a server-set property (RFC 8620 section 5.3).
fn is_unchanged(email: &Email, property: &str, value: &Value) -> bool {
    match property {
        "id" => *value == EMAIL.format(email.id),
        "threadId" => *value == THREAD.format(email.thread),
        "size" => *value == email.size,
        "receivedAt" => *value == date::format(email.received_ms),
        _ => false,
    }
}

fn immutable(property: &str) -> SetError {
    SetError::invalid(property, "only keywords and mailboxIds can change")
}

fn unknown_mailbox() -> SetError {
    SetError::invalid("mailboxIds", "there is no such mailbox")
}

fn no_mailbox() -> SetError {
    SetError::invalid("mailboxIds", "an email must be in at least one mailbox")
}

/// The mailboxes of a `mailboxIds` object: at least one.
pub(crate) fn mailboxes(call: &Call, index: &Index, value: &Value) -> Result<Vec<u64>, SetError> {
    let ids = value.as_object().filter(|ids| !ids.is_empty());
    let mut numbers = Vec::new();
    for (id, value) in ids.ok_or_else(no_mailbox)? {
        if *value != true {
            return Err(SetError::invalid("mailboxIds", "each value must be true"));
        }
        let mailbox = index.find_mailbox(call.created.resolve(id));
        numbers.push(mailbox.ok_or_else(unknown_mailbox)?.number);
    }
    Ok(numbers)
}

/// The result of one update.
pub(super) fn result(outcome: EmailOutcome) -> Result<(), SetError> {
    Err(match outcome {
        EmailOutcome::Done => return Ok(()),
        EmailOutcome::NotFound => SetError::not_found(),
        EmailOutcome::Forbidden => crate::sharing::no_right(),
        EmailOutcome::NoMailbox => no_mailbox(),
        EmailOutcome::UnknownMailbox => unknown_mailbox(),
        EmailOutcome::TooManyKeywords => SetError::described(
            "tooManyKeywords",
            format!(
                "too many keywords: the limit is {LIMIT} per mailbox, and {TRASH_LIMIT} in Trash"
            ),
        ),
        EmailOutcome::OverQuota => SetError::described("overQuota", "the account is over quota"),
        EmailOutcome::TooManyMessages => SetError::described(
            "tooManyMailboxes",
            "the call changes too many copies of emails: the limit is 20,000",
        ),
        EmailOutcome::Unspecified => SetError::new("serverFail"),
    })
}
