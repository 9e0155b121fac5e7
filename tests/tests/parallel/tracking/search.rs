//! Log lines, and `postino trace` with conditions.

use std::net::SocketAddr;

use anyhow::{Context, Result};
use postino_tests::letter::letter;
use postino_tests::smtp::{self, Smtp};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufStream};
use tokio::net::{TcpListener, TcpStream};

use crate::tracking::{SENDER, daily, json_lines, refuse, send, values};

/// The timelines of a search, once there are any.
pub(super) async fn search(postino: &Postino, conditions: &[&str]) -> Result<Vec<Value>> {
    let arguments = [&["trace", "--json"], conditions].concat();
    let found = async || {
        let output = postino.done(&arguments).await.ok()?;
        let timelines: Vec<Value> = serde_json::from_str(&output).ok()?;
        (!timelines.is_empty()).then_some(timelines)
    };
    until("a timeline", seconds(30), found).await
}

fn events(timeline: &Value) -> &[Value] {
    timeline["events"].as_array().map_or(&[], Vec::as_slice)
}

/// The fields and the trace id of the tracking lines, once there are `count`.
async fn logged(postino: &Postino, count: usize) -> Result<Vec<Value>> {
    let lines = async || {
        let lines = json_lines(&postino.output()).into_iter();
        let lines = lines.filter(|line| line["target"] == "tracking");
        let flat = |line: Value| {
            let mut fields = line["fields"].clone();
            fields["trace_id"] = line["trace_id"].clone();
            fields
        };
        let fields: Vec<Value> = lines.map(flat).collect();
        (fields.len() >= count).then_some(fields)
    };
    until("the log lines", seconds(30), lines).await
}

