//! Recurrence rules (RFC 5545 section 3.3.10).

mod days;
mod starts;

use std::ops::RangeInclusive;

use crate::time::{DAY, LAST};
use crate::{Component, Error, Time, Zone};

/// A weekday is an index into this list.
pub(crate) const WEEKDAYS: [&str; 7] = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Frequency {
    Secondly,
    Minutely,
    Hourly,
    #[default]
    Daily,
    Weekly,
    Monthly,
    Yearly,
}

/// An `RRULE`. Each list is sorted and has no duplicates.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rule {
    pub(crate) frequency: Frequency,
    pub(crate) interval: i64,
    pub(crate) count: Option<usize>,
    pub(crate) until: Option<Time>,
    pub(crate) week_start: i64,
    pub(crate) months: Vec<i64>,
    pub(crate) weeks: Vec<i64>,
    pub(crate) year_days: Vec<i64>,
    pub(crate) month_days: Vec<i64>,
    /// Each weekday with its position in the month or year; 0 is every position.
    pub(crate) weekdays: Vec<(i64, i64)>,
    pub(crate) hours: Vec<i64>,
    pub(crate) minutes: Vec<i64>,
    pub(crate) seconds: Vec<i64>,
    pub(crate) positions: Vec<i64>,
}

impl Rule {
    /// The rules of a component. Some programs write an empty `RRULE` for none.
    pub(crate) fn all(component: &Component) -> Result<Vec<Self>, Error> {
        let values = component.all("RRULE").map(|rule| rule.value.trim());
        values
            .filter(|value| !value.is_empty())
            .map(Self::parse)
            .collect()
    }

    pub(crate) fn parse(value: &str) -> Result<Self, Error> {
        let mut rule = Self {
            interval: 1,
            ..Self::default()
        };
        let mut has_frequency = false;
        for part in value
            .to_ascii_uppercase()
            .split(';')
            .map(str::trim)
            .filter(|part| !part.is_empty())
        {
            has_frequency |= part.starts_with("FREQ=");
            rule.read(part)
                .ok_or_else(|| Error::bad_value("RRULE", part))?;
        }
        has_frequency
            .then_some(rule)
            .ok_or_else(|| Error::Invalid("RRULE has no FREQ".into()))
    }

    fn read(&mut self, part: &str) -> Option<()> {
        let (name, value) = part.split_once('=')?;
        let positive = || number(value, 1..=u32::MAX.into());
        let numbers = |min, max| list(value, |entry| number(entry, min..=max));
        match name {
            "FREQ" => self.frequency = frequency(value)?,
            "INTERVAL" => self.interval = positive()?,
            "COUNT" => self.count = Some(positive()?.try_into().ok()?),
            "UNTIL" => self.until = Some(Time::parse(value, None)?),
            "WKST" => self.week_start = weekday(value)?.0,
            "BYMONTH" => self.months = numbers(1, 12)?,
            "BYWEEKNO" => self.weeks = numbers(-53, 53)?,
            "BYYEARDAY" => self.year_days = numbers(-366, 366)?,
            "BYMONTHDAY" => self.month_days = numbers(-31, 31)?,
            "BYDAY" => self.weekdays = list(value, weekday)?,
            "BYHOUR" => self.hours = numbers(0, 23)?,
            "BYMINUTE" => self.minutes = numbers(0, 59)?,
            "BYSECOND" => self.seconds = numbers(0, 60)?,
            "BYSETPOS" => self.positions = numbers(-366, 366)?,
            // The defaults of RFC 7529.
            _ if matches!(part, "RSCALE=GREGORIAN" | "SKIP=OMIT") || name.starts_with("X-") => {}
            _ => return None,
        }
        Some(())
    }

    /// The last instant that `UNTIL` allows, for a series in this zone.
    pub(crate) fn last_instant(&self, start: &Time, zone: &Zone) -> i64 {
        match &self.until {
            None => LAST,
            Some(until) if until.is_date() => zone.resolve(until.wall() + DAY) - 1,
            Some(until) if until.is_fixed() && start.is_fixed() => until.wall(),
            Some(until) => zone.resolve(until.wall()),
        }
    }

    /// Whether it can occur several times a day.
    pub(crate) fn is_dense(&self) -> bool {
        self.frequency < Frequency::Daily
            || [&self.hours, &self.minutes, &self.seconds]
                .iter()
                .any(|list| list.len() > 1)
    }
}

/// A rule's text with the parts named in `removed` replaced by the part `added`.
pub(crate) fn replace_parts(rule: &str, removed: &[&str], added: &str) -> String {
    let kept = rule.split(';').filter(|part| {
        part.split_once('=').is_some_and(|(name, _)| {
            !removed
                .iter()
                .any(|removed| name.trim().eq_ignore_ascii_case(removed))
        })
    });
    kept.chain([added]).collect::<Vec<_>>().join(";")
}

fn frequency(name: &str) -> Option<Frequency> {
    Some(match name {
        "SECONDLY" => Frequency::Secondly,
        "MINUTELY" => Frequency::Minutely,
        "HOURLY" => Frequency::Hourly,
        "DAILY" => Frequency::Daily,
        "WEEKLY" => Frequency::Weekly,
        "MONTHLY" => Frequency::Monthly,
        "YEARLY" => Frequency::Yearly,
        _ => return None,
    })
}

/// A number in the range. Ranges that count from both ends have no 0.
fn number(text: &str, range: RangeInclusive<i64>) -> Option<i64> {
    text.parse()
        .ok()
        .filter(|number| range.contains(number) && (*number != 0 || *range.start() == 0))
}

fn weekday(text: &str) -> Option<(i64, i64)> {
    let (day, position) = (0..)
        .zip(WEEKDAYS)
        .find_map(|(day, name)| Some((day, text.strip_suffix(name)?)))?;
    Some((
        day,
        if position.is_empty() {
            0
        } else {
            number(position, -53..=53)?
        },
    ))
}

fn list<T: Ord>(value: &str, read: impl Fn(&str) -> Option<T>) -> Option<Vec<T>> {
    let mut list = value
        .split(',')
        .map(str::trim)
        .map(read)
        .collect::<Option<Vec<_>>>()?;
    list.sort_unstable();
    list.dedup();
    Some(list)
}
