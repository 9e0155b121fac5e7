//! Busy time (RFC 4791 section 7.10).

use crate::{Component, Error, Period, Property, Series, Zone, format_utc};

/// How firmly a period is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BusyKind {
    /// By a confirmed event.
    Busy,
    /// By a tentative event, or an invitation that is not accepted yet.
    Tentative,
}

/// A period that is not free.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Busy {
    /// Never empty.
    pub period: Period,
    /// How firmly it is taken.
    pub kind: BusyKind,
}

impl BusyKind {
    /// How an item affects its owner's time; `None` if it is transparent, cancelled, declined or not an
    /// event. `own` says whether an address is the owner's.
    pub fn of(item: &Component, own: &dyn Fn(&str) -> bool) -> Option<Self> {
        if !item.is("VEVENT")
            || item.has_value("TRANSP", "TRANSPARENT")
            || item.has_value("STATUS", "CANCELLED")
        {
            return None;
        }
        let owner = |name| {
            item.all(name)
                .find(|user| user.address().is_some_and(|address| own(&address)))
        };
        let answer =
            owner("ATTENDEE").map_or(Some("ACCEPTED"), |attendee| attendee.parameter("PARTSTAT"));
        let firm = match answer.unwrap_or_default().to_ascii_uppercase().as_str() {
            "DECLINED" | "DELEGATED" => return None,
            "ACCEPTED" => true,
            "TENTATIVE" => false,
            _ => owner("ORGANIZER").is_some(),
        };
        Some(if firm && !item.has_value("STATUS", "TENTATIVE") {
            Self::Busy
        } else {
            Self::Tentative
        })
    }
}

/// The parts of a period that an object takes, by start. See [`BusyKind::of`] for `own`.
///
/// # Errors
/// Those of [`crate::occurrences`].
pub fn busy_periods(
    calendar: &Component,
    period: Period,
    floating: &Zone,
    own: &dyn Fn(&str) -> bool,
) -> Result<Vec<Busy>, Error> {
    let series = Series::new(calendar, floating)?;
    let mut busy = Vec::new();
    for item in series.items.values() {
        let Some(kind) = BusyKind::of(item.component, own) else {
            continue;
        };
        let overflowed = series.visit(item, period, &mut |found| {
            let period = Period::new(found.start.max(period.start), found.end.min(period.end));
            busy.extend((period.start < period.end).then_some(Busy { period, kind }));
            busy.len() > crate::MAX_OCCURRENCES
        })?;
        if overflowed {
            return Err(Error::TooManyOccurrences);
        }
    }
    busy.sort_unstable();
    Ok(busy)
}

/// Joins periods of the same kind that touch or overlap, and sorts them by start.
pub fn merge_busy(mut busy: Vec<Busy>) -> Vec<Busy> {
    busy.sort_unstable_by_key(|busy| (busy.kind, busy.period));
    busy.dedup_by(|next, kept| {
        let joins = next.kind == kept.kind && next.period.start <= kept.period.end;
        if joins {
            kept.period.end = kept.period.end.max(next.period.end);
        }
        joins
    });
    busy.sort_unstable();
    busy
}

/// A `VFREEBUSY` for the period, stamped with `now`.
pub fn free_busy(period: Period, busy: &[Busy], now: i64) -> Component {
    let mut component = Component::new("VFREEBUSY");
    for (name, instant) in [
        ("DTSTAMP", now),
        ("DTSTART", period.start),
        ("DTEND", period.end),
    ] {
        component.push(Property::new(name, format_utc(instant)));
    }
    for Busy { period, kind } in busy {
        let kind = match kind {
            BusyKind::Busy => "BUSY",
            BusyKind::Tentative => "BUSY-TENTATIVE",
        };
        let value = format!("{}/{}", format_utc(period.start), format_utc(period.end));
        component.push(Property::new("FREEBUSY", value).with("FBTYPE", kind));
    }
    component
}
