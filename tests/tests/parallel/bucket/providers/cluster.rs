//! Bodies and backups in a bucket that has all the restrictions at once.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use postino_tests::bucket::{Answer, Fault, Request, S3, Share};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::{ALICE, BOB, Cluster};
use serde_json::{Value, json};

use super::super::site::{PREFIX, Site, slices};
use super::answers::signed;
use super::servers::Server;
use super::{command, list_backups};

const UP: &str = "postino_store_bucket_up";
/// Only the tunnel knows this host.
const ENDPOINT: &str = "http://s3.test";

fn strict(request: &Request) -> Option<Answer> {
    let is_upload = request.method == "PUT";
    let lacks = |name, value| is_upload && signed(request, name) != Some(value);
    if request.header("if-none-match").is_some() {
        Some(Answer::NOT_IMPLEMENTED)
    } else if is_upload && signed(request, "content-md5").is_none() {
        Some(Answer::NO_CHECKSUM)
    } else {
        let is_denied = request.method == "DELETE"
            || request.header("host") != Some("mail.s3.test")
            || lacks("x-amz-server-side-encryption", "AES256")
            || lacks("x-amz-storage-class", "STANDARD_IA");
        is_denied.then_some(Answer::ACCESS_DENIED)
    }
}

#[tokio::test]
async fn bodies_and_backups_work_with_a_strict_and_slow_provider() -> Result<()> {
    let s3 = S3::start().await?;
    let for_stores = Server::tunnel(s3.proxy.address()).await?;
    let for_commands = Server::tunnel(s3.proxy.address()).await?;
    let builder = s3
        .with_settings(Cluster::builder(), PREFIX)
        .set("object_storage.endpoint", ENDPOINT)
        .set("object_storage.virtual_hosted", true)
        .set("object_storage.proxy", for_stores.url())
        .set("object_storage.server_side_encryption", "AES256")
        .set("object_storage.storage_class", "STANDARD_IA");
    s3.proxy.inject(Fault::Unavailable, Share::All);
    let site = Site::start_as_set(&s3, builder, 1, "1h").await?;
    site.until_metric(UP, |sum| sum == 0.0).await?;
    let is_listing = |request: &Request| request.key.is_empty();
    s3.proxy.inject_where(Fault::Silent, Share::All, is_listing);
    site.until_metric(UP, |sum| sum == 3.0).await?;

    s3.proxy.heal()?;
    s3.proxy.answer(strict);
    slow_reads_succeed(&site).await?;
    let tunnels = for_stores.take_log();
    let is_right = |head: &String| head.starts_with("CONNECT mail.s3.test:80 ");
    assert!(tunnels.iter().all(is_right), "{tunnels:?}");

    backups_work(&site, &for_commands).await?;
    new_mail_moves_though_none_is_deleted(&site).await?;
    site.cluster.down().await?;
    a_longer_timeout_allows_slower_reads(&s3).await
}

/// The latency is also above the time that a store lets one attempt of its client wait.
async fn a_longer_timeout_allows_slower_reads(s3: &S3) -> Result<()> {
    s3.proxy.heal()?;
    let builder = Cluster::builder().set("object_storage.timeout", "20s");
    let site = Site::start(s3, builder, 1, "1h").await?;
    // Two objects, and two pages of a fetch.
    let old: Vec<_> = (0..33)
        .map(|_| letter(&fresh_id(), ALICE, BOB, 1000))
        .collect();
    let old = slices(&old);
    for range in [0..32, 32..33] {
        site.append_old(BOB, "INBOX", &old[range.clone()]).await?;
        site.until_moved(&old[..range.end]).await?;
    }
    a_missing_bucket_is_an_outage(&site).await?;
    s3.proxy.delay(Duration::from_secs(5));
    site.holds(BOB, "INBOX", &old).await?;
    site.cluster.down().await
}

