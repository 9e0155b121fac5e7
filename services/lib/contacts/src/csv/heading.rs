//! What a column holds, by its heading and those beside it.

use std::collections::HashSet;

use super::words::{
    ADDRESS, BIRTH, DISPLAYED, EMAIL, FAX, FIXED, IGNORED, NUMBERED, PHONE, PLACES, WHOLE_ADDRESS,
    has, plain,
};

/// The components of a birthday in three columns. The component 0 is a whole date.
pub(super) const YEAR: usize = 1;
pub(super) const MONTH: usize = 2;
pub(super) const DAY: usize = 3;
/// A component of ADR.
const STREET: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// A component of the value.
    Value(usize),
    Label,
    /// The value as people read it, in case its components are missing.
    Formatted,
    Ignored,
    Unknown,
}

pub(super) struct Column {
    pub(super) heading: String,
    pub(super) property: &'static str,
    /// The columns of one property with the same number and label make one value.
    pub(super) number: usize,
    pub(super) label: &'static str,
    pub(super) part: Part,
    /// The order of columns with one component, such as "Home Street" and "Home Street 2".
    pub(super) line: u16,
}

impl Column {
    pub(super) fn of(heading: &str) -> Self {
        let word = word_of(heading);
        let number = String::from_iter(heading.matches(char::is_numeric)).parse::<u16>();
        let line = number.clone().unwrap_or(1);
        let numbered = numbered(&word);
        let found = fixed(&word).or(numbered).or_else(|| placed(&word));
        let (property, label, part) = found.unwrap_or(("", "", Part::Unknown));
        let number = match property {
            // "Home Street 2" is a second line.
            "ADR" if numbered.is_none() => 1,
            "NOTE" => number.unwrap_or(0),
            _ => number.unwrap_or(1),
        };
        Self {
            heading: heading.to_owned(),
            property,
            number: number.into(),
            label,
            part,
            line,
        }
    }

    /// Whether a value here is enough for a contact.
    pub(super) fn identifies(&self) -> bool {
        matches!(
            self.property,
            "FN" | "N" | "NICKNAME" | "ORG" | "EMAIL" | "TEL"
        ) && self.part != Part::Label
    }

    /// Settles the headings whose meaning depends on the other columns.
    pub(super) fn resolve(columns: &mut [Self]) {
        Self::resolve_names(columns);
        Self::resolve_birthday(columns);
        Self::resolve_addresses(columns);
        Self::separate_repeated(columns);
    }

    fn holds(&self, property: &str, component: usize) -> bool {
        self.property == property && self.part == Part::Value(component)
    }

    fn resolve_names(columns: &mut [Self]) {
        // German lists have "Name" for the surname.
        let lacks_surname = !columns.iter().any(|it| it.holds("N", 0))
            && columns.iter().any(|it| word_of(&it.heading) == "vorname");
        let mut has_prefix = false;
        for it in columns {
            match word_of(&it.heading).as_str() {
                "name" if lacks_surname => it.property = "N",
                // The French Outlook has "Titre" again for the job title.
                "titre" if has_prefix => (it.property, it.part) = ("TITLE", Part::Value(0)),
                "titre" => has_prefix = true,
                _ => {}
            }
        }
    }

    /// Thunderbird's "Birth Day" and "Geburtstag" are a day of the month.
    fn resolve_birthday(columns: &mut [Self]) {
        let any = |component| columns.iter().any(|it| it.holds("BDAY", component));
        let (has_year, has_month, has_day) = (any(YEAR), any(MONTH), any(DAY));
        for it in columns.iter_mut().filter(|it| it.property == "BDAY") {
            if !has_year && BIRTH.iter().any(|own| has(own.1, &word_of(&it.heading))) {
                (it.property, it.part) = ("", Part::Unknown);
            } else if has_month && !has_day && it.part == Part::Value(0) {
                it.part = Part::Value(DAY);
            }
        }
    }

