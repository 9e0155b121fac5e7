//! A pattern as an RRULE (MS-OXCICAL section 2.1.3.2.1).

use postino_calendar::{Property, Time, format_utc};

use super::pattern::{Days, Pattern};
use crate::source::DAY;

pub(super) const WEEKDAYS: [&str; 7] = ["SU", "MO", "TU", "WE", "TH", "FR", "SA"];
pub(super) const DAMAGED: &str = "its pattern is damaged";

/// `until` gives the start of the occurrence on a day. An error is the reason for a report.
pub(super) fn rule(
    pattern: &Pattern,
    until: impl Fn(i64) -> Time,
) -> Result<Property, &'static str> {
    if pattern.is_sliding {
        return Err("it depends on the day of completion");
    }
    if matches!(pattern.days, Days::OfMonth(_) | Days::Nth(..)) && !pattern.has_gregorian_months {
        return Err("its months are not Gregorian");
    }
    let mut rule = selection(pattern).ok_or(DAMAGED)?;
    match (pattern.count, pattern.last_day) {
        (Some(count @ 1..), _) => rule += &format!(";COUNT={count}"),
        (_, Some(day)) => rule += &format!(";UNTIL={}", until(day)),
        _ => {}
    }
    Ok(Property::new("RRULE", rule))
}

fn selection(pattern: &Pattern) -> Option<String> {
    let month = || format_utc(pattern.first_day).get(4..6)?.parse::<u8>().ok();
    let period = i64::from(pattern.period);
    let (frequency, interval, mut parts) = match pattern.days {
        Days::Every => ("DAILY", period * 60 / DAY, String::new()),
        Days::OfWeek(_) => ("WEEKLY", period, String::new()),
        _ if pattern.is_yearly && period % 12 == 0 => {
            ("YEARLY", period / 12, format!(";BYMONTH={}", month()?))
        }
        _ => ("MONTHLY", period, String::new()),
    };
    parts += &match pattern.days {
        Days::Every => String::new(),
        Days::OfWeek(set) => {
            let start = WEEKDAYS.get(pattern.week_start as usize)?;
            format!(";BYDAY={};WKST={start}", weekdays(set)?)
        }
        // Outlook takes the last day of a month that is too short. iCalendar would skip the month.
        Days::OfMonth(31) => ";BYMONTHDAY=-1".to_owned(),
        Days::OfMonth(day @ 29..=30) if frequency == "MONTHLY" || month()? == 2 => {
            let days = if day == 29 { "28,29" } else { "28,29,30" };
            format!(";BYMONTHDAY={days};BYSETPOS=-1")
        }
        Days::OfMonth(day @ 1..=30) => format!(";BYMONTHDAY={day}"),
        Days::Nth(set, nth @ 1..=5) => {
            let position = if nth == 5 { -1 } else { nth.cast_signed() };
            match (weekdays(set)?, set.count_ones()) {
                (day, 1) => format!(";BYDAY={position}{day}"),
                (days, _) => format!(";BYDAY={days};BYSETPOS={position}"),
            }
        }
        Days::OfMonth(_) | Days::Nth(..) => return None,
    };
    match interval {
        0 => None,
        1 => Some(format!("FREQ={frequency}{parts}")),
        _ => Some(format!("FREQ={frequency};INTERVAL={interval}{parts}")),
    }
}

fn weekdays(set: u32) -> Option<String> {
    let days = (0..7).filter(|day| set >> day & 1 == 1);
    let names: Vec<_> = days.map(|day| WEEKDAYS[day]).collect();
    (!names.is_empty()).then(|| names.join(","))
}