/// Each protocol reads objects of its own, so none finds them in the cache.
async fn slow_reads_succeed(site: &Site<'_>) -> Result<()> {
    let old = [3000, 70_000, 3000, 3000, 70_000].map(|size| letter(&fresh_id(), ALICE, BOB, size));
    let old = slices(&old);
    site.imap(BOB).await?.ok("CREATE Old").await?;
    for (user, mailbox, range) in [
        (BOB, "Old", 0..2),
        (BOB, "INBOX", 2..3),
        (ALICE, "INBOX", 3..5),
    ] {
        site.append_old(user, mailbox, &old[range.clone()]).await?;
        site.until_moved(&old[..range.end]).await?;
    }
    let by_jmap = async {
        let jmap = site.jmap(ALICE).await?;
        let ids = jmap.call("Email/query", json!({})).await?["ids"].take();
        let whole = json!({"ids": ids, "fetchAllBodyValues": true});
        jmap.call("Email/get", whole).await
    };
    let proxy = &site.s3.proxy;
    proxy.take_requests();
    proxy.delay(Duration::from_millis(2300));
    let by_imap = site.holds(BOB, "Old", &old[..2]);
    let ((), by_pop3, by_jmap) = tokio::try_join!(by_imap, site.pop3(BOB, &["RETR 1"]), by_jmap)?;
    proxy.delay(Duration::ZERO);
    assert!(by_pop3[0].starts_with(b"+OK") && by_pop3[0].len() > 3000);
    assert_eq!(by_jmap["list"].as_array().map(Vec::len), Some(2));
    let reads = proxy
        .take_requests()
        .into_iter()
        .filter(|it| it.range.is_some());
    assert_eq!(reads.map(|it| it.key).collect::<BTreeSet<_>>().len(), 3);
    Ok(())
}

async fn a_missing_bucket_is_an_outage(site: &Site<'_>) -> Result<()> {
    let gone = Answer::new(404, "NoSuchBucket", "The specified bucket does not exist");
    // Listings succeed, as they did at the last probe.
    let proxy = &site.s3.proxy;
    proxy.answer(move |request| request.range.as_ref().and(Some(gone)));
    let mut imap = site.imap(BOB).await?;
    imap.ok("EXAMINE INBOX").await?;
    let tagged = imap.command("FETCH 1 (BODY.PEEK[])").await?.tagged;
    assert!(tagged.starts_with("NO [UNAVAILABLE]"), "{tagged}");
    let logs = site.cluster.logs();
    assert!(logs.contains("old mail cannot be read"), "{logs}");
    assert!(!logs.contains("an object in the bucket cannot be read"));
    proxy.heal()?;
    site.until_metric(UP, |sum| sum == 3.0).await
}

async fn backups_work(site: &Site<'_>, tunnel: &Server) -> Result<()> {
    let proxy = format!("http://mail:p%40ss@{}", tunnel.address);
    let variables = [
        ("AWS_ENDPOINT_URL_S3", ENDPOINT),
        ("AWS_VIRTUAL_HOSTED_STYLE_REQUEST", "true"),
        ("AWS_PROXY_URL", &proxy),
        ("AWS_SERVER_SIDE_ENCRYPTION", "AES256"),
        ("AWS_STORAGE_CLASS", "STANDARD_IA"),
    ];
    let s3 = site.s3;
    let endpoint = format!("http://{}", site.cluster.address("store-1", "admin")?);
    let create = async |more: &[&str]| {
        let arguments = [&["backup", "create", "--endpoint", &endpoint], more].concat();
        command(s3, &arguments, &variables).await
    };
    s3.proxy.list_also(&["b/", "b//x", "b/one/"]);
    let (one, two) = (s3.url("b/one"), s3.url("b/two"));
    let created = create(&[&one]).await?;
    assert!(!created.stderr.contains("denied"), "{}", created.stderr);
    created.success()?;
    create(&[&two, "--incremental", &one]).await?.success()?;
    let again = create(&[&one]).await?;
    assert!(again.stderr.contains("a finished backup"), "{again:?}");

    let verified = command(s3, &["backup", "verify", &two], &variables).await?;
    verified.success()?;
    let listed = list_backups(s3, "b", &variables).await?.success()?;
    assert_eq!(listed.matches("complete").count(), 2, "{listed}");
    let tunnels = tunnel.take_log();
    // mail:p@ss
    let has_password = |head: &String| head.contains("Authorization: Basic bWFpbDpwQHNz\r\n");
    assert!(!tunnels.is_empty() && tunnels.iter().all(has_password));
    Ok(())
}

async fn new_mail_moves_though_none_is_deleted(site: &Site<'_>) -> Result<()> {
    let before = site.objects().await?.len();
    site.imap(ALICE).await?.ok("CREATE Later").await?;
    let doomed = letter(&fresh_id(), BOB, ALICE, 3000);
    site.append_old(ALICE, "Later", &[&doomed]).await?;
    site.until_status("another body moves", |it| it["live_bodies"] == 6)
        .await?;
    site.expunge(ALICE, "Later", "1").await?;
    let is_denied = |status: &Value| status.to_string().contains("403 AccessDenied");
    site.until_status("a deletion is denied", is_denied).await?;
    let later = letter(&fresh_id(), BOB, ALICE, 3000);
    site.append_old(ALICE, "Later", &[&later]).await?;
    site.until_status("a later body moves", |it| it["live_bodies"] == 6)
        .await?;
    assert!(site.objects().await?.len() >= before + 2);
    site.holds(ALICE, "Later", &[&later]).await
}
