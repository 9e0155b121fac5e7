//! A recurring appointment with its deleted and changed occurrences.

use std::collections::{BTreeSet, HashMap};

use postino_calendar::{Component, Time};

use super::details::{self, Entry, description, set_text};
use super::event::{set_changeable, set_sequence, set_times};
use super::pattern::{Exception, Recurrence};
use super::people;
use super::rule::{DAMAGED, rule};
use super::zone::{Clock, Form, date};
use crate::body::Body;
use crate::source::{DAY, Source};
use crate::{Attachment, Item, Key, Properties, keys};

/// What all changed occurrences together may repeat of the series, in bytes.
const MAX_REPEATED: usize = 1 << 20;

const CHANGEABLE: [Key; 7] = [
    keys::SUBJECT,
    keys::LOCATION,
    keys::BUSY_STATUS,
    keys::MEETING_STATE,
    keys::HAS_REMINDER,
    keys::REMINDER_MINUTES,
    keys::IS_ALL_DAY,
];

/// Whether the attachment holds a changed occurrence.
pub(crate) fn is_exception(source: &Source<'_>, attachment: &Attachment) -> bool {
    source
        .of(&attachment.properties)
        .has_bit(keys::ATTACHMENT_FLAGS, 0x2)
}

fn midnight(wall: i64) -> i64 {
    wall - wall.rem_euclid(DAY)
}

pub(super) struct Series {
    pub(super) clock: Clock,
    recurrence: Recurrence,
    form: Form,
}

impl Series {
    pub(super) fn read(source: &Source<'_>, omissions: &mut Vec<String>) -> Option<Self> {
        let data = source
            .binary(keys::RECURRENCE)
            .filter(|it| !it.is_empty())?;
        let Some(recurrence) = Recurrence::read(data) else {
            omissions.push(format!("the recurrence: {DAMAGED}"));
            return None;
        };
        let first = recurrence.pattern.first_day + recurrence.start;
        let form = Form::of(source);
        let clock = Clock::of_series(source, first).or_else(|| {
            if form == Form::Time {
                omissions.push("daylight saving time: the series has no time zone".to_owned());
            }
            Clock::fixed(first - source.time(keys::START)?)
        });
        Some(Self {
            clock: clock.unwrap_or(Clock::UTC),
            recurrence,
            form,
        })
    }

    /// The series, then its changed occurrences.
    pub(super) fn entries<'a>(
        &self,
        source: &Source<'a>,
        (mut master, files): Entry<'a>,
        omissions: &mut Vec<String>,
    ) -> Vec<Entry<'a>> {
        let Recurrence {
            pattern,
            start,
            end,
            exceptions,
            is_whole,
        } = &self.recurrence;
        let (template, count) = template(&master, exceptions.len(), omissions);
        let first = [start, end].map(|offset| pattern.first_day + offset);
        set_times(&mut master, &self.clock, first, self.form);
        let until = |day| match self.form {
            Form::Date => date(day),
            Form::Time => Time::utc(self.clock.instant(day + start)),
        };
        match rule(pattern, until) {
            Ok(rule) => master.push(rule),
            Err(reason) => {
                omissions.push(format!("the recurrence: {reason}"));
                return vec![(master, files)];
            }
        }
        if !is_whole {
            omissions.push(format!("some changed occurrences: {DAMAGED}"));
        }
        let mut attached = self.attached(source, omissions);
        let mut changed = BTreeSet::new();
        let mut entries = Vec::new();
        for exception in &exceptions[..count] {
            let day = midnight(exception.original_start);
            if changed.insert(day) {
                let mut entry = (
                    self.changed(source, template.clone(), exception),
                    Vec::new(),
                );
                if let Some(item) = attached.remove(&day) {
                    add_attached(&mut entry, &source.attached(item), omissions);
                }
                entries.push(entry);
            }
        }
        let removed: BTreeSet<_> = pattern.removed.iter().copied().map(midnight).collect();
        for day in removed.difference(&changed) {
            master.push(self.original(*day).to_property("EXDATE"));
        }
        entries.insert(0, (master, files));
        entries
    }

    fn original(&self, day: i64) -> Time {
        self.clock.time(day + self.recurrence.start, self.form)
    }

    fn changed(
        &self,
        source: &Source<'_>,
        mut event: Component,
        exception: &Exception,
    ) -> Component {
        let inherited = CHANGEABLE
            .iter()
            .filter_map(|key| source.properties.get_key_value(key));
        let merged = inherited.chain(&exception.changes);
        let merged: Properties = merged
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        let view = source.of(&merged);
        set_changeable(&mut event, &view);
        event.push(
            self.original(midnight(exception.original_start))
                .to_property("RECURRENCE-ID"),
        );
        set_times(
            &mut event,
            &self.clock,
            [exception.start, exception.end],
            Form::of(&view),
        );
        event
    }

    /// The attached items of changed occurrences, by their original day.
    fn attached<'a>(
        &self,
        source: &Source<'a>,
        omissions: &mut Vec<String>,
    ) -> HashMap<i64, &'a Item> {
        let exceptions = self.recurrence.exceptions.iter();
        let originals: HashMap<_, _> = exceptions.map(|it| (it.start, it.original_start)).collect();
        let mut found = HashMap::new();
        for attachment in source
            .item
            .attachments
            .iter()
            .filter(|it| is_exception(source, it))
        {
            let Some(item) = &attachment.item else {
                omissions.push("the text of a changed occurrence: it is missing".to_owned());
                continue;
            };
            let replaced = source.of(&item.properties).time(keys::REPLACED_START);
            let original = replaced.map(|it| match self.form {
                Form::Date => self.clock.midnight(it),
                Form::Time => self.clock.wall(it),
            });
            let start = source
                .of(&attachment.properties)
                .time(keys::EXCEPTION_START);
            let original = original.or_else(|| originals.get(&start?).copied());
            found.extend(original.map(|it| (midnight(it), item)));
        }
        found
    }
}

/// What each changed occurrence repeats of the series, and how many of them fit.
fn template(master: &Component, count: usize, omissions: &mut Vec<String>) -> (Component, usize) {
    let mut template = master.clone();
    let fitting = |it: &Component| MAX_REPEATED / it.to_string().len();
    let mut omit = |what| omissions.push(format!("{what}: a calendar object holds at most 2 MiB"));
    for (name, what) in [
        ("DESCRIPTION", "the series' text in its changed occurrences"),
        (
            "ATTENDEE",
            "the series' attendees in its changed occurrences",
        ),
    ] {
        if fitting(&template) < count && template.property(name).is_some() {
            template.remove(name);
            omit(what);
        }
    }
    let fitting = fitting(&template).min(count);
    if fitting < count {
        omit("the last changed occurrences");
    }
    (template, fitting)
}

/// Adds what only the attached item of a changed occurrence has.
fn add_attached<'a>(
    (event, files): &mut Entry<'a>,
    item: &Source<'a>,
    omissions: &mut Vec<String>,
) {
    set_sequence(event, item);
    let body = Body::read(item, omissions);
    if let Some(text) = description(item, &body, omissions).filter(|_| body.plain().is_some()) {
        set_text(event, "DESCRIPTION", Some(text));
    }
    let organizer = event
        .property("ORGANIZER")
        .cloned()
        .or_else(|| people::organizer(item));
    let attendees = people::attendees(item, organizer.as_ref());
    if let Some(organizer) = organizer.filter(|_| !attendees.is_empty()) {
        event.set(organizer);
        event.remove("ATTENDEE");
        event.properties.extend(attendees);
    }
    *files = details::files(item, body, omissions);
}
