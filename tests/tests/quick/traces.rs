//! Letters as Jaeger shows them: one tree of spans each, told as indented text.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result};
use postino_config::TlsConfig;
use postino_net::{Connection, TlsAcceptor};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::otlp::{Receiver, Span};
use postino_tests::single::Builder;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino, imap};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufStream};
use tokio::net::{TcpListener, TcpStream};

/// A host elsewhere that has TLS, refuses `nobody@` for good, and `busy@` the first time.
async fn host() -> Result<SocketAddr> {
    let (folder, config) = (tempfile::tempdir()?, TlsConfig::default());
    let tls = TlsAcceptor::load(&config, folder.path(), "mx.remote.test", seconds(10), None)?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let busy = Arc::new(AtomicBool::new(true));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream, tls.clone(), Arc::clone(&busy)));
        }
    });
    Ok(address)
}

async fn serve(stream: TcpStream, tls: TlsAcceptor, busy: Arc<AtomicBool>) -> Result<()> {
    let mut stream = BufStream::new(Connection::plain(stream)?);
    stream.write_all(b"220 mx.remote.test\r\n").await?;
    stream.flush().await?;
    let (mut in_data, mut line) = (false, String::new());
    while stream.read_line(&mut line).await? > 0 {
        let is_plain = stream.get_ref().tls().is_none();
        let reply = match line.trim_end() {
            "." => "250 2.0.0 taken",
            _ if in_data => "",
            "DATA" => "354 go on",
            "QUIT" => "221 bye",
            "STARTTLS" => "220 go on",
            hello if hello.starts_with("EHLO") && is_plain => "250-mx.remote.test\r\n250 STARTTLS",
            rcpt if rcpt.contains("nobody@") => "550 5.1.1 no such user",
            rcpt if rcpt.contains("busy@") && busy.swap(false, Ordering::Relaxed) => {
                "451 4.2.1 <busy@remote.test> is busy"
            }
            _ => "250 ok",
        };
        line.clear();
        if reply.is_empty() {
            continue;
        }
        in_data = reply.starts_with("354");
        stream.write_all(format!("{reply}\r\n").as_bytes()).await?;
        stream.flush().await?;
        if reply == "220 go on" {
            stream = BufStream::new(tls.accept(stream.into_inner()).await?);
        }
    }
    Ok(())
}

/// Everything in one process, whose spans come soon. On a single shard, accepting a letter for
/// mailboxes is filing it.
fn traced(receiver: &Receiver, shards: u32) -> Builder {
    Postino::builder()
        .environment("OTEL_EXPORTER_OTLP_ENDPOINT", &receiver.endpoint())
        .set("telemetry.export_interval", "50ms")
        .set("telemetry.read_sampling", 1)
        .set("store.shards", shards)
        .set("queue.min_backoff", "100ms")
}

/// Calls that are part of a letter's story. There are others, for what is not in a cache.
const TOLD: [&str; 3] = ["Routing/Resolve", "Spool/Accept", "MailStore/Deliver"];

/// A trace as text: a line for each span below its parent's, in the order of their beginning, with
/// its kind and role, what became of it, and the names of the spans that it links to. What is below
/// a call that is not told hangs from what is above it.
fn story(all: &[Span], trace: &[u8]) -> String {
    let mut spans: Vec<&Span> = all.iter().filter(|span| span.trace == trace).collect();
    spans.sort_by_key(|span| span.start);
    let mut text = String::new();
    let mut met = 0;
    let mut left: Vec<(&Span, usize)> = spans
        .iter()
        .rev()
        .filter(|span| span.parent.is_empty())
        .map(|span| (*span, 0))
        .collect();
    while let Some((span, depth)) = left.pop() {
        met += 1;
        // A step of the delay has a span only if the machine was slow.
        let is_incidental = span.name == "link" || span.name.starts_with("delay.");
        let is_told =
            !span.name.contains('/') && !is_incidental || TOLD.contains(&span.name.as_str());
        if is_told {
            text += &format!("{}{}\n", "  ".repeat(depth), line(all, span));
        }
        let below = depth + usize::from(is_told);
        let children = spans.iter().rev().filter(|child| child.parent == span.id);
        left.extend(children.map(|child| (*child, below)));
    }
    if met < spans.len() {
        text += &format!("and {} without a parent\n", spans.len() - met);
    }
    text
}

