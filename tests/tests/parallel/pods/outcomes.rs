//! Each recipient has one outcome, which is the same in the spans, in `postino trace` and in the console.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, ensure};
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::jmap::{Jmap, http, text};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::otlp::Receiver;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, PASSWORD, Postino, smtp};
use serde_json::{Value, json};

const FILER: &str = "filer@example.org";
const DROPPER: &str = "dropper@example.org";
const HELD: &str = "held@example.org";
const SLOW: &str = "x@slow.test";
const HOP: &str = "hop@example.org";
const TEAM: &str = "team@example.org";
const OUTSIDER: &str = "ann@far.test";
const GTUBE: &str = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X";

/// Every path leads to these recipients.
const TARGETS: [(&str, &str); 7] = [
    (BOB, "delivered inbox"),
    (FILER, "delivered folder"),
    (DROPPER, "discarded filter"),
    (HELD, "quarantined"),
    ("x@open.test", "delivered remote"),
    (SLOW, "deferred"),
    ("x@shut.test", "bounced"),
];
/// The subject, the address that stands for all targets, and the span of the queue's internal step.
const PATHS: [(&str, Option<&str>, Option<&str>); 4] = [
    ("direct", None, None),
    ("footer", None, Some("mail.apply_rules")),
    ("redirect", Some(HOP), Some("mail.resolve")),
    ("group", Some(TEAM), Some("mail.expand_group")),
];

/// By recipient, the outcome and its detail.
type Outcomes = BTreeMap<String, String>;

fn entry(recipient: Option<&str>, outcome: Option<&str>, detail: Option<&str>) -> (String, String) {
    let words: Vec<&str> = outcome.into_iter().chain(detail).collect();
    (recipient.unwrap_or_default().to_owned(), words.join(" "))
}

fn listed(holder: &Value) -> Outcomes {
    let mut all = Outcomes::new();
    for one in holder["outcomes"].as_array().into_iter().flatten() {
        let [recipient, outcome, detail] =
            ["recipient", "outcome", "detail"].map(|key| one[key].as_str());
        all.extend([entry(recipient, outcome, detail)]);
    }
    all
}

fn message(from: &str, subject: &str, body: &str) -> Vec<u8> {
    format!("From: {from}\r\nSubject: {subject}\r\n\r\n{body}\r\n").into_bytes()
}

struct Site {
    postino: Postino,
    collector: Receiver,
    authorization: String,
    _peers: (Dns, Vec<NextHop>),
}

impl Site {
    /// One shard, so that local recipients of a plain message get it at acceptance.
    async fn start() -> Result<Self> {
        let (dns, collector) = (Dns::start(&[]).await?, Receiver::start().await?);
        let mut builder = Postino::builder()
            .arguments(["--web", "127.0.0.1:0", "--dns", &dns.address().to_string()])
            .environment("OTEL_EXPORTER_OTLP_ENDPOINT", &collector.endpoint())
            .set("telemetry.export_interval", "50ms")
            .set("telemetry.addresses", true)
            .set("store.shards", 1)
            .set("queue.min_backoff", "30m");
        let mut hops = Vec::new();
        for (name, mode) in [
            ("open", Mode::Accept),
            ("slow", Mode::Defer),
            ("shut", Mode::Refuse),
        ] {
            let hop = NextHop::start(mode).await?;
            builder = builder.arguments(["--route", &format!("{name}.test={}", hop.address())]);
            hops.push(hop);
        }
        let postino = builder.start().await?;
        postino.until_risen().await?;
        postino.done(&["admin", "grant", ALICE, "--global"]).await?;
        let token = postino.done(&["admin", "token", ALICE, "test"]).await?;
        let site = Self {
            postino,
            collector,
            authorization: format!("Bearer {}", token.trim()),
            _peers: (dns, hops),
        };
        site.provision().await?;
        Ok(site)
    }

