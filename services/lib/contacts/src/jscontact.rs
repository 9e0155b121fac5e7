//! JSContact (RFC 9553) as a view of a vCard (RFC 9555).
//!
//! calcard maps the values, but a round trip through it rewrites every line. An edit therefore converts
//! the old and the new object, and replaces only the lines that differ between the two.

mod bridge;
mod check;
mod ids;
mod read;
mod unknown;
mod write;

use std::collections::{BTreeMap, HashSet};

use postino_calendar::{Component, Property};
use serde_json::Value;

use crate::builder::LABEL;
use crate::{Card, Error, Version, version};
use ids::Key;

type Object = serde_json::Map<String, Value>;

impl Card {
    /// The JSContact Card. Photos are `data:` URIs, and unknown properties are in `vCardProps`.
    pub fn to_jscontact(&self) -> Object {
        read::object(self)
    }

    /// A vCard 3.0, which every client reads.
    ///
    /// # Errors
    /// A property is not valid, `uid` is missing, or the card exceeds a limit.
    pub fn from_jscontact(object: &Object) -> Result<Self, Error> {
        let uid = object.get("uid").and_then(Value::as_str);
        let uid = uid
            .filter(|it| !it.is_empty())
            .ok_or_else(|| Error::Property("uid".to_owned()))?;
        let mut card = Component::new("VCARD");
        card.push(Property::new("VERSION", "3.0"));
        card.push(Property::from_text("UID", uid));
        Self::new(card).edited(object)
    }

    /// The card after its JSContact object has been changed to `new`. It keeps its version.
    ///
    /// # Errors
    /// A changed property is not valid, `uid` differs, or the card exceeds a limit.
    pub fn edited(&self, new: &Object) -> Result<Self, Error> {
        let old = self.to_jscontact();
        check::changes(&old, new)?;
        let mut changed = write::lines(new, self.uid())?;
        for (key, lines) in write::lines(&old, self.uid())? {
            if *changed.entry(key.clone()).or_default() == lines {
                changed.remove(&key);
            }
        }
        let mut card = Component::new("VCARD");
        card.properties = self.merge(changed);
        if old.get(unknown::PROPERTY) != new.get(unknown::PROPERTY) {
            unknown::replace(&mut card.properties, new.get(unknown::PROPERTY))?;
        }
        move_labels(&mut card.properties);
        ids::remove_implied(&mut card.properties);
        // As a later read will see it.
        Self::parse(named(card, &old, new).to_string().as_bytes())
    }

    /// Replaces the lines that have these keys.
    fn merge(&self, mut changed: BTreeMap<Key, Vec<Property>>) -> Vec<Property> {
        if self.version() == Version::V3 {
            changed.values_mut().flatten().for_each(version::downgrade);
        }
        let (mut lines, mut relabelled) = (Vec::new(), HashSet::new());
        for old in ids::assign(&self.component.properties) {
            let Some(replacements) = changed.get_mut(&ids::key(&old, self.uid())) else {
                lines.push(old);
                continue;
            };
            if replacements.is_empty() || ids::takes_label(&old) {
                relabelled.extend(old.group.clone());
            }
            lines.extend(replacements.drain(..).map(|new| inherit(new, &old)));
        }
        lines.retain(|it| {
            !(it.is(LABEL) && it.group.as_ref().is_some_and(|it| relabelled.contains(it)))
        });
        lines.extend(changed.into_values().flatten());
        lines
    }
}

/// Keeps those parts of a replaced line that JSContact does not show.
fn inherit(mut new: Property, old: &Property) -> Property {
    const OF_THE_VALUE: [&str; 2] = ["X-APPLE-OMIT-YEAR", "X-ABCROP-RECTANGLE"];
    new.group.clone_from(&old.group);
    for parameter in &old.parameters {
        let name = parameter.name.as_str();
        if name.starts_with("X-") && !OF_THE_VALUE.contains(&name)
            || matches!(name, "PID" | "ALTID")
        {
            new.parameters.push(parameter.clone());
        }
    }
    new
}

/// Turns calcard's `LABEL` parameters into `X-ABLabel` (RFC 9555 section 2.11.11), which clients show.
fn move_labels(lines: &mut Vec<Property>) {
    let used: HashSet<_> = lines
        .iter()
        .filter_map(|it| Some(it.group.as_ref()?.to_ascii_lowercase()))
        .collect();
    let mut free = (1..usize::MAX)
        .map(|it| format!("item{it}"))
        .filter(|it| !used.contains(it));
    for mut line in std::mem::take(lines) {
        let text = line.parameter("LABEL").filter(|_| ids::takes_label(&line));
        let mut label = text.map(|it| Property::from_text(LABEL, it));
        if let Some(label) = &mut label {
            line.remove_parameter("LABEL");
            line.group = line.group.take().or_else(|| free.next());
            label.group.clone_from(&line.group);
        }
        lines.push(line);
        lines.extend(label);
    }
}

/// Updates `FN` and `N` where they follow from other properties.
fn named(mut card: Component, old: &Object, new: &Object) -> Card {
    let name = new.get("name").unwrap_or(&Value::Null);
    if new.get("kind").is_some_and(|it| it == "group") && old.get("name") != new.get("name") {
        card.remove("N");
    }
    if name["full"].is_null() && name["isOrdered"] != true {
        card.remove("FN");
        let derived = Card::new(card.clone()).full_name();
        card.push(Property::from_text("FN", &derived).with("DERIVED", "TRUE"));
    }
    Card::completed(card)
}
