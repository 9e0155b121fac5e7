//! Reads the rules of a `VTIMEZONE` (RFC 5545 section 3.6.5).

use super::TABULATED;
use crate::error::Budget;
use crate::rule::Rule;
use crate::time::{DAY, digits};
use crate::{Component, Error, Period, Property, Time, Zone};

/// A change of the offset from UTC, which is in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Transition {
    pub(super) instant: i64,
    pub(super) from: i64,
    pub(super) to: i64,
}

/// In order, and never empty.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Transitions(Vec<Transition>);

impl Transitions {
    pub(super) fn read(definition: &Component, budget: &Budget) -> Result<Self, Error> {
        let mut all = Vec::new();
        for observance in definition
            .children("STANDARD")
            .chain(definition.children("DAYLIGHT"))
        {
            let (from, to) = (
                offset(observance, "TZOFFSETFROM")?,
                offset(observance, "TZOFFSETTO")?,
            );
            let onsets = onsets(observance, from, budget)?;
            all.extend(onsets.into_iter().map(|wall| Transition {
                instant: wall - from,
                from,
                to,
            }));
        }
        if all.is_empty() {
            return Err(missing("STANDARD"));
        }
        all.sort_unstable();
        Ok(Self(all))
    }

    /// The instants in a period at which an observance begins.
    pub(super) fn changes(&self, period: Period) -> impl Iterator<Item = i64> {
        let all = self.0.iter().map(|transition| transition.instant);
        all.filter(move |instant| (period.start..period.end).contains(instant))
    }

    pub(super) fn offset(&self, instant: i64) -> i64 {
        match self
            .0
            .partition_point(|transition| transition.instant <= instant)
        {
            0 => self.0[0].from,
            passed => self.0[passed - 1].to,
        }
    }
}

fn missing(name: &str) -> Error {
    Error::Invalid(format!("a VTIMEZONE has no valid {name}"))
}

/// The wall times, at the offset `from`, at which an observance begins.
fn onsets(observance: &Component, from: i64, budget: &Budget) -> Result<Vec<i64>, Error> {
    let wall = |time: &Time| {
        time.wall()
            + if matches!(time, Time::Utc(_)) {
                from
            } else {
                0
            }
    };
    let start = observance
        .time("DTSTART")
        .ok_or_else(|| missing("DTSTART"))?;
    let mut onsets = vec![start.wall()];
    onsets.extend(
        observance
            .all("RDATE")
            .flat_map(Property::times)
            .map(|time| wall(&time)),
    );
    for mut rule in Rule::all(observance)? {
        rule.until = rule.until.map(|until| until.at(wall(&until)));
        for onset in rule.starts(&start, &Zone::UTC, TABULATED, budget)? {
            onsets.push(onset?);
        }
    }
    Ok(onsets)
}

fn offset(observance: &Component, name: &str) -> Result<i64, Error> {
    let read = |value: &str| {
        let sign = if value.starts_with('-') { -1 } else { 1 };
        let part = |range| digits(value.trim_start_matches(['+', '-']), range).map(i64::from);
        let seconds = part(0..2)? * 3600 + part(2..4)? * 60 + part(4..6).unwrap_or(0);
        (seconds < DAY).then_some(sign * seconds)
    };
    observance
        .value(name)
        .map(str::trim)
        .and_then(read)
        .ok_or_else(|| missing(name))
}
