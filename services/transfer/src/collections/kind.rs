//! What differs between calendars and address books, and the names and colours of new ones.

use postino_proto::store::v1::CollectionKind;
use serde::Serialize;

use crate::output;

/// These names mean something else in a DAV URL.
const RESERVED: [&str; 3] = ["inbox", "outbox", "directory"];
/// Characters of a name that is made here. With a suffix, they fit a file name.
const NAME_LENGTH: usize = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Calendar,
    AddressBook,
}

impl Kind {
    pub(crate) const ALL: [Self; 2] = [Self::Calendar, Self::AddressBook];

    pub(crate) fn stored(self) -> CollectionKind {
        match self {
            Self::Calendar => CollectionKind::Calendar,
            Self::AddressBook => CollectionKind::AddressBook,
        }
    }

    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Calendar => "calendar",
            Self::AddressBook => "address book",
        }
    }

    pub(super) fn counted(self, count: u64) -> String {
        match self {
            Self::Calendar => output::counted(count, "event", "events"),
            Self::AddressBook => output::counted(count, "contact", "contacts"),
        }
    }

    /// The usual one comes first.
    pub(super) fn extensions(self) -> &'static [&'static str] {
        match self {
            Self::Calendar => &["ics", "ical"],
            Self::AddressBook => &["vcf", "vcard", "csv"],
        }
    }
}

/// A name that is safe in a URL and as a file name, and is not taken.
pub(crate) fn free_name(text: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let text = text.to_lowercase();
    let words = text
        .split(|it: char| !it.is_alphanumeric())
        .filter(|it| !it.is_empty());
    let start = match Vec::from_iter(words).join("-") {
        name if name.is_empty() => "unnamed".to_owned(),
        name => format!("{name:.NAME_LENGTH$}"),
    };
    let (mut name, mut number) = (start.clone(), 1);
    while RESERVED.contains(&name.as_str()) || is_taken(&name) {
        number += 1;
        name = format!("{start}-{number}");
    }
    name
}

/// A colour in a form that the store keeps.
pub(crate) fn color(text: &str) -> Result<String, &'static str> {
    let digits = text.trim().trim_start_matches('#');
    match matches!(digits.len(), 6 | 8) && digits.bytes().all(|it| it.is_ascii_hexdigit()) {
        true => Ok(format!("#{digits}")),
        false => Err("write it as #RRGGBB"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_safe_and_free() {
        let names =
            ["../Équipe / 2", "..", "Inbox", "Work"].map(|it| free_name(it, |name| name == "work"));
        assert_eq!(names, ["équipe-2", "unnamed", "inbox-2", "work-2"]);
    }
}
