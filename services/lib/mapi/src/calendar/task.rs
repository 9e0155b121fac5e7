//! A task as a VTODO.

use postino_calendar::{Component, Property, Time, format_utc};
use postino_message::outlook::Reader;

use super::details::{self, alarm};
use super::pattern::Pattern;
use super::rule::{DAMAGED, rule};
use super::zone::{date, nearest_midnight};
use crate::body::Body;
use crate::source::Source;
use crate::{Document, Value, keys};

pub(crate) fn task(source: &Source<'_>, omissions: &mut Vec<String>) -> Document {
    let body = Body::read(source, omissions);
    let mut task = details::item("VTODO", &source.derived_uid(), source, &body, omissions);
    let status = match source.integer(keys::TASK_STATUS) {
        Some(1) => "IN-PROCESS",
        Some(2) => "COMPLETED",
        _ => "NEEDS-ACTION",
    };
    task.push(Property::new("STATUS", status));
    if let Some(Value::Float(done @ 0.01..=1.0)) = source.properties.get(&keys::TASK_PROGRESS) {
        task.push(Property::new(
            "PERCENT-COMPLETE",
            format!("{:.0}", done * 100.0),
        ));
    }
    let [mut start, due] =
        [keys::TASK_START, keys::TASK_DUE].map(|key| source.time(key).map(nearest_midnight));
    // Each completed occurrence is a task of its own, and the open one carries the series on.
    let pattern = source
        .binary(keys::TASK_RECURRENCE)
        .filter(|it| !it.is_empty());
    if status == "COMPLETED" {
        let completed = source.time(keys::TASK_COMPLETED).map(format_utc);
        details::set_text(&mut task, "COMPLETED", completed);
    } else if let Some(pattern) = pattern {
        start = start.or(due);
        match remaining(pattern, start) {
            Ok(rule) => task.push(rule),
            Err(reason) => omissions.push(format!("the recurrence: {reason}")),
        }
    }
    let start = start.map(|start| start.min(due.unwrap_or(start)));
    task.properties
        .extend(start.map(|it| date(it).to_property("DTSTART")));
    task.properties
        .extend(due.map(|it| date(it).to_property("DUE")));
    if let Some(time) = source
        .time(keys::REMINDER_TIME)
        .filter(|_| source.is_set(keys::HAS_REMINDER))
    {
        task.components.push(alarm(
            Time::utc(time)
                .to_property("TRIGGER")
                .with("VALUE", "DATE-TIME"),
        ));
    }
    let files = details::files(source, body, omissions);
    details::document(Component::calendar(), vec![(task, files)], omissions)
}

/// The rule from the open occurrence on. The pattern's count would include the completed ones.
fn remaining(data: &[u8], start: Option<i64>) -> Result<Property, &'static str> {
    start.ok_or("the task has no date")?;
    let mut pattern = Pattern::read(&mut Reader(data)).ok_or(DAMAGED)?;
    pattern.count = None;
    rule(&pattern, date)
}
