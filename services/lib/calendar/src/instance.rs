//! Finding and removing occurrences by their `RECURRENCE-ID`.

use crate::error::Budget;
use crate::rule::{Rule, replace_parts};
use crate::series::{MASTER, is_range};
use crate::time::DAY;
use crate::timing::{Timing, end_name};
use crate::{Component, Duration, Error, Occurrence, Period, Property, Series, Time, Zone, Zones};

pub(crate) const RECURRENCE: [&str; 4] = ["RRULE", "RDATE", "EXDATE", "EXRULE"];

/// A copy of the override for an occurrence, or a new override that changes nothing. `None` if the series
/// has no such occurrence.
///
/// # Errors
/// Those of [`crate::occurrences`].
pub fn instance(calendar: &Component, recurrence_id: &Time) -> Result<Option<Component>, Error> {
    Series::new(calendar, &Zone::UTC)?.instance(recurrence_id)
}

impl Series<'_> {
    /// As [`instance`].
    pub fn instance(&self, recurrence_id: &Time) -> Result<Option<Component>, Error> {
        let key = self.key(recurrence_id);
        if let Some(item) = self.items.get(&key) {
            return Ok(Some(item.component.clone()));
        }
        let source = self
            .items
            .range(..key)
            .rev()
            .find(|(_, item)| item.shift.is_some());
        let (Some(set), Some((_, source))) = (&self.recurrence, source) else {
            return Ok(None);
        };
        let mut copy = None;
        self.visit_generated(source, set.timing.zone.walls_around(key), &mut |found| {
            if found
                .recurrence_id
                .as_ref()
                .is_some_and(|id| self.key(id) == key)
            {
                copy = Some(self.detach(&found));
            }
            copy.is_some()
        })?;
        Ok(copy)
    }

    /// A component that describes only this occurrence.
    pub(crate) fn detach(&self, occurrence: &Occurrence<'_>) -> Component {
        let mut copy = occurrence.component.clone();
        copy.properties
            .retain(|property| !RECURRENCE.contains(&property.name.as_str()));
        let timing = self
            .item(occurrence.component)
            .and_then(|item| item.timing.as_ref());
        let (Some(id), Some(timing)) = (&occurrence.recurrence_id, timing) else {
            return copy;
        };
        copy.set(id.to_property("RECURRENCE-ID"));
        let start = timing.time_at(occurrence.start);
        if copy.property("DTSTART").is_some() || copy.property("DUE").is_none() {
            copy.set(start.to_property("DTSTART"));
        }
        let end = end_name(&copy);
        if copy.property(end).is_some() {
            copy.set(timing.time_at(occurrence.end).to_property(end));
        } else if timing.span(start.wall()).end != occurrence.end {
            let length = Duration::exact(occurrence.end - occurrence.start);
            copy.set(Property::new("DURATION", length.to_string()));
        }
        copy
    }

    /// The `THISANDFUTURE` override in force at this key, moved to the next occurrence that it generates.
    pub(crate) fn successor(&self, key: i64) -> Option<Component> {
        let item = self
            .items
            .range(..=key)
            .map(|(_, item)| item)
            .rfind(|item| is_range(item.component))?;
        let mut next: Option<Occurrence<'_>> = None;
        // Listed dates come first, in any order; then the starts of a rule, in order.
        let mut wanted = self.recurrence.as_ref()?.dates.len() + 1;
        self.visit_generated(item, Period::new(key - DAY, i64::MAX), &mut |found| {
            if found
                .recurrence_id
                .as_ref()
                .is_some_and(|id| self.key(id) >= key)
            {
                next = next
                    .take()
                    .into_iter()
                    .chain([found])
                    .min_by_key(|found| found.start);
                wanted -= 1;
            }
            wanted == 0
        })
        .ok()?;
        let mut copy = self.detach(&next?);
        copy.property_mut("RECURRENCE-ID")?
            .set_parameter("RANGE", "THISANDFUTURE");
        Some(copy)
    }
}

/// Compares recurrence ids while the calendar is edited.
pub(crate) struct Keys {
    pub(crate) zones: Zones,
    pub(crate) master: Option<Timing>,
}

