//! Each recipient's outcome, as the console and the spans have it.

use std::collections::{HashMap, HashSet};
use std::fmt;
use std::time::Duration;

use postino_client::{DelayJson, TRACKING_DELAY};
use postino_proto::admin::v1::{
    SearchHistoryRequest, SearchHistoryResponse, Timeline, TraceLetterResponse,
};
use postino_proto::outcome::Outcome;
use postino_proto::store::v1::{OutcomeCause, TrackingEvent};
use postino_types::QueueId;
use serde::Serialize;

use super::{envelope_of, event};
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
    pub(super) recipient: String,
    #[serde(skip)]
    pub(super) kind: Outcome,
    outcome: &'static str,
    detail: Option<&'static str>,
    /// Why the copy is withheld.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Of a deferral or a bounce.
    #[serde(skip_serializing_if = "Option::is_none")]
    reply: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    delay: Option<DelayJson>,
}

impl RecipientOutcome {
    /// The line with the reply and the delay, for output that does not show the event itself.
    pub(super) fn in_full(&self) -> String {
        let reply = self.reply.iter().map(|reply| format!(": {reply}"));
        let delay = self.delay.iter().map(|delay| format!("; {delay}"));
        format!("{self}{}", String::from_iter(reply.chain(delay)))
    }
}

impl fmt::Display for RecipientOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "outcome for <{}>: {}", self.recipient, self.outcome)?;
        self.detail
            .map_or(Ok(()), |detail| write!(f, " ({detail})"))?;
        self.reason
            .as_ref()
            .map_or(Ok(()), |reason| write!(f, ": {reason}"))
    }
}

/// The recipients of a timeline that have an outcome.
pub(super) fn of(timeline: &Timeline) -> Vec<RecipientOutcome> {
    let mut outcomes = with_queued(timeline);
    outcomes.retain(|one| one.kind != Outcome::Queued);
    outcomes
}

/// All recipients of a timeline, also those for which no attempt has ended.
pub(super) fn with_queued(timeline: &Timeline) -> Vec<RecipientOutcome> {
    let (reasons, events) = (reasons(timeline), latest_events(timeline));
    let mut outcomes = Vec::new();
    for (recipient, kind) in timeline.outcomes() {
        // An outcome from the queue's records, such as a quarantine, has no event.
        let event = events.get(recipient).copied();
        let event = event.filter(|event| Outcome::of(event) == Some(kind));
        let failure = event.filter(|_| matches!(kind, Outcome::Bounced | Outcome::Deferred));
        outcomes.push(RecipientOutcome {
            recipient: recipient.to_owned(),
            kind,
            outcome: kind.name(),
            detail: kind.detail(),
            reason: reasons
                .get(recipient)
                .filter(|_| matches!(kind, Outcome::Discarded | Outcome::Quarantined))
                .map(|it| (*it).to_owned()),
            reply: failure.map(|event| event.reason.clone()),
            delay: event.and_then(TrackingEvent::delay).map(DelayJson::from),
        });
    }
    outcomes
}

/// Removes the queued recipients that have an outcome in another timeline. A redirect's own timeline ends with
/// its acceptance.
pub(super) fn remove_superseded(outcomes: &mut Vec<RecipientOutcome>) {
    let ended = outcomes.iter().filter(|one| one.kind != Outcome::Queued);
    let ended: HashSet<String> = ended.map(|one| one.recipient.to_lowercase()).collect();
    outcomes.retain(|one| {
        one.kind != Outcome::Queued || !ended.contains(&one.recipient.to_lowercase())
    });
}

/// By address: the last event that gives it an outcome.
fn latest_events(timeline: &Timeline) -> HashMap<&str, &TrackingEvent> {
    let mut latest = HashMap::new();
    for event in &timeline.events {
        if Outcome::of(event).is_some() {
            latest.extend(event.recipients.iter().map(|to| (to.as_str(), event)));
        }
    }
    latest
}

/// By address: why a rule or a check has stopped its copy.
fn reasons(timeline: &Timeline) -> HashMap<&str, &str> {
    let mut pairs = Vec::new();
    for event in &timeline.events {
        let withheld = event.record.iter().flat_map(|it| &it.withheld);
        let is_stopped = event.record().cause() == OutcomeCause::StoppedByRule;
        let stopped = event.recipients.iter().filter(|_| is_stopped);
        pairs.extend(withheld.chain(stopped).map(|to| (to, &event.reason)));
    }
    pairs.extend(timeline.stopped.iter().map(|it| (&it.address, &it.reason)));
    let pairs = pairs.into_iter().filter(|(_, why)| !why.is_empty());
    pairs.map(|(to, why)| (&to[..], &why[..])).collect()
}

/// The outcomes that `tracked` lacks because they are recorded under another queue id: a redirect's under
/// the message that the queue has made of it, and a child's under its parent.
pub(super) async fn elsewhere(
    known: &TraceLetterResponse,
    tracked: &[Timeline],
    target: &Target,
) -> Vec<RecipientOutcome> {
    let mut found = Vec::new();
    let Some(envelope) = envelope_of(known) else {
        return found;
    };
    if !envelope.is_journal_copy() {
        found = untracked(&envelope.child_of, tracked, target).await;
        found.retain(|one| {
            envelope
                .recipients
                .iter()
                .any(|to| to.address == one.recipient)
        });
    }
    for entry in &known.story {
        if let Some(id) = event::resubmitted(envelope, entry) {
            found.extend(untracked(id, tracked, target).await);
        }
    }
    found
}

/// The outcomes under a queue id, unless it is empty or `tracked` has its timeline.
async fn untracked(id: &str, tracked: &[Timeline], target: &Target) -> Vec<RecipientOutcome> {
    let mut events = tracked.iter().flat_map(|timeline| &timeline.events);
    let is_tracked = events.any(|it| it.queue_id == id);
    match id.parse::<QueueId>() {
        Ok(id) if !is_tracked => {
            let found = timelines(id, target).await.unwrap_or_default();
            found.timelines.iter().flat_map(with_queued).collect()
        }
        _ => Vec::new(),
    }
}

/// The timelines of a message, of its redirects and of its pages of group members.
pub(super) async fn timelines(id: QueueId, target: &Target) -> Option<SearchHistoryResponse> {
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
    found.ok()?.ok()
}

/// Whether a search has returned every event.
pub(super) fn is_complete(found: &SearchHistoryResponse) -> bool {
    let is_cut = found.more || found.timelines.iter().any(|it| it.truncated);
    !is_cut && found.unavailable_shards.is_empty()
}