fn line(all: &[Span], span: &Span) -> String {
    let kind = span.kind.as_str_name().trim_start_matches("SPAN_KIND_");
    let role = span.service.trim_start_matches("postino-");
    let mut line = format!("{} ({} {role})", span.name, kind.to_lowercase());
    for key in [
        "mail.recipient_domain",
        "mail.attempt",
        "mail.outcome",
        "smtp.reply_code",
    ] {
        if let Some(value) = span.get(key) {
            line += &format!(" {value}");
        }
    }
    if span.failed {
        line += " failed";
    }
    for link in span.all_links(all) {
        let linked = all.iter().find(|other| other.id == link.span);
        line += &format!(" -> {}", linked.map_or("?", |other| other.name.as_str()));
    }
    line
}

/// The keys of the attributes that a span has beside `postino.role`, in the order of the alphabet;
/// `None` for a call that is not told. Whoever gives a span another attribute notes it here.
fn keys(span: &Span) -> Option<&'static str> {
    let is_refused = span.get("mail.outcome") == Some("refused");
    let is_local = span.get("mail.recipient_domain") == Some("local");
    Some(match span.name.as_str() {
        "smtp.session" => "client.address",
        "smtp.auth" => "mail.outcome",
        "link" => "",
        // Before there was a letter.
        "smtp.transaction" if is_refused => {
            "client.address mail.outcome mail.sender mail.sender_domain smtp.reply_code \
             smtp.reply_text"
        }
        "smtp.transaction" => {
            "client.address email.message_id mail.outcome mail.queue_id mail.recipient \
             mail.recipients mail.sender mail.sender_domain mail.size smtp.protocol smtp.reply_code"
        }
        "Routing/Resolve" if is_refused => {
            "mail.outcome mail.recipient mail.recipient_domain rpc.method rpc.service rpc.system \
             smtp.reply_code smtp.reply_text"
        }
        "Routing/Resolve" => {
            "mail.outcome mail.recipient mail.recipient_domain rpc.method rpc.service rpc.system"
        }
        "send mail.queue" => "email.message_id mail.queue_id",
        "Spool/Accept" => "mail.queue_id rpc.method rpc.service rpc.system",
        "raft.commit" => "raft.fsync_us raft.group raft.index raft.term",
        "process mail.queue" if is_local => {
            "email.message_id mail.attempt mail.outcome mail.queue_id mail.recipient \
             mail.recipient_domain mail.recipients mail.sender mail.sender_domain mail.wait_ms"
        }
        "process mail.queue" if span.get("mail.outcome") == Some("deferred") => {
            "email.message_id mail.attempt mail.next_retry mail.outcome mail.queue_id mail.reason \
             mail.recipient mail.recipient_domain mail.recipients mail.sender mail.sender_domain \
             mail.site mail.wait_ms"
        }
        "process mail.queue" if span.get("mail.outcome") == Some("bounced") => {
            "email.message_id mail.attempt mail.outcome mail.queue_id mail.reason mail.recipient \
             mail.recipient_domain mail.recipients mail.sender mail.sender_domain mail.site \
             mail.wait_ms"
        }
        "process mail.queue" => {
            "email.message_id mail.attempt mail.outcome mail.queue_id mail.recipient \
             mail.recipient_domain mail.recipients mail.sender mail.sender_domain mail.site \
             mail.wait_ms"
        }
        "MailStore/Deliver" => "email.message_id mail.queue_id rpc.method rpc.service rpc.system",
        "mx.lookup" => "mail.recipient_domain mail.site",
        "smtp.deliver" => {
            "email.message_id mail.outcome mail.queue_id mail.recipients mail.size server.address \
             server.port smtp.reply_code smtp.reply_text tls.protocol.version"
        }
        "mail.delivery" if span.get("mail.outcome") == Some("delivered") => {
            "mail.outcome mail.outcome_detail mail.queue_id mail.recipient mail.recipient_domain"
        }
        "mail.delivery" => {
            "mail.outcome mail.queue_id mail.reason mail.recipient mail.recipient_domain"
        }
        "mail.sign" => "dkim.domain dkim.selectors",
        "settle mail.queue" => "mail.queue_id",
        "create mail.dsn" => {
            "email.message_id mail.queue_id mail.recipient mail.recipient_domain mail.recipients \
             mail.size"
        }
        imap if imap.starts_with("imap.") => "postino.account",
        call if call.contains('/') => return None,
        step if step.starts_with("delay.") => return None,
        other => panic!("which attributes does {other:?} have?"),
    })
}

