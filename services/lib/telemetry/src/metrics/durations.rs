//! How long things take: histograms that take no lock, with exemplars.

use std::fmt::Write as _;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use super::exposition::put;
use super::{Exposition, MetricsFormat};
use crate::current_trace_id;

/// Upper bounds of buckets, in rising order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Buckets(&'static [Duration]);

const fn us(micros: u64) -> Duration {
    Duration::from_micros(micros)
}

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

impl Buckets {
    /// Of a disk's sync, or of what waits for one: 100 µs to 2.5 s.
    pub const SYNCS: Self = Self(&[
        us(100),
        us(250),
        us(500),
        ms(1),
        us(2500),
        ms(5),
        ms(10),
        ms(25),
        ms(50),
        ms(100),
        ms(250),
        s(1),
        us(2_500_000),
    ]);
    /// Of an answer that somebody waits for: 500 µs to 30 s.
    pub const ANSWERS: Self = Self(&[
        us(500),
        us(2500),
        ms(10),
        ms(25),
        ms(50),
        ms(100),
        ms(250),
        s(1),
        s(5),
        s(30),
    ]);
    /// Of a letter's way: 10 ms to 4 days.
    pub const DELIVERIES: Self = Self(&[
        ms(10),
        ms(50),
        ms(250),
        s(1),
        s(5),
        s(10),
        s(30),
        s(60),
        s(120),
        s(300),
        s(600),
        s(900),
        s(3600),
        s(4 * 3600),
        s(24 * 3600),
        s(4 * 24 * 3600),
    ]);
    /// Of deliveries to one site: 1 s to 4 hours. There are few, since each named site has all of them.
    pub const SITES: Self = Self(&[s(1), s(5), s(30), s(120), s(600), s(3600), s(4 * 3600)]);
}

/// How long something took, each time; clones share the counts.
#[derive(Debug, Clone)]
pub struct Durations(Arc<Counts>);

#[derive(Debug)]
struct Counts {
    buckets: Buckets,
    /// One for each bound, and one above the last.
    counts: Box<[Bucket]>,
    /// More than five centuries of nanoseconds.
    nanos: AtomicU64,
}

#[derive(Debug, Default)]
struct Bucket {
    count: AtomicU64,
    /// The exemplar was shown, or there is none: the next trace that comes by is the new one.
    /// One for each look is enough, and spares all other observations the way to their trace.
    shown: AtomicBool,
    exemplar: Mutex<Option<Exemplar>>,
}

/// A trace in which it took so long.
#[derive(Debug)]
struct Exemplar {
    trace_id: String,
    took: Duration,
    at: SystemTime,
}

impl Durations {
    /// None yet.
    pub fn new(buckets: Buckets) -> Self {
        let bucket = || Bucket {
            shown: AtomicBool::new(true),
            ..Bucket::default()
        };
        Self(Arc::new(Counts {
            buckets,
            counts: (0..=buckets.0.len()).map(|_| bucket()).collect(),
            nanos: AtomicU64::new(0),
        }))
    }

    /// Counts what took so long, in the current trace.
    pub fn observe(&self, took: Duration) {
        let counts = &*self.0;
        let place = counts.buckets.0.partition_point(|bound| *bound < took);
        let bucket = &counts.counts[place];
        let nanos = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        counts.nanos.fetch_add(nanos, Ordering::Relaxed);
        bucket.count.fetch_add(1, Ordering::Relaxed);
        if bucket.shown.load(Ordering::Relaxed) {
            bucket.take_exemplar(took);
        }
    }

    /// Counts what began then and ends now.
    pub fn since(&self, began: Instant) {
        self.observe(began.elapsed());
    }

    /// How many were counted.
    pub fn count(&self) -> u64 {
        let counts = self.0.counts.iter();
        counts
            .map(|bucket| bucket.count.load(Ordering::Relaxed))
            .sum()
    }

    /// How long they took together.
    pub fn total(&self) -> Duration {
        Duration::from_nanos(self.0.nanos.load(Ordering::Relaxed))
    }

    pub(super) fn write(
        &self,
        text: &mut String,
        name: &str,
        labels: &[(&str, &str)],
        format: MetricsFormat,
    ) {
        let counts = &*self.0;
        let bounds = counts.buckets.0.iter().map(Some).chain([None]);
        let mut sum = 0;
        for (bucket, bound) in counts.counts.iter().zip(bounds) {
            sum += bucket.count.load(Ordering::Relaxed);
            // With a point, as OpenMetrics has floats.
            let le = bound.map_or("+Inf".to_owned(), |bound| {
                format!("{:?}", bound.as_secs_f64())
            });
            put(text, (name, "_bucket"), labels, Some(&le), sum);
            if format == MetricsFormat::OpenMetrics {
                bucket.show_exemplar(text);
            }
            text.push('\n');
        }
        let seconds = self.total().as_secs_f64();
        put(text, (name, "_sum"), labels, None, seconds);
        text.push('\n');
        // The same number as the last bucket's, whatever was counted meanwhile.
        put(text, (name, "_count"), labels, None, sum);
        text.push('\n');
    }
}

