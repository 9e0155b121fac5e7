//! Times in requests and responses (RFC 3339).

use postino_jmap::date;

use crate::error::ApiError;
use crate::phrase;

const MAX_DELAY_DAYS: u64 = 30;

/// In UTC, with whole seconds.
pub(crate) fn rfc3339(unix_ms: u64) -> String {
    date::format(unix_ms.cast_signed())
}

/// The Unix milliseconds of `scheduled_at`; `None` if that time has passed.
pub(crate) fn release_ms(scheduled_at: &str, now_ms: u64) -> Result<Option<u64>, ApiError> {
    let time = date::parse(scheduled_at).map(|it| it.max(0).cast_unsigned());
    let Some(time) = time.or_else(|| phrase::parse(scheduled_at, now_ms)) else {
        let text = "`scheduled_at` must be a delay or a time with its zone, such as \
            'in 2 hours', 'tomorrow at 9am UTC' or '2030-01-31T09:00:00Z'. \
            After a time of day, the zone is UTC, ET, CT, MT, PT or a name such as Europe/Rome.";
        return Err(ApiError::invalid(text));
    };
    if time > now_ms + MAX_DELAY_DAYS * 86_400_000 {
        let text = format!("`scheduled_at` must be at most {MAX_DELAY_DAYS} days ahead.");
        return Err(ApiError::invalid(text));
    }
    Ok((time > now_ms).then_some(time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_needs_a_zone_and_is_limited() {
        for (text, expected) in [
            ("1970-01-01T01:00:02.5+01:00", Some(Some(2500))),
            ("1970-01-01T00:00:00Z", Some(None)),
            ("1960-01-01T00:00:00Z", Some(None)),
            ("1970-02-01T00:00:00Z", None),
            ("1970-01-01T00:00:02", None),
            ("in 1 hour", Some(Some(3_601_000))),
            ("in 30 days", Some(Some(2_592_001_000))),
            ("in 31 days", None),
            ("in 9999999999999999999 weeks", None),
        ] {
            assert_eq!(release_ms(text, 1000).ok(), expected, "{text}");
        }
    }
}
