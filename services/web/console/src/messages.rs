//! Message search.

use std::collections::{HashMap, HashSet};

use axum::extract::State;
use axum::http::StatusCode;
use postino_client::{ConsoleClient, DelayJson};
use postino_proto::acceptance::is_only_unknown;
use postino_proto::admin::v1 as admin;
use postino_proto::console::v1::SearchMessagesRequest;
use postino_proto::mail::v1::TraceContext;
use postino_proto::outcome::worst_state;
use postino_proto::send_delay::SendDelay;
use postino_proto::store::v1::{TrackingEvent, TrackingKind};
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::Console;
use crate::extract::{Admin, Named, Query};
use crate::page::{Reply, converted, number};

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct SearchQuery {
    /// A recipient's address or domain. An address also finds its subaddresses, and the aliases that lead to it.
    to: String,
    /// An address or domain in the envelope sender or the From field; `<>` is the null sender.
    from: String,
    /// `to` and `from` are any part of an address. A page then covers at most about 100,000 events.
    partial: bool,
    message_id: String,
    /// The SMTP client's IP address.
    client: String,
    /// The address or domain of the account that has submitted the message.
    user: String,
    queue_id: String,
    /// A recipient got this state in the period: refused, deferred, delivered, bounced, discarded or cancelled.
    /// `unknown` finds the messages with `outcomeUnknown`.
    /// A page then covers at most about 100,000 events.
    state: String,
    /// An outcome came more than this many milliseconds after MAIL. A page then covers at most about 100,000 events.
    slower_than: u64,
    since: u64,
    until: u64,
    /// `next` of the previous page.
    after: String,
    /// Timelines in a page: at most 200, by default 50.
    limit: u32,
}

/// The events of one message, or one refusal.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Timeline {
    /// Empty for a refusal.
    queue_id: String,
    started_at: u64,
    /// Empty for the null sender; null before MAIL.
    sender: Option<String>,
    /// The address in the From field, which anyone can forge. Empty if it is the same as `sender`.
    header_from: String,
    recipients: Vec<String>,
    message_id: String,
    size: u64,
    state: MessageState,
    /// The client got a temporary error while the store may have accepted the message. Unless `state` is `unknown`,
    /// the store has, and the client's retry is a duplicate.
    outcome_unknown: bool,
    /// Unlike `state`, they also show the quarantine, cancellations and Junk.
    outcomes: Vec<RecipientOutcome>,
    trace_id: String,
    /// The trace in Jaeger. Null without `web.jaeger_url`, and for domain administrators.
    trace_url: Option<String>,
    /// Some events are left out.
    truncated: bool,
    events: Vec<Event>,
}

#[derive(Serialize, ToSchema)]
struct RecipientOutcome {
    recipient: String,
    /// queued, deferred, delivered, bounced, quarantined, discarded, cancelled or forwarded.
    outcome: String,
    /// inbox, junk, folder or remote; filter or quarantine; sender or operator.
    detail: Option<String>,
}

