//! The organiser and the attendees of a meeting.

use std::collections::HashSet;

use postino_calendar::Property;

use crate::party::{Party, RECEIVER, RECIPIENT};
use crate::source::{Source, View};
use crate::{Directory, keys};

// Recipient flags (MS-OXOCAL section 2.2.4.10.1).
const IS_ORGANIZER: i64 = 0x2;
const IS_REMOVED: i64 = 0x20;

fn property(name: &str, party: &Party, directory: &Directory) -> Property {
    let property = Property::new(name, format!("mailto:{}", party.address(directory)));
    match &party.name {
        Some(name) => property.with("CN", &format!("{name:.255}")),
        None => property,
    }
}

/// `None` for an appointment without a known organiser.
pub(super) fn organizer(source: &Source<'_>) -> Option<Property> {
    let directory = &source.context.directory;
    let row = source
        .recipients()
        .find(|it| it.has_bit(keys::RECIPIENT_FLAGS, IS_ORGANIZER));
    let listed = row.and_then(|row| Party::read(&row, RECIPIENT));
    let is_own = !source.has_bit(keys::MEETING_STATE, 0x2);
    let owner = directory.owner().filter(|_| is_own);
    let owner = owner.map(|it| Party::new(None, Some(it.to_owned())));
    let known: Vec<_> = [listed, Party::author(source), owner]
        .into_iter()
        .flatten()
        .collect();
    let resolved = known.iter().find(|it| it.resolved(directory).is_some());
    Some(property(
        "ORGANIZER",
        resolved.or(known.first())?,
        directory,
    ))
}

pub(super) fn attendees(source: &Source<'_>, organizer: Option<&Property>) -> Vec<Property> {
    let directory = &source.context.directory;
    let receiver = Party::read(source, RECEIVER).map(|it| it.address(directory));
    let is_owner = |address: &str| {
        let mut own = receiver.as_deref().into_iter().chain(directory.owner());
        own.any(|it| it.eq_ignore_ascii_case(address))
    };
    let mut seen: HashSet<_> = organizer.iter().map(|it| it.value.to_lowercase()).collect();
    let attendee = |row: View<'_>| {
        let party = Party::read(&row, RECIPIENT)?;
        let attendee = property("ATTENDEE", &party, directory);
        if row.has_bit(keys::RECIPIENT_FLAGS, IS_ORGANIZER | IS_REMOVED)
            || !seen.insert(attendee.value.to_lowercase())
        {
            return None;
        }
        let own = source
            .integer(keys::OWN_ANSWER)
            .filter(|_| is_owner(&party.address(directory)));
        let answer = own
            .and_then(answer)
            .or_else(|| answer(row.integer(keys::ANSWER)?));
        let kind = row.integer(keys::RECIPIENT_TYPE).unwrap_or(1) & 0xf;
        let attendee = match (row.integer(keys::DISPLAY_TYPE).map(|it| it & 0xff), kind) {
            (Some(7), _) => attendee.with("CUTYPE", "ROOM"),
            (Some(8), _) | (_, 3) => attendee.with("CUTYPE", "RESOURCE"),
            _ => attendee,
        };
        let role = match kind {
            2 => "OPT-PARTICIPANT",
            3 => "NON-PARTICIPANT",
            _ => "REQ-PARTICIPANT",
        };
        Some(
            attendee
                .with("ROLE", role)
                .with("PARTSTAT", answer.unwrap_or("NEEDS-ACTION")),
        )
    };
    source.recipients().filter_map(attendee).collect()
}

/// A user who was invited through a group is not among the recipients, but may have answered.
pub(super) fn unlisted_receiver(source: &Source<'_>, listed: &[Property]) -> Option<Property> {
    let directory = &source.context.directory;
    let answer = answer(source.integer(keys::OWN_ANSWER)?)?;
    let receiver = Party::read(source, RECEIVER).filter(|it| it.resolved(directory).is_some())?;
    let own = property("ATTENDEE", &receiver, directory);
    let is_listed = listed
        .iter()
        .any(|it| it.value.eq_ignore_ascii_case(&own.value));
    let is_received = source.has_bit(keys::MEETING_STATE, 0x2);
    (is_received && !is_listed).then(|| own.with("PARTSTAT", answer))
}

/// A response goes from an attendee to the organiser.
pub(super) fn of_response(source: &Source<'_>, answer: &str) -> Vec<Property> {
    let directory = &source.context.directory;
    let recipient = source
        .recipients()
        .find_map(|row| Party::read(&row, RECIPIENT));
    let organizer = recipient.map(|it| property("ORGANIZER", &it, directory));
    let attendee = Party::author(source).map(|it| property("ATTENDEE", &it, directory));
    organizer
        .into_iter()
        .chain(attendee.map(|it| it.with("PARTSTAT", answer)))
        .collect()
}

fn answer(status: i64) -> Option<&'static str> {
    match status {
        2 => Some("TENTATIVE"),
        3 => Some("ACCEPTED"),
        4 => Some("DECLINED"),
        _ => None,
    }
}
