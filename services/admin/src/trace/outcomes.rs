//! Each recipient's outcome, as the console and the spans have it.

use std::fmt;
use std::time::Duration;

use postino_client::TRACKING_DELAY;
use postino_proto::admin::v1::{SearchHistoryRequest, Timeline};
use postino_proto::outcome::Outcome;
use postino_types::QueueId;
use serde::Serialize;

use crate::target::Target;

/// A shard that does not answer must not hold up the history of a message on another.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The events of a younger message may still be on their way to the store.
const RECENT_MS: u64 = 2_000;
/// The most timelines that a search returns.
const TIMELINES: u32 = 1000;

/// One recipient's outcome.
#[derive(Debug, Serialize)]
pub(super) struct RecipientOutcome {
    recipient: String,
    outcome: &'static str,
    detail: Option<&'static str>,
}

impl fmt::Display for RecipientOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "outcome for <{}>: {}", self.recipient, self.outcome)?;
        self.detail
            .map_or(Ok(()), |detail| write!(f, " ({detail})"))
    }
}

/// The recipients of a timeline that have an outcome.
pub(super) fn of(timeline: &Timeline) -> Vec<RecipientOutcome> {
    let all = timeline.outcomes().into_iter();
    all.filter(|(_, outcome)| *outcome != Outcome::Queued)
        .map(|(recipient, outcome)| RecipientOutcome {
            recipient: recipient.to_owned(),
            outcome: outcome.name(),
            detail: outcome.detail(),
        })
        .collect()
}

/// The timelines of a message, of its redirects and of its pages of group members.
pub(super) async fn timelines(id: QueueId, target: &Target) -> Option<Vec<Timeline>> {
    if crate::time::unix_ms(jiff::Timestamp::now()) < id.unix_millis() + RECENT_MS {
        tokio::time::sleep(2 * TRACKING_DELAY).await;
    }
    let request = SearchHistoryRequest {
        queue_id: id.to_string(),
        limit: TIMELINES,
        ..SearchHistoryRequest::default()
    };
    let admin = target.admin().ok()?;
    let found = tokio::time::timeout(SEARCH_TIMEOUT, admin.search_history(request)).await;
    Some(found.ok()?.ok()?.timelines)
}
