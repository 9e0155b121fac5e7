//! Writes contacts in Google's columns.

use std::collections::{BTreeSet, HashMap};

use postino_calendar::{Component, Property};

use super::row::TYPES;
use super::{SEPARATOR, is_formula};
use crate::{Card, bare_uid};

/// Heading, property and component.
const SINGLE: [(&str, &str, usize); 12] = [
    ("Name", "FN", 0),
    ("First Name", "N", 1),
    ("Middle Name", "N", 2),
    ("Last Name", "N", 0),
    ("Name Prefix", "N", 3),
    ("Name Suffix", "N", 4),
    ("Nickname", "NICKNAME", 0),
    ("Organization Name", "ORG", 0),
    ("Organization Title", "TITLE", 0),
    ("Organization Department", "ORG", 1),
    ("Birthday", "BDAY", 0),
    ("Notes", "NOTE", 0),
];
const ADDRESS: &[&str] = &[
    "PO Box",
    "Extended Address",
    "Street",
    "City",
    "Region",
    "Postal Code",
    "Country",
];
/// The start of the headings, the property, and the names of its components.
const NUMBERED: [(&str, &str, &[&str]); 6] = [
    ("E-mail", "EMAIL", &["Value"]),
    ("Phone", "TEL", &["Value"]),
    ("Address", "ADR", ADDRESS),
    ("Website", "URL", &["Value"]),
    ("Event", "X-ABDATE", &["Value"]),
    ("Relation", "X-ABRELATEDNAMES", &["Value"]),
];
/// Further values share the last column, so that one card cannot widen all rows.
const MAX_NUMBER: usize = 10;

/// A CSV file in UTF-8, with the BOM that Excel needs. Groups become labels, and photos are left out. A cell
/// that a spreadsheet would take for a formula starts with an apostrophe, which an import removes.
pub fn write_csv(cards: &[Card]) -> Vec<u8> {
    let people = Vec::from_iter(cards.iter().filter(|it| !it.is_group()));
    let counts = NUMBERED.map(|(_, property, _)| {
        let counts = people.iter().map(|it| it.component().all(property).count());
        counts.max().unwrap_or(0).min(MAX_NUMBER)
    });
    let mut header = Vec::from(SINGLE.map(|it| it.0.to_owned()));
    header.push("Labels".to_owned());
    for ((start, _, parts), count) in NUMBERED.into_iter().zip(counts) {
        for number in 1..=count {
            header.extend(
                ["Label"]
                    .iter()
                    .chain(parts)
                    .map(|part| format!("{start} {number} - {part}")),
            );
        }
    }
    let (mut file, mut groups) = (format!("\u{feff}{}", line(&header)), groups(cards));
    for card in people {
        let mut labels = groups.remove(bare_uid(card.uid())).unwrap_or_default();
        let card = card.component();
        labels.extend(card.all("CATEGORIES").flat_map(|it| it.split(',')));
        let mut row = Vec::from(SINGLE.map(|(_, name, index)| {
            card.property(name)
                .map(|it| component(it, index))
                .unwrap_or_default()
        }));
        row.push(Vec::from_iter(labels).join(SEPARATOR));
        for ((_, property, parts), count) in NUMBERED.into_iter().zip(counts) {
            let mut all = card.all(property);
            for number in 1..=count {
                let values =
                    Vec::from_iter(
                        all.by_ref()
                            .take(if number == count { usize::MAX } else { 1 }),
                    );
                row.push(values.first().map(|it| label(card, it)).unwrap_or_default());
                row.extend((0..parts.len()).map(|index| {
                    Vec::from_iter(values.iter().map(|it| component(it, index))).join(SEPARATOR)
                }));
            }
        }
        file.push_str(&line(&row));
    }
    file.into_bytes()
}

fn line(cells: &[String]) -> String {
    let quoted = cells.iter().map(|text| match text.as_str() {
        "" => String::new(),
        _ => format!(
            "\"{}{}\"",
            if is_formula(text) { "'" } else { "" },
            text.replace('"', "\"\"")
        ),
    });
    Vec::from_iter(quoted).join(",") + "\r\n"
}

/// The names of each member's groups, by its UID.
fn groups(cards: &[Card]) -> HashMap<String, BTreeSet<String>> {
    let mut groups = HashMap::<_, BTreeSet<_>>::new();
    for group in cards.iter().filter(|it| it.is_group()) {
        let name = group.full_name();
        for member in group.members() {
            groups
                .entry(bare_uid(&member).to_owned())
                .or_default()
                .insert(name.clone());
        }
    }
    groups
}

fn component(property: &Property, index: usize) -> String {
    let text = property.text();
    match (
        property.name.as_str(),
        property.parameter("X-APPLE-OMIT-YEAR"),
    ) {
        ("N" | "ORG" | "ADR", _) => property
            .split(';')
            .into_iter()
            .nth(index)
            .unwrap_or_default(),
        ("TEL", _) => text.trim_start_matches("tel:").to_owned(),
        (_, Some(year)) => text.replacen(year, "-", 1),
        _ => text,
    }
}

fn label(card: &Component, property: &Property) -> String {
    let mut labels = card.all("X-ABLABEL");
    if let Some(own) = labels.find(|it| it.group.is_some() && it.group == property.group) {
        // Apple wraps the labels that it translates.
        return own
            .text()
            .trim_start_matches("_$!<")
            .trim_end_matches(">!$_")
            .to_owned();
    }
    let types = Vec::from_iter(
        property
            .parameter_values("TYPE")
            .flat_map(|it| it.split(',')),
    );
    let words = TYPES
        .iter()
        .filter(|it| types.iter().any(|own| own.eq_ignore_ascii_case(it.1)));
    Vec::from_iter(words.map(|it| it.0)).join(" ")
}
