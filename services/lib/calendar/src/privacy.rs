//! What a delegate sees of a private object.

use crate::Component;

const VISIBLE: [&str; 14] = [
    "UID",
    "DTSTAMP",
    "SEQUENCE",
    "CLASS",
    "STATUS",
    "TRANSP",
    "DTSTART",
    "DTEND",
    "DUE",
    "DURATION",
    "RRULE",
    "RDATE",
    "EXDATE",
    "RECURRENCE-ID",
];

/// Whether any item has a `CLASS` other than `PUBLIC`. Unknown classes are private (RFC 5545 section
/// 3.8.1.3).
pub fn is_private(calendar: &Component) -> bool {
    let mut classes = calendar
        .items()
        .flat_map(|item| item.all("CLASS"))
        .map(|class| class.value.trim());
    classes.any(|class| !class.is_empty() && !class.eq_ignore_ascii_case("PUBLIC"))
}

/// A copy with only the identity, status, times and recurrence of each item.
pub fn times_only(calendar: &Component) -> Component {
    let mut view = Component::calendar();
    view.components
        .extend(calendar.children("VTIMEZONE").cloned());
    for item in calendar.items() {
        let mut copy = Component::new(&item.name);
        for property in item
            .properties
            .iter()
            .filter(|found| VISIBLE.contains(&found.name.as_str()))
        {
            let mut property = property.clone();
            property
                .parameters
                .retain(|found| matches!(found.name.as_str(), "VALUE" | "TZID" | "RANGE"));
            copy.push(property);
        }
        view.components.push(copy);
    }
    view
}
