//! Events that wait for the store, in bounded memory. Refusals have their own bound, so a flood of them
//! neither displaces nor delays the events of accepted mail.

use std::collections::VecDeque;

use postino_proto::store::v1::TrackingEvent;

/// Bytes of memory for events with a queue id, and for the others.
const MAIL: usize = 16 << 20;
const REFUSALS: usize = 2 << 20;
/// Bytes of each after which a batch ends.
const MAIL_BATCH: usize = 384 << 10;
const REFUSALS_BATCH: usize = 128 << 10;

#[derive(Default)]
pub(super) struct Buffer {
    mail: Lane,
    refusals: Lane,
}

#[derive(Default)]
struct Lane {
    events: VecDeque<(TrackingEvent, usize)>,
    /// Encoded bytes of `events`.
    bytes: usize,
}

impl Lane {
    fn push(&mut self, event: TrackingEvent, limit: usize) -> bool {
        let bytes = event.wire_size();
        let memory = self.bytes + self.events.len() * size_of::<TrackingEvent>();
        let fits = memory + bytes <= limit;
        if fits {
            self.bytes += bytes;
            self.events.push_back((event, bytes));
        }
        fits
    }

    fn take(&mut self, limit: usize, batch: &mut Vec<TrackingEvent>) {
        let rest = self.bytes.saturating_sub(limit);
        while self.bytes > rest
            && let Some((event, bytes)) = self.events.pop_front()
        {
            self.bytes -= bytes;
            batch.push(event);
        }
    }
}

impl Buffer {
    /// Adds an event; false if there is no space for it.
    pub(super) fn push(&mut self, event: TrackingEvent) -> bool {
        match event.queue_id.is_empty() {
            true => self.refusals.push(event, REFUSALS),
            false => self.mail.push(event, MAIL),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.mail.events.is_empty() && self.refusals.events.is_empty()
    }

    /// Whether a full batch of mail events waits. Refusals never cause an early commit.
    pub(super) fn has_backlog(&self) -> bool {
        self.mail.bytes >= MAIL_BATCH
    }

    /// The next batch.
    pub(super) fn take(&mut self) -> Vec<TrackingEvent> {
        let mut batch = Vec::new();
        self.mail.take(MAIL_BATCH, &mut batch);
        self.refusals.take(REFUSALS_BATCH, &mut batch);
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_refusals_is_bounded_and_mail_goes_first() {
        let event = |queue_id: &str| TrackingEvent {
            queue_id: queue_id.into(),
            reason: "x".repeat(200),
            ..TrackingEvent::default()
        };
        let mut buffer = Buffer::default();
        let kept = (0..20_000).filter(|_| buffer.push(event(""))).count();
        assert!((1_000..=REFUSALS / 200).contains(&kept), "{kept}");
        assert!(buffer.push(event("Q")) && !buffer.has_backlog());
        let batch = buffer.take();
        assert_eq!(batch[0].queue_id, "Q");
        assert!(batch.len() <= REFUSALS_BATCH / 200 + 2);
        let rest = std::iter::from_fn(|| (!buffer.is_empty()).then(|| buffer.take().len()));
        assert_eq!(batch.len() + rest.sum::<usize>(), kept + 1);
    }
}
