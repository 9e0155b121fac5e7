//! Finds the alarms of an account's own events that have gone off, and the time of the next one.

use std::collections::BTreeMap;

use postino_calendar::{Component, Period, Series, Zone};
use postino_groupware::{Home, floating_zone, takes_events};
use postino_jmap::MethodError;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{CollectionObject, ObjectPeriod, ReadObjectsRequest};

use super::source::{Owner, is_event};
use super::values;
use crate::collections::{blocking, failed};

const DAY: i64 = 86_400;
/// How long before and after its event an alarm is found.
const LEAD: i64 = 31 * DAY;
const LAG: i64 = DAY;
/// An alarm at or after an event's end is shown for this long, as in `due.ts`.
const GRACE: i64 = 15 * 60;
/// An alarm still counts if its event was stored up to this long after it.
const MAX_DELAY_OF_NEW: i64 = 120;
/// The most alerts of one search; the latest are kept.
const MAX_ALERTS: usize = 10;

/// An alarm of one occurrence.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Alert {
    pub(crate) recurrence_id: Option<String>,
    /// When it is no longer worth showing.
    pub(crate) expires: i64,
}

/// A search of the alarms. Times are Unix seconds.
pub(crate) struct Alerts {
    /// Alarms up to this time are past.
    after: i64,
    now: i64,
    /// By the time of the alarm, and the event's id.
    pub(crate) due: BTreeMap<(i64, String), Alert>,
    /// The first alarm after `now`, or else the horizon.
    pub(crate) next: i64,
}

impl Alerts {
    pub(crate) fn new(after: i64, now: i64, horizon: i64) -> Self {
        Self {
            after,
            now,
            due: BTreeMap::new(),
            next: horizon,
        }
    }

    /// Searches the events that have changed since a version, or all. Returns the account's version.
    /// Without a `zone`, floating times are in their calendar's.
    pub(crate) async fn search(
        mut self,
        home: Home,
        since: Option<u64>,
        zone: Option<Zone>,
    ) -> Result<(Self, u64), MethodError> {
        let listing = home.collections().await.map_err(failed)?;
        let since = since.filter(|it| *it <= listing.version);
        let mut calendars = listing.collections;
        calendars.retain(|it| {
            takes_events(it) && it.objects > 0 && since.is_none_or(|since| it.version > since)
        });
        if calendars.is_empty() {
            return Ok((self, listing.version));
        }
        let owner = Owner::of(home).await?;
        for calendar in &calendars {
            let zone = zone.clone().or_else(|| floating_zone(calendar));
            let zone = zone.unwrap_or(Zone::UTC);
            let mut last = 0;
            if let Some(since) = since {
                let changed = Select::ChangedSince(since);
                (self, last) = self
                    .read(&owner, calendar.id, changed, Some(since), &zone)
                    .await?;
            }
            // Without a changed object, it is the calendar that has changed, perhaps its zone.
            if since.is_none() || last < calendar.version {
                let period = self.period();
                let near = Select::Period(ObjectPeriod {
                    start: period.start,
                    end: period.end,
                });
                (self, _) = self.read(&owner, calendar.id, near, since, &zone).await?;
            }
        }
        Ok((self, listing.version))
    }

    /// The occurrences whose alarms count.
    fn period(&self) -> Period {
        Period::new(self.after - LAG, self.next + LEAD)
    }

    /// The time up to which an event's alarms are past. In a search of changes, it depends on when the
    /// event was stored, because the search itself can be late.
    fn past_until(&self, object: &CollectionObject, since: Option<u64>) -> i64 {
        let changed = match since {
            None => return self.after,
            Some(since) if object.version > since => (object.modified_ms / 1000).cast_signed(),
            Some(_) => self.now,
        };
        self.after.max(changed.min(self.now) - MAX_DELAY_OF_NEW)
    }

    /// Also returns the highest version that was read.
    async fn read(
        mut self,
        owner: &Owner,
        collection: u64,
        select: Select,
        since: Option<u64>,
        zone: &Zone,
    ) -> Result<(Self, u64), MethodError> {
        let mut request = ReadObjectsRequest {
            collection,
            select: Some(select),
            with_data: true,
            ..ReadObjectsRequest::default()
        };
        let mut last = 0;
        loop {
            let page = owner.home.read(request.clone()).await.map_err(failed)?;
            let (objects, owner, zone) = (page.objects, owner.clone(), zone.clone());
            last = objects.iter().map(|it| it.version).fold(last, u64::max);
            self = blocking(move || {
                let is_declined = |item: &Component| owner.participation(item) == Some("declined");
                for object in objects.iter().filter(|it| is_event(it)) {
                    // One event beyond the limits must not silence the others.
                    let id = values::id(&owner.home, object.id);
                    let after = self.past_until(object, since);
                    let _ = self.add(&id, &object.data, after, &zone, &is_declined);
                }
                self
            })
            .await?;
            if page.next.is_empty() {
                return Ok((self, last));
            }
            request.after = page.next;
        }
    }

