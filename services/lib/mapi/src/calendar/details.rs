//! What events and tasks have in common.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use postino_calendar::{Component, Property, add_time_zones, escape, format_utc};

use crate::attachment::{File, label};
use crate::body::Body;
use crate::source::{Source, View};
use crate::{Document, extras, keys};

/// The store's limit of 2 MiB, less a margin for zones and later answers.
const MAX_SIZE: usize = (2 << 20) - (64 << 10);
const MAX_DESCRIPTION: usize = 256 << 10;

/// The item's text, and the fields that have no other place.
pub(crate) fn description(
    view: &View<'_>,
    body: &Body,
    omissions: &mut Vec<String>,
) -> Option<String> {
    let extras = Some(extras::lines(view).join("\n")).filter(|it| !it.is_empty());
    let mut text = body
        .plain()
        .into_iter()
        .chain(extras)
        .reduce(|a, b| format!("{a}\n\n{b}"))?;
    if text.len() > MAX_DESCRIPTION {
        text.truncate(text.floor_char_boundary(MAX_DESCRIPTION));
        omissions.push("the end of the text: it is over 256 KiB".to_owned());
    }
    Some(text)
}

/// Replaces or removes a text.
pub(super) fn set_text(item: &mut Component, name: &str, text: Option<String>) {
    match text {
        Some(text) => item.set(Property::from_text(name, &text)),
        None => item.remove(name),
    }
}

/// A VEVENT or VTODO without its times.
pub(super) fn item(
    name: &str,
    uid: &str,
    view: &View<'_>,
    body: &Body,
    omissions: &mut Vec<String>,
) -> Component {
    let mut item = Component::new(name);
    item.push(Property::from_text("UID", uid));
    // A later update must be newer, so the organiser's time comes before the local one.
    let stamp = view.stamp([keys::ORGANIZER_CHANGED, keys::MODIFIED, keys::CREATED]);
    item.push(Property::new("DTSTAMP", format_utc(stamp.unwrap_or(0))));
    set_text(
        &mut item,
        "CREATED",
        view.stamp([keys::CREATED]).map(format_utc),
    );
    set_text(
        &mut item,
        "LAST-MODIFIED",
        view.stamp([keys::MODIFIED]).map(format_utc),
    );
    set_text(&mut item, "SUMMARY", view.subject());
    set_text(&mut item, "DESCRIPTION", description(view, body, omissions));
    let categories: Vec<_> = view.categories().iter().map(|it| escape(it)).collect();
    if !categories.is_empty() {
        item.push(Property::new("CATEGORIES", categories.join(",")));
    }
    match view.integer(keys::SENSITIVITY) {
        Some(3) => item.push(Property::new("CLASS", "CONFIDENTIAL")),
        level if matches!(level, Some(1 | 2)) || view.is_set(keys::IS_PRIVATE) => {
            item.push(Property::new("CLASS", "PRIVATE"));
        }
        _ => {}
    }
    match view.integer(keys::IMPORTANCE) {
        Some(0) => item.push(Property::new("PRIORITY", "9")),
        Some(2) => item.push(Property::new("PRIORITY", "1")),
        _ => {}
    }
    item
}

pub(super) fn alarm(trigger: Property) -> Component {
    let mut alarm = Component::new("VALARM");
    alarm.push(Property::new("ACTION", "DISPLAY"));
    alarm.push(Property::new("DESCRIPTION", "Reminder"));
    alarm.push(trigger);
    alarm
}

/// The attachments, except changed occurrences.
pub(super) fn files<'a>(
    source: &Source<'a>,
    body: Body,
    omissions: &mut Vec<String>,
) -> Vec<File<'a>> {
    let attachments = source.item.attachments.iter();
    let illustrated = body.rich.filter(|_| body.has_pictures);
    attachments
        .filter(|it| !super::is_exception(source, it))
        .filter_map(|it| File::read(source, it, omissions))
        .chain(illustrated.map(File::rtf_body))
        .collect()
}

/// A component, and the files to attach to it.
pub(super) type Entry<'a> = (Component, Vec<File<'a>>);

/// Adds the entries to a calendar, with the files that fit.
pub(super) fn document(
    mut calendar: Component,
    entries: Vec<Entry<'_>>,
    omissions: &mut Vec<String>,
) -> Document {
    let size: usize = entries.iter().map(|it| it.0.to_string().len()).sum();
    let mut free = MAX_SIZE.saturating_sub(size);
    for (mut item, files) in entries {
        for file in files {
            // Base64, folding and the parameters.
            let Some(left) = free.checked_sub(file.data.len() / 5 * 7 + 2048) else {
                let label = label(file.name.as_deref());
                omissions.push(format!("{label}: a calendar object holds at most 2 MiB"));
                continue;
            };
            free = left;
            let name = format!("{:.200}", file.name.as_deref().unwrap_or("attachment"));
            let attach = Property::new("ATTACH", STANDARD.encode(&file.data))
                .with("FMTTYPE", &file.media_type)
                .with("ENCODING", "BASE64")
                .with("VALUE", "BINARY");
            item.push(attach.with("FILENAME", &name).with("X-FILENAME", &name));
        }
        calendar.components.push(item);
    }
    add_time_zones(&mut calendar);
    let uid = calendar.items().find_map(|it| it.text("UID"));
    Document {
        uid: uid.unwrap_or_default(),
        text: calendar.to_string(),
    }
}
