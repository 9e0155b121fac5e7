//! Converts between SCIM documents and the store's entries.
//!
//! The store keeps the client's attributes as JSON. Address, display name and state can also change in
//! other ways, so the entry's own fields override that JSON.

use std::collections::BTreeSet;

use postino_proto::console::v1::{NewPassword, PutResourceRequest, Resource, ResourceId};
use postino_proto::store::v1::{ExternalEntry, ExternalKind};
use serde_json::{Value, json};

use super::filter::values;
use super::http::{Error, member};
use super::schema::{GROUP, Kind, Shape, USER, normal};

/// The most bytes of stored attributes.
pub(super) const MAX_BYTES: usize = 16 << 10;
/// In the stored JSON: whether the account was disabled when the client removed `active`. The attribute
/// stays unassigned while that state lasts.
const UNASSIGNED: &str = "activeUnassigned";

/// Changes of a group's members.
#[derive(Default)]
pub(super) struct Members {
    replaces: bool,
    added: BTreeSet<u64>,
    removed: BTreeSet<u64>,
}

impl Members {
    pub(super) fn add(&mut self, members: &Value) -> Result<(), Error> {
        for given in values(members) {
            self.added.insert(member_id(given)?);
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, members: &Value) -> Result<(), Error> {
        for given in values(members) {
            let id = member_id(given)?;
            self.added.remove(&id);
            self.removed.insert(id);
        }
        Ok(())
    }

    pub(super) fn replace(&mut self, members: &Value) -> Result<(), Error> {
        self.replaces = true;
        self.added.clear();
        self.add(members)
    }
}

fn member_id(given: &Value) -> Result<u64, Error> {
    let id = given
        .as_object()
        .and_then(|it| member(it, "value").as_str()?.parse().ok());
    id.ok_or_else(|| {
        Error::invalid(
            "invalidValue",
            "A member's value must be the id of a user or a group.",
        )
    })
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default().trim()
}

/// The address, or the local part, that a `userName` or a group's `displayName` stands for.
pub(super) fn address_of(kind: &Kind, name: &str) -> String {
    if !kind.is_group() || (name.contains('@') && !name.contains(' ')) {
        return name.to_owned();
    }
    postino_proto::groups::local_part_of(name)
}

fn display_name(document: &Value) -> String {
    let name = &document["name"];
    let whole = format!("{} {}", text(&name["givenName"]), text(&name["familyName"]));
    let names = [
        text(&document["displayName"]),
        text(&name["formatted"]),
        whole.trim(),
    ];
    names
        .into_iter()
        .find(|it| !it.is_empty())
        .unwrap_or_default()
        .to_owned()
}

/// The writable attributes of an entry, without members. Unassigned ones may be null.
pub(super) fn of(kind: &Kind, entry: &ExternalEntry) -> Value {
    let mut document = Value::Object(serde_json::from_slice(&entry.attributes).unwrap_or_default());
    let assigned = |text: &str| Value::from(Some(text).filter(|it| !it.is_empty()));
    let local_part = entry.address.rsplit_once('@').map_or("", |split| split.0);
    document["externalId"] = assigned(&entry.external_id);
    if display_name(&document) != entry.display_name {
        document["displayName"] = assigned(&entry.display_name);
    }
    if kind.is_group() {
        if entry.display_name.is_empty() {
            document["displayName"] = local_part.into();
        }
        return document;
    }
    let name = text(&document["userName"]);
    if !name.eq_ignore_ascii_case(&entry.address) && !name.eq_ignore_ascii_case(local_part) {
        document["userName"] = assigned(&entry.address);
    }
    if !entry.linked {
        document["emails"] = json!([{ "value": entry.address, "type": "work", "primary": true }]);
    }
    super::departure::hide(&mut document);
    let is_assigned = document[UNASSIGNED].take() != entry.disabled;
    document["active"] = is_assigned.then_some(!entry.disabled).into();
    document
}

/// A resource as the client sees it.
pub(super) fn render(kind: &Kind, base: &str, resource: Resource) -> Value {
    let entry = resource.entry.unwrap_or_default();
    let mut document = of(kind, &entry);
    document["schemas"] = json!([kind.schema]);
    document["id"] = entry.principal.to_string().into();
    document["meta"] =
        json!({ "resourceType": kind.name, "location": kind.location(base, entry.principal) });
    if entry.linked {
        document["meta"]["created"] = timestamp(entry.created_ms);
        document["meta"]["lastModified"] = timestamp(entry.modified_ms);
    }
    let reference = |member: &ResourceId| {
        let kind = if member.kind() == ExternalKind::Group {
            GROUP
        } else {
            USER
        };
        let location = kind.location(base, member.id);
        json!({ "value": member.id.to_string(), "type": kind.name, "$ref": location })
    };
    if kind.is_group() {
        document["members"] = resource.members.iter().map(reference).collect();
    }
    document
}

fn timestamp(ms: u64) -> Value {
    let time = i64::try_from(ms)
        .ok()
        .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.map(|time| time.to_string()).into()
}

/// The call that stores a document. Without `active`, the account keeps its state.
pub(super) fn request(
    kind: &Kind,
    previous: Option<ExternalEntry>,
    given: &Value,
    members: Members,
) -> Result<PutResourceRequest, Error> {
    let mut document = normal((kind.name, Shape::Complex(kind.attributes)), given)?;
    let name = text(&document[kind.key]);
    if name.is_empty() {
        return Err(Error::invalid(
            "invalidValue",
            format!("{} is required.", kind.key),
        ));
    }
    let address = match &previous {
        Some(old) if text(&of(kind, old)[kind.key]) == name => old.address.clone(),
        _ => address_of(kind, name),
    };
    let mut take = |name| {
        document
            .as_object_mut()
            .and_then(|it| it.remove(name))
            .unwrap_or_default()
    };
    let [external_id, password, active, _] =
        ["externalId", "password", "active", "members"].map(&mut take);
    let was_disabled = previous.as_ref().is_some_and(|old| old.disabled);
    if given.get("active").is_some_and(Value::is_null) {
        document[UNASSIGNED] = was_disabled.into();
    }
    let attributes = document.to_string();
    if attributes.len() > MAX_BYTES {
        return Err(Error::invalid(
            "invalidValue",
            format!("The attributes have more than {MAX_BYTES} bytes."),
        ));
    }
    let entry = ExternalEntry {
        external_id: external_id.as_str().unwrap_or_default().to_owned(),
        address,
        display_name: display_name(&document),
        disabled: active.as_bool().map_or(was_disabled, |active| !active),
        aliases: values(&document["emails"])
            .iter()
            .map(|it| text(&it["value"]).to_owned())
            .collect(),
        attributes: attributes.into(),
        ..ExternalEntry::default()
    };
    Ok(PutResourceRequest {
        kind: kind.stored.into(),
        previous,
        entry: Some(entry),
        password: password.as_str().map(|password| NewPassword {
            password: password.to_owned(),
            ..NewPassword::default()
        }),
        remove_members: members
            .removed
            .difference(&members.added)
            .copied()
            .collect(),
        add_members: members.added.into_iter().collect(),
        replace_members: members.replaces,
    })
}
