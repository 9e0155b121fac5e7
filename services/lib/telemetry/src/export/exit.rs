//! The export queue of one role, and the thread that sends its batches.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::health::Health;
use super::retry::{Failure, PAUSES, RETRY_TIME};
use super::{Exporter, resource};
use crate::record::Record;
use crate::span::FAILURES;
use crate::{Role, TelemetryConfig, otlp};

/// A batch is sent at once when it has this many spans or bytes. gRPC receivers accept 4 MiB by default.
const BATCH_SPANS: usize = 512;
const BATCH_BYTES: usize = 1 << 20;
/// How long a shutdown waits for a receiver that hangs.
const SHUTDOWN_TIME: Duration = Duration::from_secs(5);

/// Exports the spans of a role in batches, under the role's `service.name` or under [`FAILURES`].
#[derive(Debug)]
pub(crate) struct Exit {
    pub(crate) role: Role,
    interval: Duration,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    queue: Mutex<Queue>,
    changed: Condvar,
    /// Spans in the queue at most.
    capacity: usize,
    health: Arc<Health>,
}

#[derive(Debug, Default)]
struct Queue {
    /// The oldest first. Only the last one grows.
    batches: VecDeque<Batch>,
    spans: usize,
    is_sending: bool,
    is_stopping: bool,
}

#[derive(Debug)]
struct Batch {
    encoded: Vec<u8>,
    /// The spans of the service [`FAILURES`].
    failures: Vec<u8>,
    spans: usize,
    is_full: bool,
    due: Instant,
}

/// The encoded resources of a role.
struct Resources {
    own: Vec<u8>,
    failures: Vec<u8>,
}

impl Resources {
    fn of(role: Role) -> Self {
        let variable = |name: &str| std::env::var(name).ok();
        let encoded = |service| otlp::resource(&resource::of(role, service, variable));
        Self {
            own: encoded(role.service_name()),
            failures: encoded(FAILURES),
        }
    }

    /// Protobuf merges messages that follow each other.
    fn request(&self, batch: &Batch) -> Vec<u8> {
        let mut request = otlp::request(&self.own, &batch.encoded);
        if !batch.failures.is_empty() {
            request.extend(otlp::request(&self.failures, &batch.failures));
        }
        request
    }
}

impl Queue {
    fn is_busy(&self) -> bool {
        self.is_sending || !self.batches.is_empty()
    }
}

impl Exit {
    /// Starts the role's export thread. The error is a message for the operator.
    pub(super) fn new(
        exporter: impl Exporter,
        role: Role,
        config: &TelemetryConfig,
        health: &Arc<Health>,
    ) -> Result<Self, String> {
        let resources = Resources::of(role);
        let shared = Arc::new(Shared {
            queue: Mutex::default(),
            changed: Condvar::new(),
            capacity: config.export_queue,
            health: Arc::clone(health),
        });
        let sending = Arc::clone(&shared);
        std::thread::Builder::new()
            .name("span-export".to_owned())
            .spawn(move || sending.run(&exporter, &resources))
            .map_err(|error| format!("cannot start the export thread: {error}"))?;
        Ok(Self {
            role,
            interval: config.export_interval.get(),
            shared,
        })
    }

    /// Queues a span, or drops it if the queue is full. Only a batch's first and last span wake the thread.
    pub(crate) fn send(&self, record: &Record) {
        let (shared, spans) = (&self.shared, otlp::span_count(record));
        let mut queue = shared.queue();
        if queue.spans >= shared.capacity {
            return shared.health.count_dropped(spans);
        }
        queue.spans += spans;
        let is_first = queue.batches.is_empty();
        let open = queue.batches.pop_back_if(|batch| !batch.is_full);
        let mut batch = open.unwrap_or_else(|| Batch {
            encoded: Vec::new(),
            failures: Vec::new(),
            spans: 0,
            is_full: false,
            due: Instant::now() + self.interval,
        });
        match record.is_failover {
            true => otlp::append(&mut batch.failures, record),
            false => otlp::append(&mut batch.encoded, record),
        }
        batch.spans += spans;
        let bytes = batch.encoded.len() + batch.failures.len();
        batch.is_full = batch.spans >= BATCH_SPANS.min(shared.capacity) || bytes >= BATCH_BYTES;
        let wakes = is_first || batch.is_full;
        queue.batches.push_back(batch);
        drop(queue);
        if wakes {
            shared.changed.notify_all();
        }
    }

