//! iCalendar objects, time zones and recurrence. Its only I/O reads the system's zone data, once.
//!
//! An object is a tree of [`Component`]s that keeps every property, known or not. vCards use the same
//! tree. Instants are Unix seconds. A `floating` argument is the zone for dates and for times that
//! name no zone.

mod alarm;
mod busy;
mod content;
pub mod edit;
mod error;
mod expand;
mod expander;
mod export;
mod instance;
mod privacy;
mod recurrence;
mod rule;
mod series;
mod summary;
mod time;
mod timing;
mod whole_days;
mod zone;

#[cfg(test)]
mod tests;

pub use alarm::MAX_REMINDERS;
pub use busy::{Busy, BusyKind, busy_periods, free_busy, merge_busy};
pub use content::{Component, Parameter, Property, decode_text, escape, parse, split_raw};
pub use content::{SKIPPED, parse_with_repairs, skipped_line};
pub use error::Error;
pub(crate) use error::MAX_OCCURRENCES;
pub use expand::{expand, limit_recurrence_set};
pub use expander::Expander;
pub use export::{Export, join, split};
pub use instance::{exclude, instance, truncate};
pub use postino_textfile::{Encoding, UTF_8};
pub use privacy::{is_private, times_only};
pub use series::{Occurrence, Series, is_range, occurrences};
pub use summary::{Summary, summarize};
pub use time::{Duration, Period, Time, format_utc, parse_utc};
pub use whole_days::with_whole_days;
pub use zone::{Zone, ZoneDatabase, Zones, add_time_zones};