impl Keys {
    pub(crate) fn new(calendar: &Component) -> Self {
        let zones = Zones::new(calendar, &Zone::UTC);
        let master = calendar
            .master()
            .and_then(|master| Timing::of(master, &zones).ok()?);
        Self { zones, master }
    }

    /// The id in the form and zone of the master's start.
    pub(crate) fn normal(&self, id: &Time) -> Time {
        self.master.as_ref().map_or_else(
            || id.clone(),
            |master| master.start.at(master.align(id, &self.zones)),
        )
    }

    pub(crate) fn key(&self, id: &Time) -> i64 {
        self.zones.instant(&self.normal(id))
    }

    pub(crate) fn of(&self, item: &Component) -> i64 {
        item.time("RECURRENCE-ID")
            .map_or(MASTER, |id| self.key(&id))
    }

    /// Keeps the overrides, `RDATE`s and `EXDATE`s whose keys are in the period.
    pub(crate) fn retain(&self, calendar: &mut Component, kept: Period) {
        calendar
            .components
            .retain(|child| !child.is_override() || kept.contains(self.of(child)));
        let Some(master) = calendar.master_mut() else {
            return;
        };
        master.properties.retain_mut(|property| {
            if !property.is("RDATE") && !property.is("EXDATE") {
                return true;
            }
            let zone = property.parameter("TZID");
            let entries = property.value.split(',').filter(|entry| {
                let start = entry
                    .split('/')
                    .next()
                    .and_then(|start| Time::parse(start, zone));
                start.is_some_and(|start| kept.contains(self.key(&start)))
            });
            property.value = entries.collect::<Vec<_>>().join(",");
            !property.value.is_empty()
        });
    }

    /// Removes the override with this key. Later occurrences stay as they are.
    pub(crate) fn remove_override(&self, calendar: &mut Component, key: i64) {
        if calendar
            .items()
            .any(|item| is_range(item) && self.of(item) == key)
        {
            let successor = Series::new(calendar, &Zone::UTC)
                .ok()
                .and_then(|series| series.successor(key));
            calendar.components.extend(successor);
        }
        calendar.components.retain(|child| self.of(child) != key);
    }
}

/// Removes one occurrence: adds an `EXDATE`, and drops its override.
pub fn exclude(calendar: &mut Component, recurrence_id: &Time) {
    let keys = Keys::new(calendar);
    let key = keys.key(recurrence_id);
    keys.remove_override(calendar, key);
    if let Some(master) = calendar.master_mut()
        && !master
            .all("EXDATE")
            .flat_map(Property::times)
            .any(|time| keys.key(&time) == key)
    {
        master.push(keys.normal(recurrence_id).to_property("EXDATE"));
    }
}

/// Removes an occurrence and all later ones.
///
/// # Errors
/// Those of [`crate::occurrences`].
pub fn truncate(calendar: &mut Component, recurrence_id: &Time) -> Result<(), Error> {
    let keys = Keys::new(calendar);
    let (id, key) = (keys.normal(recurrence_id), keys.key(recurrence_id));
    keys.retain(calendar, Period::new(MASTER, key));
    let (Some(master), Some(timing)) = (calendar.master_mut(), &keys.master) else {
        return Ok(());
    };
    let until = if id.is_fixed() {
        format!("UNTIL={}", Time::utc(key - 1))
    } else {
        timing.until(id.wall() - 1)
    };
    let budget = Budget::default();
    for property in master
        .all_mut("RRULE")
        .filter(|rule| !rule.value.trim().is_empty())
    {
        let later = Period::new(id.wall(), i64::MAX);
        let mut starts =
            Rule::parse(&property.value)?.starts(&timing.start, &timing.zone, later, &budget)?;
        if starts.next().transpose()?.is_some() {
            property.value = replace_parts(&property.value, &["COUNT", "UNTIL"], &until);
        }
    }
    if id.wall() <= timing.start.wall() {
        master.push(timing.start.to_property("EXDATE"));
    }
    Ok(())
}
