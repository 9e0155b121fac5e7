//! From JSContact to lines of vCard 4.

use std::collections::BTreeMap;

use postino_calendar::{Property, split_raw};
use serde_json::Value;

use super::ids::{self, Key};
use super::{Object, bridge, check, unknown};
use crate::{Error, group, version};

/// The lines of all properties but `uid` and `vCardProps`.
pub(super) fn lines(object: &Object, uid: &str) -> Result<BTreeMap<Key, Vec<Property>>, Error> {
    let prepared = prepare(object);
    let card = bridge::to_vcard(&prepared)
        .ok_or_else(|| Error::Invalid("The card is not valid JSContact.".to_owned()))?;
    let members = object.get("members").and_then(Value::as_object);
    let members = members
        .into_iter()
        .flatten()
        .map(|(it, _)| group::member(it, uid));
    let mut lines = BTreeMap::<_, Vec<_>>::new();
    for mut line in card.properties.into_iter().chain(members) {
        simplify(&mut line, &prepared);
        lines.entry(ids::key(&line, uid)).or_default().push(line);
    }
    // calcard writes translations in a random order.
    for same in lines.values_mut() {
        same.sort_by(|a, b| a.parameter("LANGUAGE").cmp(&b.parameter("LANGUAGE")));
    }
    Ok(lines)
}

fn prepare(object: &Object) -> Value {
    let mut object = object.clone();
    for name in ["uid", "members", "vCard", unknown::PROPERTY] {
        object.remove(name);
    }
    for (name, value) in &mut object {
        if name == "name" || check::required_members(name).is_some() {
            remove_types(value);
        }
    }
    // calcard would write the first unit in the place of a missing name.
    if let Some(Value::Object(all)) = object.get_mut("organizations") {
        for organization in all.values_mut().filter_map(Value::as_object_mut) {
            organization.entry("name").or_insert_with(|| "".into());
        }
    }
    object.into()
}

/// An inner `@type` is optional (RFC 9553 section 1.3.4), and each would become a line.
fn remove_types(value: &mut Value) {
    match value {
        Value::Object(object) => {
            object.retain(|name, value| name != "@type" || value == "Timestamp");
            let standard = object.iter_mut().filter(|(name, _)| !name.contains(':'));
            standard.for_each(|(_, value)| remove_types(value));
        }
        Value::Array(items) => items.iter_mut().for_each(remove_types),
        _ => {}
    }
}

/// Uses the extensions of RFC 9554 only where the value needs them, because few clients know them.
fn simplify(line: &mut Property, object: &Value) {
    // Also removes the backslash that calcard puts into a `data:` URI.
    version::upgrade(line);
    let (source, classic, repeated): (_, _, &[usize]) = match line.name.as_str() {
        "N" => (&object["name"], 5, &[]),
        // The apartment and the street's name are also in the second and third component.
        "ADR" => (
            &object["addresses"][line.parameter(ids::ID).unwrap_or_default()],
            7,
            &[8, 11],
        ),
        "KIND" => return line.value.make_ascii_lowercase(),
        "SOCIALPROFILE" if line.value.contains(':') && !line.value.starts_with("http") => {
            return "IMPP".clone_into(&mut line.name);
        }
        _ => return,
    };
    let mut parts: Vec<_> = split_raw(&line.value, ';')
        .into_iter()
        .map(str::to_owned)
        .collect();
    // calcard repeats a street's number and name as a list, which clients show with its comma.
    if let Some(street) = parts.get_mut(2).filter(|_| line.is("ADR")) {
        *street = split_raw(street, ',').join(" ");
    }
    if source["isOrdered"] != true {
        line.remove_parameter("JSCOMPS");
        if (classic..parts.len()).all(|at| parts[at].is_empty() || repeated.contains(&at)) {
            parts.truncate(classic);
        }
    }
    line.value = parts.join(";");
}
