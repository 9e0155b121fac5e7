//! Source pools that send through microsocks, in a cluster of three stores and two queue processes.

use std::fs;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use postino_tests::cluster::Builder;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::cost::{get, metric};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::pki::Ca;
use postino_tests::policy_host::PolicyHost;
use postino_tests::port::Port;
use postino_tests::postfix::Postfix;
use postino_tests::socks::Socks;
use postino_tests::wait::{seconds, until};
use postino_tests::zones::Zones;
use postino_tests::{ALICE, Cluster, PASSWORD, smtp};
use serde_json::{Value, json};
use socket2::{Domain, Socket, Type};
use tokio::net::{TcpListener, TcpStream};

use crate::outbound::with_tls;

const SECRET: &str = "correct horse";

fn cluster(pools: &str) -> Builder {
    // Enough shards for both queue processes to have some.
    let builder = Cluster::builder()
        .stores(3)
        .queues(2)
        .set("store.shards", 16);
    builder.set("queue.remote.source_pools", pools)
}

/// The source with the address `127.0.0.N`, and the HELO name `outN.test`.
fn source(number: u8, proxy: &Socks, more: &str) -> String {
    let proxy = proxy.address();
    format!(
        "{{ address = '127.0.0.{number}', helo = 'out{number}.test', proxy = '{proxy}'{more} }}"
    )
}

async fn submit(cluster: &Cluster, domain: &str) -> Result<String> {
    let to = format!("far@{domain}");
    let message = letter(&fresh_id(), ALICE, &to, 500);
    let submission = cluster.address("ingress-1", "submission")?;
    smtp::submit(submission, ALICE, PASSWORD, &[&to], &message).await
}

/// Waits until this attempt has deferred the message, and checks the reply.
async fn deferred(cluster: &Cluster, id: &str, attempt: u64, reason: &str) -> Result<()> {
    let tried = async || {
        let shown = cluster.command(&["queue", "show", id, "--json"]).await;
        let mut shown: Value = serde_json::from_slice(&shown.ok()?.stdout).ok()?;
        let state = shown["recipients"][0].take();
        (state["attempts"] == attempt).then_some(state)
    };
    let state = until(reason, seconds(60), tried).await;
    let state = state.with_context(|| cluster.logs())?;
    let reply = state["last_reply"].as_str().unwrap_or_default();
    ensure!(
        state["status"] == "pending" && reply.contains(reason),
        "{reason}: {state}"
    );
    Ok(())
}

async fn retry(cluster: &Cluster, id: &str) -> Result<()> {
    let retried = cluster.command(&["queue", "retry", id]).await?;
    retried.success().map(drop)
}

/// The sum over both queue processes of a metric, which may have labels.
async fn count(cluster: &Cluster, series: &str) -> Result<f64> {
    let mut sum = 0.0;
    for node in ["queue-1", "queue-2"] {
        let (_, page) = get(cluster.address(node, "http")?, "/metrics").await?;
        sum += metric(&page, series).with_context(|| format!("no {series}"))?;
    }
    Ok(sum)
}

