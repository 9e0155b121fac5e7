//! When alarms fire (RFC 5545 section 3.8.6).

use crate::time::{DAY, FIRST, LAST};
use crate::{Component, Duration, Error, Occurrence, Period, Series, Zone, Zones};

/// The most reminders of one event that are shown or edited.
pub const MAX_REMINDERS: usize = 20;

#[derive(Clone, Copy)]
pub(crate) enum Trigger {
    At(i64),
    FromStart(Duration),
    FromEnd(Duration),
}

pub(crate) struct Alarm {
    pub(crate) trigger: Trigger,
    /// Seconds between repetitions; at least 1.
    interval: i64,
    /// Seconds from the first firing to the last.
    pub(crate) spread: i64,
}

impl Alarm {
    /// `None` if the alarm has no valid trigger.
    pub(crate) fn of(alarm: &Component, zones: &Zones) -> Option<Self> {
        let property = alarm.property("TRIGGER")?;
        let trigger = match Duration::parse(&property.value) {
            Some(offset) if property.has_parameter("RELATED", "END") => Trigger::FromEnd(offset),
            Some(offset) => Trigger::FromStart(offset),
            None => Trigger::At(zones.instant(&property.time()?)),
        };
        let interval = alarm
            .value("DURATION")
            .and_then(Duration::parse)
            .unwrap_or_default()
            .total();
        let repeats = alarm
            .value("REPEAT")
            .and_then(|value| value.trim().parse().ok())
            .unwrap_or(0);
        let spread = interval.saturating_mul(repeats).clamp(0, LAST - FIRST);
        Some(Self {
            trigger,
            interval: interval.max(1),
            spread,
        })
    }

    fn first(&self, occurrence: &Occurrence<'_>, zone: &Zone) -> i64 {
        let (base, offset) = match self.trigger {
            Trigger::At(instant) => return instant,
            Trigger::FromStart(offset) => (occurrence.start, offset),
            Trigger::FromEnd(offset) => (occurrence.end, offset),
        };
        if offset.days == 0 {
            base + offset.seconds
        } else {
            zone.after(zone.wall(base), offset)
        }
    }

    fn fires_in(&self, first: i64, period: Period) -> bool {
        let missed = (period.start - first).max(0);
        let wait = missed + (-missed).rem_euclid(self.interval);
        wait <= self.spread && first + wait < period.end
    }
}

impl Series<'_> {
    /// Whether an alarm of `item`, a reference into the calendar, fires in the period.
    pub fn alarm_overlaps(
        &self,
        item: &Component,
        alarm: &Component,
        period: Period,
    ) -> Result<bool, Error> {
        let (Some(item), Some(alarm)) = (self.item(item), Alarm::of(alarm, &self.zones)) else {
            return Ok(false);
        };
        let period = period.finite();
        let offset = match alarm.trigger {
            Trigger::At(instant) => return Ok(alarm.fires_in(instant, period)),
            Trigger::FromStart(offset) | Trigger::FromEnd(offset) => offset,
        };
        let Some(timing) = &item.timing else {
            return Ok(false);
        };
        let nearby = Period::new(
            period.start - offset.total() - alarm.spread - DAY,
            period.end - offset.total() + DAY,
        );
        self.visit(item, nearby, &mut |found| {
            alarm.fires_in(alarm.first(&found, &timing.zone), period)
        })
    }

    /// When the `DISPLAY` and `AUDIO` alarms of an occurrence first fire; at most [`MAX_REMINDERS`].
    pub fn alerts(&self, occurrence: &Occurrence<'_>) -> Vec<i64> {
        let Some(timing) = self
            .item(occurrence.component)
            .and_then(|item| item.timing.as_ref())
        else {
            return Vec::new();
        };
        let alarms = occurrence
            .component
            .components
            .iter()
            .take(MAX_REMINDERS)
            .filter(|alarm| is_alert(alarm));
        alarms
            .filter_map(|alarm| {
                Some(Alarm::of(alarm, &self.zones)?.first(occurrence, &timing.zone))
            })
            .collect()
    }
}

/// Whether it is an alarm that a client shows or sounds.
pub(crate) fn is_alert(alarm: &Component) -> bool {
    alarm.is("VALARM")
        && (alarm.has_value("ACTION", "DISPLAY") || alarm.has_value("ACTION", "AUDIO"))
}
