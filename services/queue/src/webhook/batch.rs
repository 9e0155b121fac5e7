//! The events of one request, and the limit on its size.

use postino_client::EventJson;
use postino_proto::store::v1::{EventPage, WebhookProgress};

/// The highest limit on a body. Express accepts 100 KiB by default.
const MAX_BYTES: u64 = 96 << 10;

/// The body of a request.
pub(super) struct Batch {
    pub(super) body: String,
    /// How many of the page's events it has, from the first.
    pub(super) events: usize,
}

fn body(events: &[String], gap: bool) -> String {
    format!(r#"{{"events":[{}],"gap":{gap}}}"#, events.join(","))
}

impl Batch {
    /// The first events of a page that fit the current limit. The first one always fits.
    pub(super) fn of(page: &EventPage, progress: &WebhookProgress) -> Self {
        let limit = limit(progress);
        let (mut events, mut bytes) = (Vec::new(), body(&[], page.gap).len());
        for event in &page.events {
            let json = serde_json::json!(EventJson::from(event)).to_string();
            bytes += json.len() + 1;
            if bytes as u64 > limit && !events.is_empty() {
                break;
            }
            events.push(json);
        }
        Self {
            body: body(&events, page.gap),
            events: events.len(),
        }
    }

    /// The body that reports a skipped event.
    pub(super) fn gap() -> String {
        body(&[], true)
    }

    /// Moves the cursor past this batch, and removes its events from the page.
    pub(super) fn acknowledge(&self, page: &mut EventPage, progress: &mut WebhookProgress) {
        let last = page.events.drain(..self.events).next_back();
        page.gap = false;
        (progress.cursor, progress.failures, progress.oldest_ms) = (page.cursor, 0, 0);
        match (last, page.events.first()) {
            (Some(last), Some(next)) => {
                (progress.cursor, progress.oldest_ms) = (last.cursor, next.at_ms);
                // Slowly, because an endpoint with a fixed limit rejects each attempt to exceed it.
                let limit = limit(progress);
                progress.batch_bytes = MAX_BYTES.min(limit + limit / 8 + 256);
            }
            (Some(last), None) if page.more => progress.oldest_ms = last.at_ms,
            _ => {}
        }
    }

    /// Halves the limit after any failure: some endpoints answer a large body with a reset or a 400.
    pub(super) fn fail(&self, page: &EventPage, progress: &mut WebhookProgress) {
        if let Some(first) = page.events.first() {
            progress.oldest_ms = first.at_ms;
        }
        if self.events > 1 {
            progress.batch_bytes = self.body.len() as u64 / 2;
        }
    }
}

fn limit(progress: &WebhookProgress) -> u64 {
    match progress.batch_bytes {
        0 => MAX_BYTES,
        bytes => bytes.min(MAX_BYTES),
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::TrackingEvent;
    use serde_json::Value;

    use super::*;

    fn page(events: u64) -> EventPage {
        let event = |cursor| TrackingEvent {
            cursor,
            at_ms: 1_000 + cursor,
            reason: "x".repeat(2_000),
            ..TrackingEvent::default()
        };
        EventPage {
            events: (1..=events).map(event).collect(),
            cursor: events + 7,
            more: false,
            gap: true,
        }
    }

    #[test]
    fn batches_shrink_to_what_the_endpoint_takes_and_grow_again() {
        let (mut page, mut progress) = (page(600), WebhookProgress::default());
        let (mut taken, mut gaps) = (Vec::new(), 0);
        while !page.events.is_empty() {
            let batch = Batch::of(&page, &progress);
            assert!(batch.body.len() as u64 <= MAX_BYTES);
            if taken.len() < 50 && batch.body.len() > 10_000 {
                batch.fail(&page, &mut progress);
                assert_eq!(progress.oldest_ms, page.events[0].at_ms);
                continue;
            }
            let body: Value = serde_json::from_str(&batch.body).unwrap();
            let events = body["events"].as_array().unwrap();
            taken.extend(events.iter().map(|it| it["cursor"].as_u64().unwrap()));
            gaps += u32::from(body["gap"] == true);
            batch.acknowledge(&mut page, &mut progress);
            if let Some(next) = page.events.first() {
                assert_eq!(progress.cursor + 1, next.cursor);
            }
        }
        assert_eq!(taken, Vec::from_iter(1..=600_u64));
        assert_eq!((gaps, progress.cursor, progress.oldest_ms), (1, 607, 0));
        assert_eq!(limit(&progress), MAX_BYTES);
    }

    #[test]
    fn an_event_above_the_limit_goes_alone() {
        let progress = WebhookProgress {
            batch_bytes: 1,
            ..WebhookProgress::default()
        };
        assert_eq!(Batch::of(&page(2), &progress).events, 1);
    }
}
