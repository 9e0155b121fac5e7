//! Mail in the bucket reads exactly as it did on disk.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use base64::prelude::*;
use postino_tests::bucket::{Fault, Request, S3, Share};
use postino_tests::jmap::text;
use postino_tests::letter::letter;
use postino_tests::replicas::agree;
use postino_tests::status::{list, number};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster};
use serde_json::{Value, json};

use super::site::{Site, slices};

const MARKER: &str = "quetzalcoatlus";
const IMAP: [&str; 13] = [
    "FETCH 1:* (RFC822.SIZE INTERNALDATE BODY.PEEK[])",
    "FETCH 1:* (BODY.PEEK[]<100.50>)",
    "FETCH 4 (BODY.PEEK[]<262000.300000>)",
    "FETCH 1:* (BODY.PEEK[HEADER.FIELDS (Subject X-Rare)])",
    "FETCH 1:* (ENVELOPE BODYSTRUCTURE PREVIEW)",
    "FETCH 1:3 (BODY.PEEK[TEXT])",
    "FETCH 3 (BINARY.SIZE[2] BINARY.PEEK[2] BODY.PEEK[2.MIME])",
    "SEARCH BODY quetzalcoatlus",
    "SEARCH TEXT \"zalcoatlus flies\"",
    "SEARCH HEADER X-Rare value",
    "SEARCH NOT BODY quetzalcoatlus",
    "SORT (REVERSE SUBJECT) UTF-8 ALL",
    "THREAD REFERENCES UTF-8 ALL",
];

/// The response to each request.
type View = BTreeMap<String, Vec<u8>>;

fn inbox() -> Vec<Vec<u8>> {
    let mut random = fastrand::Rng::with_seed(35);
    let mut noise = |length| -> Vec<u8> { (0..length).map(|_| random.u8(14..)).collect() };
    let head = |id: &str, more: &str| {
        format!("From: {BOB}\r\nTo: {ALICE}\r\nMessage-ID: <{id}@e2e.test>\r\n{more}\r\n")
    };
    let first = head("1", "Subject: Wings\r\nX-Rare: value\r\n");
    let reply = head("2", "Subject: Re: Wings\r\nReferences: <1@e2e.test>\r\n");
    let mixed = "Subject: File\r\nContent-Type: multipart/mixed; boundary=b\r\n";
    let encoded = |bytes: &[u8]| BASE64_STANDARD.encode(bytes) + "\r\n";
    let attachment: String = noise(90_000).chunks(57).map(encoded).collect();
    let parts = format!(
        "--b\r\n\r\nSee the file.\r\n--b\r\nContent-Type: application/octet-stream\r\n\
         Content-Transfer-Encoding: base64\r\n\r\n{attachment}--b--\r\n"
    );
    // Compression leaves a marker between random bytes as it is.
    let binary = head("5", "Content-Type: application/octet-stream\r\n");
    let mut binary = binary.into_bytes();
    binary.extend([&noise(400), MARKER.as_bytes(), &noise(400), b"\r\n"].concat());
    vec![
        format!("{first}The {MARKER} flies.\r\n.A line with a dot.\r\n").into_bytes(),
        format!("{reply}It does not.\r\n").into_bytes(),
        (head("3", mixed) + &parts).into_bytes(),
        letter("4@e2e.test", BOB, ALICE, 600_000),
        binary,
    ]
}

async fn view(site: &Site<'_>) -> Result<View> {
    let mut view = View::new();
    let mut imap = site.imap(ALICE).await?;
    imap.ok("EXAMINE INBOX").await?;
    for command in IMAP {
        let lines = imap.ok(command).await?.untagged.into_iter();
        let lines = lines.map(|line| [line.text.into_bytes(), line.literals.concat()].concat());
        view.insert(command.to_owned(), lines.flatten().collect());
    }
    let commands = ["RETR 1", "RETR 4", "TOP 1 1", "TOP 3 5"];
    for (command, response) in commands.iter().zip(site.pop3(ALICE, &commands).await?) {
        ensure!(response.starts_with(b"+OK"), "{command}");
        view.insert((*command).to_owned(), response);
    }
    view_jmap(site, &mut view).await?;
    view.insert("export".to_owned(), export(site).await?);
    Ok(view)
}

