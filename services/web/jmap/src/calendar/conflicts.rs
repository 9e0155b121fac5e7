//! The dates of an unsaved event on which its attendees are busy.

use postino_calendar::{Component, Error, Period, Series, Zone};
use postino_groupware::now;
use postino_jmap::Arguments;
use serde_json::{Value, json};

use super::values::{self, bad_data};
use super::{change, free_busy};
use crate::call::{Call, Outcome};
use crate::collections::blocking;

/// In seconds, from the first date that is not over.
const CHECKED: i64 = 366 * 86_400;
const MAX_NAMED: usize = 10;

/// `AgendaEvent/conflicts`.
pub(crate) async fn conflicts(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let emails = free_busy::take_emails(&mut arguments)?;
    let (draft, uid) = change::preview(call, arguments).await?;
    let floating = zone.clone();
    let dates = blocking(move || dates_of(&draft, &floating, now()))
        .await?
        .map_err(bad_data)?;
    let start = dates.first().map_or(0, |it| it.start);
    let end = dates.iter().map(|it| it.end).fold(start + 1, i64::max);
    let period = Period::new(start, end.min(start + CHECKED + 86_400));
    let found = free_busy::read(&call.user(), &emails, period, uid.as_deref(), &zone).await?;
    let list = found.iter().map(|times| {
        let Some(busy) = times else {
            return Value::Null;
        };
        let taken: Vec<_> = dates.iter().filter(|it| is_taken(busy, **it)).collect();
        let named = taken.iter().take(MAX_NAMED);
        let starts = Value::from_iter(named.map(|it| values::local(&zone, it.start)));
        json!({"count": taken.len(), "starts": starts})
    });
    Ok(json!({"checked": dates.len(), "list": Value::from_iter(list)}))
}

fn dates_of(calendar: &Component, zone: &Zone, now: i64) -> Result<Vec<Period>, Error> {
    let series = Series::new(calendar, zone)?;
    let starts = calendar.items().filter_map(|it| series.span(it));
    let from = starts.map(|it| it.start).min().unwrap_or(now).max(now);
    let found = series
        .occurrences(Period::new(from, from + CHECKED))?
        .into_iter();
    Ok(found
        .filter(|it| !it.component.has_value("STATUS", "CANCELLED"))
        .map(|it| Period::new(it.start, it.end))
        .collect())
}

/// `busy` is sorted, and its periods are apart.
fn is_taken(busy: &[Period], date: Period) -> bool {
    let next = busy.partition_point(|it| it.end <= date.start);
    busy.get(next).is_some_and(|it| it.start < date.end)
}
