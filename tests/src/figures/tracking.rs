//! How long a search of a large tracking history takes: the call alone, and `postino trace` with its
//! start and its wait for the latest events.

use std::time::{Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};
use futures::{StreamExt, TryStreamExt, stream};
use postino_proto::admin::v1::SearchHistoryRequest;
use postino_proto::admin::v1::tracking_client::TrackingClient;
use postino_proto::store::v1::tracking_log_client::TrackingLogClient;
use postino_proto::store::v1::{AppendEventsRequest, TrackingEvent, TrackingKind};
use serde_json::json;

use super::report::{Report, quantile, rounded};
use super::space;
use crate::Postino;

const COLUMNS: [&str; 6] = [
    "search",
    "timelines",
    "call_ms",
    "first_call_ms",
    "command_ms",
    "at_most",
];
const GOAL_MS: u32 = 1000;
const SPACE: u64 = 2 << 30;
const ROUNDS: usize = 5;
/// Requests in flight while the history is filled.
const WRITERS: usize = 32;

/// A value that looks random, so that the history does not compress unduly.
fn scrambled(number: u64) -> String {
    blake3::hash(&number.to_be_bytes()).to_hex()[..32].to_owned()
}

fn message_id(message: u64) -> String {
    format!("<{}@sender.test>", scrambled(message))
}

/// Each message has an acceptance and a delivery, and every tenth pair of events is two refusals.
fn event(number: u64, start_ms: u64) -> TrackingEvent {
    let message = number / 2;
    let hash = scrambled(message);
    let (kind, queue_id) = match (message % 10, number % 2) {
        (9, _) => (TrackingKind::Refused, String::new()),
        (_, 0) => (TrackingKind::Accepted, hash[..24].to_uppercase()),
        _ => (TrackingKind::Delivered, hash[..24].to_uppercase()),
    };
    TrackingEvent {
        at_ms: start_ms + number,
        kind: kind.into(),
        queue_id,
        trace_id: hash,
        client: format!("192.0.2.{}", message % 251),
        helo: "mail.sender.test".to_owned(),
        sender: Some(format!("s{message}@d{}.test", message % 997)),
        recipients: vec![format!("u{}@example.org", message % 5000)],
        message_id: message_id(message),
        reason: "250 2.0.0 queued".to_owned(),
        authentication: "spf=pass dkim=pass arc=none dmarc=pass".to_owned(),
        ..TrackingEvent::default()
    }
}

/// Fills a history with `events` events, `batch` in each commit, and measures searches in it.
pub async fn run(events: u64, batch: usize) -> Result<()> {
    space::require(&std::env::temp_dir(), SPACE)?;
    let mut postino = Postino::builder().with_product_defaults().start().await?;
    let endpoint = format!("http://{}", postino.address("admin"));
    let now_ms = u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?;
    let start_ms = now_ms.saturating_sub(events);
    let log = TrackingLogClient::connect(endpoint.clone()).await?;
    let appends = stream::iter(0..events).chunks(batch.max(1)).map(|numbers| {
        let events = numbers.into_iter().map(|number| event(number, start_ms));
        let request = AppendEventsRequest {
            events: events.collect(),
            ..AppendEventsRequest::default()
        };
        let mut log = log.clone();
        async move { log.append_events(request).await.map(drop) }
    });
    appends.buffered(WRITERS).try_collect::<()>().await?;
    // The first call then finds nothing in the store's cache.
    postino.stop().await?;
    postino.start_again().await?;

    let mut client = TrackingClient::connect(endpoint).await?;
    let mut report = Report::new("tracking", &COLUMNS);
    for (name, flag, value, is_there) in [
        ("oldest Message-ID", "--message-id", message_id(0), true),
        ("oldest sender", "--from", "s0@d0.test".to_owned(), true),
        ("recipient", "--to", "u1@example.org".to_owned(), true),
        ("recipient domain", "--to", "example.org".to_owned(), true),
        ("no match", "--to", "nobody@example.org".to_owned(), false),
    ] {
        let mut request = SearchHistoryRequest::default();
        match flag {
            "--to" => request.to.clone_from(&value),
            "--from" => request.from.clone_from(&value),
            _ => request.message_id.clone_from(&value),
        }
        let (mut calls, mut commands, mut found) = (Vec::new(), Vec::new(), 0);
        for _ in 0..ROUNDS {
            let began = Instant::now();
            let response = client.search_history(request.clone()).await?;
            calls.push(began.elapsed().as_secs_f64() * 1e3);
            found = response.into_inner().timelines.len();
            ensure!((found > 0) == is_there, "{name}: {found} timelines");
            let began = Instant::now();
            postino.done(&["trace", flag, &value]).await?;
            commands.push(began.elapsed().as_secs_f64() * 1e3);
        }
        report.row([
            json!(name),
            json!(found),
            rounded(quantile(calls.iter().copied(), 0.5)),
            rounded(calls[0]),
            rounded(quantile(commands, 0.5)),
            json!(GOAL_MS),
        ]);
    }
    report.print();
    Ok(())
}
