//! Events that wait for the store, in bounded memory. Refusals have their own bound, so a flood of them
//! neither displaces nor delays the events of accepted mail. So have the events of slow commits, of which an
//! overloaded store causes one for each message.

use std::collections::VecDeque;

use postino_proto::store::v1::{TrackingEvent, TrackingKind};

/// Bytes of memory for events with a queue id, for those without one, and for those of slow commits.
const MAIL: usize = 16 << 20;
const REFUSALS: usize = 2 << 20;
const SLOW_COMMITS: usize = 1 << 20;
/// Bytes of each after which a batch ends.
const MAIL_BATCH: usize = 384 << 10;
const REFUSALS_BATCH: usize = 128 << 10;
const SLOW_COMMITS_BATCH: usize = 32 << 10;

#[derive(Default)]
pub(super) struct Buffer {
    mail: Lane,
    refusals: Lane,
    slow_commits: Lane,
    /// Whether the stores know the events of slow commits. Until then, no batch has any.
    sends_slow_commits: bool,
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
        match event.kind() {
            TrackingKind::SlowCommit => self.slow_commits.push(event, SLOW_COMMITS),
            _ if event.queue_id.is_empty() => self.refusals.push(event, REFUSALS),
            _ => self.mail.push(event, MAIL),
        }
    }

    /// Whether the next batch would be empty.
    pub(super) fn is_empty(&self) -> bool {
        self.mail.events.is_empty()
            && self.refusals.events.is_empty()
            && (!self.sends_slow_commits || self.slow_commits.events.is_empty())
    }

    /// Lets batches have the events of slow commits from now on.
    pub(super) fn send_slow_commits(&mut self) {
        self.sends_slow_commits = true;
    }

    /// Drops the waiting events of slow commits.
    pub(super) fn drop_slow_commits(&mut self) {
        self.slow_commits = Lane::default();
    }

    /// Whether a full batch of mail events waits. Refusals never cause an early commit.
    pub(super) fn has_backlog(&self) -> bool {
        self.mail.bytes >= MAIL_BATCH
    }

    /// The next batch.
    pub(super) fn take(&mut self) -> Vec<TrackingEvent> {
        let mut batch = Vec::new();
        if self.sends_slow_commits && !self.has_backlog() {
            self.slow_commits.take(SLOW_COMMITS_BATCH, &mut batch);
        }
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

    #[test]
    fn slow_commits_wait_for_their_level_and_for_a_backlog_of_mail() {
        let event = |kind: TrackingKind| TrackingEvent {
            kind: kind.into(),
            queue_id: "Q".into(),
            message_id: "x".repeat(200),
            ..TrackingEvent::default()
        };
        let slow = |batch: Vec<TrackingEvent>| {
            let kinds = batch.iter().map(TrackingEvent::kind);
            kinds.filter(|it| *it == TrackingKind::SlowCommit).count()
        };
        let mut buffer = Buffer::default();
        while buffer.push(event(TrackingKind::SlowCommit)) {}
        assert!(buffer.is_empty() && buffer.take().is_empty());
        buffer.send_slow_commits();
        assert!(!buffer.is_empty());
        while !buffer.has_backlog() {
            assert!(buffer.push(event(TrackingKind::Delivered)));
        }
        assert_eq!(slow(buffer.take()), 0);
        assert!((1..=SLOW_COMMITS_BATCH / 200).contains(&slow(buffer.take())));
    }
}
