//! Fields that iCalendar and vCard have no property for. They follow the item's text, where every client
//! shows them.

use postino_calendar::format_utc;

use crate::keys::{self, COMMON, PUBLIC_STRINGS, TASK};
use crate::source::{View, one_line};
use crate::{Key, Value};

const FIELDS: [(&str, Key); 14] = [
    ("Account", Key::Tag(0x3a00)),
    ("Government ID", Key::Tag(0x3a07)),
    ("Language", Key::Tag(0x3a0c)),
    ("Organisational ID", Key::Tag(0x3a10)),
    ("Hobbies", Key::Tag(0x3a43)),
    ("Referred by", Key::Tag(0x3a47)),
    ("Computer name", Key::Tag(0x3a49)),
    ("Customer ID", Key::Tag(0x3a4a)),
    ("FTP site", Key::Tag(0x3a4c)),
    ("Mileage", Key::Id(COMMON, 0x8534)),
    ("Billing information", Key::Id(COMMON, 0x8535)),
    ("Companies", Key::Id(COMMON, 0x8539)),
    ("Actual work in minutes", Key::Id(TASK, 0x8110)),
    ("Total work in minutes", Key::Id(TASK, 0x8111)),
];
/// Bounds the search for names in the definitions.
const MAX_CUSTOM: usize = 1000;
const MAX_DEFINITIONS: usize = 256 << 10;

/// One line `name: value` for each.
pub(crate) fn lines(view: &View<'_>) -> Vec<String> {
    // ATTENDEE would make the task a subject of scheduling (MS-OXOTASK section 2.2.2.2.29).
    let assignment = match view.integer(keys::TASK_OWNERSHIP) {
        Some(1) => Some(("Assigned to", keys::TASK_OWNER)),
        Some(2) => Some(("Assigned by", keys::TASK_ASSIGNER)),
        _ => None,
    };
    let known = assignment.into_iter().chain(FIELDS);
    let known = known.filter_map(|(name, key)| line(view, name, key));
    known.chain(custom(view)).collect()
}

/// The fields that the user has defined. Add-ins keep their data in the same set, but define no fields.
pub(crate) fn custom(view: &View<'_>) -> Vec<String> {
    let Some(definitions) = view.binary(keys::FIELD_DEFINITIONS) else {
        return Vec::new();
    };
    // A name is in UTF-16, at any offset.
    let definitions = &definitions[..definitions.len().min(MAX_DEFINITIONS)];
    let texts = [0_usize, 1].map(|skipped| {
        let units = definitions.get(skipped..).unwrap_or_default().as_chunks().0;
        String::from_utf16_lossy(&Vec::from_iter(
            units.iter().map(|it| u16::from_le_bytes(*it)),
        ))
    });
    let named = view.properties.keys().filter_map(|key| match key {
        Key::Name(PUBLIC_STRINGS, name) if name != "Keywords" => Some((name, key)),
        _ => None,
    });
    named
        .take(MAX_CUSTOM)
        .filter(|(name, _)| texts.iter().any(|it| it.contains(name.as_str())))
        .filter_map(|(name, key)| line(view, &one_line(name), key.clone()))
        .collect()
}

/// `None` for an empty value or zero, which Outlook writes for "not set".
fn line(view: &View<'_>, name: &str, key: Key) -> Option<String> {
    let value = match view.properties.get(&key)? {
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Time(_) => format_utc(view.time(key)?),
        _ => view.lines(key).join(", "),
    };
    (!matches!(value.as_str(), "" | "0")).then(|| format!("{name}: {value}"))
}
