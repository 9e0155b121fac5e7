//! Which content line stands for which JSContact value.

use std::collections::{HashMap, HashSet};

use postino_calendar::{Property, split_raw};

use crate::group;

/// RFC 9554 section 4.7.
pub(super) const ID: &str = "PROP-ID";

/// A property's name, and what tells it from others of that name.
pub(super) type Key = (String, String);

/// Whether the property is an entry of a map, with a `label`.
pub(super) fn takes_label(line: &Property) -> bool {
    matches!(
        line.name.as_str(),
        "EMAIL"
            | "TEL"
            | "URL"
            | "IMPP"
            | "SOCIALPROFILE"
            | "CONTACT-URI"
            | "PHOTO"
            | "LOGO"
            | "SOUND"
            | "KEY"
            | "CALADRURI"
            | "CALURI"
            | "FBURL"
            | "HOBBY"
            | "INTEREST"
            | "EXPERTISE"
    )
}

/// Whether the property is an entry of a map.
fn takes_id(line: &Property) -> bool {
    takes_label(line)
        || matches!(
            line.name.as_str(),
            "ADR"
                | "ORG"
                | "TITLE"
                | "ROLE"
                | "NOTE"
                | "NICKNAME"
                | "BDAY"
                | "ANNIVERSARY"
                | "DEATHDATE"
                | "LANG"
                | "PRONOUNS"
                | "SOURCE"
                | "ORG-DIRECTORY"
        )
}

/// Whether calcard maps the property.
pub(super) fn is_mapped(line: &Property) -> bool {
    takes_id(line)
        || matches!(
            line.name.as_str(),
            "FN" | "N"
                | "KIND"
                | group::APPLE_KIND
                | "CATEGORIES"
                | "RELATED"
                | "LANGUAGE"
                | "PRODID"
                | "REV"
                | "CREATED"
                | "GRAMGENDER"
                | "BIRTHPLACE"
                | "DEATHPLACE"
                | "JSPROP"
        )
}

/// The same in both versions of vCard.
pub(super) fn key(line: &Property, uid: &str) -> Key {
    let parameter = |name| line.parameter(name).unwrap_or_default().to_owned();
    let (name, id) = match line.name.as_str() {
        _ if group::is_member(line) => ("MEMBER", group::member_uid(line, uid)),
        group::APPLE_KIND => ("KIND", String::new()),
        "SOCIALPROFILE" => ("IMPP", parameter(ID)),
        name @ "RELATED" => (name, line.text()),
        name @ "JSPROP" => (name, parameter("JSPTR")),
        name if takes_id(line) => (name, parameter(ID)),
        name => (name, String::new()),
    };
    (name.to_owned(), id)
}

/// The ids of lines without one: `email1`, `email2`.
#[derive(Default)]
struct Positions(HashMap<String, usize>);

impl Positions {
    fn next(&mut self, line: &Property) -> String {
        let count = self.0.entry(line.name.clone()).or_default();
        *count += 1;
        format!("{}{count}", line.name.to_ascii_lowercase())
    }
}

/// The lines with an id on each entry of a map. Only translations share one.
pub(super) fn assign(lines: &[Property]) -> Vec<Property> {
    let given: HashSet<_> = lines.iter().filter_map(|it| it.parameter(ID)).collect();
    let mut lines: Vec<_> = lines.iter().flat_map(entries).collect();
    let (mut positions, mut seen, mut originals) =
        (Positions::default(), HashSet::new(), HashMap::new());
    for line in lines.iter_mut().filter(|it| takes_id(it)) {
        let mut id = positions.next(line);
        while given.contains(id.as_str()) {
            id.push('x');
        }
        let has_language = line.parameter("LANGUAGE").is_some();
        if let Some(own) = line
            .parameter(ID)
            .filter(|_| seen.insert(key(line, "")) || has_language)
        {
            own.clone_into(&mut id);
        }
        if let Some(alternative) = line.parameter("ALTID") {
            let original = originals.entry((line.name.clone(), alternative.to_owned()));
            let original = original.or_insert_with(|| id.clone());
            if has_language {
                id.clone_from(original);
            }
        }
        line.set_parameter(ID, &id);
    }
    lines
}

/// Removes the ids that [`assign`] would give again.
pub(super) fn remove_implied(lines: &mut [Property]) {
    let mut uses = HashMap::<String, usize>::new();
    for id in lines.iter().filter_map(|it| it.parameter(ID)) {
        *uses.entry(id.to_owned()).or_default() += 1;
    }
    let mut positions = Positions::default();
    for line in lines.iter_mut().filter(|it| takes_id(it)) {
        let id = positions.next(line);
        if line.parameter(ID) == Some(id.as_str()) && uses.get(&id) == Some(&1) {
            line.remove_parameter(ID);
        }
    }
}

/// Each name in a list of nicknames is an entry. The first keeps all parameters.
fn entries(line: &Property) -> Vec<Property> {
    let mut all = vec![line.clone()];
    if line.is("NICKNAME")
        && let [first, others @ ..] = &split_raw(&line.value, ',')[..]
    {
        (*first).clone_into(&mut all[0].value);
        all.extend(others.iter().map(|name| Property::new("NICKNAME", *name)));
    }
    all
}
