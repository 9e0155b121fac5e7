//! Recognises a source that limits an account, and decides how long to pause.

use std::time::Duration;

/// Gmail lifts a bandwidth limit after an hour at the earliest.
const BANDWIDTH_PAUSE: Duration = Duration::from_secs(3600);
/// The bounds of a pause whose length the source leaves open.
const SHORTEST: Duration = Duration::from_secs(5);
const LONGEST: Duration = Duration::from_secs(300);
/// In lower case: Gmail's texts, then those of Microsoft 365 and others.
const BANDWIDTH: [&str; 2] = ["[overquota]", "bandwidth limit"];
const RATE: [&str; 5] = [
    "[throttled]",
    "too many simultaneous connections",
    "request is throttled",
    "server unavailable. 15",
    "rate limit",
];

/// Whether the text of a response says that the account is throttled.
pub(super) fn is_throttled(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    BANDWIDTH
        .iter()
        .chain(&RATE)
        .any(|sign| text.contains(sign))
}

/// The pause after the response `text`, if the account has already `waited` without progress. `None` if
/// both together exceed `limit`.
pub(super) fn pause(text: &str, waited: Duration, limit: Duration) -> Option<Duration> {
    let text = text.to_ascii_lowercase();
    let suggested = text.split_once("backoff time:").and_then(|(_, rest)| {
        let milliseconds = rest.split_whitespace().next()?.parse().ok()?;
        Some(Duration::from_millis(milliseconds))
    });
    let pause = match suggested {
        Some(suggested) => suggested
            .max(Duration::from_secs(1))
            .max(waited.min(LONGEST)),
        None if BANDWIDTH.iter().any(|sign| text.contains(sign)) => BANDWIDTH_PAUSE,
        None => waited.clamp(SHORTEST, LONGEST),
    };
    (waited.saturating_add(pause) <= limit).then_some(pause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_follow_the_source_and_grow_up_to_the_limit() {
        let gmail = "[OVERQUOTA] Account exceeded command or bandwidth limits.";
        let microsoft = "Request is throttled. Suggested Backoff Time: 299910 milliseconds";
        let failure = "Some messages could not be FETCHed (Failure) [THROTTLED]";
        for (text, waited, limit, expected) in [
            (gmail, 0, 900, None),
            (gmail, 0, 86_400, Some(3600)),
            (microsoft, 0, 900, Some(299)),
            (microsoft, 700, 900, None),
            (failure, 0, 900, Some(5)),
            (failure, 40, 900, Some(40)),
            (failure, 600, 900, Some(300)),
            ("Server Unavailable. 15", 0, 0, None),
        ] {
            assert!(is_throttled(text), "{text}");
            let pause = pause(
                text,
                Duration::from_secs(waited),
                Duration::from_secs(limit),
            );
            assert_eq!(pause.map(|pause| pause.as_secs()), expected, "{text}");
        }
        assert!(!is_throttled("[SERVERBUG] Internal error occurred."));
    }
}