/// Each span has the attributes that it should have, each once, and no other.
fn assert_attributes(spans: &[Span]) {
    // `telemetry.addresses` is on for all spans or for none.
    let has_addresses = spans.iter().any(|span| span.get("mail.sender").is_some());
    let is_shown = |key: &&str| has_addresses || !matches!(*key, "mail.sender" | "mail.recipient");
    // Its reverse-path is empty, and names no domain.
    let is_notification = |span: &Span| {
        let parent = spans.iter().find(|other| other.id == span.parent);
        parent.is_some_and(|parent| parent.name == "create mail.dsn")
    };
    for span in spans {
        let role = span.service.strip_prefix("postino-");
        assert_eq!(span.get("postino.role"), role, "{span:?}");
        let found = span.attributes.iter().map(|pair| pair.0.as_str());
        let mut found: Vec<&str> = found.filter(|key| *key != "postino.role").collect();
        found.sort_unstable();
        if let Some(keys) = keys(span) {
            let mut expected: Vec<&str> = keys.split_whitespace().filter(is_shown).collect();
            if is_notification(span) {
                expected.retain(|key| *key != "mail.sender_domain");
            }
            assert_eq!(found, expected, "{span:?}");
        }
        found.dedup();
        assert_eq!(
            found.len() + 1,
            span.attributes.len(),
            "a key twice: {span:?}"
        );
    }
}

/// What is in no letter's story: sessions and pushes begin traces of their own, and a log-in is part of
/// its session.
fn assert_beside(spans: &[Span]) {
    for span in spans {
        assert!(!span.parent.is_empty() || span.links.is_empty(), "{span:?}");
        let is_root = match span.name.as_str() {
            "smtp.session" | "imap.notify" => true,
            "smtp.auth" => false,
            _ => continue,
        };
        assert_eq!(span.parent.is_empty(), is_root, "{span:?}");
        assert_eq!(span.kind.as_str_name(), "SPAN_KIND_INTERNAL", "{span:?}");
    }
}

/// Waits until a trace has this story, and checks what holds of every span.
async fn expect(receiver: &Receiver, trace: &[u8], expected: &str) -> Result<()> {
    let told = async || (story(&receiver.spans(), trace) == expected).then_some(());
    // If it never comes, the comparison shows what came instead.
    let _ = until("the story", seconds(30), told).await;
    assert_eq!(story(&receiver.spans(), trace), expected);
    assert_eq!(receiver.unlisted(), BTreeSet::new());
    assert_attributes(&receiver.spans());
    assert_beside(&receiver.spans());
    Ok(())
}

/// The trace in which a span of this name has this attribute.
async fn trace_with(receiver: &Receiver, name: &str, key: &str, value: &str) -> Result<Vec<u8>> {
    let found = async || {
        let spans = receiver.spans().into_iter();
        let mut named = spans.filter(|span| span.name == name && span.get(key) == Some(value));
        named.next().map(|span| span.trace)
    };
    until(&format!("{name} with {key}={value}"), seconds(30), found).await
}

async fn submit(postino: &Postino, to: &str) -> Result<String> {
    let message = letter(&fresh_id(), ALICE, to, 2000);
    let submission = postino.address("submission");
    smtp::submit(submission, ALICE, PASSWORD, &[to], &message).await
}

