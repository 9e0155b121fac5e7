//! The cluster knows its public names and senders, so the DNS commands need no flags.
//!
//! No smart host or outside server has an address here, so none is contacted.

use anyhow::{Result, ensure};
use postino_tests::Cluster;
use postino_tests::dns::Dns;
use postino_tests::program::Output;
use postino_tests::wait::{seconds, until};
use serde_json::Value;

const POOLS: &str =
    "{own={senders=['pool.test'],sources=[{address='192.0.2.9',helo='one.pool.test'}]}}";

fn expect(text: &str, parts: &[&str]) -> Result<()> {
    for part in parts {
        ensure!(text.contains(part), "{part:?} is not in {text}");
    }
    Ok(())
}

async fn printed(cluster: &Cluster, domain: &str) -> Result<Output> {
    cluster.command(&["domain", "dns", domain]).await
}

/// Runs `domain check` against a name server with this zone.
async fn check(cluster: &Cluster, zone: &str, more: &[&str]) -> Result<Output> {
    let lines = Vec::from_iter(zone.lines().filter(|line| !line.starts_with(';')));
    let dns = Dns::start(&lines).await?;
    let server = dns.address().to_string();
    cluster
        .command(&[&["domain", "check", "--dns", &server], more].concat())
        .await
}

#[tokio::test]
async fn the_records_and_their_check_follow_the_settings() -> Result<()> {
    let cluster = Cluster::builder()
        .stores(3)
        .tls()
        .set("public.mx", r#"["mail.pool.test", "mx2.pool.test"]"#)
        .set("public.imap", "imap.pool.test")
        .set("public.ports.imaps", 9993)
        .set("queue.remote.source_pools", POOLS)
        .set(
            "outbound.smart_hosts.ses.host",
            "email-smtp.eu-west-1.amazonaws.com",
        )
        .set("outbound.smart_hosts.ses.senders", r#"["a.test"]"#)
        .set("outbound.smart_hosts.own.host", "relay.test")
        .set("outbound.smart_hosts.own.senders", r#"["b.test"]"#)
        .start()
        .await?;
    for domain in ["a.test", "b.test", "pool.test"] {
        cluster
            .command(&["domain", "add", domain])
            .await?
            .success()?;
    }
    every_store_includes_the_provider(&cluster).await?;
    a_published_zone_passes(&cluster).await?;

    cluster.stop("routing-1").await?;
    let refused = cluster
        .command(&["domain", "dns", "a.test", "--strict"])
        .await?;
    assert_eq!((refused.code, refused.text().as_str()), (1, ""));
    expect(&refused.stderr, &["did not tell its public names"])
}

async fn every_store_includes_the_provider(cluster: &Cluster) -> Result<()> {
    let expected = r#""v=spf1 mx include:amazonses.com ~all""#;
    for store in ["store-1", "store-2", "store-3"] {
        let includes = async || {
            let printed = cluster.command_at(store, &["domain", "dns", "a.test"]);
            Some(printed.await.ok()?.text()).filter(|it| it.contains(expected))
        };
        let zone = until("the record has the include", seconds(60), includes).await?;
        expect(
            &zone,
            &[
                "10 mail.pool.test.",
                "10 mx2.pool.test.",
                "0 1 9993 imap.pool.test.",
            ],
        )?;
        assert!(!zone.contains("192.0.2.9"), "{zone}");
    }
    let all = check(cluster, r#"a.test. TXT "v=spf1 mx ~all""#, &[]).await?;
    let fault = "BAD   SPF of a.test: the record does not authorise include:amazonses.com";
    expect(&all.text(), &[expected, fault, "BAD   MX b.test"])?;
    assert_eq!(all.code, 1);
    let other = printed(cluster, "b.test").await?;
    expect(&other.text(), &[r#""v=spf1 mx ~all""#])?;
    expect(&other.stderr, &["set outbound.smart_hosts.own.spf_include"])
}

async fn a_published_zone_passes(cluster: &Cluster) -> Result<()> {
    let zone = printed(cluster, "pool.test").await?.success()?;
    let spf = "mx ip4:192.0.2.9";
    expect(&zone, &[spf, "in-addr.arpa. PTR one.pool.test."])?;

    let respelled = zone.replace(spf, "a:one.pool.test");
    let plain = check(cluster, &respelled, &["pool.test", "--json"]).await?;
    expect(
        &plain.stderr,
        &["BAD   name of 192.0.2.9", "BAD   address of imap.pool.test"],
    )?;
    let records: Vec<Value> = serde_json::from_str(&plain.success()?)?;
    assert!(records.iter().all(|it| it["state"] == "set"), "{records:?}");

    let strict = check(cluster, &zone, &["pool.test", "--json", "--strict"]).await?;
    assert_eq!(strict.code, 1);
    let rows: Vec<Value> = serde_json::from_str(&strict.text())?;
    assert!(rows.starts_with(&records), "{rows:?}");
    expect(
        &strict.text(),
        &["PTR record to one.pool.test", "way out", "certificate"],
    )?;

    let moved = zone.replace("A    192.0.2.9", "A    192.0.2.8");
    let said = check(cluster, &moved, &["pool.test"]).await?.text();
    expect(&said, &["BAD   source 192.0.2.9"])?;

    let without_key = zone.replace("._domainkey", "._other");
    assert_eq!(check(cluster, &without_key, &["pool.test"]).await?.code, 1);

    // The records that 0.4.0 printed are wrong, but a script that accepted them still does.
    let older = zone.replace(spf, "mx").replace("9993 imap.", "993 mail.");
    let said = check(cluster, &older, &["pool.test"]).await?.success()?;
    expect(&said, &["BAD   SRV _imaps", "does not authorise 192.0.2.9"])
}
