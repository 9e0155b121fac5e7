//! Tracking events: each is one log line at once, and goes to the store's history in a batch.

mod buffer;
mod json;
mod line;
mod saver;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_proto::mail::v1::Recipient;
use postino_proto::store::v1::{FilterReport, TrackingEvent, TrackingKind};
use postino_telemetry::metric::Counter;
use postino_telemetry::{Registry, Role};
use postino_types::ShardId;
use tokio::sync::Notify;

use crate::{StoreClient, outcome_spans};
use buffer::Buffer;
pub use json::EventJson;
use saver::Saver;

/// How long an event waits for others to share its commit.
pub const TRACKING_DELAY: Duration = Duration::from_millis(200);
/// Time to save the last events when the process stops.
const LAST_SAVE: Duration = Duration::from_secs(1);
/// Recipients in one stored event.
const RECIPIENTS: usize = 100;

/// Records tracking events without waiting for the store. Clones share the buffer.
#[derive(Clone)]
pub struct Tracker(Arc<Shared>);

struct Shared {
    buffer: Mutex<Buffer>,
    /// Signals the first event in an empty buffer.
    filled: Notify,
    dropped: Counter,
}

impl Tracker {
    /// A tracker for a role. Its events reach the store only during [`save_during`](Self::save_during).
    pub fn new(role: Role, registry: &Registry) -> Self {
        let help = "Tracking events that were logged but not stored, because the buffer was full";
        Self(Arc::new(Shared {
            buffer: Mutex::default(),
            filled: Notify::new(),
            dropped: registry.register(role, "tracking_events_dropped", help, Counter::default()),
        }))
    }

    /// Logs an event and buffers it. Sets its time, and its trace id unless it has one. A recipient's
    /// outcome also becomes a span of the current trace.
    pub fn record(&self, mut event: TrackingEvent) {
        line::prepare(&mut event);
        outcome_spans::event(&event);
        self.record_prepared(event);
    }

    /// Records the acceptance of a message on `shard`, and its delivery to the `targets` on that shard,
    /// which is part of the same commit.
    pub fn record_accepted(
        &self,
        event: TrackingEvent,
        shard: ShardId,
        targets: &[Recipient],
        mailbox: &str,
    ) {
        self.record_filtered(event, shard, targets, mailbox, &[]);
    }

    /// As [`Self::record_accepted`], with what the scripts of some targets did.
    pub fn record_filtered(
        &self,
        mut event: TrackingEvent,
        shard: ShardId,
        targets: &[Recipient],
        mailbox: &str,
        filtered: &[FilterReport],
    ) {
        event.set_kind(TrackingKind::Accepted);
        line::prepare(&mut event);
        // The queue delivers to a recipient that wants a success DSN, or that has a rule's treatment.
        let is_here = |(_, to): &(u32, &Recipient)| {
            to.local.as_ref().is_some_and(|it| it.shard == shard.get())
                && !to.notified().success
                && to.treatment == 0
        };
        let here = (0_u32..).zip(targets).filter(is_here);
        let delivered = here.filter_map(|(index, target)| {
            let mut delivery = TrackingEvent {
                kind: TrackingKind::Delivered.into(),
                queue_id: event.queue_id.clone(),
                trace_id: event.trace_id.clone(),
                client: event.client.clone(),
                sender: event.sender.clone(),
                message_id: event.message_id.clone(),
                reason: "250 2.1.5 filed in the mailbox".to_owned(),
                mailbox: mailbox.to_owned(),
                ..TrackingEvent::default()
            };
            match filtered.iter().find(|report| report.recipient == index) {
                Some(report) if report.pending => return None,
                Some(report) => {
                    if !report.summary.is_empty() {
                        delivery.reason = format!("250 2.1.5 {}", report.text());
                    }
                    delivery.describe_filter(report);
                }
                None => {}
            }
            Some(delivery.with_recipient(target))
        });
        let delivered: Vec<TrackingEvent> = delivered.collect();
        self.record_prepared(event);
        delivered.into_iter().for_each(|event| self.record(event));
    }

    fn record_prepared(&self, mut event: TrackingEvent) {
        line::log(&event);
        // The history feeds the webhook, and the console's lists and counts.
        if postino_proto::probe::owns(&event) {
            return;
        }
        if event.recipients.len() <= RECIPIENTS {
            return self.push(event);
        }
        for recipients in std::mem::take(&mut event.recipients).chunks(RECIPIENTS) {
            self.push(TrackingEvent {
                recipients: recipients.to_vec(),
                ..event.clone()
            });
        }
    }

    fn push(&self, event: TrackingEvent) {
        let mut buffer = self.buffer();
        if buffer.is_empty() {
            self.0.filled.notify_one();
        }
        if !buffer.push(event) {
            self.0.dropped.inc();
        }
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
