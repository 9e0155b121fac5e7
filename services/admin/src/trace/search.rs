//! `postino trace --to …`: timelines from the tracking history.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use jiff::Timestamp;
use postino_client::{EventJson, TRACKING_DELAY};
use postino_config::Duration;
use postino_proto::acceptance::is_only_unknown;
use postino_proto::admin::v1::{SearchHistoryRequest, Timeline};
use postino_proto::mail::v1::TraceContext;
use postino_proto::outcome::{Outcome, worst_state};
use postino_proto::store::v1::{TrackingEvent, TrackingKind};
use postino_types::QueueId;
use serde::Serialize;

use super::addresses;
use super::focus::Focus;
use super::outcomes::{self, RecipientOutcome};
use super::selection::{Unlisted, totals, totals_line};
use super::stopped::{self, Present, Stopped};
use super::top::{self, Source};
use super::unknown;
use crate::events::summary;
use crate::target::Target;
use crate::time::{since, unix_ms};
use crate::{AdminError, output};

/// The conditions of a search. One event must meet all of them.
#[derive(Debug, Args)]
#[group(id = "search", multiple = true)]
pub(super) struct SearchArgs {
    /// Find messages and refusals for this recipient address or domain. An address includes its subaddresses
    /// and its aliases. Except in JSON, a message's other recipients are only counted.
    #[arg(long, value_name = "ADDRESS", value_parser = NonEmptyStringValueParser::new())]
    to: Option<String>,
    /// Find those with this address or domain in the envelope sender or the From field; '<>' finds DSNs.
    #[arg(long, value_name = "ADDRESS", value_parser = NonEmptyStringValueParser::new())]
    from: Option<String>,
    /// Find those with this Message-ID, with or without angle brackets.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    message_id: Option<String>,
    /// Find those from this SMTP client.
    #[arg(long, value_name = "IP")]
    client: Option<IpAddr>,
    /// Find those that this account, or an account of this domain, has submitted, with any sender.
    #[arg(long, value_name = "ADDRESS", value_parser = NonEmptyStringValueParser::new())]
    user: Option<String>,
    /// Find those with an outcome that came more than this long after MAIL, such as 30s or 5m.
    #[arg(long, value_name = "DURATION", conflicts_with = "top")]
    slower_than: Option<Duration>,
    /// Count the matching messages by their source, highest count first.
    #[arg(long, value_name = "SOURCE")]
    top: Option<Source>,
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
    /// Show the latest N matches, or the top N sources [default: 50].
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
    /// The trace in Jaeger. Null without `web.jaeger_url`.
    trace_url: Option<String>,
    /// The client got a temporary error. Unless `state` is "unknown", the message was stored anyway.
    outcome_unknown: bool,
    truncated: bool,
    events: Vec<EventJson<'a>>,
    /// The recipients that are held, suspended or removed now.
    stopped: Vec<Stopped>,
    outcomes: Vec<RecipientOutcome>,
}

/// Runs a search.
pub(super) async fn search(
    arguments: SearchArgs,
    outcome: Option<String>,
    target: Target,
) -> Result<(), AdminError> {
    let client = arguments.client.map(|ip| ip.to_canonical().to_string());
    let request = SearchHistoryRequest {
        to: addresses::bare(arguments.to),
        from: addresses::bare(arguments.from),
        message_id: arguments.message_id.unwrap_or_default(),
        client: client.unwrap_or_default(),
        user: addresses::bare(arguments.user),
        outcome_unknown: unknown::is_searched(outcome.as_deref())?,
        queue_id: arguments.id.map(|id| id.to_string()).unwrap_or_default(),
        since_ms: arguments.since.map_or(0, unix_ms),
        until_ms: arguments.until.map_or(0, |until| unix_ms(until).max(1)),
        limit: arguments.limit.unwrap_or(0),
        slower_than_ms: arguments.slower_than.map_or(0, |it| it.as_millis().max(1)),
    };
    let admin = target.admin()?;
    tokio::join!(
        // Lets the events of the last moment reach the history.
        tokio::time::sleep(2 * TRACKING_DELAY),
        addresses::check_user(&target, &request.user),
        addresses::name_aliases(&admin, &request.to),
        addresses::name_aliases(&admin, &request.user),
    );
    if let Some(source) = arguments.top {
        return top::show(&admin, request, source, target.json).await;
    }
    let to = request.to.clone();
    let response = admin.search_history(request).await?;
    let timelines = response.timelines.iter();
    let unfinished = timelines.filter(|timeline| is_unfinished(&timeline.events));
    let ids = unfinished.filter_map(|timeline| Some(timeline.events.first()?.queue_id.clone()));
    let present = stopped::look_up(&admin, ids.collect()).await;
    let jaeger = admin.jaeger_url().await;
    let mut found = Vec::new();
    for timeline in &response.timelines {
        let Some(first) = timeline.events.first() else {
            continue;
        };
        let now = present.get(&first.queue_id).cloned().unwrap_or_default();
        let trace_url = TraceContext::url(&jaeger, &first.trace_id);
        match target.json {
            true => found.push(Found {
                queue_id: &first.queue_id,
                state: heading(timeline, &now),
                trace_id: &first.trace_id,
                trace_url,
                outcome_unknown: timeline.is_outcome_unknown(),
                truncated: timeline.truncated,
                events: timeline.events.iter().map(EventJson::from).collect(),
                stopped: now.stopped,
                outcomes: outcomes::of(timeline),
            }),
            false => print(first, timeline, &to, now, trace_url),
        }
    }
    if target.json {
        output::rows(true, &[], &found);
    } else if response.timelines.is_empty() {
        output::aside(&"nothing in the tracking history matches");
    }
    for shard in &response.unavailable_shards {
        output::aside(&format_args!(
            "shard {shard} does not answer: its events are left out"
        ));
    }
    if response.more {
        output::aside(&"earlier matches are left out: raise --limit, or use --until");
    }
    Ok(())
}