fn outcome(proxy: &Socks, outcome: &str) -> String {
    let labels = format!(r#"proxy="{}",outcome="{outcome}""#, proxy.address());
    format!("postino_queue_proxy_connections_total{{{labels}}}")
}

/// The address and the HELO name of each message's client.
fn clients(hop: &NextHop) -> Vec<String> {
    let arrivals = hop.seen().arrivals.into_iter();
    arrivals
        .map(|it| format!("{} {}", it.client, it.helo))
        .collect()
}

#[tokio::test]
async fn dane_and_mta_sts_verify_the_server_behind_a_proxy() -> Result<()> {
    let ca = Ca::new().await?;
    let certificate = ca.issue(&["mx.sts.test"]).await?;
    let postfix = Postfix::start_with(&with_tls(&certificate), &[]).await?;
    let host = PolicyHost::start(
        &ca.issue(&["mta-sts.sts.test", "mta-sts.bad.sts.test"])
            .await?,
    )
    .await?;
    host.publish("enforce", "*.sts.test")?;
    let port = postfix.address().port();
    let digest = ca.key_digest(&certificate.chain).await?;
    let mut records = Vec::new();
    for (name, digest) in [("dane.test", digest), ("bad.dane.test", "0".repeat(64))] {
        records.push(format!("{name}. MX 1 mx.{name}."));
        records.push(format!("mx.{name}. A 127.0.0.1"));
        records.push(format!("_{port}._tcp.mx.{name}. TLSA 3 1 1 {digest}"));
    }
    let mut zones = Zones::new()?;
    zones.signed("dane.test.", &records).await?;
    records.clear();
    for (name, mx) in [("sts.test", "mx"), ("bad.sts.test", "unnamed")] {
        records.push(format!("{name}. MX 1 {mx}.sts.test."));
        records.push(format!("{mx}.sts.test. A 127.0.0.1"));
        records.push(format!("mta-sts.{name}. A 127.0.0.1"));
        records.push(format!("_mta-sts.{name}. TXT \"v=STSv1; id=1\""));
    }
    zones.unsigned("sts.test.", &records)?;
    let (dns, anchor) = zones.serve().await?;
    let mut proxy = Socks::new("127.0.0.2")?;
    proxy.start(None).await?;
    let cluster = cluster(&format!("{{ a.sources = [{}] }}", source(2, &proxy, "")))
        .set("routing.dns", dns.address())
        .set("routing.smtp_port", port)
        .set("outbound.trust_anchor_file", anchor.display())
        .set("outbound.mta_sts_port", host.address.port())
        .set("outbound.ca_file", ca.file().display())
        .start()
        .await?;

    for (domain, policy) in [("dane.test", "DANE"), ("sts.test", "MTA-STS")] {
        submit(&cluster, domain).await?;
        let id = submit(&cluster, &format!("bad.{domain}")).await?;
        let reason = format!(
            "via SOCKS proxy {}: {policy}: TLS handshake",
            proxy.address()
        );
        deferred(&cluster, &id, 1, &reason).await?;
    }
    let messages = postfix.wait_letters(2).await?;
    assert_eq!(messages.len(), 2);
    for message in messages {
        let text = String::from_utf8_lossy(&message);
        assert!(
            text.contains("from out2.test (unknown [127.0.0.2])"),
            "{text}"
        );
        assert!(text.contains("(Postfix) with ESMTPS"), "{text}");
    }
    Ok(())
}

#[tokio::test]
async fn a_failed_proxy_defers_and_does_not_pause_the_site() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let (closed, mute) = (Port::reserve()?, TcpListener::bind("127.0.0.1:0").await?);
    let (silent, _backlog) = silent_server().await?;
    let scratch = tempfile::tempdir()?;
    let file = scratch.path().join("password");
    let mut proxy = Socks::new("127.0.0.2")?;
    let login = format!(", username = 'mail', password_file = '{}'", file.display());
    let routes = [
        ("a", hop.address()),
        ("closed", closed.address()),
        ("mute", mute.local_addr()?),
        ("silent", silent),
    ];
    let routes = routes.map(|(name, address)| format!("{name}.test={address}"));
    let cluster = cluster(&format!(
        "{{ a.sources = [{}] }}",
        source(2, &proxy, &login)
    ))
    .set("routing.routes", json!(routes))
    .set("queue.remote.connect_timeout", "3s")
    // One failure pauses a site.
    .set("queue.remote.site_initial", 1)
    .start()
    .await?;
    let paused = async || count(&cluster, "postino_queue_sites_paused").await;
    let endpoint = proxy.address();
    let cause = |why: &str| format!("451 4.4.4 SOCKS proxy {endpoint}: {why}");

    let id = submit(&cluster, "a.test").await?;
    deferred(&cluster, &id, 1, &cause("password_file: No such file")).await?;
    fs::write(&file, format!("{SECRET}\n"))?;
    retry(&cluster, &id).await?;
    deferred(&cluster, &id, 2, &cause("cannot connect")).await?;
    proxy.start(Some(("mail", "another"))).await?;
    retry(&cluster, &id).await?;
    deferred(&cluster, &id, 3, &cause("the proxy rejected the user name")).await?;
    proxy.freeze()?;
    retry(&cluster, &id).await?;
    deferred(&cluster, &id, 4, &cause("no answer in time")).await?;
    assert_eq!(count(&cluster, &outcome(&proxy, "down")).await?, 4.0);

    // The proxy dies while the greeting is awaited.
    proxy.start(Some(("mail", SECRET))).await?;
    let cut = submit(&cluster, "mute.test").await?;
    let _accepted = tokio::time::timeout(seconds(60), mute.accept()).await??;
    let connected = outcome(&proxy, "connected");
    let is_connected = async || (count(&cluster, &connected).await.ok()? == 1.0).then_some(());
    until("the proxy has replied", seconds(30), is_connected).await?;
    proxy.kill();
    deferred(&cluster, &cut, 1, &cause("")).await?;
    assert_eq!((paused().await?, hop.seen().connections), (0.0, 0));

    proxy.start(Some(("mail", SECRET))).await?;
    retry(&cluster, &id).await?;
    hop.until_accepted(1).await?;
    assert_eq!(clients(&hop), ["127.0.0.2 out2.test"]);
    let trace = cluster.command(&["trace", &id]).await?.success()?;
    assert!(trace.contains(&cause("cannot connect")), "{trace}");

    // Failures of the destination do pause its site.
    for (domain, why) in [
        ("closed", "connection refused"),
        ("silent", "no answer in time"),
    ] {
        let id = submit(&cluster, &format!("{domain}.test")).await?;
        let reason = format!("via SOCKS proxy {endpoint}: cannot connect: {why}");
        deferred(&cluster, &id, 1, &reason).await?;
    }
    assert_eq!(paused().await?, 2.0);
    let logs = cluster.log("queue-1") + &cluster.log("queue-2");
    assert!(logs.contains("a SOCKS proxy is down"), "{logs}");
    assert!(!logs.contains(SECRET) && !trace.contains(SECRET));
    Ok(())
}

