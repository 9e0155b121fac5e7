//! Reads recurrence patterns (MS-OXOCAL section 2.2.1.44). Times are wall times.

use postino_message::outlook::{Reader, UTF_16};

use crate::source::EPOCH;
use crate::{Key, Properties, Value, decode, keys};

/// The days that a pattern selects. A set of weekdays has Sunday in bit 0.
#[derive(Clone, Copy)]
pub(super) enum Days {
    Every,
    OfWeek(u32),
    OfMonth(u32),
    /// The nth of these weekdays in a month; 5 is the last.
    Nth(u32, u32),
}

/// A RecurrencePattern.
pub(super) struct Pattern {
    pub(super) is_yearly: bool,
    pub(super) has_gregorian_months: bool,
    pub(super) days: Days,
    /// Minutes, weeks or months, according to `days`.
    pub(super) period: u32,
    /// Whether a task recurs some time after its completion.
    pub(super) is_sliding: bool,
    pub(super) count: Option<u32>,
    pub(super) week_start: u32,
    /// The original days of the deleted and of the changed occurrences.
    pub(super) removed: Vec<i64>,
    pub(super) first_day: i64,
    pub(super) last_day: Option<i64>,
}

/// An AppointmentRecurrencePattern.
pub(super) struct Recurrence {
    pub(super) pattern: Pattern,
    /// Seconds from the midnight of an occurrence's day.
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) exceptions: Vec<Exception>,
    /// Whether all exceptions could be read.
    pub(super) is_whole: bool,
}

/// A changed occurrence.
pub(super) struct Exception {
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) original_start: i64,
    pub(super) changes: Properties,
}

/// What an exception overrides, in the order of its flags and fields. `None` is not converted.
const OVERRIDES: [Option<Key>; 9] = [
    Some(keys::SUBJECT),
    Some(keys::MEETING_STATE),
    Some(keys::REMINDER_MINUTES),
    Some(keys::HAS_REMINDER),
    Some(keys::LOCATION),
    Some(keys::BUSY_STATUS),
    None,
    Some(keys::IS_ALL_DAY),
    None,
];
const TEXTS: [Key; 2] = [keys::SUBJECT, keys::LOCATION];

fn seconds(reader: &mut Reader<'_>) -> Option<i64> {
    Some(i64::from(reader.u32()?) * 60)
}

fn time(reader: &mut Reader<'_>) -> Option<i64> {
    Some(EPOCH + seconds(reader)?)
}

fn times(reader: &mut Reader<'_>) -> Option<Vec<i64>> {
    (0..reader.u32()?).map(|_| time(reader)).collect()
}

impl Pattern {
    pub(super) fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let (_versions, frequency) = (reader.take(4)?, reader.u16()?);
        let (kind, calendar, _first) = (reader.u16()?, reader.u16()?, reader.u32()?);
        let (period, sliding) = (reader.u32()?, reader.u32()?);
        let days = match kind {
            0x0 => Days::Every,
            0x1 => Days::OfWeek(reader.u32()?),
            0x2 | 0xa => Days::OfMonth(reader.u32()?),
            0x3 | 0xb => Days::Nth(reader.u32()?, reader.u32()?),
            0x4 | 0xc => reader.u32().map(|_| Days::OfMonth(31))?,
            _ => return None,
        };
        let (ending, count, week_start) = (reader.u32()?, reader.u32()?, reader.u32()?);
        let (removed, _changed) = (times(reader)?, times(reader)?);
        let (first_day, last_day) = (time(reader)?, time(reader)?);
        Some(Self {
            is_yearly: frequency == 0x200d,
            has_gregorian_months: kind < 0xa && matches!(calendar, 0..=5 | 7 | 9..=12),
            days,
            period,
            is_sliding: sliding != 0,
            count: (ending == 0x2022).then_some(count),
            week_start,
            removed,
            first_day,
            last_day: matches!(ending, 0x2021 | 0x2022).then_some(last_day),
        })
    }
}

impl Recurrence {
    pub(super) fn read(data: &[u8]) -> Option<Self> {
        let reader = &mut Reader(data);
        let pattern = Pattern::read(reader)?;
        let (_reader_version, version) = (reader.u32()?, reader.u32()?);
        let (start, end, count) = (seconds(reader)?, seconds(reader)?, reader.u16()?);
        let mut exceptions: Vec<_> = (0..count).map_while(|_| Exception::read(reader)).collect();
        let is_whole = exceptions.len() == usize::from(count);
        // Old versions of Outlook write no Unicode texts.
        if is_whole && reader.block().is_some() {
            let mut each = exceptions.iter_mut();
            let _ = each.try_for_each(|it| it.read_unicode(reader, version));
        }
        Some(Self {
            pattern,
            start,
            end,
            exceptions,
            is_whole,
        })
    }
}

impl Exception {
    fn read(reader: &mut Reader<'_>) -> Option<Self> {
        let (start, end, original_start) = (time(reader)?, time(reader)?, time(reader)?);
        let (flags, mut changes) = (reader.u16()?, Properties::new());
        for (bit, key) in OVERRIDES.into_iter().enumerate() {
            if flags >> bit & 1 == 0 {
                continue;
            }
            let value = if key.as_ref().is_some_and(|key| TEXTS.contains(key)) {
                let (_with_nul, length) = (reader.u16()?, reader.u16()?);
                Value::Text8(reader.take(length.into())?.to_vec())
            } else {
                Value::Integer(reader.u32()?.into())
            };
            changes.extend(key.map(|key| (key, value)));
        }
        Some(Self {
            start,
            end,
            original_start,
            changes,
        })
    }

    /// Reads an ExtendedException.
    fn read_unicode(&mut self, reader: &mut Reader<'_>, version: u32) -> Option<()> {
        if version >= 0x3009 {
            let _highlight = reader.block()?;
        }
        let _reserved = reader.block()?;
        if !TEXTS.iter().any(|key| self.changes.contains_key(key)) {
            return Some(());
        }
        let _times = reader.take(12)?;
        for key in TEXTS {
            if let Some(value) = self.changes.get_mut(&key) {
                let length = usize::from(reader.u16()?);
                *value = Value::Text(decode(reader.take(length * 2)?, Some(UTF_16)));
            }
        }
        reader.block().map(|_reserved| ())
    }
}