#[tokio::test]
async fn each_acceptance_and_refusal_is_logged_once_and_found_after_a_restart() -> Result<()> {
    let builder = Postino::builder().set("telemetry.format", "json");
    let builder = builder.set("web.jaeger_url", "http://jaeger.test");
    let builder = builder.set("listen.web", "off");
    let mut postino = builder.set("store.shards", 1).start().await?;
    let id = send(postino.smtp(), "one@id.test", ALICE).await?;

    let mut client = Smtp::greet(postino.smtp()).await?;
    let too_big = "MAIL FROM:<big@remote.test> SIZE=99999999999";
    client.expect(too_big, 552).await?;
    client.expect(&format!("MAIL FROM:<{SENDER}>"), 250).await?;
    client.expect("RCPT TO:<nobody@example.org>", 550).await?;
    assert!(client.command("RCPT TO:<x@far.test>").await?.code >= 500);
    let looping = "Received: by a.test\r\n".repeat(200) + "Message-ID: <loop@id.test>\r\n\r\n";
    client.expect(&format!("RCPT TO:<{BOB}>"), 250).await?;
    client.expect("DATA", 354).await?;
    client.send(format!("{looping}.\r\n").as_bytes()).await?;
    assert!(client.reply().await?.code >= 500);
    client.expect("STARTTLS", 220).await?;
    client.send(b"this is no TLS handshake\r\n").await?;
    logged(&postino, 7).await?;

    let mut user = Smtp::greet(postino.address("submission")).await?;
    user.authenticate(ALICE, PASSWORD).await?;
    user.expect("MAIL FROM:<foreign@remote.test>", 553).await?;
    user.expect("QUIT", 221).await?;
    let mut plain = TcpStream::connect(postino.address("submissions")).await?;
    plain.write_all(b"EHLO plain.test\r\n").await?;

    let lines = logged(&postino, 9).await?;
    let kinds = values(&lines, "event").into_iter();
    let told = kinds.zip(values(&lines, "stage"));
    let told: Vec<String> = told
        .map(|(kind, stage)| format!("{kind} {stage}"))
        .collect();
    let expected = [
        "accepted ",
        "delivered ",
        "refused mail",
        "refused rcpt",
        "refused rcpt",
        "refused data",
        "tls_failed starttls",
        "refused mail",
        "tls_failed connect",
    ];
    assert_eq!(told, expected);
    assert_eq!(values(&lines, "client"), ["127.0.0.1"; 9]);
    assert!(values(&lines, "trace_id").iter().all(|id| id.len() == 32));
    assert!(values(&lines, "reason").iter().all(|why| !why.is_empty()));
    assert!(!postino.output().contains(SENDER));

    postino.stop().await?;
    postino.start_again().await?;
    let found = search(&postino, &["--message-id", "one@id.test"]).await?;
    assert_eq!(values(&found, "queue_id"), [id.as_str()]);
    assert_eq!(values(&found, "state"), ["delivered"]);
    assert_eq!(found[0]["trace_id"], lines[0]["trace_id"]);
    let url = format!("http://jaeger.test/trace/{}", values(&found, "trace_id")[0]);
    assert_eq!(found[0]["trace_url"], url);
    assert_eq!(values(events(&found[0]), "mailbox"), ["", "INBOX"]);
    for (conditions, stage) in [
        (["--to", "NOBODY@example.org"], "rcpt"),
        (["--to", "far.test"], "rcpt"),
        (["--to", BOB], "data"),
        (["--from", "big@remote.test"], "mail"),
        (["--from", "foreign@remote.test"], "mail"),
    ] {
        let found = search(&postino, &conditions).await?;
        assert_eq!(values(&found, "state"), ["refused"], "{conditions:?}");
        assert_eq!(values(events(&found[0]), "stage"), [stage]);
    }
    assert_eq!(search(&postino, &["--since", "1h"]).await?.len(), 8);
    let text = postino.done(&["trace", "--to", ALICE]).await?;
    assert!(
        text.contains(&format!("delivered to <{ALICE}> in INBOX")),
        "{text}"
    );
    assert!(postino.done(&["trace", &id]).await?.contains("filed"));
    let audit = postino.done(&["audit", "list"]).await?;
    assert!(audit.contains("Tracking/SearchHistory"), "{audit}");
    for bad in [
        &["trace"][..],
        &["trace", &id, "--to", BOB],
        &["trace", "--to", ""],
    ] {
        assert_eq!(postino.command(bad).await?.code, 2, "{bad:?}");
    }

    let (bounce, author) = ("bounce-771@far.test", "billing@vendor.test");
    let invoice = format!("From: Vendor <{author}>\r\n\r\nText\r\n");
    let id = smtp::send(postino.smtp(), bounce, &[BOB], invoice.as_bytes()).await?;
    for from in ["Billing@vendor.test", "vendor.test", bounce] {
        let found = search(&postino, &["--from", from, "--to", BOB]).await?;
        assert_eq!(values(&found, "queue_id"), [id.as_str()], "{from}");
        assert_eq!(events(&found[0])[0]["header_from"], author);
    }
    let text = postino.done(&["trace", "--from", author]).await?;
    assert!(text.contains(bounce) && text.contains(author), "{text}");
    Ok(())
}

