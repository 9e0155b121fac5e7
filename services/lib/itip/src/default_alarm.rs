//! The reminder that an attendee's copy gets when they accept.

use std::collections::BTreeSet;

use postino_calendar::{Component, Property};

use crate::meeting::{Meeting, is_cancelled};
use crate::{Addresses, Answer};

/// Marks a component whose alarms the attendee has removed. Accepting it again adds none.
pub(crate) const NO_ALARM: &str = "X-POSTINO-NO-ALARM";

/// The attendee's default reminders, in minutes before the start.
#[derive(Debug, Clone, Default)]
pub struct Defaults {
    /// For events with a time of day.
    pub timed: BTreeSet<i32>,
    /// For whole days.
    pub all_day: BTreeSet<i32>,
}

impl Defaults {
    /// A new event that asks for no answer, such as a ticket, with these reminders where it has none. `None` if
    /// that changes nothing.
    pub fn for_plain(&self, calendar: &Component, now: i64) -> Option<Component> {
        if Meeting::new(calendar).is_over(now) {
            return None;
        }
        let mut copy = calendar.clone();
        for item in copy.items_mut() {
            if item.is("VEVENT") && !is_cancelled(item) && !has_alarm(item) {
                self.add_to(item);
            }
        }
        (copy != *calendar).then_some(copy)
    }

    fn add_to(&self, item: &mut Component) {
        let minutes = match item.time("DTSTART").is_some_and(|it| it.is_date()) {
            true => &self.all_day,
            false => &self.timed,
        };
        item.components.extend(minutes.iter().copied().map(alarm));
    }
}

/// A `DISPLAY` alarm, this many minutes before the start.
pub fn alarm(minutes: i32) -> Component {
    let sign = if minutes > 0 { "-" } else { "" };
    let trigger = format!("{sign}PT{}M", minutes.unsigned_abs());
    let mut alarm = Component::new("VALARM");
    alarm.push(Property::new("ACTION", "DISPLAY"));
    alarm.push(Property::new("DESCRIPTION", "Reminder"));
    alarm.push(Property::new("TRIGGER", trigger));
    alarm
}

/// Whether [`apply`] can change this object.
pub fn concerns(own: &Addresses, calendar: &Component) -> bool {
    calendar.items().any(|it| is_open(own, it))
}

/// Whether [`apply`] can use the defaults.
pub fn needs_defaults(own: &Addresses, calendar: &Component) -> bool {
    calendar
        .items()
        .any(|it| is_open(own, it) && attends(own, it))
}

/// The object to store in place of `new`, if it differs.
pub fn apply(
    own: &Addresses,
    old: Option<&Component>,
    new: &Component,
    defaults: &Defaults,
    now: i64,
) -> Option<Component> {
    let (old, mut new) = (Meeting::or_empty(old), Meeting::new(new));
    if new.is_over(now) {
        return None;
    }
    let mut is_changed = false;
    for (key, item) in new.items.iter_mut().filter(|it| is_open(own, it.1)) {
        let size = (item.properties.len(), item.components.len());
        match old.instance(*key).ok()? {
            // The client has applied an update from mail, which has no alarms.
            Some(prior) if has_alarm(&prior) && item.sequence() > prior.sequence() => {
                item.components.extend(prior.children("VALARM").cloned());
            }
            Some(prior) if has_alarm(&prior) || prior.property(NO_ALARM).is_some() => {
                item.push(Property::new(NO_ALARM, "TRUE"));
            }
            prior if attends(own, item) && !prior.as_ref().is_some_and(|it| attends(own, it)) => {
                defaults.add_to(item);
            }
            _ => {}
        }
        is_changed |= size != (item.properties.len(), item.components.len());
    }
    is_changed.then(|| new.to_calendar())
}

/// Whether someone else has invited the person, who has neither set nor removed an alarm.
fn is_open(own: &Addresses, item: &Component) -> bool {
    item.is("VEVENT")
        && !is_cancelled(item)
        && !has_alarm(item)
        && item.property(NO_ALARM).is_none()
        && item
            .property("ORGANIZER")
            .is_some_and(|it| !own.matches(it))
        && own.attendee(item).is_some()
}

/// Apple's clients write `ACTION:NONE` where they have no alarm.
fn has_alarm(item: &Component) -> bool {
    item.children("VALARM")
        .any(|it| !it.has_value("ACTION", "NONE"))
}

fn attends(own: &Addresses, item: &Component) -> bool {
    let answer = own.attendee(item).and_then(Answer::of);
    matches!(answer, Some(Answer::Accepted | Answer::Tentative))
}

#[cfg(test)]
mod tests {
    use postino_calendar::edit::reminders;

    use super::*;

    const START: &str = "DTSTART:20300107T090000Z";
    const OWN_ALARM: &str = "BEGIN:VALARM\nACTION:DISPLAY\nTRIGGER:-PT7M\nEND:VALARM\n";

    fn copy(start: &str, partstat: &str, more: &str) -> Component {
        let text = format!(
            "BEGIN:VCALENDAR\nBEGIN:VEVENT\nUID:1\n{start}\nORGANIZER:mailto:alice@example.org\n\
             ATTENDEE;PARTSTAT={partstat}:mailto:bob@example.org\n{more}END:VEVENT\nEND:VCALENDAR\n"
        );
        Component::parse(text.as_bytes()).unwrap()
    }

    fn stored(old: Option<&Component>, new: Component) -> Component {
        let defaults = Defaults {
            timed: [10].into(),
            all_day: [900].into(),
        };
        let bob = Addresses::new(&["bob@example.org"]);
        apply(&bob, old, &new, &defaults, 1_800_000_000).unwrap_or(new)
    }

    fn minutes(calendar: &Component) -> Vec<i32> {
        calendar.items().flat_map(reminders).collect()
    }

    #[test]
    fn only_a_new_acceptance_without_an_alarm_gets_the_default() {
        let asked = copy(START, "NEEDS-ACTION", "");
        let placeholder = OWN_ALARM.replace("DISPLAY", "NONE");
        for (new, wanted) in [
            (copy(START, "ACCEPTED", ""), vec![10]),
            (copy(START, "TENTATIVE", ""), vec![10]),
            (copy(START, "ACCEPTED", &placeholder), vec![10]),
            (copy(START, "ACCEPTED", OWN_ALARM), vec![7]),
            (copy(START, "DECLINED", ""), vec![]),
            (
                copy("DTSTART;VALUE=DATE:20300107", "ACCEPTED", ""),
                vec![900],
            ),
            (copy("DTSTART:20200107T090000Z", "ACCEPTED", ""), vec![]),
        ] {
            assert_eq!(minutes(&stored(Some(&asked), new.clone())), wanted);
            assert_eq!(minutes(&stored(None, new)), wanted);
        }
        let accepted = copy(START, "ACCEPTED", "");
        assert_eq!(stored(Some(&accepted), accepted.clone()), accepted);
    }

    #[test]
    fn a_removed_reminder_stays_removed_and_a_changed_one_stays() {
        let changed = copy(START, "ACCEPTED", OWN_ALARM);
        let updated = stored(Some(&changed), copy(START, "ACCEPTED", "SEQUENCE:1\n"));
        assert_eq!(minutes(&updated), [7]);
        let mut last = changed;
        // This client drops unknown properties.
        for partstat in ["ACCEPTED", "NEEDS-ACTION", "ACCEPTED"] {
            last = stored(Some(&last), copy(START, partstat, ""));
            assert!(minutes(&last).is_empty(), "{partstat}");
        }
    }
}
