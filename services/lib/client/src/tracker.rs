//! Tracking events: each is one log line at once, and goes to the store's history in a batch, unless the
//! commit that it describes has recorded it.

mod buffer;
mod delay_json;
mod json;
mod line;
mod saver;

use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::acceptance::SLOW_COMMIT_LEVEL;
use postino_proto::mail::v1::Recipient;
use postino_proto::store::v1::{
    AppendEventsRequest, AppendShardEventsRequest, FilterReport, TrackingEvent,
};
use postino_telemetry::metric::Counter;
use postino_telemetry::{Registry, Role};
use postino_types::ShardId;
use tokio::sync::Notify;

use crate::{CallError, Stopwatch, StoreClient, outcome_spans};
use buffer::Buffer;
pub use delay_json::DelayJson;
pub use json::EventJson;
use saver::Saver;

/// How long an event waits for others to share its commit.
pub const TRACKING_DELAY: Duration = Duration::from_millis(200);
/// Time to save the last events when the process stops.
const LAST_SAVE: Duration = Duration::from_secs(1);
/// The least time between two reads of the feature level.
const LEVEL_PAUSE: Duration = Duration::from_millis(500);

/// Records tracking events without waiting for the store. Clones share the buffer.
#[derive(Clone)]
pub struct Tracker(Arc<Shared>);

struct Shared {
    buffer: Mutex<Buffer>,
    /// Signals the first event in an empty buffer.
    filled: Notify,
    /// Signals the event of a slow commit.
    slow_commit: Notify,
    dropped: Counter,
}

impl Tracker {
    /// A tracker for a role. Its events reach the store only during [`save_during`](Self::save_during).
    pub fn new(role: Role, registry: &Registry) -> Self {
        let help = "Tracking events that were logged but not stored, because the buffer was full";
        Self(Arc::new(Shared {
            buffer: Mutex::default(),
            filled: Notify::new(),
            slow_commit: Notify::new(),
            dropped: registry.register(role, "tracking_events_dropped", help, Counter::default()),
        }))
    }

    /// Logs an event and buffers it. Sets its time, and its trace id unless it has one. A recipient's
    /// outcome also becomes a span of the current trace.
    pub fn record(&self, mut event: TrackingEvent) {
        Self::report_all([&mut event], 1);
        self.store(event);
    }

    /// Sets an event's time, and its trace id unless it has one, and makes its texts safe to print.
    pub fn prepare(event: &mut TrackingEvent) {
        line::prepare(event);
    }

    /// Whether an event's trace id names a trace. A process that exports no spans makes one up.
    pub fn is_traced(event: &TrackingEvent) -> bool {
        !event.trace_id.is_empty() && event.trace_id != line::stand_in(&event.queue_id)
    }

    /// Writes the log line of a prepared event.
    pub fn log(event: &TrackingEvent) {
        line::log(event);
    }

    /// As [`Self::record`], but buffers nothing: for the events of one attempt or commit, of a message with this many
    /// recipients.
    pub fn report_all<'a>(
        events: impl IntoIterator<Item = &'a mut TrackingEvent>,
        recipients: usize,
    ) {
        let mut spans = outcome_spans::Outcomes::new(recipients);
        for event in events {
            line::prepare(event);
            line::log(event);
            spans.add(event);
        }
        spans.finish();
    }

    /// Logs a prepared acceptance and the deliveries that `shard` made with it. Returns those events, and buffers none.
    /// The deliveries get the delay of `stopwatch`, which is read only if there are any.
    pub fn report_accepted(
        accepted: TrackingEvent,
        shard: ShardId,
        targets: &[Recipient],
        mailbox: &str,
        filtered: &[FilterReport],
        stopwatch: Option<&Stopwatch>,
    ) -> Vec<TrackingEvent> {
        line::log(&accepted);
        // The queue delivers to a recipient that wants a success DSN, or that has a rule's treatment.
        let is_here = |(_, to): &(u32, &Recipient)| {
            to.local.as_ref().is_some_and(|it| it.shard == shard.get())
                && !to.notified().success
                && to.treatment == 0
        };
        let mut events = vec![accepted];
        let mut delay = None;
        for (index, target) in (0_u32..).zip(targets).filter(is_here) {
            let report = filtered.iter().find(|report| report.recipient == index);
            if report.is_none_or(|report| !report.pending) {
                delay = delay.or_else(|| stopwatch.map(Stopwatch::read));
                let delivery = events[0].filed(target, mailbox, report);
                let delivery = delivery.with_commit_delay(delay.as_ref());
                events.push(delivery);
            }
        }
        Self::report_all(&mut events[1..], targets.len());
        events
    }

    /// As [`Self::record`], but waits until `shard` has the event. After an error, the event is not logged.
    #[postino_boxed::boxed]
    pub async fn record_durably(
        &self,
        store: &StoreClient,
        shard: ShardId,
        mut event: TrackingEvent,
    ) -> Result<(), CallError> {
        line::prepare(&mut event);
        // Without a writer: each one would push another out of the shard's list of them.
        let mut batch = AppendEventsRequest::default();
        event.clone().into_stored(|part| batch.events.push(part));
        let (shard, batch) = (shard.get(), Some(batch));
        let request = AppendShardEventsRequest { shard, batch };
        store.append_shard_events(request).await?;
        Self::report_all([&mut event], 1);
        Ok(())
    }

    /// Buffers a prepared event for the history.
    pub fn store(&self, event: TrackingEvent) {
        event.into_stored(|part| self.push(part));
    }

    /// Buffers the event of a slow commit, if there is space. The history is complete without it.
    pub fn store_slow_commit(&self, event: TrackingEvent) {
        event.into_stored(|part| {
            self.try_push(part);
        });
        self.0.slow_commit.notify_one();
    }

    fn push(&self, event: TrackingEvent) {
        if !self.try_push(event) {
            self.0.dropped.inc();
        }
    }

    fn try_push(&self, event: TrackingEvent) -> bool {
        let mut buffer = self.buffer();
        if buffer.is_empty() {
            self.0.filled.notify_one();
        }
        buffer.push(event)
    }

    /// Keeps the events of slow commits from older stores, which would pass them to webhooks. The first one makes
    /// this read the feature level, so that no reply and no batch waits for shard 0.
    #[postino_boxed::boxed]
    async fn gate_slow_commits(&self, store: &StoreClient) -> Infallible {
        self.0.slow_commit.notified().await;
        loop {
            let is_reached = store.has_level(SLOW_COMMIT_LEVEL).await.ok();
            match is_reached {
                Some(true) => break,
                Some(false) => {
                    self.buffer().drop_slow_commits();
                    self.0.slow_commit.notified().await;
                }
                // The failure that has delayed the commit may also concern shard 0.
                None => {}
            }
            tokio::time::sleep(LEVEL_PAUSE).await;
        }
        self.buffer().send_slow_commits();
        self.0.filled.notify_one();
        std::future::pending().await
    }

    fn buffer(&self) -> MutexGuard<'_, Buffer> {
        self.0.buffer.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Appends events to the history while `work` runs, and the remaining ones after it.
    pub async fn save_during<T>(&self, store: &StoreClient, work: impl Future<Output = T>) -> T {
        let mut saver = Saver::new(self, store);
        let result = tokio::select! {
            result = work => result,
            never = saver.keep_saving() => match never {},
            never = self.gate_slow_commits(store) => match never {},
        };
        if tokio::time::timeout(LAST_SAVE, saver.finish())
            .await
            .is_err()
        {
            tracing::info!("the latest tracking events were not stored");
        }
        result
    }
}
