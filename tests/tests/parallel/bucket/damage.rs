//! An object that is missing, damaged or archived affects only its own messages.

use std::fs;

use anyhow::{Context, Result, ensure};
use postino_tests::bucket::{Fault, S3, Share};
use postino_tests::jmap::text;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::replicas::agree;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster};
use serde_json::{Value, json};

use super::site::Site;

const LOST: &[u8] = b"From: Alice <alice@example.org>\r\nSubject: Fossil\r\n\r\nA trilobite.\r\n";
const OLD: &[u8] = b"From: alice@example.org\r\nSubject: Amber\r\n\r\nA mosquito.\r\n";
const NEW: &[u8] = b"From: alice@example.org\r\nSubject: Zebra\r\n\r\nStripes.\r\n";

/// The exit code and the JSON output of a command whose words have no spaces.
async fn run(site: &Site<'_>, line: &str) -> Result<(i32, Value)> {
    let words: Vec<&str> = line.split(' ').chain(["--json"]).collect();
    let output = site.cluster.command(&words).await?;
    let result = serde_json::from_slice(&output.stdout);
    Ok((output.code, result.context(output.stderr)?))
}

fn number(object: &Value, key: &str) -> Result<u64> {
    object[key].as_u64().context(format!("{key} of {object}"))
}

/// Each listed message as "account mailbox uid state".
fn named(result: &Value, key: &str) -> Vec<String> {
    let name = |it: &Value| ["account", "mailbox", "uid", "state"].map(|key| it[key].to_string());
    let all = list(result, key).iter();
    all.map(|it| name(it).join(" ").replace('"', "")).collect()
}

async fn lost(site: &Site<'_>) -> Result<Vec<String>> {
    let (code, result) = run(site, "cluster verify").await?;
    let lost = named(&result, "lost");
    ensure!(lost.is_empty() || code == 1, "{result:#}");
    Ok(lost)
}

async fn until_verified(site: &Site<'_>) -> Result<()> {
    let is_clean = async || (run(site, "cluster verify").await.ok()?.0 == 0).then_some(());
    until("the cluster verifies", seconds(90), is_clean).await
}

/// Appends old messages with this many bodies, and returns the name of their object.
async fn pack(site: &Site<'_>, user: &str, messages: &[&[u8]], bodies: u64) -> Result<String> {
    let before = site.objects().await?;
    let live = number(
        &site.until_status("a status", |_| true).await?,
        "live_bodies",
    )?;
    site.append_old(user, "INBOX", messages).await?;
    site.until_status("they move", |it| it["live_bodies"] == live + bodies)
        .await?;
    let mut objects = site.objects().await?;
    objects.retain(|name| !before.contains(name));
    ensure!(objects.len() == 1, "{objects:?}");
    Ok(objects.remove(0))
}

#[tokio::test]
async fn readers_skip_a_lost_message_and_a_backup_repairs_it() -> Result<()> {
    let s3 = S3::start().await?;
    // The bodies stay on disk until the backup has them.
    s3.proxy.inject(Fault::Unavailable, Share::All);
    let site = Site::start(&s3, Cluster::builder().tls(), 1, "1h").await?;
    let large = letter(&fresh_id(), ALICE, BOB, 600_000);
    site.append_old(BOB, "INBOX", &[LOST, &large]).await?;
    let directory = tempfile::tempdir()?;
    let backup = directory.path().join("backup").display().to_string();
    site.done(&["backup", "create", &backup]).await?;
    s3.proxy.heal()?;
    site.until_moved(&[LOST, &large]).await?;
    let object = site.objects().await?.pop().context("an object")?;
    let intact = pack(&site, BOB, &[OLD], 1).await?;
    site.imap(BOB).await?.append("INBOX", NEW).await?;
    s3.delete(&object).await?;

    imap_goes_on(&site).await?;
    jmap_goes_on(&site).await?;
    let responses = site.pop3(BOB, &["RETR 1", "RETR 3"]).await?;
    assert!(responses[0].starts_with(b"-ERR") && responses[1].starts_with(b"+OK"));
    exports_go_on(&site).await?;
    let expected = ["INBOX 1", "INBOX 2", "Trash 1"].map(|it| format!("{BOB} {it} missing"));
    assert_eq!(lost(&site).await?, expected);

    // As with a wrong object_storage.url.
    let content = s3.read(&intact).await?;
    s3.delete(&intact).await?;
    let (code, refused) = run(&site, "cluster discard-lost").await?;
    assert_eq!((code, list(&refused, "kept").len()), (1, 4), "{refused:#}");
    s3.write(&intact, content).await?;
    let (code, planned) = run(&site, "cluster discard-lost --dry-run").await?;
    assert_eq!((code, named(&planned, "discarded")), (0, expected.to_vec()));

    let mut imap = site.imap(BOB).await?;
    imap.ok("SELECT INBOX").await?;
    let state = "FETCH 1:* (UID FLAGS EMAILID)";
    let before = format!("{:?}", imap.ok(state).await?.untagged);
    for (flag, counts) in [(" --dry-run", [3, 0, 0]), ("", [3, 0, 0]), ("", [0, 0, 2])] {
        let (code, result) = run(&site, &format!("restore {backup} --account {BOB}{flag}")).await?;
        let found = ["repaired", "restored", "present"].map(|key| result[key].clone());
        assert_eq!((code, found), (0, counts.map(Value::from)), "{result:#}");
    }
    assert_eq!(format!("{:?}", imap.ok(state).await?.untagged), before);
    site.holds(BOB, "INBOX", &[LOST, &large, OLD, NEW]).await?;
    site.holds(BOB, "Trash", &[LOST]).await?;
    assert!(imap.ok("SEARCH BODY trilobite").await?.untagged[0].text == "* SEARCH 1");
    until_verified(&site).await?;
    site.cluster.down().await
}