/// A message has the first of these that applies to one of its recipients, but `discarded` ranks after `bounced`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum MessageState {
    Refused,
    Discarded,
    Deferred,
    Queued,
    Bounced,
    Delivered,
    TlsFailed,
    Unknown,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct Event {
    at: u64,
    kind: EventKind,
    recipients: Vec<String>,
    /// The address in RCPT, if an alias led to the recipient.
    original_recipient: String,
    client: String,
    helo: String,
    user: String,
    /// Of a refusal: the SMTP command.
    stage: String,
    /// An SMTP reply, or the cause of a failure.
    reason: String,
    /// Of a deferral or a bounce: the class of the reply, such as `rate` or `greylisting`.
    class: String,
    authentication: String,
    spam: String,
    /// The mail flow rules that matched, each with its actions. A domain administrator sees only the domain's.
    rules: Vec<String>,
    remote: String,
    attempt: u32,
    next_attempt_at: Option<u64>,
    mailbox: String,
    /// Of an acceptance: `undo` if the sender has asked for a delay of up to 35 s, `scheduled` for a longer one.
    hold: Option<String>,
    /// The end of the hold, as it was asked for at the acceptance.
    held_until: Option<u64>,
    delay: Option<DelayJson>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum EventKind {
    Accepted,
    Refused,
    Deferred,
    Delivered,
    Bounced,
    TlsFailed,
    Discarded,
    Cancelled,
    Complained,
}

impl From<TrackingEvent> for Event {
    fn from(event: TrackingEvent) -> Self {
        Self {
            at: event.at_ms,
            kind: match event.kind() {
                TrackingKind::Accepted => EventKind::Accepted,
                TrackingKind::Refused | TrackingKind::Unspecified => EventKind::Refused,
                TrackingKind::Deferred => EventKind::Deferred,
                TrackingKind::Delivered | TrackingKind::SlowCommit => EventKind::Delivered,
                TrackingKind::Bounced => EventKind::Bounced,
                TrackingKind::TlsFailed => EventKind::TlsFailed,
                TrackingKind::Discarded => EventKind::Discarded,
                TrackingKind::Cancelled => EventKind::Cancelled,
                TrackingKind::Complained => EventKind::Complained,
            },
            hold: SendDelay::of_event(&event).map(|delay| delay.name().to_owned()),
            held_until: number(event.release_ms),
            delay: event.delay().map(DelayJson::from),
            recipients: event.recipients,
            original_recipient: event.original_recipient,
            client: event.client,
            helo: event.helo,
            user: event.user,
            stage: event.stage,
            reason: event.reason,
            class: event.class,
            authentication: event.authentication,
            spam: event.spam,
            rules: event.rules.iter().map(|rule| rule.with_actions()).collect(),
            remote: event.remote,
            attempt: event.attempt,
            next_attempt_at: number(event.next_attempt_ms),
            mailbox: event.mailbox,
        }
    }
}

/// The state after `events`, which start with the acceptance.
fn state(events: &[TrackingEvent]) -> MessageState {
    if is_only_unknown(events) {
        return MessageState::Unknown;
    }
    let mut states = HashMap::new();
    let has_delivery = events.iter().any(|it| it.kind() == TrackingKind::Delivered);
    for event in events {
        let kind = match event.kind() {
            TrackingKind::Refused if event.is_outcome_unknown() => continue,
            TrackingKind::Refused => return MessageState::Refused,
            TrackingKind::Discarded if event.recipients.is_empty() => {
                return MessageState::Discarded;
            }
            // The released states have none for a cancellation, which `outcomes` shows.
            TrackingKind::TlsFailed | TrackingKind::Cancelled | TrackingKind::Unspecified => {
                continue;
            }
            // A complaint changes no state, but may outlast the events of the delivery.
            TrackingKind::Complained if states.is_empty() => TrackingKind::Delivered,
            TrackingKind::Complained => continue,
            _ => event.state_kind(has_delivery),
        };
        // An attempt for an alias's target stands for the alias.
        let original = event.original_recipient.to_lowercase();
        if states.get(&original) == Some(&TrackingKind::Accepted) {
            states.remove(&original);
        }
        states.extend(event.recipients.iter().map(|to| (to.to_lowercase(), kind)));
    }
    let latest: Vec<TrackingKind> = states.into_values().collect();
    match worst_state(&latest) {
        Some(TrackingKind::Deferred) => MessageState::Deferred,
        Some(TrackingKind::Accepted) => MessageState::Queued,
        Some(TrackingKind::Bounced) => MessageState::Bounced,
        Some(TrackingKind::Discarded) => MessageState::Discarded,
        Some(TrackingKind::Delivered) => MessageState::Delivered,
        _ => MessageState::TlsFailed,
    }
}

fn timeline(found: admin::Timeline, jaeger_url: &str) -> Timeline {
    let events = &found.events;
    let first = |field: fn(&TrackingEvent) -> &String| {
        let value = events.iter().map(field).find(|value| !value.is_empty());
        value.cloned().unwrap_or_default()
    };
    let trace_id = first(|event| &event.trace_id);
    // The addresses in RCPT if the acceptance is known, or else those of the attempts.
    let is_accepted = events.iter().any(TrackingEvent::is_acceptance);
    let named = events.iter().filter(|it| it.is_acceptance() == is_accepted);
    let mut seen = HashSet::new();
    let recipients = named.flat_map(|event| &event.recipients);
    let recipients = recipients.filter(|to| seen.insert(*to)).cloned().collect();
    let outcomes = found.outcomes().into_iter();
    let outcomes = outcomes.map(|(recipient, outcome)| RecipientOutcome {
        recipient: recipient.to_owned(),
        outcome: outcome.name().to_owned(),
        detail: outcome.detail().map(str::to_owned),
    });
    Timeline {
        queue_id: first(|event| &event.queue_id),
        started_at: events.first().map_or(0, |event| event.at_ms),
        sender: events.iter().find_map(|event| event.sender.clone()),
        header_from: first(|event| &event.header_from),
        recipients,
        message_id: first(|event| &event.message_id),
        size: events.iter().map(|event| event.size).max().unwrap_or(0),
        state: state(events),
        outcome_unknown: found.is_outcome_unknown(),
        outcomes: outcomes.collect(),
        trace_url: TraceContext::url(jaeger_url, &trace_id),
        trace_id,
        truncated: found.truncated,
        events: converted(found.events.clone()),
    }
}

/// A page of a search. It may be short or empty although more follows.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = Page_Timeline)]
pub(crate) struct TimelinePage {
    items: Vec<Timeline>,
    /// `after` for the next page; null on the last one.
    next: Option<String>,
    /// Shards that did not answer. Their events are missing.
    unavailable_shards: Vec<u32>,
}

async fn find(
    console: &Console,
    admin: &ConsoleClient,
    query: SearchQuery,
) -> Result<TimelinePage, Problem> {
    let request = SearchMessagesRequest {
        search: Some(admin::SearchHistoryRequest {
            to: query.to,
            from: query.from,
            message_id: query.message_id,
            client: query.client,
            user: query.user,
            queue_id: query.queue_id,
            outcome_unknown: query.state == "unknown",
            since_ms: query.since,
            until_ms: query.until,
            limit: query.limit,
            slower_than_ms: query.slower_than,
        }),
        after: query.after,
        partial: query.partial,
        state: query.state,
    };
    let page = admin.search_messages(request).await?;
    let timelines = page.timelines.into_iter();
    let timelines = timelines.map(|found| timeline(found, &console.jaeger_url));
    Ok(TimelinePage {
        items: timelines.collect(),
        next: Some(page.next).filter(|next| !next.is_empty()),
        unavailable_shards: page.unavailable_shards,
    })
}

/// Search messages and refusals, newest first.
#[utoipa::path(get, path = "/api/admin/messages", params(SearchQuery),
    responses((status = 200, description = "A page", body = TimelinePage)))]
