//! When one item starts and ends, and the rules of RFC 4791 section 9.9 for time ranges.

use crate::time::{DAY, midnight};
use crate::{Component, Duration, Error, Period, Time, Zone, Zones};

/// The times of an item that has a `DTSTART` or `DUE`.
#[derive(Clone, Debug)]
pub(crate) struct Timing {
    pub(crate) start: Time,
    pub(crate) zone: Zone,
    /// Never negative.
    pub(crate) length: Duration,
    shape: Shape,
}

/// Selects the row in the RFC's tables.
#[derive(Clone, Copy, Debug)]
enum Shape {
    Plain,
    TaskWithDuration,
    TaskWithStartAndDue,
    TaskWithDue,
}

/// The time in a property, which must be valid if it is present.
pub(crate) fn checked_time(item: &Component, name: &str) -> Result<Option<Time>, Error> {
    let property = item.property(name);
    property
        .map(|found| {
            found
                .time()
                .ok_or_else(|| Error::bad_value(name, &found.value))
        })
        .transpose()
}

/// The name of the property in which an item ends.
pub(crate) fn end_name(item: &Component) -> &'static str {
    if item.is("VTODO") { "DUE" } else { "DTEND" }
}

impl Timing {
    pub(crate) fn of(item: &Component, zones: &Zones) -> Result<Option<Self>, Error> {
        let task = item.is("VTODO");
        let (start, end) = (
            checked_time(item, "DTSTART")?,
            checked_time(item, end_name(item))?,
        );
        let duration = item
            .value("DURATION")
            .map(|value| Duration::parse(value).ok_or_else(|| Error::bad_value("DURATION", value)));
        let duration = duration.transpose()?;
        let shape = match (&start, &end, duration) {
            (None, Some(_), _) if task => Shape::TaskWithDue,
            (_, Some(_), _) if task => Shape::TaskWithStartAndDue,
            (_, _, Some(_)) if task => Shape::TaskWithDuration,
            _ => Shape::Plain,
        };
        let due = end.clone().filter(|_| task);
        let Some(start) = start.or(due).or_else(|| item.time("RECURRENCE-ID")) else {
            return Ok(None);
        };
        let zone = zones.checked(&start)?;
        let mut length = match end {
            Some(end) if start.is_date() => Duration {
                days: (end.wall() - start.wall() + DAY - 1) / DAY,
                seconds: 0,
            },
            // RFC 5545 section 3.8.5.3: every occurrence has the same exact duration.
            Some(end) => {
                let end_zone = if end.is_fixed() {
                    zones.checked(&end)?
                } else {
                    zone.clone()
                };
                Duration::exact(end_zone.resolve(end.wall()) - zone.resolve(start.wall()))
            }
            None => duration.unwrap_or_default(),
        };
        if length.total() <= 0 {
            length = Duration {
                days: (start.is_date() && !task).into(),
                seconds: 0,
            };
        }
        Ok(Some(Self {
            start,
            zone,
            length,
            shape,
        }))
    }

    /// The instants of an occurrence that starts at this wall time.
    pub(crate) fn span(&self, wall: i64) -> Period {
        let wall = if self.start.is_date() {
            midnight(wall)
        } else {
            wall
        };
        Period::new(self.zone.resolve(wall), self.zone.after(wall, self.length))
    }

    /// The wall times at which an occurrence may start if it touches the period.
    pub(crate) fn window(&self, period: Period) -> Period {
        let period = period.finite();
        let earliest = self
            .zone
            .walls_around(period.start - self.length.seconds)
            .start;
        Period::new(
            earliest - self.length.days * DAY,
            self.zone.walls_around(period.end).end,
        )
    }

    pub(crate) fn matches(&self, span: Period, range: Period) -> bool {
        let reaches = range.end > span.start || range.end >= span.end;
        match self.shape {
            Shape::Plain => range.overlaps(span) || range.contains(span.start),
            Shape::TaskWithDuration => range.start <= span.end && reaches,
            Shape::TaskWithStartAndDue => {
                (range.start < span.end || range.start <= span.start) && reaches
            }
            Shape::TaskWithDue => range.start < span.end && reaches,
        }
    }

    /// The wall time in this series that a `RECURRENCE-ID`, `RDATE` or `EXDATE` means. Programs do not
    /// always give these the value type of `DTSTART`.
    pub(crate) fn align(&self, time: &Time, zones: &Zones) -> i64 {
        match (&self.start, time) {
            // The writer's midnight, converted to UTC.
            (Time::Date(_), Time::Utc(_)) => midnight(time.wall() + DAY / 2 - 1),
            (Time::Date(_), _) => midnight(time.wall()),
            (start, Time::Date(_)) => time.wall() + start.wall().rem_euclid(DAY),
            (start, _) if start.is_fixed() && time.is_fixed() && zones.zone(time) != self.zone => {
                self.zone.wall(zones.instant(time))
            }
            _ => time.wall(),
        }
    }

    /// `DTSTART` and `DTEND` for an occurrence at this wall time.
    pub(crate) fn times(&self, wall: i64) -> (Time, Time) {
        (self.start.at(wall), self.time_at(self.span(wall).end))
    }

    /// The rule part that ends this series at a wall time, with the value type that RFC 5545 requires.
    pub(crate) fn until(&self, wall: i64) -> String {
        let time = if self.start.is_fixed() {
            Time::utc(self.zone.resolve(wall))
        } else {
            self.start.at(wall)
        };
        format!("UNTIL={time}")
    }

    /// An instant in the form and zone of the start. UTC is used in the second pass of a repeated hour,
    /// which a local time cannot name.
    pub(crate) fn time_at(&self, instant: i64) -> Time {
        let wall = self.zone.wall(instant);
        if self.start.is_fixed() && self.zone.resolve(wall) != instant {
            return Time::utc(instant);
        }
        self.start.at(wall)
    }
}

/// Whether an item without `DTSTART` and `DUE` is in the range.
pub(crate) fn undated_matches(item: &Component, zones: &Zones, range: Period) -> bool {
    let instant = |name| item.time(name).map(|time| zones.instant(&time));
    item.is("VTODO")
        && match (instant("CREATED"), instant("COMPLETED")) {
            (created, Some(completed)) => {
                let created = created.unwrap_or(completed);
                range.start <= created.max(completed) && range.end >= created.min(completed)
            }
            (Some(created), None) => range.end > created,
            (None, None) => true,
        }
}
