//! Which days a rule selects.

use chrono::{Datelike, NaiveDate, TimeDelta};

use super::{Frequency, Rule};

/// Whether a sorted `BY…` list is absent or has the value.
pub(super) fn allows(list: &[i64], value: i64) -> bool {
    list.is_empty() || list.binary_search(&value).is_ok()
}

/// A day's position in a month or year, from the start (1 is the first) and from the end (-1).
#[derive(Clone, Copy)]
struct Position([i64; 2]);

impl Position {
    fn new(day: u32, length: i64) -> Self {
        Self([day.into(), i64::from(day) - length - 1])
    }

    fn in_month(date: NaiveDate) -> Self {
        Self::new(date.day(), date.num_days_in_month().into())
    }

    fn in_year(date: NaiveDate) -> Self {
        Self::new(date.ordinal(), 365 + i64::from(date.leap_year()))
    }

    /// The position among the days with the same weekday.
    fn by_week(self) -> Self {
        Self(self.0.map(|day| (day + 6 * day.signum()) / 7))
    }

    fn is_in(self, list: &[i64]) -> bool {
        allows(list, self.0[0]) || allows(list, self.0[1])
    }
}

fn weekday(date: NaiveDate) -> i64 {
    date.weekday().num_days_from_monday().into()
}

impl Rule {
    /// Takes from `DTSTART` what the rule leaves open.
    pub(crate) fn complete_days(&mut self, start: NaiveDate) {
        if self.frequency < Frequency::Monthly {
            self.weekdays
                .iter_mut()
                .for_each(|(_, position)| *position = 0);
        }
        if self.frequency <= Frequency::Daily
            || !(self.weekdays.is_empty()
                && self.month_days.is_empty()
                && self.year_days.is_empty())
        {
            return;
        }
        if self.frequency == Frequency::Weekly || !self.weeks.is_empty() {
            self.weekdays.push((weekday(start), 0));
            return;
        }
        self.month_days.push(start.day().into());
        if self.frequency == Frequency::Yearly && self.months.is_empty() {
            self.months.push(start.month().into());
        }
    }

    pub(crate) fn selects(&self, date: NaiveDate) -> bool {
        allows(&self.months, date.month().into())
            && Position::in_month(date).is_in(&self.month_days)
            && Position::in_year(date).is_in(&self.year_days)
            && (self.weekdays.is_empty() || self.selects_weekday(date))
            && (self.weeks.is_empty() || self.week(date).is_in(&self.weeks))
    }

    fn selects_weekday(&self, date: NaiveDate) -> bool {
        let position = if self.frequency == Frequency::Yearly && self.months.is_empty() {
            Position::in_year(date)
        } else {
            Position::in_month(date)
        };
        let listed = |position| {
            self.weekdays
                .binary_search(&(weekday(date), position))
                .is_ok()
        };
        listed(0) || position.by_week().0.into_iter().any(listed)
    }

    /// A week belongs to the year that has its fourth day.
    fn week(&self, date: NaiveDate) -> Position {
        let into_week = (weekday(date) - self.week_start).rem_euclid(7);
        Position::in_year(date + TimeDelta::days(3 - into_week)).by_week()
    }
}
