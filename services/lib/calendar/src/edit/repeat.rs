//! The recurrence rule as a user sees and sets it.

use crate::instance::{Keys, RECURRENCE};
use crate::rule::{Rule, replace_parts};
use crate::time::{DAY, civil};
use crate::{Component, Error, Property, Series, Time, Zone};

/// The event's `RRULE`, in which `UNTIL` is the last possible day, in the event's zone.
pub fn rule(calendar: &Component) -> Option<String> {
    let text = calendar
        .master()?
        .value("RRULE")?
        .trim()
        .to_ascii_uppercase();
    let (rule, timing) = (Rule::parse(&text).ok()?, Keys::new(calendar).master?);
    if rule.until.is_none() {
        return Some(text);
    }
    let last = timing
        .zone
        .wall(rule.last_instant(&timing.start, &timing.zone));
    let day = Time::Date(civil(last - timing.start.wall().rem_euclid(DAY)).date());
    Some(replace_parts(&text, &["UNTIL"], &format!("UNTIL={day}")))
}

/// Sets the rule, and drops the overrides of occurrences that no longer exist.
pub(super) fn set_rule(calendar: &mut Component, text: &str) -> Result<(), Error> {
    let (rule, keys) = (Rule::parse(text)?, Keys::new(calendar));
    let (Some(master), Some(timing)) = (calendar.master_mut(), &keys.master) else {
        return Ok(());
    };
    let mut text = text.to_ascii_uppercase();
    if rule.until.is_some() {
        let last = timing
            .zone
            .wall(rule.last_instant(&timing.start, &timing.zone));
        if last < timing.start.wall() {
            return Err(super::invalid("the series ends before it starts"));
        }
        text = replace_parts(&text, &["UNTIL", "COUNT"], &timing.until(last));
    }
    master.set(Property::new("RRULE", text));
    let overrides: Vec<_> = calendar
        .components
        .extract_if(.., |child| child.is_override())
        .collect();
    let series = Series::new(calendar, &Zone::UTC)?;
    let mut kept = Vec::new();
    for item in overrides {
        if let Some(id) = item.time("RECURRENCE-ID")
            && series.instance(&id)?.is_some()
        {
            kept.push(item);
        }
    }
    calendar.components.extend(kept);
    Ok(())
}

/// Replaces the series with one of its occurrences, and returns that.
pub(super) fn keep_only(calendar: &mut Component, mut item: Component) -> Component {
    RECURRENCE
        .iter()
        .chain(&["RECURRENCE-ID"])
        .for_each(|name| item.remove(name));
    calendar.components.retain(|child| !child.is_item());
    calendar.components.push(item.clone());
    item
}
