//! Numbers and times, in the forms that reporters send.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

/// A larger Unix time is in milliseconds: in seconds it would be after the year 5000.
const MAX_SECONDS: u64 = 100_000_000_000;

/// A number that is not negative. A fraction is cut off.
pub(crate) fn number(text: &str) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let is_fraction = fraction.bytes().all(|byte| byte.is_ascii_digit());
    whole.parse().ok().filter(|_| is_fraction)
}

/// Unix seconds, from a Unix time or an RFC 3339 time. A time without a zone is in UTC.
pub(crate) fn seconds(text: &str) -> Option<u64> {
    if let Some(time) = number(text) {
        return Some(if time > MAX_SECONDS {
            time / 1000
        } else {
            time
        });
    }
    let text = text.trim_end_matches("UTC").trim_end();
    let time = match text.parse::<Timestamp>() {
        Ok(time) => time,
        Err(_) => Offset::UTC
            .to_timestamp(text.parse::<DateTime>().ok()?)
            .ok()?,
    };
    time.as_second().try_into().ok()
}
