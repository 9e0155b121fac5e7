//! `postino trace --to …`: timelines from the tracking history.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::{StreamExt, stream};
use jiff::Timestamp;
use postino_client::{AdminClient, EventJson, TRACKING_DELAY};
use postino_proto::admin::v1::{SearchHistoryRequest, ShowLetterRequest, Timeline};
use postino_proto::store::v1::{TrackingEvent, TrackingKind};
use postino_types::QueueId;
use serde::Serialize;

use crate::audit::since;
use crate::events::{summary, unix_ms};
use crate::target::Target;
use crate::{AdminError, output};

/// How long a shard may take to say whether a message is still queued.
const SHARD_TIMEOUT: Duration = Duration::from_secs(2);

/// The conditions of a search. One event must meet all of them.
#[derive(Debug, Args)]
#[group(id = "search", multiple = true)]
pub struct SearchArgs {
    /// Find messages and refusals for this recipient address or domain.
    #[arg(long, value_name = "ADDRESS", value_parser = NonEmptyStringValueParser::new())]
    to: Option<String>,
    /// Find those from this envelope sender or domain; '<>' finds DSNs.
    #[arg(long, value_name = "ADDRESS", value_parser = NonEmptyStringValueParser::new())]
    from: Option<String>,
    /// Find those with this Message-ID, with or without angle brackets.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    message_id: Option<String>,
    /// Find those from this SMTP client.
    #[arg(long, value_name = "IP")]
    client: Option<IpAddr>,
    /// Find the message with this queue id.
    #[arg(long = "queue-id", value_name = "ID")]
    id: Option<QueueId>,
    /// Find those with an event since then: a duration such as 2h or 7d, a date, or a time such as
    /// 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<Timestamp>,
    /// Find those with an event until then.
    #[arg(long, value_name = "TIME", value_parser = since)]
    until: Option<Timestamp>,
    /// Show the latest N matches [default: 50].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: Option<u32>,
}

/// A timeline in JSON.
#[derive(Serialize)]
struct Found<'a> {
    /// Empty for a refusal.
    queue_id: &'a str,
    state: &'static str,
    trace_id: &'a str,
    truncated: bool,
    events: Vec<EventJson<'a>>,
}

/// Runs a search.
pub async fn search(arguments: SearchArgs, target: Target) -> Result<(), AdminError> {
    let client = arguments.client.map(|ip| ip.to_canonical().to_string());
    let request = SearchHistoryRequest {
        to: arguments.to.unwrap_or_default(),
        from: arguments.from.unwrap_or_default(),
        message_id: arguments.message_id.unwrap_or_default(),
        client: client.unwrap_or_default(),
        queue_id: arguments.id.map(|id| id.to_string()).unwrap_or_default(),
        since_ms: arguments.since.map_or(0, unix_ms),
        until_ms: arguments.until.map_or(0, |until| unix_ms(until).max(1)),
        limit: arguments.limit.unwrap_or(0),
    };
    let admin = target.admin()?;
    // Lets the events of the last moment reach the history.
    tokio::time::sleep(2 * TRACKING_DELAY).await;
    let response = admin.search_history(request).await?;
    let queued = stream::iter(&response.timelines).map(|timeline| is_queued(&admin, timeline));
    let queued: Vec<Option<bool>> = queued.buffered(50).collect().await;
    let mut found = Vec::new();
    for (timeline, is_queued) in response.timelines.iter().zip(queued) {
        let Some(first) = timeline.events.first() else {
            continue;
        };
        let state = state(&timeline.events, is_queued);
        match target.json {
            true => found.push(Found {
                queue_id: &first.queue_id,
                state,
                trace_id: &first.trace_id,
                truncated: timeline.truncated,
                events: timeline.events.iter().map(EventJson::from).collect(),
            }),
            false => print(first, state, timeline),
        }
    }
    if target.json {
        output::rows(true, &[], &found);
    } else if response.timelines.is_empty() {
        output::aside(&"nothing in the tracking history matches");
    }
    if response.more {
        output::aside(&"earlier matches are left out: raise --limit, or use --until");
    }
    Ok(())
}