#[tokio::test]
async fn a_refused_connection_is_logged_and_client_text_stays_quoted() -> Result<()> {
    let postino = Postino::builder().set("net.connections", 1).start().await?;
    let greeted = async || Smtp::greet(postino.smtp()).await.ok();
    let mut client = until("a session", seconds(30), greeted).await?;
    client.command("EHLO a\" event=\"accepted\u{1b}[2J").await?;
    client.command("DATA").await?;
    let second = Smtp::connect(postino.smtp()).await.err();
    assert!(second.is_some_and(|error| error.to_string().contains("421")));
    let log = postino.output();
    assert!(
        log.contains(r#"stage="connect" reason="too many connections""#),
        "{log}"
    );
    assert!(log.contains(r#"stage="data""#), "{log}");
    assert!(
        !log.contains(r#" event="accepted"#) && !log.contains('\u{1b}'),
        "{log}"
    );
    Ok(())
}

/// A host that defers `busy@`, refuses `nobody@`, and takes mail for the others.
async fn remote_host() -> Result<SocketAddr> {
    async fn serve(stream: TcpStream) -> Result<()> {
        let mut stream = BufStream::new(stream);
        let (mut reply, mut in_data) = ("220 mx.remote.test\r\n", false);
        loop {
            stream.write_all(reply.as_bytes()).await?;
            stream.flush().await?;
            let mut line = String::new();
            anyhow::ensure!(stream.read_line(&mut line).await? > 0, "closed");
            (reply, in_data) = match line.trim_end() {
                "." => ("250 2.0.0 taken\r\n", false),
                _ if in_data => ("", true),
                "DATA" => ("354 go on\r\n", true),
                rcpt if rcpt.contains("busy@") => ("451 4.2.1 busy\r\n", false),
                rcpt if rcpt.contains("nobody@") => ("550 5.1.1 no such user\r\n", false),
                _ => ("250 ok\r\n", false),
            };
        }
    }
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    Ok(address)
}

#[tokio::test]
async fn a_timeline_has_each_attempt_and_the_next_retry() -> Result<()> {
    let route = format!("remote.test={}", remote_host().await?);
    let builder = Postino::builder().arguments(["--route", &route]);
    let builder = builder.set("telemetry.log_addresses", true);
    let postino = builder.set("telemetry.format", "json").start().await?;
    postino.until_risen().await?;
    let to = ["busy@remote.test", "nobody@remote.test", "ok@remote.test"];
    let message = letter("out@id.test", ALICE, to[0], 600);
    smtp::submit(
        postino.address("submission"),
        ALICE,
        PASSWORD,
        &to,
        &message,
    )
    .await?;

    // The acceptance, three outcomes, and the DSN's acceptance and delivery.
    assert_eq!(logged(&postino, 6).await?.len(), 6);
    let dsn = search(&postino, &["--from", "<>", "--to", ALICE]).await?;
    let found = search(&postino, &["--to", "ok@remote.test"]).await?;
    assert_eq!(values(&found, "state"), ["deferred"]);
    let events = events(&found[0]);
    assert_eq!(events[0]["user"], ALICE);
    let id = found[0]["queue_id"].as_str().context("a queue id")?;
    assert_eq!(dsn[0]["events"][0]["reason"], format!("DSN about {id}"));
    let table = postino.done(&["trace", id]).await?;
    let refusal = "no such user; stage: rcpt; scope: recipient";
    assert!(table.contains(refusal), "{table}");
    let totals = "3 recipients: 1 bounced, 1 deferred, 1 delivered";
    assert!(table.contains(totals), "{table}");
    let table = postino
        .done(&["trace", id, "--outcome", "deferred"])
        .await?;
    let line = table.lines().find(|it| it.starts_with("outcome for"));
    let line = line.context("an outcome")?;
    assert!(
        line.contains("451 4.2.1 busy") && line.contains("; delay "),
        "{table}"
    );
    assert!(table.contains(totals) && !table.contains(to[1]), "{table}");
    let none = postino
        .command(&["trace", id, "--outcome", "discarded"])
        .await?
        .stderr;
    assert!(
        none.contains("no recipient has the outcome discarded"),
        "{none}"
    );
    let text = postino.done(&["trace", "--to", to[2]]).await?;
    assert!(text.starts_with(&format!("{id} delivered\n")), "{text}");
    let others = "2 other recipients: 1 bounced, 1 deferred";
    assert!(text.contains(others) && !text.contains(to[0]), "{text}");
    for condition in [["--to", to[2]], ["--user", ALICE]] {
        let slow = search(&postino, &[condition, ["--slower-than", "1ms"]].concat()).await?;
        assert_eq!(values(&slow, "queue_id"), [id], "{condition:?}");
        let slower = [["trace", "--json"], condition, ["--slower-than", "1h"]].concat();
        assert_eq!(postino.done(&slower).await?.trim(), "[]", "{condition:?}");
    }
    let history: Value = serde_json::from_str(&postino.done(&["trace", id, "--json"]).await?)?;
    let history = history["events"].as_array().context("events")?;
    for (to, kind, reply) in [
        (to[0], "deferred", "451 4.2.1 busy"),
        (to[1], "bounced", "550 5.1.1 no such user"),
        (to[2], "delivered", "250 2.0.0 taken"),
    ] {
        let event = events.iter().find(|event| event["event"] == kind);
        let event = event.context(kind)?;
        assert_eq!(event["recipients"][0], to);
        assert!(values([event], "reason")[0].contains(reply), "{event}");
        assert!(
            event["remote"].is_string() && event["attempt"] == 1,
            "{event}"
        );
        assert_eq!(event["next_attempt"].is_string(), kind == "deferred");
        assert!(event["delay"]["total_ms"].is_u64(), "{event}");
        assert_eq!(event["class"].is_string(), kind != "delivered");
        assert_eq!(event["class"] == "bad_mailbox", kind == "bounced");
        let line = history.iter().find(|line| line["recipient"] == to);
        for shown in [event, line.context(to)?] {
            let is_refusal = kind != "delivered";
            assert_eq!(shown["stage"].as_str(), is_refusal.then_some("rcpt"));
            assert_eq!(shown["scope"].as_str(), is_refusal.then_some("recipient"));
        }
    }
    let accepted = &logged(&postino, 6).await?[0];
    let addresses = ["sender", "recipient_addresses", "user", "sender_domain"];
    assert_eq!(
        addresses.map(|key| values([accepted], key)[0]),
        [ALICE, &to.join(", "), ALICE, "example.org"]
    );
    daily::save_queued(&postino, id, &message).await?;
    daily::find_by_any_address(&postino).await?;
    daily::list_accounts(&postino).await?;
    daily::find_by_member(&postino).await
}

#[tokio::test]
async fn a_flood_of_refusals_does_not_push_out_accepted_mail() -> Result<()> {
    // The limits are per shard.
    let postino = Postino::builder()
        .set("store.shards", 1)
        .set("store.tracking.size", "64 KiB")
        .set("store.tracking.refusals_size", "64 KiB");
    let postino = postino.start().await?;
    send(postino.smtp(), "kept@id.test", ALICE).await?;
    refuse(postino.smtp(), "first@example.org").await?;
    search(&postino, &["--to", "first@example.org"]).await?;
    let long = "x".repeat(60);
    for _ in 0..80 {
        let mut client = Smtp::greet(postino.smtp()).await?;
        for _ in 0..5 {
            client
                .expect(&format!("RCPT TO:<{long}@{long}.test>"), 503)
                .await?;
        }
    }
    let gone = async || {
        let arguments = ["trace", "--json", "--to", "first@example.org"];
        (postino.done(&arguments).await.ok()?.trim() == "[]").then_some(())
    };
    until("the first refusal to expire", seconds(30), gone).await?;
    let found = search(&postino, &["--message-id", "<kept@id.test>"]).await?;
    assert_eq!(events(&found[0])[0]["event"], "accepted");
    Ok(())
}

#[tokio::test]
async fn an_interrupted_message_is_one_refusal() -> Result<()> {
    let builder = Postino::builder().set("telemetry.format", "json");
    let postino = builder.set("ingress.message_timeout", "3s").start().await?;
    let (lost, timeout) = ("connection lost during DATA", "timeout during DATA");
    let cases = [
        ("DATA", lost),
        ("BDAT 999", lost),
        ("DATA", timeout),
        ("BDAT 999", timeout),
    ];
    for (number, (command, reason)) in cases.into_iter().enumerate() {
        let sender = format!("s{number}@remote.test");
        let mut client = Smtp::greet(postino.smtp()).await?;
        client.expect(&format!("MAIL FROM:<{sender}>"), 250).await?;
        client.expect(&format!("RCPT TO:<{BOB}>"), 250).await?;
        client.send(format!("{command}\r\n").as_bytes()).await?;
        if command == "DATA" {
            assert_eq!(client.reply().await?.code, 354);
        }
        client.send(b"Subject: s\r\n\r\nhalf").await?;
        if reason == timeout {
            assert_eq!(client.reply().await?.code, 421);
        }
        drop(client);
        let found = search(&postino, &["--from", &sender, "--to", BOB]).await?;
        assert_eq!(values(&found, "state"), ["refused"]);
        assert_eq!(values(events(&found[0]), "stage"), ["data"]);
        assert_eq!(values(events(&found[0]), "reason"), [reason]);
    }
    let lines = logged(&postino, 4).await?;
    assert_eq!(values(&lines, "reason"), [lost, lost, timeout, timeout]);
    Ok(())
}
