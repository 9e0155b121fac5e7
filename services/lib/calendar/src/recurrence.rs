//! The recurrence set of a master component (RFC 5545 section 3.8.5).

use std::collections::HashSet;

use crate::rule::Rule;
use crate::time::midnight;
use crate::timing::Timing;
use crate::{Component, Duration, Error, Time, Zones};

#[derive(Debug)]
pub(crate) struct Recurrence {
    pub(crate) timing: Timing,
    pub(crate) rules: Vec<Rule>,
    /// Each `RDATE`, then `DTSTART`.
    pub(crate) dates: Vec<Start>,
    excluded_instants: HashSet<i64>,
    /// Midnights, in wall time.
    excluded_days: HashSet<i64>,
}

/// The original start of an occurrence.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Start {
    pub(crate) wall: i64,
    /// The instant at which an `RDATE` period ends.
    pub(crate) end: Option<i64>,
}

impl Recurrence {
    pub(crate) fn of(master: &Component, timing: Timing, zones: &Zones) -> Result<Self, Error> {
        let mut dates = Vec::new();
        for (time, end) in listed(master, "RDATE", zones)? {
            dates.push(Start {
                wall: timing.align(&time, zones),
                end,
            });
        }
        dates.push(Start {
            wall: timing.start.wall(),
            end: None,
        });
        let (mut excluded_instants, mut excluded_days) = (HashSet::new(), HashSet::new());
        for (time, _) in listed(master, "EXDATE", zones)? {
            if time.is_date() {
                excluded_days.insert(time.wall());
            } else {
                excluded_instants.insert(timing.zone.resolve(timing.align(&time, zones)));
            }
        }
        Ok(Self {
            timing,
            rules: Rule::all(master)?,
            dates,
            excluded_instants,
            excluded_days,
        })
    }

    pub(crate) fn repeats(&self) -> bool {
        !self.rules.is_empty() || self.dates.len() > 1
    }

    /// The instant that identifies the occurrence at this wall time, unless an `EXDATE` removes it.
    pub(crate) fn key(&self, wall: i64) -> Option<i64> {
        let day = midnight(wall);
        let key = self.timing.zone.resolve(if self.timing.start.is_date() {
            day
        } else {
            wall
        });
        (!self.excluded_instants.contains(&key) && !self.excluded_days.contains(&day))
            .then_some(key)
    }
}

/// The times in all properties of a name, each with the end of its period if it has one.
fn listed(
    master: &Component,
    name: &str,
    zones: &Zones,
) -> Result<Vec<(Time, Option<i64>)>, Error> {
    let mut times = Vec::new();
    for property in master.all(name) {
        let zone = property.parameter("TZID");
        let parse = |value| Time::parse(value, zone).ok_or_else(|| Error::bad_value(name, value));
        for (start, end) in property.entries() {
            let start = parse(start)?;
            let end = end.map(|end| match Duration::parse(end) {
                Some(length) => Ok(zones.zone(&start).after(start.wall(), length)),
                None => parse(end).map(|end| zones.instant(&end)),
            });
            times.push((start, end.transpose()?));
        }
    }
    Ok(times)
}