/// INBOX has two lost messages, an old one and a new one. Copies the first to Trash.
async fn imap_goes_on(site: &Site<'_>) -> Result<()> {
    let mut imap = site.imap(BOB).await?;
    imap.ok("SELECT INBOX").await?;
    for (command, expected) in [
        ("SEARCH SUBJECT Zebra", "* SEARCH 4"),
        ("SEARCH BODY mosquito", "* SEARCH 3"),
        ("SEARCH NOT BODY mosquito", "* SEARCH 4"),
        ("SEARCH OR BODY mosquito LARGER 500000", "* SEARCH 2 3"),
        ("SORT (SUBJECT) UTF-8 1,3,4", "* SORT 3 1 4"),
        ("THREAD REFERENCES UTF-8 1,4", "* THREAD (1)(4)"),
    ] {
        assert_eq!(imap.ok(command).await?.untagged[0].text, expected);
    }
    let envelopes = imap.ok("FETCH 1:* (ENVELOPE BODYSTRUCTURE)").await?;
    assert_eq!(envelopes.untagged.len(), 4);
    let headers = imap.ok("FETCH 1:* (BODY.PEEK[HEADER])").await?;
    assert!(headers.find("* NO [UNAVAILABLE]").is_some(), "{headers:?}");
    assert!(headers.find("* 1 FETCH (UID 1)").is_some(), "{headers:?}");
    assert_eq!(headers.literals().len(), 2);
    for command in ["FETCH 1:* (BODY.PEEK[])", "FETCH 1:* (BODY[])"] {
        let bodies = imap.command(command).await?;
        assert!(bodies.tagged.starts_with("NO [UNAVAILABLE]"), "{bodies:?}");
        assert_eq!(bodies.literals(), [OLD, NEW]);
    }
    let unseen = imap.ok("SEARCH UNSEEN").await?;
    assert!(unseen.find("* SEARCH 1 2").is_some(), "{unseen:?}");
    imap.ok("STORE 1 +FLAGS (\\Flagged)").await?;
    imap.ok("COPY 1 Trash").await.map(drop)
}

async fn jmap_goes_on(site: &Site<'_>) -> Result<()> {
    let jmap = site.jmap(BOB).await?;
    let query = json!({"sort": [{"property": "subject"}], "filter": {"maxSize": 1000}});
    let ids = jmap.call("Email/query", query).await?["ids"].take();
    let get = json!({"ids": ids, "fetchAllBodyValues": true});
    let page = jmap.call("Email/get", get).await?;
    let [old, lost, new] = list(&page, "list") else {
        anyhow::bail!("{page:#}");
    };
    assert_eq!(lost["subject"], "Fossil");
    assert_eq!(lost["from"], json!([{"name": "Alice", "email": ALICE}]));
    assert!(lost.get("bodyValues").is_none() && lost.get("textBody").is_none());
    assert_eq!(
        [&old["preview"], &new["preview"]],
        ["A mosquito.", "Stripes."]
    );
    let summary = json!({"ids": [lost["id"]], "properties": ["subject", "to", "preview"]});
    assert_eq!(
        list(&jmap.call("Email/get", summary).await?, "list").len(),
        1
    );
    let alone = jmap.error("Email/get", json!({"ids": [lost["id"]]}));
    assert_eq!(alone.await?, "serverUnavailable");
    assert_eq!(jmap.download(&text(&lost["blobId"])?).await?.status, 503);
    let filter = json!({"text": "mosquito"});
    let found = jmap.call("Email/query", json!({"filter": filter})).await?;
    assert_eq!(found["ids"], json!([old["id"]]));
    let snippets = json!({"filter": filter, "emailIds": ids});
    let snippets = jmap.call("SearchSnippet/get", snippets).await?;
    assert_eq!(snippets["list"][0]["preview"], "A <mark>mosquito</mark>.");
    Ok(())
}

