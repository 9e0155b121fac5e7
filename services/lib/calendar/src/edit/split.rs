//! "This and following": a series ends, and a new one continues it. Few clients honour `THISANDFUTURE`.

use super::{invalid, set_times};
use crate::error::Budget;
use crate::instance::Keys;
use crate::recurrence::Recurrence;
use crate::rule::replace_parts;
use crate::series::is_range;
use crate::time::DAY;
use crate::{Component, Error, Period, Property, Series, Time, Zone, truncate};

/// Whether the series has an occurrence before this one.
///
/// # Errors
/// Those of [`crate::occurrences`].
pub fn has_earlier(calendar: &Component, id: &Time) -> Result<bool, Error> {
    let series = Series::new(calendar, &Zone::UTC)?;
    let key = series.key(id);
    match series.items.range(..key).next_back() {
        None => Ok(false),
        Some((_, item)) if item.component.is_override() => Ok(true),
        Some((_, master)) => {
            series.visit_generated(master, Period::new(i64::MIN, key + DAY), &mut |found| {
                found.recurrence_id.is_some_and(|id| series.key(&id) < key)
            })
        }
    }
}

/// Moves an occurrence and all later ones to a new object with this UID. They keep their recurrence ids.
///
/// # Errors
/// Those of [`crate::occurrences`], and [`Error::Invalid`] for a series with several rules.
pub fn split_off(calendar: &mut Component, id: &Time, uid: &str) -> Result<Component, Error> {
    let (series, keys) = (Series::new(calendar, &Zone::UTC)?, Keys::new(calendar));
    let key = series.key(id);
    let mut tail = calendar.clone();
    keys.retain(&mut tail, Period::new(key, i64::MAX));
    if !series
        .items
        .get(&key)
        .is_some_and(|item| is_range(item.component))
    {
        tail.components.extend(series.successor(key));
    }
    if let (Some(set), Some(master)) = (&series.recurrence, tail.master_mut()) {
        restart(master, set, keys.normal(id).wall())?;
    }
    for item in tail.items_mut() {
        item.set(Property::from_text("UID", uid));
        item.remove("SEQUENCE");
    }
    truncate(calendar, id)?;
    Ok(tail)
}

/// Makes the master begin with its rule's first start from this wall time on.
fn restart(master: &mut Component, set: &Recurrence, from: i64) -> Result<(), Error> {
    let (timing, budget) = (&set.timing, Budget::default());
    if from <= timing.start.wall() {
        return Ok(());
    }
    if set.rules.len() > 1 {
        return Err(invalid(
            "a series with several recurrence rules cannot be split",
        ));
    }
    let mut first = None;
    if let Some(rule) = set.rules.first() {
        let starts = |window| rule.starts(&timing.start, &timing.zone, window, &budget);
        first = starts(Period::new(from, i64::MAX))?.next().transpose()?;
        if let (Some(count), Some(property)) = (rule.count, master.property_mut("RRULE")) {
            let mut earlier = starts(Period::new(i64::MIN, from))?;
            let left = earlier.try_fold(count - 1, |left, start| start.map(|_| left - 1))?;
            property.value = replace_parts(&property.value, &["COUNT"], &format!("COUNT={left}"));
        }
    }
    if first.is_none() {
        master.remove("RRULE");
    }
    set_times(master, &timing.times(first.unwrap_or(from)));
    Ok(())
}