    async fn provision(&self) -> Result<()> {
        for account in [FILER, DROPPER, HELD, HOP] {
            self.run(&format!("account add {account} --shared")).await?;
        }
        let all = TARGETS.map(|(address, _)| address).join(" ");
        self.run(&format!("alias add all@example.org {all}"))
            .await?;
        self.run(&format!("group add {TEAM} {all}")).await?;
        let directory = tempfile::tempdir()?;
        let file = directory.path().join("main.sieve");
        for (account, script) in [
            (
                FILER,
                r#"require ["fileinto", "mailbox"]; fileinto :create "Bills";"#,
            ),
            (DROPPER, "discard;"),
            (HOP, r#"redirect "all@example.org";"#),
        ] {
            std::fs::write(&file, script)?;
            let path = file.to_str().context("a path in UTF-8")?;
            self.postino
                .done(&["sieve", "put", account, path, "--activate"])
                .await?;
        }
        self.run(&format!("rule add review --recipient {HELD} --quarantine"))
            .await?;
        let directions = "--direction internal --direction outgoing";
        self.run(&format!(
            "rule add ltd --header Subject:footer {directions} --footer Ltd"
        ))
        .await?;
        Ok(())
    }

    async fn run(&self, line: &str) -> Result<String> {
        let arguments: Vec<&str> = line.split(' ').collect();
        self.postino.done(&arguments).await
    }

    async fn console(&self, path: &str) -> Result<Value> {
        let (server, path) = (self.postino.address("web"), format!("/api/admin{path}"));
        let headers = [("Authorization", self.authorization.as_str())];
        let reply = http(server, "GET", &path, &headers, b"").await?;
        ensure!(reply.status == 200, "{path}: {}", reply.text());
        Ok(reply.json())
    }

    async fn in_console(&self, id: &str) -> Result<Outcomes> {
        let page = self.console(&format!("/messages?queueId={id}")).await?;
        let timelines = page["items"].as_array().context("items")?;
        Ok(timelines.iter().flat_map(listed).collect())
    }

    /// Each recipient's latest span.
    fn in_spans(&self, id: &str) -> Outcomes {
        let mut spans = self.collector.spans();
        spans.retain(|it| it.name == "mail.delivery" && it.get("mail.queue_id") == Some(id));
        spans.sort_by_key(|it| it.start);
        let mut latest = Outcomes::new();
        for span in &spans {
            let (outcome, detail) = (span.get("mail.outcome"), span.get("mail.outcome_detail"));
            latest.extend([entry(span.get("mail.recipient"), outcome, detail)]);
        }
        latest
    }

    /// All three places show exactly these outcomes for the queue id. A later entry replaces an earlier one.
    async fn expect(&self, id: &str, outcomes: &[(&str, &str)]) -> Result<()> {
        let mut expected = Outcomes::new();
        for (recipient, outcome) in outcomes {
            expected.insert((*recipient).to_owned(), (*outcome).to_owned());
        }
        let agree = async || {
            (self.in_spans(id) == expected && self.in_console(id).await.ok()? == expected)
                .then_some(())
        };
        // After a timeout, the assertions show the difference.
        let _ = until("the outcomes", seconds(30), agree).await;
        assert_eq!(self.in_spans(id), expected, "spans of {id}");
        assert_eq!(self.in_console(id).await?, expected, "console, {id}");
        let traced = self.run(&format!("trace {id} --json")).await?;
        let traced: Value = serde_json::from_str(&traced)?;
        assert_eq!(listed(&traced), expected, "{traced:#}");
        Ok(())
    }

    /// Waits until Alice has a DSN that quotes the queue id.
    async fn has_dsn(&self, id: &str) -> Result<()> {
        let field = format!("X-Postino-Queue-ID: {id}");
        let found = async || {
            let login = Imap::login(self.postino.imap(), ALICE, PASSWORD).await;
            let mut imap = login.ok()?;
            let mut messages = imap.messages("INBOX").await.ok()?.into_iter();
            messages.find(|it| String::from_utf8_lossy(it).contains(&field))
        };
        until(&format!("a DSN for {id}"), seconds(30), found).await?;
        Ok(())
    }

    /// Waits for a span of the message with this name and this tag.
    async fn has_span(&self, id: &str, name: &str, (key, value): (&str, &str)) -> Result<()> {
        let found = async || {
            let mut spans = self.collector.spans().into_iter();
            spans.find(|it| {
                it.name == name && it.get("mail.queue_id") == Some(id) && it.get(key) == Some(value)
            })
        };
        until(&format!("{name} with {key}={value}"), seconds(30), found).await?;
        Ok(())
    }
}

#[tokio::test]
async fn every_path_shows_every_outcome_alike_in_spans_trace_and_console() -> Result<()> {
    let site = Site::start().await?;
    let mut sent = Vec::new();
    for (subject, via, step) in PATHS {
        let to = match via {
            Some(address) => vec![address],
            None => TARGETS.map(|(address, _)| address).to_vec(),
        };
        let (port, content) = (
            site.postino.address("submission"),
            message(ALICE, subject, "text"),
        );
        let id = smtp::submit(port, ALICE, PASSWORD, &to, &content).await?;
        let mut expected = TARGETS.to_vec();
        expected.extend(via.map(|address| (address, "forwarded")));
        site.expect(&id, &expected).await?;
        site.has_span(&id, "process mail.queue", ("mail.outcome", "bounced"))
            .await?;
        site.has_dsn(&id).await?;
        if let Some(step) = step {
            site.has_span(&id, step, ("mail.outcome", "forwarded"))
                .await?;
        }
        let own = site.console(&format!("/messages/{id}")).await?;
        assert_eq!(own["queueId"], id);
        if via.is_some() {
            let own = own.to_string();
            let (_, rest) = own.split_once("queued as ").context("the next id")?;
            let next = &rest[..id.len()];
            let traced = site.run(&format!("trace {next}")).await?;
            assert!(
                traced.contains("outcome for <x@shut.test>: bounced"),
                "{traced}"
            );
            assert_eq!(
                traced.contains("forwarded as "),
                via == Some(HOP),
                "{traced}"
            );
        }
        sent.push((id, expected));
    }
    assert_eq!(site.console("/queue").await?["quarantined"], PATHS.len());

    site.run("queue remove --domain slow.test --yes").await?;
    site.run("quarantine release --all").await?;
    for (id, mut expected) in sent {
        expected.extend([(SLOW, "cancelled operator"), (HELD, "delivered inbox")]);
        site.expect(&id, &expected).await?;
    }
    incoming_mail_goes_to_junk_or_is_deleted(&site).await?;
    a_sender_cancels_and_sees_only_a_review(&site).await?;
    names_do_not_change_an_outcome(&site).await?;
    assert_eq!(site.collector.unlisted(), BTreeSet::new());
    Ok(())
}

async fn incoming_mail_goes_to_junk_or_is_deleted(site: &Site) -> Result<()> {
    let port = site.postino.smtp();
    let id = smtp::send(port, OUTSIDER, &[BOB], &message(OUTSIDER, "spam", GTUBE)).await?;
    site.expect(&id, &[(BOB, "delivered junk")]).await?;
    site.has_span(&id, "smtp.transaction", ("spam.verdict", "junk"))
        .await?;

    let id = smtp::send(port, OUTSIDER, &[HELD], &message(OUTSIDER, "offer", "text")).await?;
    site.run(&format!("quarantine delete {id}")).await?;
    site.expect(&id, &[(HELD, "discarded quarantine")]).await?;
    let traced = site.run(&format!("trace --queue-id {id}")).await?;
    assert!(traced.contains(">: discarded (quarantine)"), "{traced}");
    Ok(())
}

/// The names of scripts and folders are part of the reply, from which the outcome was once read.
async fn names_do_not_change_an_outcome(site: &Site) -> Result<()> {
    let mut imap = Imap::login(site.postino.imap(), BOB, PASSWORD).await?;
    imap.ok("RENAME Junk Spam").await?;
    let script = r#"require ["fileinto", "mailbox", "vacation"];
        if header :contains "Subject" "ads" { fileinto :create "Ads, Junk"; }
        elsif header :contains "Subject" "renamed" { fileinto "Spam"; }
        else { vacation "gone"; discard; }"#;
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, script)?;
    let path = file.path().to_str().context("a path in UTF-8")?;
    let name = "--name=old redirect rules";
    site.postino
        .done(&["sieve", "put", BOB, path, name, "--activate"])
        .await?;
    let mut sent = Vec::new();
    // The queue delivers a message that gets a footer.
    for (subject, outcome) in [
        ("away", "discarded filter"),
        ("ads", "delivered folder"),
        ("renamed", "delivered junk"),
        ("renamed footer", "delivered junk"),
    ] {
        let content = message(ALICE, &format!("{subject}\r\nTo: {BOB}"), "text");
        let port = site.postino.address("submission");
        let id = smtp::submit(port, ALICE, PASSWORD, &[BOB], &content).await?;
        sent.push((id, outcome));
    }
    for (id, outcome) in &sent {
        site.expect(id, &[(BOB, outcome)]).await?;
    }
    let traced = site.run(&format!("trace {}", sent[0].0)).await?;
    assert!(
        traced.contains("; queued as "),
        "no vacation reply: {traced}"
    );
    Ok(())
}