pub(crate) async fn search_messages(
    State(console): State<Console>,
    Admin(admin): Admin,
    Query(query): Query<SearchQuery>,
) -> Reply<TimelinePage> {
    find(&console, &admin, query).await.map(Json)
}

/// Show the timeline of a message.
#[utoipa::path(get, path = "/api/admin/messages/{queueId}", params(("queueId" = String, Path)),
    responses((status = 200, description = "The timeline", body = Timeline)))]
pub(crate) async fn get_message(
    State(console): State<Console>,
    Admin(admin): Admin,
    Named(queue_id): Named,
) -> Reply<Timeline> {
    // The search also finds the message's redirects and its pages of group members.
    let mut after = String::new();
    loop {
        let query = SearchQuery {
            queue_id: queue_id.clone(),
            after,
            ..SearchQuery::default()
        };
        let found = find(&console, &admin, query).await?;
        if let Some(shard) = found.unavailable_shards.first() {
            let detail =
                format!("Shard {shard} does not answer, so the timeline may be incomplete.");
            return Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, detail));
        }
        let mut items = found.items.into_iter();
        if let Some(own) = items.find(|it| it.queue_id.eq_ignore_ascii_case(&queue_id)) {
            return Ok(Json(own));
        }
        let missing = || Problem::not_found("The tracking history has no such message.");
        after = found.next.ok_or_else(missing)?;
    }
}

#[cfg(test)]
mod tests {
    use TrackingKind::{Accepted, Bounced, Complained, Deferred, Delivered, Discarded, TlsFailed};
    use postino_proto::store::v1::OutcomeCause;

    use super::*;

    #[test]
    fn an_unknown_outcome_does_not_hide_a_delivery() {
        let event = |kind: TrackingKind| TrackingEvent {
            kind: kind.into(),
            recipients: vec!["a".to_owned()],
            ..TrackingEvent::default()
        };
        let unknown = || TrackingEvent {
            record: Some(OutcomeCause::Unknown.into()),
            ..event(TrackingKind::Refused)
        };
        assert_eq!(state(&[unknown()]), MessageState::Unknown);
        let all = [event(Accepted), event(Delivered), unknown()];
        assert_eq!(state(&all), MessageState::Delivered);
    }

    #[test]
    fn a_message_has_the_least_final_state_of_its_recipients() {
        let table: [(&[(TrackingKind, &str)], MessageState); 10] = [
            (&[(Accepted, "a")], MessageState::Queued),
            (&[(Accepted, "a"), (TlsFailed, "a")], MessageState::Queued),
            (
                &[(Deferred, "a"), (Delivered, "A")],
                MessageState::Delivered,
            ),
            (&[(Deferred, "a"), (Bounced, "b")], MessageState::Deferred),
            (&[(Bounced, "a"), (Delivered, "b")], MessageState::Bounced),
            (&[(Discarded, "a"), (Bounced, "b")], MessageState::Bounced),
            (
                &[(Discarded, "a"), (Delivered, "b")],
                MessageState::Discarded,
            ),
            (&[(TlsFailed, "")], MessageState::TlsFailed),
            (&[(Bounced, "a"), (Complained, "a")], MessageState::Bounced),
            (&[(Complained, "a")], MessageState::Delivered),
        ];
        for (events, expected) in table {
            let events = events.iter().map(|(kind, to)| TrackingEvent {
                kind: (*kind).into(),
                recipients: vec![(*to).to_owned()],
                ..TrackingEvent::default()
            });
            assert_eq!(state(&events.collect::<Vec<_>>()), expected);
        }
    }
}