    fn add(
        &mut self,
        id: &str,
        data: &[u8],
        after: i64,
        zone: &Zone,
        is_declined: &dyn Fn(&Component) -> bool,
    ) -> Result<(), postino_calendar::Error> {
        let calendar = Component::parse(data)?;
        if calendar.items().all(|it| it.components.is_empty()) {
            return Ok(());
        }
        let series = Series::new(&calendar, zone)?;
        for occurrence in series.occurrences(self.period())? {
            let item = occurrence.component;
            if item.has_value("STATUS", "CANCELLED") || is_declined(item) {
                continue;
            }
            let times = series.alerts(&occurrence).into_iter();
            let (past, future): (Vec<_>, Vec<_>) = times.partition(|it| *it <= self.now);
            self.next = future.into_iter().fold(self.next, i64::min);
            let Some(time) = past.into_iter().max().filter(|it| *it > after) else {
                continue;
            };
            let expires = occurrence.end.max(time + GRACE);
            if expires > self.now {
                let recurrence_id = occurrence.recurrence_id.as_ref().map(values::recurrence_id);
                self.due.entry((time, id.to_owned())).or_insert(Alert {
                    recurrence_id,
                    expires,
                });
            }
            if self.due.len() > MAX_ALERTS {
                self.due.pop_first();
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 7 January 2030, 09:00 UTC.
    const START: i64 = 1_894_006_800;

    /// The minutes from `START` of the due alarms, and of the next.
    fn find(lines: &str, after: i64, now: i64) -> (Vec<i64>, i64) {
        let alarm = |it| format!("BEGIN:VALARM\nACTION:DISPLAY\nTRIGGER:-PT{it}M\nEND:VALARM\n");
        let text = format!(
            "BEGIN:VCALENDAR\nBEGIN:VEVENT\nUID:1\nDTSTART:20300107T100000\nDURATION:PT30M\n\
             {lines}{}{}END:VEVENT\nEND:VCALENDAR\n",
            alarm(10),
            alarm(20)
        );
        let mut alerts = Alerts::new(START + after * 60, START + now * 60, START + 2 * DAY);
        let is_declined = |item: &Component| item.has_value("SUMMARY", "declined");
        let rome = Zone::named("Europe/Rome").unwrap();
        alerts
            .add(
                "a",
                text.as_bytes(),
                START + after * 60,
                &rome,
                &is_declined,
            )
            .unwrap();
        let due = alerts.due.keys().map(|it| (it.0 - START) / 60);
        (due.collect(), (alerts.next - START) / 60)
    }

    #[test]
    fn a_late_search_finds_the_alarms_since_an_event_was_stored() {
        let alerts = Alerts::new(START - 3600, START, START + DAY);
        let past_until = |age: i64, since: Option<u64>| {
            let object = CollectionObject {
                version: 5,
                modified_ms: (START - age).cast_unsigned() * 1000,
                ..CollectionObject::default()
            };
            alerts.past_until(&object, since) - START
        };
        assert_eq!(past_until(0, Some(4)), -120);
        assert_eq!(past_until(600, Some(4)), -720);
        assert_eq!(past_until(9000, Some(4)), -3600);
        assert_eq!(past_until(600, Some(5)), -120);
        assert_eq!(past_until(0, None), -3600);
    }

    #[test]
    fn each_alarm_goes_off_once_and_only_while_it_is_useful() {
        let daily = "RRULE:FREQ=DAILY\n";
        assert_eq!(find("", -60, -21), (vec![], -20));
        assert_eq!(find("", -21, -20), (vec![-20], -10));
        assert_eq!(find("", -20, -19), (vec![], -10));
        assert_eq!(find(daily, -60, 0), (vec![-10], 1420));
        assert_eq!(find(daily, -9000, 30), (vec![], 1420));
        for silent in ["STATUS:CANCELLED\n", "SUMMARY:declined\n"] {
            assert_eq!(find(silent, -60, -15), (vec![], 2880));
        }
    }
}
