//! A change by an attendee (RFC 6638 section 3.2.2).

use std::collections::{BTreeMap, BTreeSet};

use postino_calendar::Component;

use crate::compare::Side;
use crate::ledger::REMOVED;
use crate::meeting::{Key, Meeting, is_cancelled};
use crate::message::Draft;
use crate::party::{self, DECLINED, NEEDS_ACTION, status};
use crate::{Addresses, Error, Ledger, Message, Method, Replier, Version, Write};

/// What a REPLY repeats. Outlook and Gmail show the title and time from it.
const REPLIED: [&str; 12] = [
    "UID",
    "RECURRENCE-ID",
    "SEQUENCE",
    "ORGANIZER",
    "DTSTART",
    "DTEND",
    "DURATION",
    "DUE",
    "SUMMARY",
    "LOCATION",
    "PERCENT-COMPLETE",
    "COMPLETED",
];

/// Completes `new`, which is empty for a deletion, and returns the replies.
pub(crate) fn write(
    write: Write<'_>,
    replier: Replier,
    old: &Meeting,
    new: &mut Meeting,
    ledger: &mut Ledger,
) -> Result<Vec<Message>, Error> {
    let mut forced = false;
    for organizer in new
        .items
        .values_mut()
        .flat_map(|it| it.all_mut("ORGANIZER"))
    {
        forced |= party::take_force(organizer, "REPLY");
    }
    let current = if new.organizer().is_some() {
        &*new
    } else {
        old
    };
    if current.organizer().is_none() || !server_replies(current, replier) {
        return Ok(Vec::new());
    }
    if !old.items.is_empty() && !new.items.is_empty() && server_replies(new, Replier::Named) {
        check(old, new)?;
    }
    if !forced && current.is_over(write.now) {
        return Ok(Vec::new());
    }
    let mut answered = changed_answers(write.own, old, new)?;
    if old.master().is_some() {
        for key in &new.excluded() - &old.excluded() {
            ledger.set(REMOVED, key, Version::default());
        }
    }
    // An answer for the series alone would also stand for its changed occurrences.
    if forced || answered.contains_key(&None) {
        answered.extend(new.items.clone());
    }
    let messages = reply(
        write.own,
        current,
        answered.values(),
        ledger.next_stamp(write.now),
    )?;
    if !messages.is_empty() {
        record_status(new);
    }
    Ok(messages)
}

pub(crate) fn server_replies(meeting: &Meeting, replier: Replier) -> bool {
    let items = meeting.items.values();
    items.filter_map(|it| it.property("ORGANIZER")).all(|it| {
        party::is_served(it)
            || (replier == Replier::Server && it.has_parameter("SCHEDULE-AGENT", "CLIENT"))
    })
}

/// Refuses a change of time or organiser. A higher SEQUENCE means that the client applies an update
/// from mail.
fn check(old: &Meeting, new: &Meeting) -> Result<(), Error> {
    if old.organizer() != new.organizer() {
        return Err(Error::AttendeeChange);
    }
    for (key, item) in &new.items {
        if let Some(prior) = old.instance(*key)?
            && item.sequence() <= prior.sequence()
            && Side(old, &prior).is_moved_in(Side(new, item))
        {
            return Err(Error::AttendeeChange);
        }
    }
    Ok(())
}

/// The occurrences with another answer than before. A removed one is declined.
fn changed_answers(
    own: &Addresses,
    old: &Meeting,
    new: &Meeting,
) -> Result<BTreeMap<Key, Component>, Error> {
    let mut keys: BTreeSet<Key> = old.items.keys().chain(new.items.keys()).copied().collect();
    if old.master().is_some() && new.master().is_some() {
        keys.extend(&old.excluded() ^ &new.excluded());
    }
    let mut changed = BTreeMap::new();
    for key in keys {
        let prior = old.instance(key)?;
        let before = prior.as_ref().and_then(|it| own.partstat(it));
        let (item, moved) = match (prior, new.instance(key)?) {
            (prior, Some(item)) => {
                let moved = prior.is_some_and(|it| Side(old, &it).is_moved_in(Side(new, &item)));
                (item, moved)
            }
            (Some(mut removed), None) => {
                own.set_partstat(&mut removed, DECLINED);
                (removed, false)
            }
            (None, None) => continue,
        };
        let before = before.as_deref().filter(|_| !moved).unwrap_or(NEEDS_ACTION);
        if own.partstat(&item).is_some_and(|it| it != before) {
            changed.insert(key, item);
        }
    }
    Ok(changed)
}

/// The REPLY with the person's answers in these components (RFC 5546 section 3.2.3).
pub(crate) fn reply<'a>(
    own: &Addresses,
    meeting: &Meeting,
    items: impl Iterator<Item = &'a Component>,
    stamp: i64,
) -> Result<Vec<Message>, Error> {
    let answer = |item: &Component| {
        let mut attendee = own.attendee(item)?.clone();
        attendee.remove_parameter("RSVP");
        let mut answer = Component::new(&item.name);
        let repeated = item
            .properties
            .iter()
            .filter(|it| REPLIED.contains(&it.name.as_str()));
        answer
            .properties
            .extend(repeated.cloned().chain([attendee]));
        Some(answer)
    };
    let answers: Vec<_> = items
        .filter(|it| !is_cancelled(it))
        .filter_map(answer)
        .collect();
    let sender = answers
        .first()
        .and_then(|it| party::address(it.property("ATTENDEE")?));
    let (Some(sender), Some(organizer)) = (sender, meeting.organizer()) else {
        return Ok(Vec::new());
    };
    let draft = Draft {
        sender: &sender,
        recipients: &[organizer],
        stamp,
        is_update: false,
    };
    draft.messages(Method::Reply, meeting, &answers)
}

/// Notes that the server has replied. It then also sends the later answers, from any client.
pub(crate) fn record_status(meeting: &mut Meeting) {
    for organizer in meeting
        .items
        .values_mut()
        .flat_map(|it| it.all_mut("ORGANIZER"))
    {
        organizer.set_parameter(status::NAME, status::SENT);
        if !party::is_served(organizer) {
            organizer.remove_parameter("SCHEDULE-AGENT");
        }
    }
}