async fn a_sender_cancels_and_sees_only_a_review(site: &Site) -> Result<()> {
    let alice = Jmap::login(&site.postino, ALICE).await?;
    let identity = alice.call("Identity/get", json!({})).await?["list"][0]["id"].take();
    let mailbox = text(&alice.call("Mailbox/get", json!({})).await?["list"][0]["id"])?;
    let blob = alice
        .upload("message/rfc822", &message(ALICE, "web", "text"))
        .await?;
    let import = json!({"emails": {"e": {"blobId": blob, "mailboxIds": {mailbox: true}}}});
    let email = alice.call("Email/import", import).await?["created"]["e"]["id"].take();
    let submit = async |hold: &str, to: &[&str]| -> Result<String> {
        let to: Vec<Value> = to.iter().map(|it| json!({"email": it})).collect();
        let from = json!({"email": ALICE, "parameters": {"HOLDFOR": hold}});
        let envelope = json!({"mailFrom": from, "rcptTo": to});
        let object = json!({"identityId": identity, "emailId": email, "envelope": envelope});
        let set = alice
            .call("EmailSubmission/set", json!({"create": {"s": object}}))
            .await?;
        text(&set["created"]["s"]["id"])
    };
    let submission = async |id: &str| -> Option<Value> {
        let found = alice
            .call("EmailSubmission/get", json!({"ids": [id]}))
            .await;
        Some(found.ok()?["list"][0].take())
    };

    // A submission's id is a letter and the queue id.
    let id = submit("3600", &[BOB]).await?;
    let undo = json!({"update": {&id: {"undoStatus": "canceled"}}});
    alice.call("EmailSubmission/set", undo).await?;
    site.expect(&id[1..], &[(BOB, "cancelled sender")]).await?;
    let traced = site.run(&format!("trace {}", &id[1..])).await?;
    assert!(traced.contains(">: cancelled (sender)"), "{traced}");
    assert!(traced.contains("held for scheduled send until"), "{traced}");

    let held = submit("1", &[HELD]).await?;
    let delivered = submit("1", &[BOB, FILER, DROPPER]).await?;
    let in_review = async || {
        let details = submission(&held).await?["deliveryDetails"][HELD].take();
        (details["heldForReview"] == true).then_some(details)
    };
    assert_eq!(
        until("the review", seconds(30), in_review).await?["state"],
        "queued"
    );
    let ended = async || {
        let found = submission(&delivered).await?;
        let is_delivered = |to: &&str| found["deliveryDetails"][*to]["state"] == "delivered";
        let is_done = [BOB, FILER, DROPPER].iter().all(is_delivered);
        is_done.then_some(found)
    };
    let found = until("the deliveries", seconds(30), ended).await?;
    for property in ["deliveryStatus", "deliveryDetails"] {
        assert_eq!(found[property][FILER], found[property][BOB]);
        assert_eq!(found[property][DROPPER], found[property][BOB]);
    }
    Ok(())
}