    fn resolve_addresses(columns: &mut [Self]) {
        let streets = columns.iter().filter(|it| it.holds("ADR", STREET));
        let mut streets: HashSet<_> = streets.map(|it| (it.number, it.label)).collect();
        // Thunderbird's "Home Address" and "Home Address 2" are the lines of the street.
        let lines = columns.iter_mut().filter(|it| {
            it.property == "ADR"
                && it.part == Part::Formatted
                && !streets.contains(&(it.number, it.label))
                && !word_of(&it.heading).ends_with("formatted")
        });
        for it in Vec::from_iter(lines) {
            it.part = Part::Value(STREET);
            streets.insert((it.number, it.label));
        }
        // In French and Spanish, it names the place in only some columns of an address.
        let mut place = "";
        for it in columns {
            if it.property == "ADR" && it.label.is_empty() && !streets.contains(&(it.number, "")) {
                it.label = place;
            }
            place = if it.property == "ADR" { it.label } else { "" };
        }
    }

    /// Makes two values of two columns with the same meaning, such as "Phone" and "Other Phone".
    pub(super) fn separate_repeated(columns: &mut [Self]) {
        let mut seen = HashSet::new();
        for (position, it) in columns.iter_mut().enumerate() {
            if it.part == Part::Value(0)
                && matches!(it.property, "EMAIL" | "TEL" | "URL")
                && !seen.insert((it.property, it.number, it.label))
            {
                it.number = usize::from(u16::MAX) + position;
            }
        }
    }
}

/// Property, label and part.
type Meaning = (&'static str, &'static str, Part);

/// The letters of a heading, by which it is compared.
fn word_of(heading: &str) -> String {
    String::from_iter(plain(heading).matches(char::is_alphabetic))
}

fn fixed(word: &str) -> Option<Meaning> {
    let mut birth = (YEAR..).zip(BIRTH);
    if let Some((index, _)) = birth.find(|(_, it)| has(it.0, word) || has(it.1, word)) {
        return Some(("BDAY", "", Part::Value(index)));
    }
    match FIXED.iter().find(|it| has(it.3, word)) {
        Some(&(property, index, label, _)) => Some((property, label, Part::Value(index))),
        None if has(DISPLAYED, word) => Some(("EMAIL", "", Part::Formatted)),
        None => has(IGNORED, word).then_some(("", "", Part::Ignored)),
    }
}

fn numbered(word: &str) -> Option<Meaning> {
    NUMBERED.into_iter().find_map(|(start, property)| {
        let part = match word.strip_prefix(start)? {
            "label" | "type" => Part::Label,
            "value" => Part::Value(0),
            rest if property == "ADR" => address_part(rest)?,
            _ => return None,
        };
        Some((property, "", part))
    })
}

/// Columns that may name a place before or after their subject, such as "Business City".
fn placed(word: &str) -> Option<Meaning> {
    let places = PLACES
        .into_iter()
        .flat_map(|(label, fax, words)| words.split(' ').map(move |it| (label, fax, it)));
    places
        .chain([("", "Fax", "")])
        .find_map(|(label, fax, place)| {
            let rest = word
                .strip_prefix(place)
                .or_else(|| word.strip_suffix(place))?;
            let contact = if label == "Other" { "" } else { label };
            Some(match rest {
                _ if has(PHONE, rest) => ("TEL", contact, Part::Value(0)),
                _ if has(FAX, rest) => ("TEL", fax, Part::Value(0)),
                _ if has(EMAIL, rest) => ("EMAIL", contact, Part::Value(0)),
                _ => ("ADR", label, address_part(rest)?),
            })
        })
}

fn address_part(word: &str) -> Option<Part> {
    match has(WHOLE_ADDRESS, word) {
        true => Some(Part::Formatted),
        false => ADDRESS.iter().position(|it| has(it, word)).map(Part::Value),
    }
}