async fn exports_go_on(site: &Site<'_>) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let [mbox, found] = ["mbox", "found"].map(|name| directory.path().join(name));
    let export = format!("export {BOB} {} --format mbox", mbox.display());
    let (code, result) = run(site, &export).await?;
    assert_eq!((code, list(&result, "lost").len()), (1, 3), "{result:#}");
    let written = fs::read_to_string(mbox.join("INBOX.mbox"))?;
    assert_eq!(written.matches("Subject: ").count(), 2, "{written}");
    let discovery = format!("discovery export {} --account {BOB}", found.display());
    let (code, result) = run(site, &discovery).await?;
    assert_eq!(
        (code, list(&result, "failures").len()),
        (1, 3),
        "{result:#}"
    );
    assert_eq!(result["messages"], 2);
    Ok(())
}

#[tokio::test]
async fn lost_messages_are_discarded_or_move_with_their_account() -> Result<()> {
    let s3 = S3::start().await?;
    let site = Site::start(&s3, Cluster::builder(), 2, "1h").await?;
    an_archived_object_is_no_outage(&site).await?;
    one_flipped_bit_costs_one_message(&site).await?;
    a_moved_message_returns_with_its_object(&site).await?;
    agree(&site.cluster, "store-1").await?;
    site.cluster.down().await
}

async fn an_archived_object_is_no_outage(site: &Site<'_>) -> Result<()> {
    let object = pack(site, ALICE, &[LOST], 1).await?;
    pack(site, BOB, &[OLD], 1).await?;
    site.s3.proxy.archive(&object);
    let mut imap = site.imap(ALICE).await?;
    imap.ok("EXAMINE INBOX").await?;
    let response = imap.command("FETCH 1 (BODY[])").await?;
    assert!(response.tagged.starts_with("NO"), "{response:?}");
    site.holds(BOB, "INBOX", &[OLD]).await?;
    let logs = site.cluster.logs();
    assert!(!logs.contains("the bucket is unavailable"), "{logs}");
    let (code, result) = run(site, "cluster discard-lost").await?;
    let expected = vec![format!("{ALICE} INBOX 1 archived")];
    assert_eq!((code, named(&result, "kept")), (1, expected));
    site.s3.proxy.heal()?;
    site.holds(ALICE, "INBOX", &[LOST]).await
}

async fn one_flipped_bit_costs_one_message(site: &Site<'_>) -> Result<()> {
    let large = letter(&fresh_id(), ALICE, BOB, 600_000);
    let object = pack(site, BOB, &[&large, NEW], 4).await?;
    let flip = |content: &mut Vec<u8>| {
        let second_chunk = content.len() * 2 / 3;
        content[second_chunk] ^= 1;
    };
    site.s3.damage(&object, flip).await?;
    let expected = [format!("{BOB} INBOX 2 damaged")];
    assert_eq!(lost(site).await?, expected);
    let mut imap = site.imap(BOB).await?;
    imap.ok("EXAMINE INBOX").await?;
    assert_eq!(
        imap.command("FETCH 1:* (BODY[])").await?.literals(),
        [OLD, NEW]
    );

    let discard = format!("cluster discard-lost --account {BOB}");
    site.done(&["hold", "add", BOB, "--reason", "case"]).await?;
    let (code, result) = run(site, &format!("{discard} --force")).await?;
    assert_eq!((code, named(&result, "kept")), (1, expected.to_vec()));
    site.done(&["hold", "lift", BOB, "--yes"]).await?;
    let (code, result) = run(site, &discard).await?;
    assert_eq!((code, named(&result, "discarded")), (0, expected.to_vec()));
    assert!(lost(site).await?.is_empty());
    site.until_objects("it is rewritten", |all| !all.contains(&object))
        .await?;
    site.holds(BOB, "INBOX", &[OLD, NEW]).await?;
    let audit = site.done(&["audit", "list"]).await?;
    assert!(audit.contains("Bucket/DiscardLost"), "{audit}");
    until_verified(site).await
}

async fn a_moved_message_returns_with_its_object(site: &Site<'_>) -> Result<()> {
    let large = letter(&fresh_id(), BOB, ALICE, 600_000);
    let object = pack(site, ALICE, &[&large, NEW], 4).await?;
    let content = site.s3.read(&object).await?;
    site.s3.delete(&object).await?;
    let (_, accounts) = run(site, "account list").await?;
    let mut accounts = accounts.as_array().context("accounts")?.iter();
    let alice = accounts
        .find(|it| it["address"] == ALICE)
        .context("Alice")?;
    let to = 3 - number(alice, "shard")?;
    site.done(&["account", "move", ALICE, "--to", &to.to_string(), "--wait"])
        .await?;
    let expected = [2, 3].map(|uid| format!("{ALICE} INBOX {uid} moved"));
    assert_eq!(lost(site).await?, expected);

    // A deleted message is listed while a hold keeps it, and is repaired too.
    site.done(&["hold", "add", ALICE, "--reason", "case"])
        .await?;
    site.expunge(ALICE, "INBOX", "3").await?;
    assert_eq!(lost(site).await?[0], format!("{ALICE} INBOX null moved"));
    let is_left = |status: &Value| status["pinned_bytes"].as_u64() > Some(400_000);
    site.until_status("the old shard keeps it", is_left).await?;
    site.s3.write(&object, content).await?;
    until_verified(site).await?;
    site.holds(ALICE, "INBOX", &[LOST, &large]).await
}