/// Whether a message is in the queue; `None` if its shard does not say.
async fn is_queued(admin: &AdminClient, timeline: &Timeline) -> Option<bool> {
    let first = timeline
        .events
        .first()
        .filter(|it| !it.queue_id.is_empty())?;
    let request = ShowLetterRequest {
        queue_id: first.queue_id.clone(),
    };
    let shown = tokio::time::timeout(SHARD_TIMEOUT, admin.show_letter(request));
    match shown.await.ok()? {
        Ok(_) => Some(true),
        Err(error) => error.is_not_found().then_some(false),
    }
}

/// One word for a timeline: the worst of its recipients' latest outcomes.
fn state(events: &[TrackingEvent], is_queued: Option<bool>) -> &'static str {
    use TrackingKind::{Bounced, Deferred, Delivered, Discarded};
    if let [only] = events
        && (only.queue_id.is_empty() || only.kind() == Discarded)
    {
        return only.kind().name();
    }
    let outcomes = events.iter().map(|event| (&event.recipients, event.kind()));
    let outcomes = outcomes.filter(|(_, kind)| matches!(kind, Bounced | Deferred | Delivered));
    let latest: HashMap<_, _> = outcomes.collect();
    let has = |wanted| latest.values().any(|kind| *kind == wanted);
    match is_queued {
        // An operator has removed it, or its last events are missing.
        Some(false) if has(Deferred) || latest.is_empty() => "settled",
        _ if has(Deferred) => "deferred",
        Some(true) => "queued",
        _ if has(Bounced) => "bounced",
        _ if has(Delivered) => "delivered",
        _ => "accepted",
    }
}

fn print(first: &TrackingEvent, state: &str, timeline: &Timeline) {
    let line = |text: String| output::line(&output::harmless(&text));
    line(
        format!("{} {state}", first.queue_id)
            .trim_start()
            .to_owned(),
    );
    let sender = first.sender.as_ref().map(|sender| format!("<{sender}>"));
    for (name, value) in [
        ("from", &sender.unwrap_or_default()),
        ("message-id", &first.message_id),
        ("client", &first.client),
        ("helo", &first.helo),
        ("user", &first.user),
        ("authentication", &first.authentication),
        ("spam", &first.spam),
        ("trace", &first.trace_id),
    ] {
        if !value.is_empty() {
            line(format!("  {name:<15} {value}"));
        }
    }
    if timeline.truncated {
        line("  (some events are left out)".to_owned());
    }
    for event in &timeline.events {
        line(format!(
            "  {} {}",
            output::time(event.at_ms),
            summary(event)
        ));
    }
    line(String::new());
}

#[cfg(test)]
mod tests {
    use TrackingKind::{Accepted, Bounced, Deferred, Delivered};

    use super::*;

    #[test]
    fn the_state_is_the_worst_latest_outcome() {
        let event = |(to, kind): &(&str, TrackingKind)| TrackingEvent {
            kind: (*kind).into(),
            queue_id: "Q".into(),
            recipients: vec![(*to).to_owned()],
            ..TrackingEvent::default()
        };
        for (events, is_queued, expected) in [
            (&[("a", Accepted)][..], Some(true), "queued"),
            (
                &[("a", Deferred), ("a", Delivered)],
                Some(false),
                "delivered",
            ),
            (&[("a", Deferred), ("b", Delivered)], None, "deferred"),
            (&[("a", Deferred), ("b", Delivered)], Some(false), "settled"),
            (&[("a", Bounced), ("b", Delivered)], Some(false), "bounced"),
        ] {
            let events: Vec<TrackingEvent> = events.iter().map(event).collect();
            assert_eq!(state(&events, is_queued), expected, "{events:?}");
        }
    }
}
