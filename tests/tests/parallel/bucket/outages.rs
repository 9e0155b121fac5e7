//! A bucket that is down, flaky or damaged.

use anyhow::{Context, Result, ensure};
use postino_tests::bucket::{Fault, Request, S3, Share};
use postino_tests::imap::Imap;
use postino_tests::jmap::text;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, smtp};
use serde_json::json;

use super::site::{Site, slices};

const UP: &str = "postino_store_bucket_up";
const BAD: &str = "postino_store_bucket_bad_objects";
const OLD: &[u8] = b"From: alice@example.org\r\nSubject: Old\r\nX-Rare: value\r\n\r\n\
    The archaeopteryx glides.\r\n";

#[tokio::test]
async fn old_mail_fails_temporarily_and_is_never_served_damaged() -> Result<()> {
    let s3 = S3::start().await?;
    let site = Site::start(&s3, Cluster::builder(), 1, "1h").await?;
    site.append_old(BOB, "INBOX", &[OLD]).await?;
    site.until_moved(&[OLD]).await?;
    let object = site.objects().await?.pop().context("an object")?;
    let others = [3000, 70_000, 600_000, 3000].map(|size| letter(&fresh_id(), BOB, ALICE, size));
    let others = slices(&others);
    site.append_old(ALICE, "INBOX", &others).await?;
    site.until_moved(&[&others[..], &[OLD]].concat()).await?;
    site.until_metric(UP, |sum| sum == 3.0).await?;

    // The stores also start without the bucket.
    s3.proxy.inject(Fault::Unavailable, Share::All);
    site.restart().await?;
    only_old_mail_fails(&site).await.context("503")?;
    site.until_metric(UP, |sum| sum == 0.0).await?;
    let verified = site.cluster.command(&["cluster", "verify"]).await?;
    let said = verified.text() + &verified.stderr;
    let is_claimed = said.lines().any(|it| it.trim_end().ends_with("missing"));
    assert!(verified.code == 1 && !is_claimed, "{said}");
    s3.proxy.inject(Fault::Silent, Share::All);
    only_old_mail_fails(&site).await.context("silent")?;
    s3.proxy.refuse().await;
    only_old_mail_fails(&site).await.context("refused")?;

    let original = s3.read(&object).await?;
    s3.delete(&object).await?;
    s3.proxy.heal()?;
    site.until_metric(UP, |sum| sum == 3.0).await?;
    damage_is_reported(&site, &object, &original).await?;
    s3.write(&object, original).await?;
    site.done(&["cluster", "verify"]).await?;
    site.until_metric(BAD, |sum| sum == 0.0).await?;

    for (fault, user, first) in [
        (Fault::Unavailable, ALICE, &others[..]),
        (Fault::CutBody, BOB, &[OLD]),
    ] {
        s3.proxy.take_requests();
        let is_read = |request: &Request| request.range.is_some();
        s3.proxy.inject_where(fault, Share::OneIn(2), is_read);
        let found = site.imap(user).await?.messages("INBOX").await?;
        assert!(slices(&found).starts_with(first), "{fault:?}");
        let requests = s3.proxy.take_requests();
        assert!(requests.iter().any(|it| it.fault == Some(fault)));
    }
    site.cluster.down().await
}

async fn only_old_mail_fails(site: &Site<'_>) -> Result<()> {
    // All at once: each waits for the retries to end.
    tokio::try_join!(
        fetch_fails_beside_new_mail(site),
        fetch_fails(site, ALICE, "FETCH 3 (BODY.PEEK[])"),
        fetch_fails(site, ALICE, "FETCH 2 (BODY.PEEK[]<66000.10>)"),
        search_never_misses(site, "SEARCH BODY archaeopteryx"),
        search_never_misses(site, "SEARCH TEXT \"opteryx glid\""),
        search_never_misses(site, "SEARCH HEADER X-Rare value"),
        pop3_fails(site),
        jmap_fails(site),
        query_never_misses(site),
    )?;
    Ok(())
}

/// Returns the session.
async fn fetch_fails(site: &Site<'_>, user: &str, command: &str) -> Result<Imap> {
    let mut imap = site.imap(user).await?;
    imap.ok("EXAMINE INBOX").await?;
    let response = imap.command(command).await.context(command.to_owned())?;
    let is_temporary = response.tagged.starts_with("NO [UNAVAILABLE]");
    let is_empty = response.find("BODY[").is_none();
    ensure!(is_temporary && is_empty, "{command}: {response:?}");
    Ok(imap)
}

