//! Purged mail leaves every file of every store, however it came in.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use postino_tests::dav::{Site, event};
use postino_tests::imap::Imap;
use postino_tests::jmap::{basic, http};
use postino_tests::load::cost::{get, metric};
use postino_tests::replicas::agree;
use postino_tests::smtp::{self, Smtp};
use postino_tests::status::{is_settled, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, search};
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

#[path = "../heavy/encryption/volume.rs"]
mod volume;

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];

/// Random words by name. Compression leaves them as they are.
#[derive(Default)]
struct Markers(BTreeMap<String, String>);

impl Markers {
    fn word(&mut self, name: &str) -> String {
        let mut random = postino_tests::seed::fork();
        let word: String = std::iter::repeat_with(|| random.lowercase())
            .take(24)
            .collect();
        self.0.insert(name.to_owned(), word.clone());
        word
    }

    fn message(&mut self, way: &str, from: &str) -> Vec<u8> {
        let [subject, text, file] =
            ["subject", "text", "attachment"].map(|part| self.word(&format!("{way} {part}")));
        let message = format!(
            "From: <{from}>\r\nSubject: {subject}\r\nX-Way: {way}\r\nMIME-Version: 1.0\r\n\
             Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{text}\r\n--b\r\n\
             Content-Type: application/octet-stream\r\n\r\n{file}\r\n--b--\r\n"
        );
        message.into_bytes()
    }

    /// The markers in a store's files, each with the name of such a file.
    fn found(&self, cluster: &Cluster, store: &str) -> Result<BTreeSet<(String, PathBuf)>> {
        let mut found = BTreeSet::new();
        let directory = cluster.path().join(store).join("store");
        for (path, file) in volume::files(&directory)? {
            for content in volume::readable(file)? {
                for (name, word) in &self.0 {
                    // By chance, compression can take a few letters for a repetition.
                    let mut thirds = word.as_bytes().chunks(8);
                    if thirds.any(|third| memchr::memmem::find(&content, third).is_some()) {
                        found.insert((name.clone(), path.clone()));
                    }
                }
            }
        }
        Ok(found)
    }
}

#[tokio::test]
async fn purged_mail_leaves_every_file() -> Result<()> {
    let builder = Cluster::builder()
        .without_quota_warnings()
        .set("store.bodies.erase_within", "8s")
        .set("store.database.ballast", "0B")
        .set("store.reap_interval", "500ms");
    let site = Site::start_with(builder).await?;
    let cluster = &site.cluster;
    until_status(cluster, STORES[0], "the stores settle", |it| {
        is_settled(it, 3, 3)
    })
    .await?;

    let mut markers = Markers::default();
    let kept = b"Subject: kept\r\n\r\nThis one stays.\r\n";
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    bob.append("INBOX", kept).await?;
    by_smtp(&site, &mut markers).await?;
    by_clients(&site, &mut markers).await?;
    by_api(&site, &mut markers).await?;
    search::check_pool(cluster, ALICE, &markers.word("search index")).await?;
    let upload = begin_upload(&site, &mut markers).await?;

    for store in STORES {
        let is_flushed = async || {
            let found = markers.found(cluster, store).ok()?;
            let tables = found
                .iter()
                .filter(|it| it.1.extension() == Some("sst".as_ref()));
            let names: BTreeSet<_> = tables.map(|it| &it.0).collect();
            (names.len() == markers.0.len()).then_some(())
        };
        let flushed = until("the table files have each marker", seconds(90), is_flushed).await;
        flushed.with_context(|| format!("{:?}", markers.found(cluster, store)))?;
    }
    let mut is_indexed = false;
    for store in STORES {
        let found = async || markers.found(cluster, store).ok();
        let found = until("the files are read", seconds(60), found).await?;
        is_indexed |= found
            .iter()
            .any(|it| it.1.iter().any(|part| part == "search"));
    }
    ensure!(is_indexed, "no search index has a marker");

    drop(upload);
    // One store is away during the purge, and until the others have erased it.
    cluster.kill(STORES[2]).await?;
    site.run(&["quarantine", "delete", "--all", "--yes"])
        .await?;
    cluster.until_queue_is_empty(seconds(60)).await?;
    site.run(&["account", "remove", ALICE, "--purge", "--yes"])
        .await?;
    for store in STORES {
        if store == STORES[2] {
            cluster.start(store).await?;
        }
        let is_erased = async || markers.found(cluster, store).ok()?.is_empty().then_some(());
        let erased = until("no file has a marker", seconds(120), is_erased).await;
        erased.with_context(|| format!("{:?}", markers.found(cluster, store)))?;
    }

    let page = async || {
        get(cluster.address(STORES[0], "http").ok()?, "/metrics")
            .await
            .ok()
    };
    let is_on_time = async || {
        let age = metric(
            &page().await?.1,
            "postino_store_body_oldest_garbage_seconds",
        )?;
        (age <= 8.0).then_some(())
    };
    until("nothing is overdue", seconds(60), is_on_time).await?;
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    assert_eq!(bob.messages("INBOX").await?[0], kept);
    agree(cluster, STORES[0]).await?;
    Ok(())
}