async fn view_jmap(site: &Site<'_>, view: &mut View) -> Result<()> {
    let jmap = site.jmap(ALICE).await?;
    let query = |filter| json!({"filter": filter, "sort": [{"property": "size"}]});
    // A short word alone can occur in the random text of the large message.
    let words = format!("{MARKER} flies");
    let found = jmap.call("Email/query", query(json!({"body": words})));
    let found = found.await?["ids"].take();
    ensure!(found.as_array().map(Vec::len) == Some(1), "{found}");
    view.insert("Email/query".to_owned(), found.to_string().into_bytes());
    let ids = jmap.call("Email/query", query(json!({"maxSize": 200_000})));
    let get = json!({"ids": ids.await?["ids"], "fetchAllBodyValues": true});
    let emails = jmap.call("Email/get", get).await?;
    ensure!(list(&emails, "list").len() == 4, "{emails}");
    for email in list(&emails, "list") {
        let id = text(&email["id"])?;
        view.insert(format!("Email/get {id}"), email.to_string().into_bytes());
        for part in list(email, "attachments").iter().chain([email]) {
            let blob = text(&part["blobId"])?;
            let reply = jmap.download(&blob).await?;
            ensure!(reply.status == 200, "{blob}: {}", reply.text());
            view.insert(format!("download {blob}"), reply.body);
        }
    }
    Ok(())
}

/// The files of the exported INBOX, sorted and joined.
async fn export(site: &Site<'_>) -> Result<Vec<u8>> {
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("maildir");
    site.done(&["export", ALICE, &path.to_string_lossy()])
        .await?;
    let mut files = Vec::new();
    for entry in fs::read_dir(path.join("cur"))?.chain(fs::read_dir(path.join("new"))?) {
        files.push(fs::read(entry?.path())?);
    }
    ensure!(files.len() == 5, "{} files", files.len());
    files.sort();
    Ok(files.concat())
}

async fn is_unchanged(site: &Site<'_>, before: &View) -> Result<()> {
    let now = view(site).await?;
    ensure!(now.keys().eq(before.keys()), "{:?}", now.keys());
    let differs = now.keys().filter(|key| now[*key] != before[*key]);
    let differs: Vec<&String> = differs.collect();
    ensure!(differs.is_empty(), "these differ: {differs:?}");
    Ok(())
}

/// Opens a mailbox's only message, and returns the range requests that this took.
async fn open(site: &Site<'_>, mailbox: &str, sent: &[u8]) -> Result<Vec<Request>> {
    site.s3.proxy.take_requests();
    site.holds(BOB, mailbox, &[sent]).await?;
    let mut requests = site.s3.proxy.take_requests();
    requests.retain(|request| request.method == "GET" && !request.key.is_empty());
    Ok(requests)
}

