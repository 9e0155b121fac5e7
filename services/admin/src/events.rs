//! `postino events`: follows the tracking history.

use std::time::Duration;

use clap::Args;
use futures::StreamExt;
use jiff::Timestamp;
use postino_client::{AdminClient, CallError, DelayJson, EventJson};
use postino_proto::send_delay::SendDelay;
use postino_proto::store::v1::{ReadEventsRequest, TrackingEvent, TrackingKind};

use crate::target::Target;
use crate::time::{since, unix_ms};
use crate::{AdminError, output};

/// The wait before a stream that broke is opened again.
const PAUSE: Duration = Duration::from_secs(1);

/// The arguments of `postino events`.
#[derive(Debug, Args)]
#[expect(missing_docs, reason = "a doc comment on an argument is its help text")]
pub struct EventsArgs {
    /// Start after this cursor; 0 starts at the oldest event [default: new events only].
    #[arg(long, value_name = "CURSOR")]
    after: Option<u64>,
    /// Start at this time: a duration such as 2h or 7d, a date, or a time such as 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = since)]
    since: Option<Timestamp>,
    /// Exit at the end of the history instead of waiting for new events.
    #[arg(long)]
    no_follow: bool,
    #[command(flatten)]
    pub target: Target,
}

/// Runs `postino events`.
#[postino_boxed::boxed(local)]
pub async fn run(arguments: EventsArgs) -> Result<(), AdminError> {
    let admin = arguments.target.admin()?;
    let is_from_start = arguments.since.is_some() || arguments.no_follow;
    let mut request = ReadEventsRequest {
        after: arguments.after.or(is_from_start.then_some(0)),
        since_ms: arguments.since.map_or(0, unix_ms),
        cancelled: true,
        complained: true,
    };
    let mut has_begun = false;
    loop {
        match follow(&admin, &arguments, &mut request, &mut has_begun).await {
            Err(error) if has_begun && error.is_temporary() => {
                output::aside(&format_args!("postino: {error}; reconnecting"));
                tokio::time::sleep(PAUSE).await;
            }
            ended => return Ok(ended?),
        }
    }
}

/// Prints the events of one stream, and keeps the cursor in `request`.
async fn follow(
    admin: &AdminClient,
    arguments: &EventsArgs,
    request: &mut ReadEventsRequest,
    has_begun: &mut bool,
) -> Result<(), CallError> {
    let mut pages = admin.follow_events(*request).await?;
    while let Some(page) = pages.next().await {
        let page = page?;
        if page.gap {
            output::aside(&"postino: some events expired before they were read");
        }
        for event in &page.events {
            match arguments.target.json {
                true => output::line(&serde_json::json!(EventJson::from(event))),
                false => output::line(&output::harmless(&line(event))),
            }
        }
        (request.after, *has_begun) = (Some(page.cursor), true);
        if arguments.no_follow && !page.more {
            return Ok(());
        }
    }
    Err(CallError::Unavailable("the stream ended".to_owned()))
}

fn line(event: &TrackingEvent) -> String {
    let sender = event.sender.as_ref().map(|it| format!("from <{it}>"));
    joined([
        event.cursor.to_string(),
        output::time(event.at_ms),
        event.queue_id.clone(),
        event.client.clone(),
        sender.unwrap_or_default(),
        summary(event),
    ])
}

/// What happened, without the time, the client and the sender.
pub(crate) fn summary(event: &TrackingEvent) -> String {
    let part = |before: &str, text: &str, after: &str| match text {
        "" => String::new(),
        text => format!("{before}{text}{after}"),
    };
    let attempt = (event.attempt > 0).then(|| event.attempt.to_string());
    let targets = Vec::from_iter(event.targets().map(String::as_str));
    let what = joined([
        event.kind().name().to_owned(),
        part("at ", &event.stage, ""),
        part("to <", &event.recipients.join(">, <"), ">"),
        part("(was <", &event.original_recipient, ">)"),
        part("(for <", &targets.join(">, <"), ">)"),
        part("in ", &event.mailbox, ""),
        part("via ", &event.remote, ""),
        part("(attempt ", &attempt.unwrap_or_default(), ")"),
    ]);
    let next = part("; next retry ", &output::time(event.next_attempt_ms), "");
    // A delivery has the recipient's own verdict, which a sender list can change.
    let spam = match event.kind() {
        TrackingKind::Delivered => part("; spam: ", &event.spam, ""),
        _ => String::new(),
    };
    let rules = Vec::from_iter(event.rules.iter().map(|rule| rule.with_actions()));
    let rules = part("; rules: ", &rules.join(", "), "");
    let class = match event.class.as_str() {
        "other" => String::new(),
        class => part("; class: ", class, ""),
    };
    let hold = hold(event.at_ms, event.release_ms).unwrap_or_default();
    let hold = part("; ", &hold, "");
    let record = event.record();
    let refusal = refusal(record.stage().name(), record.scope().name());
    let delay = event.delay().map(|it| format!("; {}", DelayJson::from(it)));
    let delay = delay.unwrap_or_default();
    format!(
        "{what}: {}{hold}{class}{next}{refusal}{spam}{rules}{delay}",
        event.reason
    )
}

/// The stage and the scope of a refusal, as they follow its reply.
pub(crate) fn refusal(stage: Option<&str>, scope: Option<&str>) -> String {
    let stage = stage.map(|name| format!("; stage: {name}"));
    let scope = scope.map(|name| format!("; scope: {name}"));
    stage.into_iter().chain(scope).collect()
}

/// The delay that a sender has asked for, in words. The times are Unix milliseconds.
pub(crate) fn hold(accepted_ms: u64, release_ms: u64) -> Option<String> {
    let purpose = match SendDelay::of(accepted_ms, release_ms)? {
        SendDelay::Undo => "undo send",
        SendDelay::Scheduled => "scheduled send",
    };
    Some(format!(
        "held for {purpose} until {}",
        output::time(release_ms)
    ))
}

fn joined<const N: usize>(parts: [String; N]) -> String {
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(" ")
}