/// A delivery that causes a vacation reply, a quarantined message, and a bounce.
async fn by_smtp(site: &Site, markers: &mut Markers) -> Result<()> {
    let cluster = &site.cluster;
    let rule = [
        "rule",
        "add",
        "hold",
        "--header",
        "X-Way: quarantine",
        "--quarantine",
    ];
    site.run(&rule).await?;
    let script = cluster.path().join("rules.sieve");
    let vacation = "require \"vacation\"; vacation :subject \"Away\" \"Back soon.\";\n";
    fs::write(&script, vacation)?;
    site.run(&[
        "sieve",
        "put",
        ALICE,
        &script.to_string_lossy(),
        "--activate",
    ])
    .await?;

    // Bob keeps the reply, which the same command brings.
    let submission = cluster.address("ingress-1", "submission")?;
    let mut message = format!("To: <{ALICE}>\r\n").into_bytes();
    message.extend(markers.message("SMTP", BOB));
    smtp::submit(submission, BOB, PASSWORD, &[ALICE], &message).await?;
    let mut bob = Imap::login(cluster.imap()?, BOB, PASSWORD).await?;
    let has_reply = async || (bob.count("INBOX").await.ok()? == 2).then_some(());
    until("the vacation reply arrives", seconds(60), has_reply).await?;

    // Deleting it from the quarantine bounces it.
    let message = markers.message("bounce", ALICE);
    let message = [&b"X-Way: quarantine\r\n"[..], &message].concat();
    let mut smtp = Smtp::greet(submission).await?;
    smtp.authenticate(ALICE, PASSWORD).await?;
    smtp.expect(&format!("MAIL FROM:<{ALICE}> RET=FULL"), 250)
        .await?;
    smtp.expect(&format!("RCPT TO:<{BOB}>"), 250).await?;
    smtp.expect("DATA", 354).await?;
    let reply = smtp.data(&message).await?;
    let id = reply.queue_id().context("a queue id")?;
    site.run(&["quarantine", "delete", id]).await?;
    let mut alice = Imap::login(cluster.imap()?, ALICE, PASSWORD).await?;
    let has_bounce = async || (alice.count("INBOX").await.ok()? == 2).then_some(());
    until("the bounce arrives", seconds(60), has_bounce).await?;

    let message = markers.message("quarantine", ALICE);
    smtp::submit(submission, ALICE, PASSWORD, &[BOB], &message).await?;
    Ok(())
}

async fn by_clients(site: &Site, markers: &mut Markers) -> Result<()> {
    let mut imap = Imap::login(site.cluster.imap()?, ALICE, PASSWORD).await?;
    imap.append("INBOX", &markers.message("APPEND", BOB))
        .await?;

    let file = site.cluster.path().join("message.eml");
    fs::write(&file, markers.message("import", BOB))?;
    site.run(&["import", ALICE, &file.to_string_lossy()])
        .await?;

    let jmap = site.jmap(ALICE).await?;
    jmap.upload("message/rfc822", &markers.message("upload", BOB))
        .await?;
    let blob = jmap
        .upload("text/plain", markers.word("JMAP attachment").as_bytes())
        .await?;
    let drafts = jmap
        .call("Mailbox/query", json!({"filter": {"role": "drafts"}}))
        .await?;
    let drafts = drafts["ids"][0].as_str().context("Drafts")?;
    let draft = json!({
        "mailboxIds": {drafts: true},
        "subject": markers.word("JMAP subject"),
        "bodyValues": {"text": {"value": markers.word("JMAP text")}},
        "textBody": [{"partId": "text", "type": "text/plain"}],
        "attachments": [{"blobId": blob, "type": "text/plain", "name": "file"}],
    });
    let set = jmap
        .call("Email/set", json!({"create": {"draft": draft}}))
        .await?;
    ensure!(set["created"]["draft"].is_object(), "{set}");

    let (dav, summary) = (site.dav(ALICE), markers.word("DAV"));
    let object = event(
        "erased",
        &format!("DTSTART:20300101T100000Z\nSUMMARY:{summary}"),
    );
    let reply = dav
        .put(&dav.calendar("default/erased.ics"), &object)
        .await?;
    ensure!(reply.status == 201, "{}", reply.text());
    Ok(())
}

/// Sends a part of an upload by Bob, who is not purged.
async fn begin_upload(site: &Site, markers: &mut Markers) -> Result<TcpStream> {
    let bob = site.jmap(BOB).await?;
    let request = format!(
        "POST /jmap/upload/{} HTTP/1.1\r\nHost: {}\r\nAuthorization: {}\r\n\
         Content-Type: application/octet-stream\r\nContent-Length: 1000000\r\n\r\n{}{}",
        bob.account,
        site.web,
        basic(BOB, PASSWORD),
        markers.word("aborted upload"),
        " ".repeat(300_000),
    );
    let mut stream = TcpStream::connect(site.web).await?;
    stream.write_all(request.as_bytes()).await?;
    Ok(stream)
}

async fn by_api(site: &Site, markers: &mut Markers) -> Result<()> {
    let key = site
        .run(&["account", "api-key", "add", ALICE, "shop"])
        .await?;
    let authorization = format!("Bearer {}", key.trim());
    let headers = [
        ("Authorization", authorization.as_str()),
        ("Content-Type", "application/json"),
    ];
    let email = json!({
        "from": ALICE,
        "to": ALICE,
        "subject": markers.word("API subject"),
        "text": markers.word("API text"),
    });
    let body = email.to_string();
    let reply = http(
        site.web,
        "POST",
        "/api/send/emails",
        &headers,
        body.as_bytes(),
    )
    .await?;
    ensure!(reply.status == 200, "{}", reply.text());
    Ok(())
}
