//! The types of JSContact values (RFC 9553 section 2). calcard drops a value of the wrong type silently.

use postino_calendar::parse_utc;
use serde_json::Value;

use super::{Object, unknown};
use crate::card::MAX_VALUES;
use crate::{Error, version};

/// Checks the properties that differ.
pub(super) fn changes(old: &Object, new: &Object) -> Result<(), Error> {
    if old.get("uid") != new.get("uid") {
        return Err(Error::Property("uid".to_owned()));
    }
    let counted = new.iter().filter(|(name, _)| *name != "members");
    if counted.map(|(_, value)| nodes(value)).sum::<usize>() > MAX_VALUES * 10 {
        return Err(Error::TooLarge);
    }
    let mut changed = new
        .iter()
        .filter(|(name, value)| old.get(*name) != Some(value));
    match changed.find(|(name, value)| !is_property(name, value)) {
        Some((name, _)) => Err(Error::Property(name.clone())),
        None => Ok(()),
    }
}

/// For a map of entries: the members that each must have.
pub(super) fn required_members(property: &str) -> Option<&'static [&'static str]> {
    Some(match property {
        "emails" => &["address"],
        "phones" => &["number"],
        "nicknames" | "titles" => &["name"],
        "notes" => &["note"],
        "preferredLanguages" => &["language"],
        "anniversaries" => &["kind", "date"],
        "personalInfo" => &["kind", "value"],
        "media" | "calendars" | "directories" => &["kind", "uri"],
        "links" | "cryptoKeys" | "schedulingAddresses" => &["uri"],
        "addresses" | "organizations" | "onlineServices" => &[],
        _ => return None,
    })
}

/// RFC 9553 section 1.4.1.
pub(super) fn is_id(text: &str) -> bool {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || matches!(it, b'-' | b'_');
    (1..=255).contains(&text.len()) && text.bytes().all(is_allowed)
}

fn nodes(value: &Value) -> usize {
    1 + match value {
        Value::Array(items) => items.iter().map(nodes).sum(),
        Value::Object(object) => object.values().map(nodes).sum(),
        _ => 0,
    }
}

fn all(value: &Value, holds: impl Fn(&str, &Value) -> bool) -> bool {
    value
        .as_object()
        .is_some_and(|it| it.iter().all(|(name, value)| holds(name, value)))
}

fn is_property(name: &str, value: &Value) -> bool {
    if let Some(required) = required_members(name) {
        return all(value, |id, entry| is_id(id) && is_object(entry, required));
    }
    match name {
        "@type" => value == "Card",
        "version" => value == "1.0",
        "name" | "speakToAs" => is_object(value, &[]),
        "relatedTo" => all(value, |_, it| is_object(it, &[])),
        "localizations" => all(value, |language, it| is_id(language) && it.is_object()),
        "kind" | "language" | "prodId" | "created" | "updated" | "members" | "keywords" => {
            is_member(name, value)
        }
        unknown::PROPERTY => value.is_array(),
        "vCard" | "extra" | "" => false,
        _ => true,
    }
}

fn is_object(value: &Value, required: &[&str]) -> bool {
    all(value, is_member) && required.iter().all(|name| value.get(name).is_some())
}

fn is_member(name: &str, value: &Value) -> bool {
    let is_up_to = |most| value.as_u64().is_some_and(|it| (1..=most).contains(&it));
    let is_list = |required: &[&str]| {
        value
            .as_array()
            .is_some_and(|it| it.iter().all(|it| is_object(it, required)))
    };
    match name {
        "address" | "number" | "name" | "full" | "note" | "uri" | "label" | "kind" | "value"
        | "language" | "prodId" | "service" | "user" | "mediaType" | "countryCode"
        | "coordinates" | "timeZone" => value.is_string(),
        "contexts" | "features" | "relation" | "members" | "keywords" => {
            all(value, |key, it| !key.is_empty() && *it == true)
        }
        "created" | "updated" | "utc" => value
            .as_str()
            .and_then(|it| parse_utc(&version::basic_date(it)))
            .is_some(),
        "components" => is_list(&["kind", "value"]),
        "units" => is_list(&["name"]),
        "date" => [&["year"][..], &["month", "day"], &["utc"]]
            .iter()
            .any(|it| is_object(value, it)),
        "place" | "author" => is_object(value, &[]),
        "isOrdered" => value.is_boolean(),
        "pref" => is_up_to(100),
        "year" => is_up_to(9999),
        "month" => is_up_to(12),
        "day" => is_up_to(31),
        _ => true,
    }
}
