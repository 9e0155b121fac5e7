//! The value of `--keep-for`, in which `m` means minutes and can be mistaken for months.

use std::str::FromStr;

use postino_config::Duration;

use crate::output;

/// Up to ten years, a number with `m` may mean months. Read as minutes, it would delete the backups.
const MAX_MONTHS: u64 = 120;

/// How long backups are kept.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct KeepFor {
    duration: Duration,
    /// The number, if it was given in minutes alone.
    minutes: Option<u64>,
}

impl FromStr for KeepFor {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let duration = text.parse();
        let duration = duration.map_err(|_| "expected days or hours, such as 30d, 365d or 12h")?;
        let number = text.trim().strip_suffix('m');
        match number.and_then(|number| number.parse().ok()) {
            Some(count @ 1..=MAX_MONTHS) => Err(format!(
                "write {}d for months, or {}s for minutes",
                count * 30,
                count * 60
            )),
            minutes => Ok(Self { duration, minutes }),
        }
    }
}

impl KeepFor {
    /// Returns the duration, and prints a warning if it was given in minutes.
    pub(super) fn get_and_warn(self) -> std::time::Duration {
        if let Some(count) = self.minutes {
            output::warnings(&[format!(
                "--keep-for {count}m means {count} minutes, not months; use d, h or s to avoid this warning"
            )]);
        }
        self.duration.get()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_minutes_that_could_mean_months_are_refused() {
        for (text, seconds, minutes) in [
            ("2880m", 172_800, Some(2880)),
            ("121m", 7260, Some(121)),
            ("0m", 0, Some(0)),
            ("1h30m", 5400, None),
            ("2d", 172_800, None),
            ("60s", 60, None),
        ] {
            let duration = Duration::secs(seconds);
            assert_eq!(text.parse(), Ok(KeepFor { duration, minutes }), "{text}");
        }
        for (text, advice) in [
            ("1m", "write 30d for months, or 60s for minutes"),
            (" 120m ", "write 3600d for months, or 7200s for minutes"),
            ("m", "expected days or hours, such as 30d, 365d or 12h"),
        ] {
            assert_eq!(text.parse::<KeepFor>(), Err(advice.to_owned()));
        }
    }
}