/// One word for a timeline. The queue's records take precedence over the events.
fn heading(timeline: &Timeline, now: &Present) -> &'static str {
    now.state()
        .or_else(|| is_removed(timeline).then_some("removed"))
        .unwrap_or_else(|| state(&timeline.events))
}

/// Whether an operator has removed the last waiting recipient, also from a child message.
fn is_removed(timeline: &Timeline) -> bool {
    let all = timeline.outcomes();
    let has = |wanted: Outcome| all.iter().any(|(_, outcome)| *outcome == wanted);
    has(Outcome::Removed) && !has(Outcome::Queued) && !has(Outcome::Deferred)
}

/// Whether a timeline is of a message with a recipient that is not delivered, bounced or discarded.
fn is_unfinished(events: &[TrackingEvent]) -> bool {
    use TrackingKind::{Bounced, Delivered, Discarded};
    match state(events) {
        "deferred" | "queued" => true,
        "delivered" | "bounced" | "discarded" => {
            let ends = events
                .iter()
                .filter(|event| matches!(event.kind(), Bounced | Delivered | Discarded));
            let names = ends.flat_map(|end| end.recipients.iter().chain([&end.original_recipient]));
            let ended: HashSet<String> = names.map(|name| name.to_lowercase()).collect();
            let mut named = events.iter().flat_map(|event| &event.recipients);
            named.any(|to| !ended.contains(&to.to_lowercase()))
        }
        _ => false,
    }
}

/// One word for a timeline: the worst of its recipients' latest outcomes.
fn state(events: &[TrackingEvent]) -> &'static str {
    use TrackingKind::{Accepted, Bounced, Complained, Deferred, Delivered, Discarded};
    if is_only_unknown(events) {
        return unknown::OUTCOME;
    }
    if let [only] = events
        && (only.queue_id.is_empty() || only.kind() == Discarded)
    {
        return only.kind().name();
    }
    // A complaint changes no state, but may outlast the events of the delivery.
    if events.first().is_some_and(|it| it.kind() == Complained) {
        return Delivered.name();
    }
    let outcomes = events.iter();
    let outcomes =
        outcomes.filter(|event| matches!(event.kind(), Bounced | Deferred | Delivered | Discarded));
    let (mut latest, mut tried) = (HashMap::new(), HashSet::new());
    let has_delivery = events.iter().any(|it| it.kind() == Delivered);
    for event in outcomes {
        latest.insert(&event.recipients, event.state_kind(has_delivery));
        let names = event.recipients.iter().chain([&event.original_recipient]);
        tried.extend(names.map(|name| name.to_lowercase()));
    }
    let mut kinds: Vec<TrackingKind> = latest.into_values().collect();
    // In incoming mail, an address without an outcome is as a rule a second alias of one mailbox.
    let is_submitted = events.iter().any(|event| !event.user.is_empty());
    let others = events
        .iter()
        .filter(|it| it.kind() != TrackingKind::Cancelled);
    let mut named = others.flat_map(|event| &event.recipients);
    if is_submitted && named.any(|to| !tried.contains(&to.to_lowercase())) {
        kinds.push(Accepted);
    }
    match worst_state(&kinds) {
        Some(Accepted) | None => "queued",
        Some(kind) => kind.name(),
    }
}

