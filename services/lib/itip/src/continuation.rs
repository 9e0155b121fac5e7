//! "This and following events": a new series continues another, and takes over its answers and reminders.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use postino_calendar::{Component, Property, edit, is_range, times_only};

use crate::compare::Side;
use crate::meeting::{Key, Meeting, is_cancelled};
use crate::message::is_personal;
use crate::organizer::is_guest;
use crate::party::{self, NEEDS_ACTION};
use crate::{Addresses, Error, Incoming, Ledger, Method};

/// The UID of the series that a component continues. Only the first invitation has it.
pub(crate) const LINK: &str = "X-POSTINO-CONTINUES";

/// The bytes of the dates and answers that a ledger keeps.
const MAX_RECORD: usize = 256 << 10;

/// Removes a link that a client has written. Returns whether there was one.
pub fn unlink(calendar: &mut Component) -> bool {
    let is_linked = calendar.items().any(|it| it.property(LINK).is_some());
    calendar.items_mut().for_each(|it| it.remove(LINK));
    is_linked
}

/// Keeps an attendee's dates and answers if a message may end their series. The copy loses these dates, and
/// the organiser's word on the answers is no proof.
pub(crate) fn record(
    own: &Addresses,
    method: Method,
    (stored, message): (&Meeting, &Meeting),
    ledger: &mut Ledger,
) {
    let ends = match (stored.master(), message.master()) {
        (Some(old), Some(new)) if method == Method::Request => {
            let (old, new) = (Side(stored, old), Side(message, new));
            old.recurs_unlike(new) && !old.is_moved_in(new)
        }
        (None, _) => method == Method::Cancel,
        _ => false,
    };
    if !ends {
        return;
    }
    let mut record = times_only(&stored.to_calendar());
    for (copy, item) in record.items_mut().zip(stored.items.values()) {
        let mut attendee = Property::new("ATTENDEE", "");
        attendee.set_parameter(
            "PARTSTAT",
            own.partstat(item).as_deref().unwrap_or(NEEDS_ACTION),
        );
        copy.push(attendee);
    }
    let text = record.to_string();
    ledger.set_ended(Some(text.as_str()).filter(|it| it.len() <= MAX_RECORD));
}

/// The organiser's `tail` with the answers that `series` has for its unmoved occurrences. `None` if it is
/// not their meeting.
pub fn link(
    own: &Addresses,
    series: &Component,
    tail: &Component,
) -> Result<Option<Component>, Error> {
    let mut tail = Meeting::new(tail);
    let uid = series.items().next().and_then(|it| it.text("UID"));
    let start = tail.master().and_then(|it| it.time("DTSTART"));
    let organizes = tail.organizer().is_some_and(|it| own.contains(&it));
    let (true, Some(uid), Some(start)) = (organizes, uid, start) else {
        return Ok(None);
    };
    let unchanged = match postino_calendar::instance(series, &start)? {
        Some(_) => Meeting::new(&edit::split_off(&mut series.clone(), &start, &uid)?),
        None => Meeting::or_empty(None),
    };
    for (key, mut item) in std::mem::take(&mut tail.items) {
        let prior = unchanged.instance(key)?;
        let prior = prior.filter(|it| !Side(&unchanged, it).is_rescheduled_in(Side(&tail, &item)));
        let answers: HashMap<_, _> = prior
            .iter()
            .flat_map(|it| it.all("ATTENDEE"))
            .filter_map(|it| Some((party::address(it)?, party::partstat(it))))
            .collect();
        for attendee in item.all_mut("ATTENDEE").filter(|it| is_guest(own, it)) {
            let answer = party::address(attendee).and_then(|it| answers.get(&it));
            party::set_partstat(attendee, answer.map_or(NEEDS_ACTION, String::as_str));
        }
        item.set(Property::from_text(LINK, &uid));
        tail.items.insert(key, item);
    }
    Ok(Some(tail.to_calendar()))
}

/// The UID of the series that an invitation continues.
pub fn predecessor(message: &Incoming) -> Option<String> {
    let uid = message.calendar().items().find_map(|it| it.text(LINK));
    uid.filter(|it| message.method() == Method::Request && it != message.uid())
}

