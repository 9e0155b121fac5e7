//! Makes a card of a row. The order of the columns does not change the card.

use std::collections::BTreeMap;

use super::SEPARATOR;
use super::date::{self, Order};
use super::heading::{Column, DAY, MONTH, Part, YEAR};
use crate::{Builder, Card};

/// The words of labels that are vCard types.
pub(super) const TYPES: [(&str, &str); 7] = [
    ("*", "PREF"),
    ("Home", "HOME"),
    ("Work", "WORK"),
    ("Mobile", "CELL"),
    ("Fax", "FAX"),
    ("Pager", "PAGER"),
    ("Car", "CAR"),
];
/// What Outlook writes for a gender that is not set.
pub(super) const UNSET: [&str; 6] = [
    "Unspecified",
    "Keine Angabe",
    "Non specificato",
    "Non spécifié",
    "Sin especificar",
    "No especificado",
];
/// The most values in one cell.
const MAX_VALUES: usize = 1000;
/// Characters of a heading or label that are repeated with each value.
const MAX_LABEL: usize = 100;

#[derive(Default)]
struct Value<'a> {
    label: &'a str,
    components: [String; 7],
    formatted: &'a str,
}

#[derive(Default)]
pub(super) struct Contact<'a> {
    values: BTreeMap<(&'static str, usize, &'static str), Value<'a>>,
    /// The cells of unknown columns, with their headings. They go into the note.
    others: Vec<String>,
    is_identified: bool,
}

impl<'a> Contact<'a> {
    pub(super) fn of(mut cells: Vec<(&'a Column, &'a str)>, unset: &[&str]) -> Self {
        cells.sort_by_key(|(column, _)| column.line);
        let mut contact = Self::default();
        for (column, text) in cells.into_iter().filter(|(_, text)| !date::is_none(text)) {
            contact.is_identified |= column.identifies();
            match column.part {
                Part::Value(index) => {
                    let component = &mut contact.value(column).components[index];
                    if !component.is_empty() {
                        component.push('\n');
                    }
                    component.push_str(text);
                }
                // Outlook's "E-mail Type" is no label.
                Part::Label if !matches!(text, "SMTP" | "EX") => contact.value(column).label = text,
                Part::Formatted => contact.value(column).formatted = text,
                Part::Unknown if !unset.contains(&text) => {
                    contact.others.push(labelled(&column.heading, text))
                }
                _ => {}
            }
        }
        contact.others.sort();
        contact
    }

    fn value(&mut self, column: &Column) -> &mut Value<'a> {
        let entry = self
            .values
            .entry((column.property, column.number, column.label));
        entry.or_insert_with(|| Value {
            label: column.label,
            ..Value::default()
        })
    }

    /// Without Google's own labels, such as "* myContacts".
    pub(super) fn categories(&self) -> Vec<&str> {
        let lists = self
            .values
            .iter()
            .filter(|(key, _)| key.0 == "CATEGORIES")
            .map(|(_, it)| &it.components);
        let names = lists.flat_map(|[google, outlook, ..]| {
            several(google).chain(outlook.splitn(MAX_VALUES, ';').map(str::trim))
        });
        names
            .filter(|it| !it.is_empty() && !it.starts_with("* "))
            .collect()
    }

    pub(super) fn card(&self, order: Order) -> Result<Card, String> {
        if !self.is_identified {
            return Err("the row has no name, company, email address or phone number".to_owned());
        }
        let (mut card, mut notes) = (Builder::default(), Vec::new());
        let mut warnings = Vec::new();
        for (&(property, ..), value) in &self.values {
            let parts = value.components.each_ref().map(String::as_str);
            match property {
                "CATEGORIES" => {}
                "NOTE" => notes.push(labelled(value.label, parts[0])),
                "N" => card.parts(property, &[], &parts[..5]),
                "ORG" => card.parts(
                    property,
                    &[],
                    &parts[..1 + usize::from(!parts[1].is_empty())],
                ),
                "ADR" => value.add_addresses(&mut card),
                "BDAY" | "X-ABDATE" => {
                    for text in value.dates() {
                        match date::parse(&text, order) {
                            Ok(date) => value.add(&mut card, property, &date)?,
                            Err(why) => {
                                let label = match value.label {
                                    "" if property == "BDAY" => "Birthday",
                                    "" => "Date",
                                    label => label,
                                };
                                notes.push(labelled(label, &text));
                                warnings.push(format!("{why}, so it is in the note"));
                            }
                        }
                    }
                }
                _ => {
                    for text in several(parts[0]).filter(|it| !it.is_empty()) {
                        value.add(&mut card, property, text)?;
                    }
                }
            }
        }
        notes.extend_from_slice(&self.others);
        card.text("NOTE", &[], &notes.join("\n"));
        card.list("CATEGORIES", &self.categories());
        let mut card = card.finish();
        card.warnings = warnings;
        Ok(card)
    }
}

