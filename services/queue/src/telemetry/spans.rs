//! The spans of a letter's life in the queue, and how they hang together. None is open while a letter
//! waits: its record names the span that spooled it.

use std::net::SocketAddr;
use std::time::Duration;

use jiff::Timestamp;
use postino_clock::now_ms;
use postino_proto::mail::v1::TraceContext;
use postino_proto::outcome::Outcome;
use postino_proto::store::v1::{Letter, TrackingEvent};
use postino_telemetry::mark;
use postino_telemetry::propagate::{self, RemoteSpan};
use postino_types::{EmailAddress, QueueId};
use tracing::Span;
use tracing::field::Empty;

use crate::outcome::{Decision, Reason};
use crate::remote::sites::Postponed;
use crate::work::group::{Group, recipient};
use crate::work::record::worst;
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::millis;

/// The span that a letter's record names.
pub(crate) fn letter_span(letter: &Letter) -> RemoteSpan {
    let trace = letter.trace.as_ref();
    trace.map_or_else(RemoteSpan::default, |trace| {
        propagate::from_record(&trace.traceparent, &trace.tracestate)
    })
}

/// The queue id that spans show: the one that the client got.
pub(crate) fn first_id(id: QueueId, letter: &Letter) -> String {
    let own_id = id.to_string();
    let first_id = letter.envelope.as_ref().map(|it| it.first_id(&own_id));
    first_id.unwrap_or(own_id)
}

/// Tells of the span that a letter's record names what the record says, since ingress may have left its
/// trace out.
fn recall(span: &RemoteSpan, id: &str, letter: &Letter) {
    let Some(envelope) = &letter.envelope else {
        return;
    };
    span.recall("send mail.queue", envelope.accepted_ms, || {
        let origin = envelope.origin.as_ref();
        let client = origin.and_then(|it| it.client_address.parse::<SocketAddr>().ok());
        let known = [
            ("mail.queue_id", Some(id.to_owned())),
            ("email.message_id", Some(envelope.message_id.clone())),
            (
                "mail.sender_domain",
                domain_of(&envelope.reverse_path).map(str::to_owned),
            ),
            ("client.address", client.map(|it| it.ip().to_string())),
            ("smtp.protocol", origin.map(|it| it.protocol.clone())),
        ];
        let known = known.into_iter();
        known.filter_map(|(key, it)| Some((key, it?))).collect()
    });
}

/// The span name of a step that delivers nothing itself.
fn step_name(letter: &Letter, group: &Group) -> Option<&'static str> {
    let is_unresolved = letter.envelope.iter().any(|it| it.is_unresolved());
    match group {
        Group::Remote { .. } if is_unresolved => Some("mail.resolve"),
        Group::Local { shard: 0, .. } => Some("mail.expand_group"),
        Group::Treated { .. } => Some("mail.apply_rules"),
        _ => None,
    }
}

/// The span of an attempt: part of the letter's trace for the first one and while that trace is
/// young, later the root of a trace of its own; linked in any case.
pub(crate) fn attempt_span(
    id: QueueId,
    letter: &Letter,
    group: &Group,
    one_trace: Duration,
) -> Span {
    let now = now_ms();
    let mut states = letter.recipients.iter();
    let state = states.find(|state| group.recipients().contains(&state.recipient));
    let attempts = state.map_or(0, |state| state.attempts);
    let envelope = letter.envelope.as_ref();
    let first_id = first_id(id, letter);
    let span = tracing::info_span!(
        parent: None,
        "process mail.queue",
        otel.name = step_name(letter, group),
        otel.kind = "consumer",
        mail.queue_id = %first_id,
        email.message_id = envelope.map(|envelope| envelope.message_id.as_str()),
        mail.sender_domain = envelope.and_then(|envelope| domain_of(&envelope.reverse_path)),
        mail.attempt = attempts.saturating_add(1),
        mail.recipient_domain = group.destination(),
        mail.recipients = group.recipients().len(),
        mail.site = Empty,
        mail.rules = Empty,
        mail.outcome = Empty,
    );
    if let Some(envelope) = envelope {
        mark::addresses(&span, "mail.sender", [&envelope.reverse_path]);
        let recipients = group.recipients().iter();
        let recipients = recipients.filter_map(|&index| recipient(letter, index));
        let addresses = recipients.map(|recipient| &recipient.address);
        mark::addresses(&span, "mail.recipient", addresses);
    }
    let letter_span = match attempts {
        0 => letter_span(letter),
        // It was deferred before: that is a story to be told to its end.
        _ => letter_span(letter).exported(),
    };
    recall(&letter_span, &first_id, letter);
    let accepted_ms = envelope.map_or(0, |envelope| envelope.accepted_ms);
    if attempts == 0 || now.saturating_sub(accepted_ms) < millis(one_trace) {
        letter_span.adopt(&span);
    }
    letter_span.link(&span);
    span
}

