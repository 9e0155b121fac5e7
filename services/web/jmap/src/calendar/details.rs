//! Everything that web mail shows of one event.

use std::collections::HashMap;

use postino_calendar::{Component, Property, Series, Time, Zone, edit, is_private};
use postino_jmap::MethodError;
use serde_json::{Value, json};

use super::values::{self, bad_data, merged};

/// Characters of a title or location in a list.
const MAX_CAPTION: usize = 300;
const MAX_ATTACHMENTS: usize = 50;
/// Bytes of an attachment's URL.
const MAX_URL: usize = 4_000;
/// The parameters in which RFC 8607, Outlook, Apple and Thunderbird name a file.
const FILE_NAMES: [&str; 4] = ["FILENAME", "X-FILENAME", "X-APPLE-FILENAME", "X-LABEL"];
const MEETING_LINKS: [&str; 4] = [
    "CONFERENCE",
    "X-MICROSOFT-SKYPETEAMSMEETINGURL",
    "X-GOOGLE-CONFERENCE",
    "X-MICROSOFT-ONLINEMEETINGEXTERNALLINK",
];

/// The state of the last message to each address.
pub(super) type Deliveries = HashMap<String, Value>;

/// The details of an item of the calendar for a user in this zone.
pub(super) fn describe(
    calendar: &Component,
    item: &Component,
    zone: &Zone,
    deliveries: &Deliveries,
) -> Result<Value, MethodError> {
    let series = Series::new(calendar, zone).map_err(bad_data)?;
    let start = item.time("DTSTART").or(item.time("RECURRENCE-ID"));
    let (Some(span), Some(start)) = (series.span(item), start) else {
        return Err(MethodError::invalid("The event has no start."));
    };
    let own_zone = Some(series.zones().zone(&start)).filter(|it| it.name().is_some());
    let own_zone = own_zone.as_ref().unwrap_or(zone);
    let format = if start.is_date() {
        values::days
    } else {
        values::period
    };
    let text = |name| item.text(name).unwrap_or_default();
    let mut links = MEETING_LINKS
        .iter()
        .flat_map(|name| item.all(name))
        .map(Property::text);
    let id = item.time("RECURRENCE-ID");
    let is_exception = id.is_some() && calendar.items().any(|it| it.time("RECURRENCE-ID") == id);
    let details = json!({
        "title": text("SUMMARY"),
        "location": text("LOCATION"),
        "description": text("DESCRIPTION"),
        "isAllDay": start.is_date(),
        "timeZone": own_zone.name().filter(|_| matches!(start, Time::Utc(_) | Time::Zoned(..))),
        "shown": format(zone, span),
        "rule": edit::rule(calendar),
        "isPrivate": is_private(calendar),
        "isFree": item.has_value("TRANSP", "TRANSPARENT"),
        "isCancelled": item.has_value("STATUS", "CANCELLED"),
        "isException": is_exception,
        "reminders": edit::reminders(item),
        "organizer": item.property("ORGANIZER").map(person),
        "attendees": Value::from_iter(guests(item).map(|it| attendee(it, deliveries))),
        "attachments": Value::from_iter(item.all("ATTACH").take(MAX_ATTACHMENTS).map(attachment)),
        "meetingUrl": links.find(|it| it.starts_with("https://")),
    });
    Ok(merged(details, format(own_zone, span)))
}

pub(super) fn caption(item: &Component, name: &str) -> String {
    item.text(name)
        .unwrap_or_default()
        .chars()
        .take(MAX_CAPTION)
        .collect()
}

/// The attendees who have a mail address, without the organiser.
pub(super) fn guests(item: &Component) -> impl Iterator<Item = &Property> {
    let organizer = item.property("ORGANIZER").and_then(Property::address);
    item.all("ATTENDEE")
        .filter(move |it| it.address().is_some_and(|it| Some(it) != organizer))
}

pub(super) fn participation(attendee: &Property) -> &'static str {
    let mut known = ["accepted", "tentative", "declined", "delegated"].into_iter();
    known
        .find(|it| attendee.has_parameter("PARTSTAT", it))
        .unwrap_or("needs-action")
}

pub(super) fn is_room(attendee: &Property) -> bool {
    attendee.has_parameter("CUTYPE", "ROOM") || attendee.has_parameter("CUTYPE", "RESOURCE")
}

/// The URL may have any scheme. An embedded file has none.
fn attachment(file: &Property) -> Value {
    let name = FILE_NAMES.iter().find_map(|it| file.parameter(it));
    let name: String = name.unwrap_or_default().chars().take(MAX_CAPTION).collect();
    let has_url = file.parameter("ENCODING").is_none() && file.value.len() <= MAX_URL;
    json!({"name": name, "url": has_url.then(|| file.text())})
}

pub(super) fn person(party: &Property) -> Value {
    json!({"email": party.address().unwrap_or_default(), "name": party.parameter("CN").unwrap_or_default()})
}

fn attendee(attendee: &Property, deliveries: &Deliveries) -> Value {
    let more = json!({
        "isOptional": attendee.has_parameter("ROLE", "OPT-PARTICIPANT"),
        "isRoom": is_room(attendee),
        "participation": participation(attendee),
        "delivery": attendee.address().and_then(|it| deliveries.get(&it)),
    });
    merged(person(attendee), more)
}