async fn fetch_fails_beside_new_mail(site: &Site<'_>) -> Result<()> {
    let new = letter(&fresh_id(), ALICE, BOB, 3000);
    let deliver = async {
        smtp::send(site.cluster.smtp()?, "far@remote.test", &[BOB], &new).await?;
        until_last_is(&mut site.imap(BOB).await?, &new).await
    };
    let fetch = fetch_fails(site, BOB, "FETCH 1 (BODY.PEEK[])");
    let (mut failed, ()) = tokio::try_join!(fetch, deliver)?;
    until_last_is(&mut failed, &new).await
}

async fn until_last_is(imap: &mut Imap, sent: &[u8]) -> Result<()> {
    let arrived = async || {
        imap.ok("EXAMINE INBOX").await.ok()?;
        let last = imap.ok("FETCH * (BODY.PEEK[])").await.ok()?.literals();
        last.first()?.ends_with(sent).then_some(())
    };
    until("new mail is read", seconds(60), arrived).await
}

/// The index may answer a search without the body.
async fn search_never_misses(site: &Site<'_>, command: &str) -> Result<()> {
    let mut imap = site.imap(BOB).await?;
    imap.ok("EXAMINE INBOX").await?;
    let response = imap.command(command).await?;
    let is_found = response.untagged.iter().any(|it| it.text == "* SEARCH 1");
    let is_temporary = response.tagged.starts_with("NO [UNAVAILABLE]");
    ensure!(is_found || is_temporary, "{command}: {response:?}");
    Ok(())
}

async fn pop3_fails(site: &Site<'_>) -> Result<()> {
    let responses = site.pop3(BOB, &["RETR 1", "LIST"]).await?;
    let [retrieved, listed] = [0, 1].map(|n| String::from_utf8_lossy(&responses[n]));
    ensure!(retrieved.starts_with("-ERR [SYS/TEMP]"), "{retrieved}");
    ensure!(listed.starts_with("+OK"), "{listed}");
    Ok(())
}

async fn jmap_fails(site: &Site<'_>) -> Result<()> {
    let jmap = site.jmap(BOB).await?;
    let old = json!({"filter": {"before": "2021-01-01T00:00:00Z"}});
    let ids = jmap.call("Email/query", old).await?["ids"].take();
    let emails = jmap.call("Email/get", json!({"ids": ids, "properties": ["blobId"]}));
    let blob = text(&emails.await?["list"][0]["blobId"])?;
    let whole = json!({"ids": ids, "fetchAllBodyValues": true});
    let (error, download) = tokio::try_join!(jmap.error("Email/get", whole), jmap.download(&blob))?;
    ensure!(error == "serverUnavailable", "Email/get: {error}");
    ensure!(download.status == 503, "download: {download:?}");
    Ok(())
}

async fn query_never_misses(site: &Site<'_>) -> Result<()> {
    let jmap = site.jmap(BOB).await?;
    let old = json!({"filter": {"before": "2021-01-01T00:00:00Z"}});
    let ids = jmap.call("Email/query", old).await?["ids"].take();
    let search = json!([["Email/query", {"filter": {"body": "archaeopteryx"}}, "0"]]);
    let found = jmap.request(search).await?;
    let found = &found[0][1];
    let is_right = found["ids"] == ids || found["type"] == "serverUnavailable";
    ensure!(is_right, "Email/query: {found}");
    Ok(())
}

/// The object holds only [`OLD`], and is missing at first.
async fn damage_is_reported(site: &Site<'_>, object: &str, original: &[u8]) -> Result<()> {
    let mut flipped = original.to_vec();
    flipped[original.len() / 2] ^= 1;
    let truncated = original[..original.len() / 2].to_vec();
    let cases = [
        (None, "missing", 1),
        (Some(truncated), "damaged", 1),
        (Some(flipped), "damaged", 0),
    ];
    for (content, state, quick_code) in cases {
        if let Some(content) = content {
            site.s3.write(object, content).await?;
        }
        let verified = site.cluster.command(&["cluster", "verify"]).await?;
        let said = verified.text() + &verified.stderr;
        let is_named = |line: &str| line.contains(object) && line.trim_end().ends_with(state);
        ensure!(verified.code == 1 && said.lines().any(is_named), "{said}");
        let quick = site.cluster.command(&["cluster", "verify", "--quick"]);
        assert_eq!(quick.await?.code, quick_code, "{state}");
        let fetch = fetch_fails(site, BOB, "FETCH 1 (BODY.PEEK[])");
        tokio::try_join!(fetch, pop3_fails(site), jmap_fails(site)).context(state)?;
        site.until_metric(BAD, |sum| sum == 1.0).await?;
    }
    Ok(())
}