    /// Sends what is queued, without waiting for a receiver that is down. Blocks.
    pub(super) fn shutdown(&self) {
        self.shared.stop();
        if !self.shared.wait_until(SHUTDOWN_TIME, |it| !it.is_busy()) {
            let error = "the receiver did not respond";
            tracing::warn!(role = %self.role, %error, "spans were lost at shutdown");
        }
    }

    /// Sends what is queued. Blocks.
    #[cfg(test)]
    pub(super) fn flush(&self) {
        if let Some(last) = self.shared.queue().batches.back_mut() {
            last.is_full = true;
        }
        self.shared.changed.notify_all();
        assert!(self.shared.wait_until(RETRY_TIME, |it| !it.is_busy()));
    }
}

impl Drop for Exit {
    fn drop(&mut self) {
        self.shared.stop();
    }
}

impl Shared {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stop(&self) {
        self.queue().is_stopping = true;
        self.changed.notify_all();
    }

    /// Returns whether the condition was met within `timeout`.
    fn wait_until(&self, timeout: Duration, is_met: impl Fn(&Queue) -> bool) -> bool {
        let changed = &self.changed;
        let waited = changed.wait_timeout_while(self.queue(), timeout, |queue| !is_met(queue));
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    /// The export thread. Later spans wait in the queue while it sends a batch.
    fn run(&self, exporter: &impl Exporter, resources: &Resources) {
        // If the receiver is down during the shutdown, the remaining batches are not tried.
        let mut outage: Option<Failure> = None;
        while let Some(batch) = self.next_batch() {
            let result = match &outage {
                Some(failure) => Err(failure.clone()),
                None => self.export(exporter, resources.request(&batch)),
            };
            self.health.count_export(batch.spans, &result);
            let mut queue = self.queue();
            outage = result
                .err()
                .filter(|it| it.is_transient && queue.is_stopping);
            queue.is_sending = false;
            self.changed.notify_all();
        }
    }

    /// Waits until a batch is full or due. `None` if the queue is empty after a stop.
    fn next_batch(&self) -> Option<Batch> {
        let mut queue = self.queue();
        loop {
            let (now, is_stopping) = (Instant::now(), queue.is_stopping);
            let is_ready = |batch: &mut Batch| is_stopping || batch.is_full || batch.due <= now;
            if let Some(batch) = queue.batches.pop_front_if(is_ready) {
                queue.spans -= batch.spans;
                queue.is_sending = true;
                return Some(batch);
            }
            let due = queue.batches.front().map(|batch| batch.due);
            queue = match due {
                Some(due) => {
                    let waited = self.changed.wait_timeout(queue, due - now);
                    waited.unwrap_or_else(PoisonError::into_inner).0
                }
                None if is_stopping => return None,
                None => {
                    let waited = self.changed.wait(queue);
                    waited.unwrap_or_else(PoisonError::into_inner)
                }
            };
        }
    }

    /// Sends a request, and repeats it after transient failures.
    fn export(&self, exporter: &impl Exporter, request: Vec<u8>) -> Result<(), Failure> {
        let request = Bytes::from(request);
        let (began, mut pauses) = (Instant::now(), PAUSES);
        loop {
            let is_stopping = self.queue().is_stopping;
            let failure = match exporter.export(request.clone()) {
                Err(failure) if failure.is_transient => failure,
                result => return result,
            };
            let remaining = RETRY_TIME.saturating_sub(began.elapsed());
            if is_stopping || remaining.is_zero() {
                return Err(failure);
            }
            self.health.log_retry(&failure);
            let pause = failure.pause(pauses.advance_with_jitter(fastrand::f64()), remaining);
            self.wait_until(pause, |queue| queue.is_stopping);
        }
    }
}