#[tokio::test]
async fn a_letter_for_a_mailbox_and_one_that_is_refused() -> Result<()> {
    let receiver = Receiver::start().await?;
    let postino = traced(&receiver, 1)
        .set("telemetry.format", "json")
        .start()
        .await?;
    let mut reader = imap::Imap::login(postino.imap(), BOB, PASSWORD).await?;
    reader.ok("SELECT INBOX").await?;
    reader.begin("IDLE").await?;
    assert!(reader.line().await?.text.starts_with('+'));
    let message = letter(&fresh_id(), "x@sender.test", BOB, 2000);
    let queue_id = smtp::send(postino.smtp(), "x@sender.test", &[BOB], &message).await?;
    let trace = trace_with(&receiver, "smtp.transaction", "mail.queue_id", &queue_id).await?;
    let expected = "\
smtp.transaction (server ingress) accepted 250 -> smtp.session
  Routing/Resolve (server routing) example.org accepted
  send mail.queue (producer ingress)
    Spool/Accept (server store)
      raft.commit (internal store)
  mail.delivery (internal ingress) example.org delivered
";
    expect(&receiver, &trace, expected).await?;
    let pushed = async || {
        let spans = receiver.spans();
        let mut pushes = spans.iter().filter(|span| span.name == "imap.notify");
        let links = |span: &Span| span.all_links(&spans).any(|link| link.trace == trace);
        pushes.any(links).then_some(())
    };
    until("a push that links to the letter", seconds(30), pushed).await?;
    let asked = async || {
        let spans = receiver.spans();
        let select = spans.iter().find(|span| span.name == "imap.select")?;
        let mut below = spans.iter().filter(|span| span.parent == select.id);
        below
            .any(|span| span.name == "MailboxReads/Select")
            .then_some(())
    };
    until("what SELECT asks the store", seconds(30), asked).await?;

    // The log names the trace.
    let log = postino.output();
    let mut lines = log
        .lines()
        .filter_map(|l| serde_json::from_str::<Value>(l).ok());
    let accepted = |line: &Value| line["fields"]["message"] == "message accepted";
    let line = lines.find(accepted).context("no such line")?;
    assert_eq!(
        line["trace_id"],
        data_encoding::HEXLOWER.encode(&trace),
        "{line}"
    );
    assert_eq!(line["span_id"].as_str().map(str::len), Some(16), "{line}");

    let mut client = Smtp::greet(postino.smtp()).await?;
    client.expect("MAIL FROM:<x@refused.test>", 250).await?;
    client.expect("RCPT TO:<nobody@example.org>", 550).await?;
    client.expect("QUIT", 221).await?;
    let domain = ("mail.sender_domain", "refused.test");
    let trace = trace_with(&receiver, "smtp.transaction", domain.0, domain.1).await?;
    let expected = "\
smtp.transaction (server ingress) refused 550 -> smtp.session
  Routing/Resolve (server routing) example.org refused 550
";
    expect(&receiver, &trace, expected).await?;
    assert_domains_only(&receiver);
    Ok(())
}

/// The spans of the one deferral carry this reply.
fn assert_deferral(receiver: &Receiver, reply: &str) {
    let mut spans = receiver.spans();
    spans.retain(|span| span.get("mail.outcome") == Some("deferred"));
    assert_eq!(spans.len(), 3, "{spans:?}");
    for span in &spans {
        let text = span.get("smtp.reply_text").or(span.get("mail.reason"));
        assert_eq!(text, Some(reply), "{span:?}");
    }
}

/// No span has an address, in its own attributes or in what was logged in it.
fn assert_domains_only(receiver: &Receiver) {
    for span in receiver.spans() {
        let texts = span.attributes.iter().chain(&span.events);
        let mut texts = texts.filter(|pair| pair.0 != "email.message_id");
        assert!(
            !texts.any(|pair| pair.1.replace("***@", "").contains('@')),
            "{span:?}"
        );
    }
}

#[tokio::test]
async fn a_letter_for_mailboxes_on_two_shards() -> Result<()> {
    let receiver = Receiver::start().await?;
    // A new account goes to the shard with the fewest, so that each has one of the two. Whichever
    // the letter is spooled on, the commit files it there, and the queue on the other.
    let postino = traced(&receiver, 2).start().await?;
    let message = letter(&fresh_id(), "x@sender.test", BOB, 2000);
    let queue_id = smtp::send(postino.smtp(), "x@sender.test", &[ALICE, BOB], &message).await?;
    let trace = trace_with(&receiver, "smtp.transaction", "mail.queue_id", &queue_id).await?;
    let expected = "\
smtp.transaction (server ingress) accepted 250 -> smtp.session
  Routing/Resolve (server routing) example.org accepted
  Routing/Resolve (server routing) example.org accepted
  send mail.queue (producer ingress)
    Spool/Accept (server store)
      raft.commit (internal store)
    process mail.queue (consumer queue) local 1 delivered -> send mail.queue
      MailStore/Deliver (server store)
        raft.commit (internal store)
      mail.delivery (internal queue) example.org delivered
      settle mail.queue (internal queue)
        raft.commit (internal store)
  mail.delivery (internal ingress) example.org delivered
";
    expect(&receiver, &trace, expected).await?;
    let mut commits = receiver.spans();
    commits.retain(|span| span.trace == trace && span.name == "raft.commit");
    commits.sort_by_key(|span| span.start);
    let groups: Vec<_> = commits.iter().map(|span| span.get("raft.group")).collect();
    assert_eq!(groups[0], groups[2], "settled where it was spooled");
    assert_ne!(groups[0], groups[1], "filed on the other shard");
    assert_domains_only(&receiver);
    Ok(())
}

