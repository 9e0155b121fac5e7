//! When each fault was active, and what the probes got meanwhile. Times are milliseconds since the
//! recording began.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::health::Health;
use super::schedule::Kind;

/// The runner measures its own scheduling at this interval.
const TICK: Duration = Duration::from_millis(100);
/// A tick that is this late is a stall.
const STALL: u64 = 200;

/// The error of an attempt that has no outcome yet.
pub(super) const PENDING: &str = "pending";

/// What an account needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Service {
    /// A message for it is accepted on a new connection.
    Smtp,
    /// An accepted message reaches its INBOX.
    Delivery,
    /// Login, SELECT and a change of flags, on a new connection.
    Imap,
    /// Login, SELECT and the fetch of an old message, on a new connection.
    Fetch,
}

impl Service {
    /// All services.
    pub const ALL: [Self; 4] = [Self::Smtp, Self::Delivery, Self::Imap, Self::Fetch];
}

/// One use of a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// When it began.
    pub start: u64,
    /// When it succeeded, or why it has not.
    pub outcome: Result<u64, String>,
}

/// A verdict other than "up" in `cluster status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sighting {
    /// When the command was started.
    pub at: u64,
    /// What it said.
    pub health: Health,
}

/// A fault, or one phase of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// As `--kinds` names it.
    pub kind: String,
    /// The fault with its victim.
    pub what: String,
    /// Until the fault is undone, and its victim runs and is repaired.
    pub time: Range<u64>,
    /// A quorum must do without one store of each list: a sick store, or either end of a link.
    pub impaired: Vec<Vec<usize>>,
    /// The time during which `cluster status` had to show the fault, if it had to.
    pub visible: Option<Range<u64>>,
    /// What it showed.
    pub seen: Vec<Sighting>,
}

impl Span {
    pub(super) fn of(kind: Kind, what: String, impaired: Vec<Vec<usize>>) -> Self {
        Self {
            kind: kind.to_string(),
            what,
            impaired,
            ..Self::default()
        }
    }

    fn end_by(&mut self, end: u64) {
        for time in self.visible.iter_mut().chain([&mut self.time]) {
            time.end = time.end.min(end);
        }
    }
}

/// The service during a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Timeline {
    /// Whether outages and a late status fail the run.
    pub has_limits: bool,
    /// The number of stores that a shard can do without.
    pub spare: usize,
    /// In the order of their start.
    pub faults: Vec<Span>,
    /// By account and service.
    pub attempts: BTreeMap<String, BTreeMap<Service, Vec<Attempt>>>,
    /// When the runner itself did not get the CPU.
    pub stalls: Vec<Range<u64>>,
    /// The machine's load average, by time.
    pub load: Vec<(u64, f64)>,
    /// When the probes stopped.
    pub end: u64,
}

/// A time or duration of a timeline in seconds.
pub fn as_seconds(milliseconds: u64) -> f64 {
    Duration::from_millis(milliseconds).as_secs_f64()
}

/// A timeline that is being written.
#[derive(Debug)]
pub(super) struct Recorder {
    start: Mutex<Instant>,
    timeline: Mutex<Timeline>,
}

impl Recorder {
    pub(super) fn new(timeline: Timeline) -> Self {
        Self {
            start: Mutex::new(Instant::now()),
            timeline: Mutex::new(timeline),
        }
    }

    /// Makes this moment time 0, and prints its wall-clock time for comparisons with logs.
    pub(super) fn begin(&self) {
        *self.start.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        let (minutes, second) = (now.as_secs() / 60, now.as_secs_f64() % 60.0);
        let (hour, minute) = (minutes / 60 % 24, minutes % 60);
        println!("{:6.1} s: {hour:02}:{minute:02}:{second:04.1} UTC", 0.0);
    }

    pub(super) fn now(&self) -> u64 {
        let start = self.start.lock().unwrap_or_else(PoisonError::into_inner);
        start.elapsed().as_millis().try_into().unwrap_or(u64::MAX)
    }

    /// Prints a line with the time.
    pub(super) fn say(&self, what: impl std::fmt::Display) {
        println!("{:6.1} s: {what}", as_seconds(self.now()));
    }

    pub(super) fn timeline(&self) -> MutexGuard<'_, Timeline> {
        self.timeline.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes that a fault begins, and returns the index of its span.
    pub(super) fn open(&self, span: Span) -> usize {
        let (time, faults) = (self.now()..u64::MAX, &mut self.timeline().faults);
        faults.push(Span { time, ..span });
        faults.len() - 1
    }

    pub(super) fn close(&self, span: usize) {
        self.timeline().faults[span].end_by(self.now());
    }

    /// The timeline as if it ended now.
    pub(super) fn so_far(&self) -> Timeline {
        let mut timeline = self.timeline().clone();
        timeline.end = self.now();
        for span in &mut timeline.faults {
            span.end_by(timeline.end);
        }
        timeline
    }

    /// Notes stalls and the load, endlessly.
    pub(super) async fn watch_machine(&self) {
        for tick in 0..u64::MAX {
            let due = self.now() + TICK.as_millis() as u64;
            sleep(TICK).await;
            let now = self.now();
            if now >= due + STALL {
                self.timeline().stalls.push(due..now);
            }
            if tick.is_multiple_of(50) {
                let load = load_average().map(|load| (now, load));
                self.timeline().load.extend(load);
            }
        }
    }
}

fn load_average() -> Option<f64> {
    let text = fs::read_to_string("/proc/loadavg").ok()?;
    text.split(' ').next()?.parse().ok()
}
