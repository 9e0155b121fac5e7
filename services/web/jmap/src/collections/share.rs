//! `myRights` and `shareWith` of address books and calendars (RFC 9610 section 2).

use postino_groupware::{Error, Home};
use postino_jmap::{MethodError, Object, SetError};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::Collection;
use serde_json::Value;

use super::{failed, refused};
use crate::call::Call;
use crate::sharing::acl::{self, Acl, Notation};

const NOTATION: Notation = Notation { to_json, parse };

/// Each member with the rights that it needs, and those that it grants. Grants add up to the presets.
fn table() -> [(&'static str, Rights, Rights); 4] {
    let write = Rights::INSERT | Rights::WRITE | Rights::DELETE_MESSAGES;
    [
        ("mayRead", Rights::READ, Rights::READER),
        ("mayWrite", write, Rights::WRITER - Rights::READER),
        ("mayShare", Rights::ADMINISTER, Rights::ADMINISTER),
        ("mayDelete", Rights::DELETE_MAILBOX, Rights::DELETE_MAILBOX),
    ]
}

pub(crate) fn rights(bits: u32) -> Value {
    to_json(Rights::from_bits(bits))
}

fn to_json(rights: Rights) -> Value {
    table()
        .into_iter()
        .map(|(name, needed, _)| (name, rights.contains(needed)))
        .collect()
}

fn parse(property: &str, value: &Value, old: Rights) -> Result<Rights, SetError> {
    let is_valid = |(name, value): (&String, &Value)| {
        value.is_boolean() && table().iter().any(|it| it.0 == name)
    };
    if !value.as_object().is_some_and(|it| it.iter().all(is_valid)) {
        let why = "Rights can have mayRead, mayWrite, mayShare and mayDelete, each true or false.";
        return Err(SetError::invalid(property, why));
    }
    if *value == to_json(old) {
        return Ok(old);
    }
    let granted = table().into_iter().filter(|it| value[it.0] == true);
    Ok(granted.fold(Rights::NONE, |all, it| all | it.2))
}

async fn entries(home: &Home, collection: u64) -> Result<Acl, Error> {
    let found = home.acl(collection).await?;
    Ok(found
        .iter()
        .map(|it| (it.principal, Rights::from_bits(it.rights)))
        .collect())
}

/// Null if the collection is not shared, or the caller may not share it.
pub(crate) async fn read(home: &Home, collection: &Collection) -> Result<Value, MethodError> {
    if !Rights::from_bits(collection.rights).contains(Rights::ADMINISTER) {
        return Ok(Value::Null);
    }
    let acl = entries(home, collection.id).await.map_err(failed)?;
    Ok(if acl.is_empty() {
        Value::Null
    } else {
        NOTATION.describe(&acl)
    })
}

/// The entries that the `shareWith` members of a patch change. `collection` is 0 for a new one.
pub(crate) async fn changes(
    call: &Call,
    home: &Home,
    collection: u64,
    members: &Object,
) -> Result<Acl, SetError> {
    if members.is_empty() {
        return Ok(Acl::new());
    }
    let old = match collection {
        0 => Acl::new(),
        id => entries(home, id).await.map_err(refused)?,
    };
    acl::changes(call, &NOTATION, &old, members).await
}

pub(crate) async fn write(home: &Home, collection: u64, entries: &Acl) -> Result<(), SetError> {
    if entries.is_empty() {
        return Ok(());
    }
    home.set_acl(collection, acl::to_changes(entries))
        .await
        .map_err(refused)
}