/// Prints the part of a timeline that concerns the recipient `to`, or all of it if `to` is empty.
fn print(
    first: &TrackingEvent,
    whole: &Timeline,
    to: &str,
    mut now: Present,
    trace_url: Option<String>,
) {
    let focus = Focus::new(whole, to);
    if let Some(focus) = &focus {
        now.stopped.retain(|one| focus.shows(&one.recipient));
    }
    let timeline = focus.as_ref().map_or(whole, |focus| &focus.timeline);
    let (state, stopped) = (heading(timeline, &now), &now.stopped);
    let line = |text: String| output::line(&output::harmless(&text));
    line(
        format!("{} {state}", first.queue_id)
            .trim_start()
            .to_owned(),
    );
    let sender = first.sender.as_ref().map(|sender| format!("<{sender}>"));
    for (name, value) in [
        ("from", &sender.unwrap_or_default()),
        ("header-from", &first.header_from),
        ("message-id", &first.message_id),
        ("client", &first.client),
        ("helo", &first.helo),
        ("user", &first.user),
        ("authentication", &first.authentication),
        ("spam", &first.spam),
        ("trace", &first.trace_id),
        ("jaeger", &trace_url.unwrap_or_default()),
    ] {
        if !value.is_empty() {
            line(format!("  {name:<15} {value}"));
        }
    }
    if let Some(verdict) = unknown::verdict(timeline) {
        line(format!("  outcome unknown: {verdict}"));
    }
    if timeline.truncated {
        line("  (some events are left out)".to_owned());
    }
    let (lines, unlisted) = history(timeline, stopped);
    for text in lines {
        line(format!("  {text}"));
    }
    for Stopped { recipient, state } in stopped {
        line(format!("  now {state}: <{recipient}>"));
    }
    if let Some(Focus { others, .. }) = focus {
        let count = output::counted(others.len() as u64, "other recipient", "other recipients");
        line(format!("  {count}: {}", totals(others)));
    }
    unlisted.hint(&first.queue_id);
    line(String::new());
}

/// The lines for a timeline's events and outcomes, and the recipients that they only count.
fn history(timeline: &Timeline, stopped: &[Stopped]) -> (Vec<String>, Unlisted) {
    let mut listed = outcomes::of(timeline);
    let unlisted = Unlisted::take(&mut listed);
    let is_stopped = |to: &String| stopped.iter().any(|one| one.recipient == *to);
    let mut lines = Vec::new();
    for event in &timeline.events {
        let mut event = event.clone();
        if event.kind() == TrackingKind::Accepted && !unlisted.is_empty() {
            event.recipients.clear();
            event.aliases.clear();
        }
        if !event.recipients.is_empty() && event.recipients.iter().all(|to| unlisted.has(to)) {
            continue;
        }
        if event.recipients.iter().all(is_stopped) {
            event.next_attempt_ms = 0;
        }
        lines.push(format!("{} {}", output::time(event.at_ms), summary(&event)));
    }
    if !unlisted.is_empty() {
        // A large acceptance is several events, which differ only in their recipients.
        lines.dedup();
        let all = timeline.outcomes().into_iter().map(|(_, outcome)| outcome);
        lines.push(totals_line(all.collect()));
    }
    lines.extend(listed.iter().map(ToString::to_string));
    (lines, unlisted)
}

#[cfg(test)]
mod tests {
    use TrackingKind::{Accepted, Bounced, Complained, Deferred, Delivered};

    use super::super::fixture::members;
    use super::*;

    #[test]
    fn many_deliveries_are_counted_and_the_failures_shown() {
        let (lines, _) = history(&members(500), &[]);
        let expected = [
            "accepted: ",
            "deferred to <m498@a.test> (was <all@a.test>): 452 4.2.2 full",
            "deferred to <m499@a.test> (was <all@a.test>): 452 4.2.2 full",
            "500 recipients: 2 deferred, 498 delivered",
            "outcome for <m498@a.test>: deferred",
            "outcome for <m499@a.test>: deferred",
        ];
        assert_eq!(lines.len(), expected.len(), "{lines:?}");
        for (line, part) in lines.iter().zip(expected) {
            assert!(line.contains(part), "{line}");
        }
        // The acceptance, and an event and an outcome for each member.
        assert_eq!(history(&members(22), &[]).0.len(), 45);
    }

    #[test]
    fn the_state_is_the_worst_latest_outcome() {
        let event = |(to, kind): &(&str, TrackingKind)| TrackingEvent {
            kind: (*kind).into(),
            queue_id: "Q".into(),
            user: "user".into(),
            recipients: vec![(*to).to_owned()],
            ..TrackingEvent::default()
        };
        for (events, expected) in [
            (&[("a", Accepted)][..], "queued"),
            (&[("a", Accepted), ("b", Delivered)], "queued"),
            (&[("a", Deferred), ("a", Delivered)], "delivered"),
            (&[("a", Deferred), ("b", Delivered)], "deferred"),
            (&[("a", Bounced), ("b", Delivered)], "bounced"),
            (&[("a", Bounced), ("a", Complained)], "bounced"),
            (&[("a", Complained)], "delivered"),
        ] {
            let events: Vec<TrackingEvent> = events.iter().map(event).collect();
            assert_eq!(state(&events), expected, "{events:?}");
        }
    }
}