impl Value<'_> {
    fn dates(&self) -> Vec<String> {
        let whole = several(&self.components[0]).filter(|it| !it.is_empty());
        let mut dates = Vec::from_iter(whole.map(str::to_owned));
        let [year, month, day] =
            [YEAR, MONTH, DAY].map(|it| self.components[it].trim_end_matches(".0"));
        if [year, month, day].iter().any(|it| !it.is_empty()) {
            dates.push(date::join(year, month, day));
        }
        dates
    }

    fn add(&self, card: &mut Builder, property: &str, text: &str) -> Result<(), String> {
        let text = match property {
            "TEL" if text.to_ascii_uppercase().contains("E+") => {
                return Err(format!(
                    "a spreadsheet has turned a phone number into {text:.40}; format the column as text"
                ));
            }
            // Exchange writes an X.500 name, and the address only in "Name (address)".
            "EMAIL" => address_in(text)
                .or_else(|| address_in(self.formatted))
                .unwrap_or(text),
            _ => text,
        };
        self.with_label(card, |card, types| match property {
            "URL" | "PHOTO" => card.uri(property, types, text),
            _ => card.text(property, types, text),
        });
        Ok(())
    }

    fn add_addresses(&self, card: &mut Builder) {
        let mut lists = self
            .components
            .each_ref()
            .map(|it| Vec::from_iter(several(it)));
        if self.components.iter().all(String::is_empty)
            || (self.components[2].is_empty() && !self.formatted.contains(&self.components[3]))
        {
            lists[2] = several(self.formatted).collect();
        }
        for index in 0..lists.iter().map(Vec::len).max().unwrap_or(0) {
            let parts = lists
                .each_ref()
                .map(|it| it.get(index).copied().unwrap_or(""));
            if parts.iter().any(|it| !it.is_empty()) {
                self.with_label(card, |card, types| card.parts("ADR", types, &parts));
            }
        }
    }

    /// Adds a property with the label's types, or else with the label itself.
    fn with_label(&self, card: &mut Builder, add: impl FnOnce(&mut Builder, &[&str])) {
        let label = format!("{:.MAX_LABEL$}", self.label);
        let words = label
            .split_whitespace()
            .filter(|it| !it.eq_ignore_ascii_case("other"));
        let types = words.map(|word| {
            TYPES
                .iter()
                .find(|it| it.0.eq_ignore_ascii_case(word))
                .map(|it| it.1)
        });
        match types.collect::<Option<Vec<_>>>() {
            Some(types) => add(card, &types),
            None => {
                add(card, label.starts_with("* ").then_some("PREF").as_slice());
                card.label(label.trim_start_matches("* "));
            }
        }
    }
}

fn several(cell: &str) -> impl Iterator<Item = &str> {
    cell.splitn(MAX_VALUES, SEPARATOR.trim()).map(str::trim)
}

fn labelled(label: &str, text: &str) -> String {
    match label {
        "" => text.to_owned(),
        _ => format!("{label:.MAX_LABEL$}: {text}"),
    }
}

/// The only address in a text such as `Name <address>`.
fn address_in(text: &str) -> Option<&str> {
    let mut found = text
        .split(['<', '>', '(', ')'])
        .filter(|it| it.contains('@'));
    let only = found.next().filter(|_| found.next().is_none())?;
    Some(only.trim().trim_start_matches("mailto:"))
}
