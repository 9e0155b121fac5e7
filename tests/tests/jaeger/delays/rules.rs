//! Compares what Postino says of a delay with what the test has seen. All times are in milliseconds.

use std::fmt;
use std::ops::Range;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use serde_json::Value;

use super::plan::{Round, Route};
use super::plant::Seen;
use super::readers::{Delay, Traced, Tracked};
use crate::list;

/// The least tolerance.
const NOISE: u64 = 50;
/// The longest time in a trace that may have no cause.
const LONGEST_GAP: u64 = 1000;

/// 5 % or 50 ms.
fn tolerance(ms: u64) -> u64 {
    (ms / 20).max(NOISE)
}

fn is_near(found: u64, expected: u64) -> bool {
    found.abs_diff(expected) <= tolerance(expected)
}

fn between(start: Instant, end: Instant) -> u64 {
    end.saturating_duration_since(start).as_millis() as u64
}

/// A length that the test has measured. Its bounds are close on an idle machine. On a busy one, they widen by the
/// time that the processes wait for the CPU and the disk.
struct Measured {
    estimate: u64,
    least: u64,
    most: u64,
}

impl Measured {
    fn allows(&self, ms: u64) -> bool {
        let tolerance = tolerance(self.estimate);
        self.least <= ms + tolerance && ms <= self.most + tolerance
    }
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ms ({} to {})", self.estimate, self.least, self.most)
    }
}

/// All that is known of a round.
pub(super) struct Evidence<'a> {
    pub(super) round: &'a Round,
    pub(super) seen: Seen,
    pub(super) traced: Traced,
    pub(super) tracked: Tracked,
    pub(super) logged: Delay,
}

impl Evidence<'_> {
    /// The rules that are broken.
    pub(super) fn misses(&self) -> Vec<String> {
        let mut misses = self.misses_of("Jaeger", &self.traced.delay);
        misses.extend(self.misses_of("postino trace", &self.tracked.delay));
        misses.extend(self.disagreements());
        misses.extend(self.missing_spans());
        if self.tracked.has_attempt == (self.round.route == Route::Commit) {
            misses.push("the message took another route".to_owned());
        }
        misses
    }

    /// Whether both readers' length and total are within the tolerance of the estimates, not just of their bounds.
    pub(super) fn is_exact(&self) -> bool {
        let delays = [&self.traced.delay, &self.tracked.delay];
        delays.into_iter().all(|delay| {
            is_near(delay.longest().1, self.length().estimate)
                && is_near(delay.total, self.total().estimate)
        })
    }

    fn total(&self) -> Measured {
        let (mail, arrival) = (&self.seen.mail, &self.seen.arrival);
        Measured {
            estimate: between(mail.start, arrival.end),
            least: between(mail.end, arrival.start),
            most: between(mail.start, self.seen.logged),
        }
    }

    fn length(&self) -> Measured {
        let planted = &self.seen.planted;
        Measured {
            estimate: between(planted.period.start, planted.period.end),
            least: between(planted.certain.start, planted.certain.end),
            most: self.total().most,
        }
    }

    fn misses_of(&self, reader: &str, delay: &Delay) -> Vec<String> {
        let (step, ms) = delay.longest();
        let sum: u64 = delay.parts.values().sum();
        let rules = [
            (step == self.round.place.step(), "names another place"),
            (self.length().allows(ms), "names another length"),
            (self.total().allows(delay.total), "has another total"),
            (is_near(sum, delay.total), "has parts that do not add up"),
        ];
        let broken = rules.into_iter().filter(|(holds, _)| !holds);
        Vec::from_iter(broken.map(|(_, miss)| format!("{reader} {miss}: {delay:?}")))
    }

    fn disagreements(&self) -> Vec<String> {
        let (logged, mut stored) = (&self.logged, self.tracked.delay.clone());
        // An accepting commit cannot store its own duration. A later event adds it only if it was slow.
        let lacking = logged.total.saturating_sub(stored.total);
        if self.round.route == Route::Commit && (1..=NOISE).contains(&lacking) {
            *stored.parts.entry("store".to_owned()).or_default() += lacking;
            stored.total += lacking;
        }
        let mut misses = Vec::new();
        for (reader, delay) in [("Jaeger", &self.traced.delay), ("postino trace", &stored)] {
            if delay != logged {
                misses.push(format!("{reader} has {delay:?}, and the log {logged:?}"));
            }
        }
        misses
    }

    fn missing_spans(&self) -> Vec<String> {
        let mut misses = Vec::new();
        let name = format!("delay.{}", self.round.place.step());
        let certain = &self.seen.planted.certain;
        let planted = unix_ms(certain.start)..unix_ms(certain.end);
        let uncovered: u64 = gaps(planted, self.periods(|it| it == name)).iter().sum();
        if uncovered > tolerance(self.length().estimate) {
            misses.push(format!("{uncovered} ms of the delay have no span {name}"));
        }
        let whole = unix_ms(self.seen.mail.end)..period(&self.traced.delivery).start;
        let causes = self.periods(|it| it.starts_with("delay."));
        let long = gaps(whole, causes)
            .into_iter()
            .filter(|ms| *ms > LONGEST_GAP);
        misses.extend(long.map(|ms| format!("no span names the cause of a gap of {ms} ms")));
        misses
    }

    /// The periods of the spans with such a name.
    fn periods(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<Range<u64>> {
        let spans = list(&self.traced.trace["spans"]).iter();
        let spans = spans.filter(|span| span["operationName"].as_str().is_some_and(&is_wanted));
        spans.map(period).collect()
    }
}

impl fmt::Display for Evidence<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "planted {} of {}", self.length(), self.total())?;
        let readers = [
            ("Jaeger", &self.traced.delay),
            ("postino trace", &self.tracked.delay),
        ];
        for (reader, delay) in readers {
            let (step, ms) = delay.longest();
            write!(f, "; {reader}: {step} {ms} of {}", delay.total)?;
        }
        Ok(())
    }
}

fn unix_ms(past: Instant) -> u64 {
    let time = (SystemTime::now() - past.elapsed()).duration_since(UNIX_EPOCH);
    time.unwrap_or_default().as_millis() as u64
}

/// A span's start and end, in Unix milliseconds.
fn period(span: &Value) -> Range<u64> {
    let [start, duration] = ["startTime", "duration"].map(|key| span[key].as_u64().unwrap_or(0));
    start / 1000..(start + duration) / 1000
}

/// The lengths of the parts of `window` that none of `spans` covers.
fn gaps(window: Range<u64>, mut spans: Vec<Range<u64>>) -> Vec<u64> {
    spans.push(window.end..u64::MAX);
    spans.sort_by_key(|span| span.start);
    let (mut covered, mut gaps) = (window.start, Vec::new());
    for span in spans {
        if span.start > covered {
            gaps.push(span.start - covered);
        }
        covered = covered.max(span.end);
    }
    gaps
}

#[test]
fn gaps_lie_within_the_window_and_outside_every_span() {
    assert_eq!(gaps(100..200, Vec::new()), [100]);
    let spans = vec![300..400, 130..170, 0..10, 140..150, 90..110];
    assert_eq!(gaps(100..200, spans), [20, 30]);
}