/// How a letter to another server begins.
const SUBMITTED: &str = "\
smtp.transaction (server ingress) accepted 250 -> smtp.session
  Routing/Resolve (server routing) remote.test accepted
  send mail.queue (producer ingress)
    Spool/Accept (server store)
      raft.commit (internal store)
";

#[tokio::test]
async fn letters_for_other_servers() -> Result<()> {
    let receiver = Receiver::start().await?;
    let route = format!("remote.test={}", host().await?);
    let postino = traced(&receiver, 1)
        .arguments(["--route", &route])
        .start()
        .await?;
    let taken = "    \
    process mail.queue (consumer queue) remote.test 1 delivered -> send mail.queue
      mx.lookup (internal routing) remote.test
      smtp.deliver (client queue) delivered 250
        mail.sign (internal queue)
      mail.delivery (internal queue) remote.test delivered
      settle mail.queue (internal queue)
        raft.commit (internal store)
";
    let deferred_and_taken = "    \
    process mail.queue (consumer queue) remote.test 1 deferred failed -> send mail.queue
      mx.lookup (internal routing) remote.test
      smtp.deliver (client queue) deferred 451 failed
        mail.sign (internal queue)
      mail.delivery (internal queue) remote.test deferred
      settle mail.queue (internal queue)
        raft.commit (internal store)
    process mail.queue (consumer queue) remote.test 2 delivered -> send mail.queue
      mx.lookup (internal routing) remote.test
      smtp.deliver (client queue) delivered 250
        mail.sign (internal queue)
      mail.delivery (internal queue) remote.test delivered
      settle mail.queue (internal queue)
        raft.commit (internal store)
";
    // Routing is asked who the sender is, who gets a letter of its own.
    let returned = "    \
    process mail.queue (consumer queue) remote.test 1 bounced failed -> send mail.queue
      mx.lookup (internal routing) remote.test
      smtp.deliver (client queue) refused 550 failed
        mail.sign (internal queue)
      Routing/Resolve (server routing) example.org accepted
      mail.delivery (internal queue) remote.test bounced
      settle mail.queue (internal queue)
        raft.commit (internal store)
";
    for (recipient, attempts) in [
        ("far@remote.test", taken),
        ("busy@remote.test", deferred_and_taken),
        ("nobody@remote.test", returned),
    ] {
        let queue_id = submit(&postino, recipient).await?;
        let trace = trace_with(&receiver, "smtp.transaction", "mail.queue_id", &queue_id).await?;
        expect(&receiver, &trace, &format!("{SUBMITTED}{attempts}")).await?;
    }
    assert_deferral(&receiver, "451 4.2.1 <***@remote.test> is busy");
    let spans = receiver.spans().into_iter();
    let versions = spans.filter_map(|span| span.get("tls.protocol.version").map(str::to_owned));
    assert_eq!(
        versions.collect::<BTreeSet<_>>(),
        BTreeSet::from(["1.3".to_owned()])
    );
    // The commit that settles the letter files the notification.
    let domain = ("mail.recipient_domain", "example.org");
    let trace = trace_with(&receiver, "create mail.dsn", domain.0, domain.1).await?;
    let notification = "\
create mail.dsn (producer queue) example.org -> send mail.queue
  send mail.queue (producer queue)
    mail.delivery (internal queue) example.org delivered
";
    expect(&receiver, &trace, notification).await?;
    let around_log_in = async || {
        let spans = receiver.spans();
        let log_in = spans.iter().find(|span| span.name == "smtp.auth")?;
        let around = spans.iter().find(|span| span.id == log_in.parent)?;
        Some(around.name.clone())
    };
    let around = until("the span around a log-in", seconds(30), around_log_in).await?;
    assert_eq!(around, "smtp.session");
    expect_notification_elsewhere(&postino, &receiver).await?;
    assert_domains_only(&receiver);
    Ok(())
}

