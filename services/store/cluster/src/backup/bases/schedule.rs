//! When a base backup is due. Periods are aligned to the calendar, so slow or failed runs shift no later one.

use postino_store_backup::log::time_text;

use super::Complete;

/// The first base in each period of this many intervals is a full one.
const FULL_EVERY: u64 = 7;
/// Periods count from the Sunday before 1970.
const SUNDAY_MS: u64 = 4 * 24 * 3_600_000;

/// The schedule at one moment. A base belongs to the period of its start, which its name states: it may
/// hold bodies that were deleted since then.
#[derive(Debug, Clone, Copy)]
pub struct Schedule {
    /// `archive.base_interval`.
    pub interval_ms: u64,
    /// The cluster's time.
    pub now_ms: u64,
}

impl Schedule {
    /// Whether the current interval has no base yet, if this is the newest one.
    pub fn is_due(&self, newest: &Complete) -> bool {
        newest.name < self.first_name(self.interval_ms)
    }

    /// Whether a new base may reuse the files of the one with this name.
    pub(super) fn may_build_on(&self, name: &str) -> bool {
        name >= self
            .first_name(self.interval_ms.saturating_mul(FULL_EVERY))
            .as_str()
    }

    /// The name of a base that starts now.
    pub(super) fn name(&self) -> String {
        name_at(self.now_ms)
    }

    fn first_name(&self, period_ms: u64) -> String {
        let passed = (self.now_ms + SUNDAY_MS) % period_ms.max(1);
        name_at(self.now_ms.saturating_sub(passed))
    }
}

/// Such as `20261227T030000Z`. Names sort by time.
fn name_at(time_ms: u64) -> String {
    let text = time_text(time_ms);
    let (seconds, _) = text.split_once(['.', 'Z']).unwrap_or((&text, ""));
    format!("{}Z", seconds.replace(['-', ':'], ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 24 * 3_600_000;
    /// 2026-12-27T00:00:00Z, a Sunday.
    const SUNDAY: u64 = 20_814 * DAY_MS;

    fn daily(now_ms: u64) -> Schedule {
        Schedule {
            interval_ms: DAY_MS,
            now_ms,
        }
    }

    #[test]
    fn a_daily_base_is_due_at_midnight() {
        let newest = Complete {
            name: daily(SUNDAY + 3_723_456).name(),
            ..Complete::default()
        };
        assert_eq!(newest.name, "20261227T010203Z");
        assert!(!daily(SUNDAY + DAY_MS - 1).is_due(&newest));
        assert!(daily(SUNDAY + DAY_MS).is_due(&newest));
    }

    #[test]
    fn the_first_base_of_a_week_is_a_full_one() {
        let saturday = daily(SUNDAY - 1).name();
        assert!(daily(SUNDAY - 1).may_build_on(&saturday));
        assert!(!daily(SUNDAY).may_build_on(&saturday));
        assert!(!daily(SUNDAY + 3 * DAY_MS).may_build_on(&saturday));
        assert!(daily(SUNDAY + 7 * DAY_MS - 1).may_build_on(&daily(SUNDAY).name()));
    }
}