/// An address at which connections get no answer, because its accept queue is full.
async fn silent_server() -> Result<(SocketAddr, (Socket, TcpStream))> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into())?;
    socket.listen(0)?;
    let address = socket.local_addr()?.as_socket().context("an IP address")?;
    Ok((address, (socket, TcpStream::connect(address).await?)))
}

#[tokio::test]
async fn the_second_proxy_takes_over() -> Result<()> {
    let hop = NextHop::start(Mode::Accept).await?;
    let (mut first, mut second) = (Socks::new("127.0.0.2")?, Socks::new("127.0.0.3")?);
    first.start(None).await?;
    second.start(None).await?;
    let (two, three) = (source(2, &first, ""), source(3, &second, ""));
    let pools = format!(
        "{{ all.sources = [{two}, {three}], \
         direct = {{ recipients = ['b.test'], sources = [{{ address = '0.0.0.0', helo = 'direct.test' }}] }} }}"
    );
    let routes = ["a", "b"].map(|name| format!("{name}.test={}", hop.address()));
    let cluster = cluster(&pools)
        .set("routing.routes", json!(routes))
        .set("queue.remote.idle", "1m")
        .start()
        .await?;
    let send = async |domain| {
        let number = hop.accepted() + 1;
        submit(&cluster, domain).await?;
        hop.until_accepted(number).await?;
        cluster.until_queue_is_empty(seconds(30)).await?;
        clients(&hop).pop().context("an arrival")
    };

    // The queue id chooses the source, even while the other source has an idle connection.
    let mut seen = std::collections::BTreeSet::new();
    while seen.len() < 2 {
        ensure!(hop.accepted() < 40, "one source sends everything");
        seen.insert(send("a.test").await?);
    }
    assert_eq!(
        Vec::from_iter(seen),
        ["127.0.0.2 out2.test", "127.0.0.3 out3.test"]
    );
    assert_eq!(send("b.test").await?, "127.0.0.1 direct.test");

    // A deferred message would wait five minutes, so each of these needs only one attempt.
    first.kill();
    while count(&cluster, &outcome(&first, "down")).await? == 0.0 {
        ensure!(hop.accepted() < 80, "the first proxy is never tried");
        assert_eq!(send("a.test").await?, "127.0.0.3 out3.test");
    }
    // The first proxy is avoided now, but still tried when the second one fails.
    first.start(None).await?;
    second.kill();
    assert_eq!(send("a.test").await?, "127.0.0.2 out2.test");
    Ok(())
}
