//! Meetings whose people change: a new address, or a new organiser (RFC 5546 section 3.2.2.4).

use std::collections::{BTreeMap, BTreeSet};

use postino_calendar::{Component, Property};

use crate::incoming::sent_by;
use crate::meeting::{Meeting, is_cancelled};
use crate::message::{is_personal, set_sequence};
use crate::party::{self, status};
use crate::{Addresses, Answer};

/// The organiser's address.
pub fn organizer(calendar: &Component) -> Option<String> {
    calendar
        .items()
        .find_map(|it| party::address(it.property("ORGANIZER")?))
}

/// The addresses that may change an attendee's copy: the organiser's and those of their agents.
pub fn authors(calendar: &Component) -> BTreeSet<String> {
    let all = calendar.items().flat_map(|it| it.all("ORGANIZER"));
    all.flat_map(|it| [party::address(it), sent_by(it)])
        .flatten()
        .collect()
}

/// Replaces addresses, all at once. An attendee who is listed at the new address too keeps that entry.
pub fn readdress(calendar: &mut Component, moved: &BTreeMap<String, String>) {
    let new = |it: &Property| moved.get(&party::address(it)?);
    for item in calendar.items_mut() {
        let staying = item.all("ATTENDEE").filter(|it| new(it).is_none());
        let mut listed: BTreeSet<_> = staying.filter_map(party::address).collect();
        item.properties.retain_mut(|it| {
            if !it.is("ATTENDEE") && !it.is("ORGANIZER") {
                return true;
            }
            if let Some(agent) = sent_by(it).and_then(|it| moved.get(&it)) {
                it.set_parameter("SENT-BY", &format!("mailto:{agent}"));
            }
            let Some(address) = new(it) else {
                return true;
            };
            if it.parameter("CN").map(str::to_lowercase) == party::address(it) {
                it.remove_parameter("CN");
            }
            it.remove_parameter("EMAIL");
            it.value = format!("mailto:{address}");
            it.is("ORGANIZER") || listed.insert(address.clone())
        });
    }
}

/// Gives these attendees the status of an invalid address.
pub fn mark_gone(calendar: &mut Component, gone: &BTreeSet<String>) {
    for attendee in calendar.items_mut().flat_map(|it| it.all_mut("ATTENDEE")) {
        if party::address(attendee).is_some_and(|it| gone.contains(&it)) {
            attendee.set_parameter(status::NAME, status::INVALID_USER);
        }
    }
}

/// Whether an occurrence is still to take place.
pub fn is_upcoming(calendar: &Component, now: i64) -> bool {
    let is_off = calendar.master().is_some_and(is_cancelled) || calendar.items().all(is_cancelled);
    !is_off && !Meeting::new(calendar).is_over(now)
}

/// The organiser's copy as the successor is to store it. The answers stay. Alarms and personal settings are
/// those of `invited`, the successor's copy as an attendee.
pub fn hand_over(
    calendar: &Component,
    leaver: &Addresses,
    (successor, name): (&Addresses, &str),
    invited: Option<&Component>,
) -> Component {
    let (mut meeting, invited) = (Meeting::new(calendar), Meeting::or_empty(invited));
    let mut organizer = Property::new("ORGANIZER", format!("mailto:{}", successor.main()));
    if !name.is_empty() {
        organizer.set_parameter("CN", name);
    }
    let sequence = meeting.top_sequence().saturating_add(1);
    for (key, item) in &mut meeting.items {
        item.components.retain(|it| !it.is("VALARM"));
        item.properties
            .retain(|it| !(is_personal(it) || (it.is("ATTENDEE") && leaver.matches(it))));
        item.set(organizer.clone());
        set_sequence(item, sequence);
        successor.set_partstat(item, Answer::Accepted.partstat());
        if let Some(own) = invited.items.get(key).or(invited.master()) {
            item.components.extend(own.children("VALARM").cloned());
            let personal = own.properties.iter().filter(|it| is_personal(it));
            item.properties.extend(personal.cloned());
        }
    }
    meeting.to_calendar()
}
