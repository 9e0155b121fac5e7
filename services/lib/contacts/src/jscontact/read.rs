//! From vCard to JSContact.

use std::collections::{HashMap, HashSet};

use postino_calendar::{Component, Property, escape};
use serde_json::Value;

use super::{Object, bridge, ids, unknown};
use crate::builder::LABEL;
use crate::{Card, version};

pub(super) fn object(card: &Card) -> Object {
    let mut object = bridge::to_object(prepare(card)).unwrap_or_default();
    for (name, value) in [("@type", "Card"), ("version", "1.0"), ("uid", card.uid())] {
        object.insert(name.to_owned(), value.into());
    }
    // calcard gives these optional members as empty texts.
    for (map, member) in [("organizations", "name"), ("onlineServices", "uri")] {
        if let Some(Value::Object(all)) = object.get_mut(map) {
            for entry in all.values_mut().filter_map(Value::as_object_mut) {
                entry.retain(|name, value| name != member || value != "");
            }
        }
    }
    let members = card.members();
    if card.is_group() || !members.is_empty() {
        object.insert(
            "members".to_owned(),
            members.into_iter().map(|uid| (uid, true)).collect(),
        );
    }
    let others = unknown::list(&card.component.properties);
    if !others.is_empty() {
        object.insert(unknown::PROPERTY.to_owned(), others.into());
    }
    object
}

/// The lines that calcard maps, as plain vCard 4.
fn prepare(card: &Card) -> Component {
    let labels = card.component.all(LABEL);
    let mut labels: HashMap<_, _> = labels
        .filter_map(|it| Some((it.group.clone()?, it.text())))
        .collect();
    let (mut prepared, mut seen) = (Component::new("VCARD"), HashSet::new());
    prepared.push(Property::new("VERSION", "4.0"));
    let is_group = card.is_group();
    for mut line in ids::assign(&card.component.properties) {
        let is_derived =
            line.is("FN") && line.has_parameter("DERIVED", "TRUE") || line.is("N") && is_group;
        if !ids::is_mapped(&line) || is_derived || is_empty(&line) {
            continue;
        }
        version::upgrade(&mut line);
        // Outlook names a language where there is no translation.
        if seen.insert(ids::key(&line, card.uid())) {
            line.remove_parameter("LANGUAGE");
        }
        let group = line.group.as_ref().filter(|_| ids::takes_label(&line));
        if let Some(label) = group
            .and_then(|it| labels.remove(it))
            .filter(|it| !it.is_empty())
        {
            // Apple marks the labels that it translates.
            line.set_parameter(
                "LABEL",
                label.trim_start_matches("_$!<").trim_end_matches(">!$_"),
            );
        }
        // The example in RFC 6350 section 6.3.1 escapes line breaks in this way.
        if let Some(label) = line.parameter("LABEL").filter(|_| line.is("ADR")) {
            line.set_parameter("LABEL", &label.replace("\\n", "\n"));
        }
        if line.is("ORG") {
            let parts = line.split(';').into_iter().enumerate();
            let parts = parts.filter(|(at, part)| *at == 0 || !part.is_empty());
            line.value = Vec::from_iter(parts.map(|(_, part)| escape(&part))).join(";");
        }
        prepared.push(line);
    }
    prepared
}

fn is_empty(line: &Property) -> bool {
    let carriers = ["LABEL", "GEO", "TZ", "CC", "USERNAME"];
    line.value.bytes().all(|it| it == b';')
        && carriers.iter().all(|it| line.parameter(it).is_none())
}
