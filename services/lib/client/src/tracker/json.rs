//! A tracking event as commands print it and as the webhook sends it.

use postino_proto::send_delay::SendDelay;
use postino_proto::store::v1::TrackingEvent;
use serde::Serialize;

use super::DelayJson;

/// An event in JSON. Keys that do not apply are left out; deploy/docs/tracking.md describes them.
#[derive(Debug, Serialize)]
pub struct EventJson<'a> {
    cursor: u64,
    at: String,
    event: &'static str,
    #[serde(skip_serializing_if = "str::is_empty")]
    queue_id: &'a str,
    trace_id: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    client: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    helo: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    user: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    sender: Option<&'a str>,
    #[serde(skip_serializing_if = "str::is_empty")]
    header_from: &'a str,
    recipients: &'a [String],
    #[serde(skip_serializing_if = "str::is_empty")]
    original_recipient: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    aliases: Vec<AliasJson<'a>>,
    #[serde(skip_serializing_if = "str::is_empty")]
    message_id: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    stage: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    outcome_unknown: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    scope: Option<&'static str>,
    reason: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    class: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    authentication: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    spam: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rules: Vec<RuleJson<'a>>,
    #[serde(skip_serializing_if = "str::is_empty")]
    remote: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    attempt: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_attempt: Option<String>,
    #[serde(skip_serializing_if = "str::is_empty")]
    mailbox: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hold: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    held_until: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    delay: Option<DelayJson>,
}

#[derive(Debug, Serialize)]
struct AliasJson<'a> {
    recipient: &'a str,
    targets: &'a [String],
}

#[derive(Debug, Serialize)]
struct RuleJson<'a> {
    name: &'a str,
    /// Empty for a global rule.
    domain: &'a str,
    actions: &'a [String],
}

/// RFC 3339 with milliseconds.
fn time(unix_ms: u64) -> String {
    let at = i64::try_from(unix_ms).ok();
    let at = at.and_then(|at| jiff::Timestamp::from_millisecond(at).ok());
    at.map_or_else(String::new, |at| format!("{at:.3}"))
}

impl<'a> From<&'a TrackingEvent> for EventJson<'a> {
    fn from(event: &'a TrackingEvent) -> Self {
        let record = event.record();
        Self {
            cursor: event.cursor,
            at: time(event.at_ms),
            event: event.kind().name(),
            queue_id: &event.queue_id,
            trace_id: &event.trace_id,
            client: &event.client,
            helo: &event.helo,
            user: &event.user,
            sender: event.sender.as_deref(),
            header_from: &event.header_from,
            recipients: &event.recipients,
            original_recipient: &event.original_recipient,
            aliases: Vec::from_iter(event.aliases.iter().map(|alias| AliasJson {
                recipient: &alias.recipient,
                targets: &alias.targets,
            })),
            message_id: &event.message_id,
            stage: record.stage().name().unwrap_or(&event.stage),
            outcome_unknown: event.is_outcome_unknown(),
            scope: record.scope().name(),
            reason: &event.reason,
            class: &event.class,
            authentication: &event.authentication,
            spam: &event.spam,
            rules: Vec::from_iter(event.rules.iter().map(|rule| RuleJson {
                name: &rule.name,
                domain: &rule.domain,
                actions: &rule.actions,
            })),
            remote: &event.remote,
            attempt: (event.attempt > 0).then_some(event.attempt),
            next_attempt: (event.next_attempt_ms > 0).then(|| time(event.next_attempt_ms)),
            mailbox: &event.mailbox,
            size: (event.size > 0).then_some(event.size),
            hold: SendDelay::of_event(event).map(SendDelay::name),
            held_until: (event.release_ms > 0).then(|| time(event.release_ms)),
            delay: event.delay().map(DelayJson::from),
        }
    }
}
