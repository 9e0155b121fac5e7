//! The partial views of RFC 4791 sections 9.6.5 and 9.6.6.

use crate::series::Item;
use crate::{Component, Error, Period, Property, Series, Time, Zone, Zones, format_utc};

/// The most memory, in bytes, that the copies of one object may take.
pub(crate) const MAX_EXPANDED: usize = 32 << 20;

/// A calendar with one component per occurrence in the period, without rules, and with zoned times in
/// UTC.
///
/// # Errors
/// Those of [`crate::occurrences`]. Copies beyond 32 MiB count as too many occurrences.
pub fn expand(calendar: &Component, period: Period, floating: &Zone) -> Result<Component, Error> {
    let series = Series::new(calendar, floating)?;
    let found = series.occurrences(period)?;
    found
        .iter()
        .try_fold(MAX_EXPANDED, |left, occurrence| {
            left.checked_sub(weight(occurrence.component))
        })
        .ok_or(Error::TooManyOccurrences)?;
    let copies = found.iter().map(|occurrence| {
        let mut copy = series.detach(occurrence);
        // A day in UTC always has 24 hours.
        if matches!(copy.time("DTSTART"), Some(Time::Zoned(..)))
            && let Some(duration) = copy.property_mut("DURATION")
        {
            duration.value = crate::Duration::exact(occurrence.end - occurrence.start).to_string();
        }
        convert_to_utc(&mut copy, &series.zones);
        copy
    });
    Ok(calendar.with_children(copies.collect()))
}

/// Roughly the memory of a component.
pub(crate) fn weight(component: &Component) -> usize {
    let text = |text: &String| size_of::<String>() + text.len();
    let property = |property: &Property| {
        let parameters = property
            .parameters
            .iter()
            .flat_map(|found| found.values.iter().chain([&found.name]));
        parameters
            .chain(&property.group)
            .chain([&property.name, &property.value])
            .map(text)
            .sum::<usize>()
    };
    text(&component.name)
        + component.properties.iter().map(property).sum::<usize>()
        + component.components.iter().map(weight).sum::<usize>()
}

fn convert_to_utc(component: &mut Component, zones: &Zones) {
    for property in &mut component.properties {
        if let Some(time @ Time::Zoned(..)) = property.time() {
            property.value = format_utc(zones.instant(&time));
            property.remove_parameter("TZID");
        }
    }
    component
        .components
        .iter_mut()
        .for_each(|child| convert_to_utc(child, zones));
}

/// The calendar without the overrides that have no effect on the period.
///
/// # Errors
/// Those of [`crate::occurrences`].
pub fn limit_recurrence_set(
    calendar: &Component,
    period: Period,
    floating: &Zone,
) -> Result<Component, Error> {
    let series = Series::new(calendar, floating)?;
    let replaces = |item: &Item<'_>| {
        series.recurrence.as_ref().is_some_and(|set| {
            let original = set.timing.span(set.timing.zone.wall(item.key));
            set.timing.matches(original, period) || (item.shift.is_some() && item.key < period.end)
        })
    };
    let mut kept = Vec::new();
    for child in &calendar.components {
        if !child.is_override()
            || series.item(child).is_some_and(replaces)
            || series.overlaps(child, period)?
        {
            kept.push(child.clone());
        }
    }
    Ok(calendar.with_children(kept))
}
