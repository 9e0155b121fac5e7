//! An attendee's REPLY, applied to the organiser's copy (RFC 6638 section 4.2).

use postino_calendar::{Component, Property};

use super::{Effect, Receipt, Trust};
use crate::ledger::{RESCHEDULED, via};
use crate::meeting::{Key, Meeting};
use crate::party::{self, status};
use crate::{Addresses, Error, Ledger, MAX_ATTENDEES, Version};

const PARTSTATS: [&str; 7] = [
    "NEEDS-ACTION",
    "ACCEPTED",
    "TENTATIVE",
    "DECLINED",
    "DELEGATED",
    "COMPLETED",
    "IN-PROCESS",
];

/// What a reply does to one component, from the least to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Outdated,
    Repeated,
    Answered,
    Joined,
}

pub(super) fn apply(
    receipt: Receipt<'_>,
    message: &Meeting,
    mut stored: Meeting,
    ledger: &mut Ledger,
) -> Result<Effect, Error> {
    // Outlook's replies name no organiser.
    if !stored
        .organizer()
        .is_some_and(|it| receipt.own.contains(&it))
    {
        return Err(Error::Unauthorized(
            "the calendar has no such meeting that the recipient organises",
        ));
    }
    let author = receipt.author;
    let mut replies: Vec<_> = message.items.iter().map(|(key, it)| (*key, it)).collect();
    if let Some(series) = message.master() {
        let inherits = |key: Key| {
            !message.items.contains_key(&key) && ledger.get(author.main(), key).is_none()
        };
        let rest = stored
            .items
            .iter()
            .filter(|(key, it)| inherits(**key) && author.attendee(it).is_some());
        replies.extend(rest.map(|(key, _)| (*key, series)));
    }
    let is_listed = stored
        .items
        .values()
        .any(|it| author.attendee(it).is_some());
    if !is_listed && receipt.trust == Trust::Author {
        return Err(Error::Unauthorized(
            "the reply is from someone who is not invited",
        ));
    }
    let joined = via(author.main());
    let may_join = match receipt.trust {
        Trust::Author => false,
        Trust::Member => true,
        Trust::User => !is_listed || ledger.get(&joined, None).is_some(),
    };
    let mut most = Step::Outdated;
    for (key, reply) in replies {
        stored.charge(reply)?;
        // A reply does not invite an attendee to further occurrences.
        let item = stored
            .instance(key)?
            .filter(|it| may_join || author.attendee(it).is_some());
        let Some(mut item) = item else {
            continue;
        };
        let step = record(author, key, reply, &mut item, ledger)?;
        if step >= Step::Answered {
            stored.items.insert(key, item);
        }
        most = most.max(step);
    }
    if most == Step::Joined {
        ledger.set(&joined, None, Version::default());
    }
    Ok(match most {
        Step::Outdated => Effect::Outdated,
        Step::Repeated => Effect::Repeated,
        Step::Answered => Effect::Answered(stored.to_calendar()),
        Step::Joined => Effect::Changed(stored.to_calendar()),
    })
}

fn record(
    author: &Addresses,
    key: Key,
    reply: &Component,
    item: &mut Component,
    ledger: &mut Ledger,
) -> Result<Step, Error> {
    let replier = author
        .attendee(reply)
        .ok_or(Error::Unauthorized("the reply is not from its attendee"))?;
    let answer = party::partstat(replier);
    if !PARTSTATS.contains(&answer.as_str()) {
        return Err(Error::Invalid("the reply has an unknown PARTSTAT"));
    }
    let least = ledger
        .inherited(RESCHEDULED, key)
        .map_or(item.sequence(), |it| it.sequence);
    // All replies to the current time count alike, since some clients raise SEQUENCE.
    let version = Version::new(least, Version::of(reply).stamp);
    let is_inherited = key.is_some() && reply.property("RECURRENCE-ID").is_none();
    let known = ledger.get(author.main(), key.filter(|_| !is_inherited));
    if reply.sequence() < least || known.is_some_and(|it| it > version) {
        return Ok(Step::Outdated);
    }
    let before = author.partstat(item);
    if known == Some(version) && before.as_ref() == Some(&answer) {
        return Ok(Step::Repeated);
    }
    if before.is_none() {
        join(item, replier)?;
    }
    for attendee in item.all_mut("ATTENDEE").filter(|it| author.matches(it)) {
        party::set_partstat(attendee, &answer);
        attendee.set_parameter(status::NAME, status::REPLIED);
    }
    if !is_inherited {
        ledger.set(author.main(), key, version);
    }
    Ok(if before.is_some() {
        Step::Answered
    } else {
        Step::Joined
    })
}

fn join(item: &mut Component, replier: &Property) -> Result<(), Error> {
    if item.all("ATTENDEE").count() >= MAX_ATTENDEES {
        return Err(Error::TooManyAttendees);
    }
    let mut attendee = replier.clone();
    attendee
        .parameters
        .retain(|it| ["CN", "CUTYPE", "EMAIL"].contains(&it.name.as_str()));
    item.push(attendee);
    Ok(())
}