impl Bucket {
    /// Takes the current trace down, if there is one and nobody else is at it.
    fn take_exemplar(&self, took: Duration) {
        let Some(trace_id) = current_trace_id() else {
            return;
        };
        let Ok(mut exemplar) = self.exemplar.try_lock() else {
            return;
        };
        *exemplar = Some(Exemplar {
            trace_id,
            took,
            at: SystemTime::now(),
        });
        self.shown.store(false, Ordering::Relaxed);
    }

    fn show_exemplar(&self, text: &mut String) {
        let exemplar = self.exemplar.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(Exemplar { trace_id, took, at }) = &*exemplar else {
            return;
        };
        let at = at.duration_since(UNIX_EPOCH).unwrap_or_default();
        // Writing to a String does not fail.
        let _ = write!(
            text,
            " # {{trace_id=\"{trace_id}\"}} {} {:.3}",
            took.as_secs_f64(),
            at.as_secs_f64()
        );
        self.shown.store(true, Ordering::Relaxed);
    }
}

/// Durations by labels; clones share them.
#[derive(Debug, Clone)]
pub struct DurationsBy {
    buckets: Buckets,
    all: Arc<RwLock<Vec<(Labels, Durations)>>>,
}

type Labels = Vec<(&'static str, &'static str)>;

impl DurationsBy {
    pub(super) fn new(buckets: Buckets) -> Self {
        Self {
            buckets,
            all: Arc::default(),
        }
    }

    /// Those with these labels. To be kept by whoever needs them often.
    pub fn with(&self, labels: &[(&'static str, &'static str)]) -> Durations {
        let mut all = self.all.write().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, known)) = all.iter().find(|(known, _)| known == labels) {
            return known.clone();
        }
        let new = Durations::new(self.buckets);
        all.push((labels.to_vec(), new.clone()));
        new
    }

    pub(super) fn write(&self, exposition: &mut Exposition, name: &str, help: &str) {
        let all = self.all.read().unwrap_or_else(PoisonError::into_inner);
        let all = all.iter().map(|(labels, one)| (labels.as_slice(), one));
        exposition.durations(name, help, all);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_in_the_bucket_whose_bound_it_does_not_exceed() {
        let durations = Durations::new(Buckets::ANSWERS);
        for took in [us(500), us(501), s(31)] {
            durations.observe(took);
        }
        let mut text = String::new();
        durations.write(&mut text, "x", &[], MetricsFormat::OpenMetrics);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "x_bucket{le=\"0.0005\"} 1");
        assert_eq!(lines[1], "x_bucket{le=\"0.0025\"} 2");
        assert_eq!(lines[9], "x_bucket{le=\"30.0\"} 2");
        assert_eq!(lines[10], "x_bucket{le=\"+Inf\"} 3");
        assert_eq!(lines[11..], ["x_sum 31.001001", "x_count 3"]);
        assert_eq!(durations.count(), 3);
    }

    #[test]
    fn the_same_labels_are_the_same_durations() {
        let by = DurationsBy::new(Buckets::SYNCS);
        by.with(&[("to", "a")]).observe(s(1));
        by.with(&[("to", "b")]);
        by.with(&[("to", "a")]).observe(s(1));
        assert_eq!(by.with(&[("to", "a")]).count(), 2);
        assert_eq!(by.with(&[("to", "b")]).count(), 0);
    }

    #[test]
    fn an_exemplar_is_shown_until_a_new_one_comes() {
        use opentelemetry::trace::{
            SpanContext, SpanId, TraceContextExt as _, TraceFlags, TraceId, TraceState,
        };
        let durations = Durations::new(Buckets::SYNCS);
        let observe_in = |trace: u128, took| {
            let context = SpanContext::new(
                TraceId::from(trace),
                SpanId::from(1_u64),
                TraceFlags::SAMPLED,
                false,
                TraceState::default(),
            );
            let context = opentelemetry::Context::new().with_remote_span_context(context);
            let _entered = context.attach();
            durations.observe(took);
        };
        let shown = || {
            let mut text = String::new();
            durations.write(&mut text, "x", &[], MetricsFormat::OpenMetrics);
            let exemplar = text.lines().find_map(|line| line.split_once(" # "));
            exemplar.map(|(_, exemplar)| exemplar.to_owned())
        };
        durations.observe(ms(1));
        assert_eq!(shown(), None, "there is no trace");
        observe_in(0xa, ms(1));
        observe_in(0xb, ms(1));
        let first = shown().expect("an exemplar");
        let start = format!("{{trace_id=\"{:032x}\"}} 0.001 ", 0xa);
        assert!(first.starts_with(&start), "{first}");
        assert_eq!(shown(), Some(first));
        observe_in(0xc, us(900));
        let second = shown().expect("an exemplar");
        assert!(second.contains(&format!("{:032x}", 0xc)), "{second}");
        let mut text = String::new();
        durations.write(&mut text, "x", &[], MetricsFormat::Text);
        assert!(!text.contains('#'), "the older format has none");
    }
}