/// An attendee's new `copy`, with the reminders and settings of their `earlier` one, and the answers that its
/// `ledger` has for the same times. The ledger gives them only once. The organiser must be a hosted one.
pub fn inherit(
    own: &Addresses,
    message: &Incoming,
    (earlier, ledger): (&Component, &mut Ledger),
    copy: &Component,
) -> Component {
    let (sent, earlier) = (Meeting::new(message.calendar()), Meeting::new(earlier));
    let record = ledger
        .ended()
        .and_then(|it| Component::parse(it.as_bytes()).ok());
    ledger.set_ended(None);
    let mut copy = Meeting::new(copy);
    let answers = recorded(&Meeting::or_empty(record.as_ref()), &mut copy).unwrap_or_default();
    for (key, item) in &mut copy.items {
        item.remove(LINK);
        let shown = sent.items.get(key).or(sent.master());
        let is_asked = shown
            .and_then(|it| own.partstat(it))
            .is_none_or(|it| it == NEEDS_ACTION);
        let answer = answers.get(key).filter(|_| !is_asked);
        if let Some(answer) = answer {
            own.set_partstat(item, answer);
        }
        let Some(prior) = earlier.items.get(key).or(earlier.master()) else {
            continue;
        };
        item.components.retain(|it| !it.is("VALARM"));
        item.components.extend(prior.children("VALARM").cloned());
        let personal = prior.properties.iter().filter(|it| is_personal(it));
        item.properties.extend(personal.cloned());
        let transparency = prior.property("TRANSP").filter(|_| answer.is_some());
        let class = prior.property("CLASS");
        let class = class.filter(|_| !prior.has_value("CLASS", "PUBLIC"));
        for setting in transparency.into_iter().chain(class) {
            item.set(setting.clone());
        }
    }
    copy.to_calendar()
}

/// The answers in `record` for the unmoved components of `copy`. A date whose answer is not that of the
/// series gets a component.
fn recorded(record: &Meeting, copy: &mut Meeting) -> Result<BTreeMap<Key, String>, Error> {
    let of_series = series_answer(record, copy)?;
    let first = copy.master().and_then(|it| Side(copy, it).span().0);
    // A range speaks for dates that have no component.
    let ranges = |meeting: &Meeting| {
        let all = meeting
            .items
            .iter()
            .filter(|(key, it)| **key >= first && is_range(it));
        Vec::from_iter(all.map(|(key, it)| (*key, Side(meeting, it).span())))
    };
    let own_ranges = ranges(copy);
    let mut answers = BTreeMap::new();
    if own_ranges != ranges(record) || (of_series.is_none() && !own_ranges.is_empty()) {
        return Ok(answers);
    }
    let mut keys: BTreeSet<Key> = copy.items.keys().copied().collect();
    if of_series.is_some() {
        let exceptions = record.items.keys().copied().chain(record.excluded());
        keys.extend(exceptions.filter(|it| *it >= first));
    }
    for key in keys.into_iter().filter(Option::is_some) {
        let Some(item) = copy.instance(key)? else {
            continue;
        };
        let prior = record.instance(key)?;
        let prior = prior.filter(|it| !Side(record, it).is_rescheduled_in(Side(copy, &item)));
        let answer = prior.as_ref().and_then(answer_in);
        if answer != of_series || copy.items.contains_key(&key) {
            copy.items.insert(key, item);
            answers.extend(answer.map(|it| (key, it)));
        }
    }
    answers.extend(of_series.map(|it| (None, it)));
    Ok(answers)
}

/// The answer to the recorded series, if its rule has all the times of the new one.
fn series_answer(record: &Meeting, copy: &Meeting) -> Result<Option<String>, Error> {
    let (Some(old), Some(new)) = (record.master(), copy.master()) else {
        return Ok(None);
    };
    let mut bare = old.clone();
    bare.remove("EXDATE");
    let mut series = record.wrap([&bare]);
    let Some(start) = new.time("DTSTART").filter(|_| !is_cancelled(old)) else {
        return Ok(None);
    };
    if postino_calendar::instance(&series, &start)?.is_none() {
        return Ok(None);
    }
    let rest = Meeting::new(&edit::split_off(&mut series, &start, "rest")?);
    let covers = |it: &&Component| !Side(&rest, it).is_moved_in(Side(copy, new));
    Ok(rest.master().filter(covers).and_then(answer_in))
}

fn answer_in(item: &Component) -> Option<String> {
    let answer = item.property("ATTENDEE").map(party::partstat);
    answer.filter(|it| it != NEEDS_ACTION)
}