/// Records the worst outcome of the current attempt's recipients, given their tracking events.
pub(crate) fn record_outcome(decisions: &[Decision], events: &[(u32, TrackingEvent)]) {
    let outcome = match events.iter().filter_map(|(_, it)| Outcome::of(it)).min() {
        Some(outcome) => outcome.name(),
        // A recipient that has moved to another message has no event.
        None => match worst(decisions) {
            "delivered" => Outcome::Forwarded.name(),
            other => other,
        },
    };
    Span::current().record("mail.outcome", outcome);
}

/// Records on the current attempt's span why its worst outcome came about, and the earliest retry.
pub(crate) fn record_failure(results: &[RecipientResult], decisions: &[Decision]) {
    let all = || results.iter().zip(decisions);
    let bounced = all().find(|(_, it)| matches!(it, Decision::Bounced(_)));
    let deferred = || all().find(|(_, it)| matches!(it, Decision::Deferred { .. }));
    let Some((result, decision)) = bounced.or_else(deferred) else {
        return;
    };
    let span = Span::current();
    let prefix = match decision {
        Decision::Bounced(Reason::Expired) => "expired: ",
        _ => "",
    };
    mark::text(&span, "mail.reason", format!("{prefix}{}", result.reply));
    let retries = decisions.iter().filter_map(|decision| match decision {
        Decision::Deferred {
            next_attempt_ms, ..
        } => Some(*next_attempt_ms),
        _ => None,
    });
    if let Some(at_ms) = retries.min() {
        record_retry(&span, at_ms);
    }
}

/// Records on the current attempt's span why no attempt was made, and for how long.
pub(crate) fn record_postponed(postponed: Option<&Postponed>, now: u64) {
    let span = Span::current();
    span.record("mail.outcome", "postponed");
    if let Some(Postponed { wait, reason, .. }) = postponed {
        record_retry(&span, now.saturating_add(millis(*wait)));
        if let Some(reason) = reason {
            mark::text(&span, "mail.reason", reason);
        }
    }
}

fn record_retry(span: &Span, at_ms: u64) {
    let at = i64::try_from(at_ms).ok().map(Timestamp::from_millisecond);
    if let Some(Ok(at)) = at {
        mark::text(span, "mail.next_retry", at);
    }
}

fn domain_of(reverse_path: &str) -> Option<&str> {
    reverse_path.rsplit_once('@').map(|(_, domain)| domain)
}

/// The root of a notification's own trace. It is exported whatever the ratio says, as is what it
/// reports.
pub(crate) fn notification_span(about: &Letter, to: &EmailAddress, recipients: usize) -> Span {
    let span = tracing::info_span!(
        parent: None,
        "create mail.dsn",
        otel.kind = "producer",
        mail.queue_id = Empty,
        email.message_id = Empty,
        mail.recipient_domain = %to.domain(),
        mail.recipients = recipients,
        mail.size = Empty,
    );
    mark::addresses(&span, "mail.recipient", [to]);
    letter_span(about).exported().link(&span);
    span
}

/// The span of the commit that has spooled a DSN, in the DSN's own trace.
pub(crate) fn spooled_span(trace: &TraceContext, accepted: &TrackingEvent) -> Span {
    let span = tracing::info_span!(
        parent: None,
        "send mail.queue",
        otel.kind = "producer",
        mail.queue_id = accepted.queue_id.as_str(),
        email.message_id = accepted.message_id.as_str(),
    );
    propagate::from_record(&trace.traceparent, &trace.tracestate).adopt(&span);
    span
}
