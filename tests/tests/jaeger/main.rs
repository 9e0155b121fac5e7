//! Traces in a real Jaeger: the searches of deploy/docs/tracing.md, traces that are complete, and
//! traces that explain a delay.

mod backend;
mod delays;
mod model;

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::otlp::Receiver;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino, imap};
use serde_json::Value;

use self::backend::Jaeger;

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Jaeger suspects clock skew if a span is shorter than its parent but ends later, as a delivery attempt
/// may. A span that starts before its parent gets a positive delta, and remains a complaint.
fn is_about_a_late_span(warning: &str) -> bool {
    warning.contains("clock skew adjustment disabled; not applying calculated delta of -")
}

/// The warnings of Jaeger's query service, and the spans for which its UI shows "Incomplete": those
/// with references of which none is in the trace.
fn complaints(trace: &Value) -> Vec<String> {
    let spans = list(&trace["spans"]);
    let is_here = |to: &Value| spans.iter().any(|span| span["spanID"] == to["spanID"]);
    let mut found: Vec<String> = Vec::new();
    found.extend(list(&trace["warnings"]).iter().map(Value::to_string));
    for span in spans {
        let warnings = list(&span["warnings"]).iter().map(Value::to_string);
        found.extend(warnings.filter(|warning| !is_about_a_late_span(warning)));
        let references = list(&span["references"]);
        if !references.is_empty() && !references.iter().any(is_here) {
            found.push(format!("{} has no parent", span["operationName"]));
        }
    }
    found
}

/// The keys and values of a span's tags. Numbers are text too, as the test has posted them.
fn tags(span: &Value) -> impl Iterator<Item = (&str, &str)> {
    let tags = list(&span["tags"]).iter();
    tags.filter_map(|tag| tag["key"].as_str().zip(tag["value"].as_str()))
}

/// A tag of the first span of a name.
fn tag<'a>(trace: &'a Value, name: &str, key: &str) -> Option<&'a str> {
    let mut spans = list(&trace["spans"]).iter();
    let span = spans.find(|span| span["operationName"] == name)?;
    tags(span).find(|tag| tag.0 == key).map(|tag| tag.1)
}

/// Has a message delivered, one deferred twice and one bounced; gives the Message-ID and queue id of each.
async fn send_mail(postino: &Postino, receiver: &Receiver) -> Result<Vec<(String, String)>> {
    let mut reader = imap::Imap::login(postino.imap(), BOB, PASSWORD).await?;
    reader.ok("SELECT INBOX").await?;
    reader.begin("IDLE").await?;
    assert!(reader.line().await?.text.starts_with('+'));
    let mut sent = Vec::new();
    for to in [BOB, "x@late.test", "x@refused.test"] {
        let id = fresh_id();
        let (message, submission) = (letter(&id, ALICE, to, 2000), postino.address("submission"));
        let queue_id = smtp::submit(submission, ALICE, PASSWORD, &[to], &message).await?;
        sent.push((format!("<{id}>"), queue_id));
    }
    let mut client = Smtp::greet(postino.smtp()).await?;
    client.expect("MAIL FROM:<x@sender.test>", 250).await?;
    client.expect("RCPT TO:<nobody@example.org>", 550).await?;
    client.expect("QUIT", 221).await?;
    until("a push, a DSN and a retry", seconds(30), async || {
        let spans = receiver.spans();
        let has = |name: &str| spans.iter().any(|span| span.name == name);
        let is_retried = spans.iter().any(|it| it.get("mail.attempt") == Some("2"));
        (has("imap.notify") && has("create mail.dsn") && is_retried).then_some(())
    })
    .await?;
    Ok(sent)
}

#[tokio::test]
async fn messages_are_found_by_their_ids_and_no_trace_is_incomplete() -> Result<()> {
    let (jaeger, receiver) = (Jaeger::start().await?, Receiver::start().await?);
    let hop = NextHop::start(Mode::Refuse).await?;
    let mut postino = Postino::builder()
        .arguments(["--route", "late.test=127.0.0.1:1"])
        .arguments(["--route", &format!("refused.test={}", hop.address())])
        .set("telemetry.otlp_endpoint", receiver.endpoint())
        .set("telemetry.export_interval", "50ms")
        .set("telemetry.read_sampling", 1)
        .set("store.shards", 2)
        .set("queue.min_backoff", "500ms")
        // Each retry has a trace of its own.
        .set("queue.one_trace", "0s")
        .start()
        .await?;
    let sent = send_mail(&postino, &receiver).await?;
    postino.stop().await?;
    let spans = receiver.spans();
    jaeger.post(&spans).await?;
    for id in spans.iter().map(|it| &it.trace).collect::<BTreeSet<_>>() {
        let count = spans.iter().filter(|span| span.trace == *id).count();
        let trace = jaeger.trace(id, count).await?;
        assert_eq!(complaints(&trace), [""; 0], "{trace}");
    }

    let mut traces = Vec::new();
    for (message_id, queue_id) in &sent {
        let ingress = "postino-ingress";
        let found = jaeger.search(ingress, "mail.queue_id", queue_id).await?;
        let by_id = jaeger
            .search(ingress, "email.message_id", message_id)
            .await?;
        assert_eq!((found.len(), by_id.len()), (1, 1), "{queue_id}");
        assert_eq!(found[0]["traceID"], by_id[0]["traceID"]);
        let root = tag(&found[0], "smtp.transaction", "mail.queue_id");
        assert_eq!(root, Some(queue_id.as_str()));
        traces.extend(found);
    }
    let attempt = |index: usize, key| tag(&traces[index], "process mail.queue", key);
    assert_eq!(attempt(1, "mail.outcome"), Some("deferred"));
    assert!(attempt(1, "mail.next_retry").is_some(), "{}", traces[1]);
    assert_eq!(attempt(2, "mail.outcome"), Some("bounced"));
    assert!(attempt(2, "mail.reason").is_some_and(|reason| reason.starts_with('5')));
    let (_, deferred) = &sent[1];
    let retries = jaeger.search("postino-queue", "mail.queue_id", deferred);
    assert!(retries.await?.len() >= 2, "the first attempt and a retry");

    // A trace that lacks its root does get both complaints.
    let child = spans.iter().find(|span| span.name == "send mail.queue");
    let mut orphan = child.context("no such span")?.clone();
    orphan.trace = vec![7; 16];
    jaeger.post(std::slice::from_ref(&orphan)).await?;
    let trace = jaeger.trace(&orphan.trace, 1).await?;
    assert_eq!(complaints(&trace).len(), 2, "{trace}");
    Ok(())
}