#[tokio::test]
async fn old_mail_reads_as_before() -> Result<()> {
    let s3 = S3::start().await?;
    // Nothing moves until the first view is taken.
    s3.proxy.inject(Fault::Unavailable, Share::All);
    // With so short a log, a new replica needs a snapshot.
    let builder = Cluster::builder().tls().set("store.raft.log_entries", 10);
    let site = Site::start(&s3, builder, 2, "1h").await?;
    let inbox = inbox();
    let inbox = slices(&inbox);
    site.append_old(ALICE, "INBOX", &inbox).await?;
    let small = letter("small@e2e.test", ALICE, BOB, 3000);
    let large = letter("large@e2e.test", ALICE, BOB, 10_000_000);
    site.append_old(BOB, "Sent", &[&small]).await?;
    site.append_old(BOB, "Drafts", &[&large]).await?;
    let before = view(&site).await?;
    assert_eq!(before["SEARCH TEXT \"zalcoatlus flies\""], b"* SEARCH 1");
    assert_eq!(site.objects().await?, [""; 0]);

    s3.proxy.heal()?;
    let all = [&inbox[..], &[&small, &large]].concat();
    site.until_moved(&all).await?;
    for name in site.objects().await? {
        let object = s3.read(&name).await?;
        let mut windows = object.windows(MARKER.len());
        assert!(!windows.any(|it| it == MARKER.as_bytes()), "{name}");
    }
    site.restart().await?;
    for (mailbox, message) in [("Sent", &small), ("Drafts", &large)] {
        let requests = open(&site, mailbox, message).await?;
        assert_eq!(requests.len(), 1, "{mailbox}: {requests:#?}");
        assert!(requests[0].range.is_some(), "{requests:?}");
    }
    site.expunge(BOB, "Drafts", "1").await?;
    let all = &all[..all.len() - 1];
    site.until_moved(all).await?;
    site.holds(ALICE, "INBOX", &inbox).await?;
    is_unchanged(&site, &before)
        .await
        .context("in the bucket")?;

    let shard = move_alice(&site).await?;
    site.until_moved(all).await?;
    is_unchanged(&site, &before).await.context("after a move")?;
    lead_from_a_snapshot(&site, shard, &inbox).await?;
    is_unchanged(&site, &before).await.context("rebuilt")?;
    copies_outlive_their_originals(&site, &inbox).await?;
    agree(&site.cluster, "store-1").await?;
    site.cluster.down().await
}

/// Returns her new shard.
async fn move_alice(site: &Site<'_>) -> Result<u32> {
    let accounts = site.done(&["account", "list", "--json"]).await?;
    let accounts: Vec<Value> = serde_json::from_str(&accounts)?;
    let alice = accounts.iter().find(|row| row["address"] == ALICE);
    let to = 1 + u32::from(alice.context("Alice")?["shard"] == 1);
    site.done(&["account", "move", ALICE, "--to", &to.to_string(), "--wait"])
        .await?;
    Ok(to)
}

/// Rebuilds both followers of a shard from snapshots, and then stops its leader.
async fn lead_from_a_snapshot(site: &Site<'_>, shard: u32, inbox: &[&[u8]]) -> Result<()> {
    let cluster = &site.cluster;
    let leader = cluster.leader(shard).await?;
    let status = cluster.status_at("store-1").await?;
    for store in ["store-1", "store-2", "store-3"] {
        if store != leader {
            let node = number(cluster, &status, store)?;
            let snapshots = || {
                cluster
                    .log(store)
                    .matches("a snapshot is installed")
                    .count()
            };
            let before = snapshots();
            site.done(&["cluster", "repair", &shard.to_string(), &node])
                .await?;
            let is_rebuilt = async || (snapshots() > before).then_some(());
            until("the replica is rebuilt", seconds(90), is_rebuilt).await?;
            site.settle().await?;
        }
    }
    cluster.stop(&leader).await?;
    site.holds(ALICE, "INBOX", inbox).await?;
    cluster.start(&leader).await?;
    site.settle().await
}

async fn copies_outlive_their_originals(site: &Site<'_>, inbox: &[&[u8]]) -> Result<()> {
    let mut imap = site.imap(ALICE).await?;
    imap.ok("SELECT INBOX").await?;
    imap.ok("COPY 3:4 Sent").await?;
    imap.ok("MOVE 1 Sent").await?;
    site.expunge(ALICE, "INBOX", "1:*").await?;
    site.expunge(BOB, "Sent", "1").await?;
    let kept = [inbox[2], inbox[3], inbox[0]];
    site.until_moved(&kept).await?;
    site.holds(ALICE, "Sent", &kept).await
}