/// A letter from another server, which an alias leads to one that refuses it: what the sender is told leaves
/// in a trace of its own, linked to the letter's.
async fn expect_notification_elsewhere(postino: &Postino, receiver: &Receiver) -> Result<()> {
    let (sender, alias) = ("x@remote.test", "gone@example.org");
    postino
        .done(&["alias", "add", alias, "nobody@remote.test"])
        .await?;
    let message = letter(&fresh_id(), sender, alias, 2000);
    let queue_id = smtp::send(postino.smtp(), sender, &[alias], &message).await?;
    let about = trace_with(receiver, "smtp.transaction", "mail.queue_id", &queue_id).await?;
    let domain = ("mail.recipient_domain", "remote.test");
    let trace = trace_with(receiver, "create mail.dsn", domain.0, domain.1).await?;
    let notification = "\
create mail.dsn (producer queue) remote.test -> send mail.queue
  process mail.queue (consumer queue) remote.test 1 delivered -> create mail.dsn
    mx.lookup (internal routing) remote.test
    smtp.deliver (client queue) delivered 250
      mail.sign (internal queue)
    mail.delivery (internal queue) remote.test delivered
    settle mail.queue (internal queue)
      raft.commit (internal store)
";
    expect(receiver, &trace, notification).await?;
    let spans = receiver.spans();
    let mut made = spans.iter().filter(|span| span.trace == trace);
    let links = |span: &Span| span.links.iter().any(|link| link.trace == about);
    assert!(made.any(links), "linked to another letter");
    Ok(())
}

#[tokio::test]
async fn what_fails_is_exported_though_the_ratio_leaves_everything_out() -> Result<()> {
    let receiver = Receiver::start().await?;
    let route = format!("remote.test={}", host().await?);
    let postino = traced(&receiver, 1)
        .arguments(["--route", &route])
        .set("telemetry.sampling", "0.0")
        .set("telemetry.read_sampling", 0)
        .set("telemetry.addresses", true)
        // Each retry is late.
        .set("queue.one_trace", "0s")
        .start()
        .await?;
    let fine = [
        submit(&postino, "far@remote.test").await?,
        submit(&postino, BOB).await?,
    ];
    // Letters that are settled together link to one another, and these are to have no part in it.
    postino.until_queue_is_empty(seconds(20)).await?;

    let deferred = submit(&postino, "busy@remote.test").await?;
    let trace = trace_with(&receiver, "smtp.transaction", "mail.queue_id", &deferred).await?;
    let attempt = "    \
    process mail.queue (consumer queue) remote.test 1 deferred failed -> send mail.queue
      mx.lookup (internal routing) remote.test
      smtp.deliver (client queue) deferred 451 failed
        mail.sign (internal queue)
      mail.delivery (internal queue) remote.test deferred
      settle mail.queue (internal queue)
        raft.commit (internal store)
";
    expect(&receiver, &trace, &format!("{SUBMITTED}{attempt}")).await?;
    let trace = trace_with(&receiver, "process mail.queue", "mail.attempt", "2").await?;
    let retry = "\
process mail.queue (consumer queue) remote.test 2 delivered -> send mail.queue
  mx.lookup (internal routing) remote.test
  smtp.deliver (client queue) delivered 250
    mail.sign (internal queue)
  mail.delivery (internal queue) remote.test delivered
  settle mail.queue (internal queue)
    raft.commit (internal store)
";
    expect(&receiver, &trace, retry).await?;
    let spans = receiver.spans();
    let root = spans.iter().find(|span| span.name == "smtp.transaction");
    let root = root.context("the root")?;
    assert_eq!(root.get("mail.sender"), Some(ALICE));
    assert_eq!(root.get("mail.recipient"), Some("busy@remote.test"));
    assert_deferral(&receiver, "451 4.2.1 <busy@remote.test> is busy");
    for other in fine {
        assert_eq!(receiver.trace_of(&other), None, "nothing is wrong with it");
    }
    Ok(())
}
