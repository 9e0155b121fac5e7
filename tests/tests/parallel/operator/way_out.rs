//! `domain check` has a queue process test the way out, against Postfix with SASL and TLS.

use std::fs;

use anyhow::{Context, Result, ensure};
use postino_tests::Cluster;
use postino_tests::cluster::Builder;
use postino_tests::dns::Dns;
use postino_tests::load::cost::get;
use postino_tests::port::Port;
use postino_tests::socks::Socks;
use postino_tests::wait::{seconds, until};

use crate::outbound::smart_hosts::Relay;

const ROUTES: &str = "POSTINO__ROUTING__ROUTES";

struct Operator {
    cluster: Cluster,
    dns: Dns,
}

impl Operator {
    /// The command's lines on the way out, with their remedies.
    async fn way_out(&self, store: &str, command: &[&str]) -> Result<String> {
        let dns = self.dns.address().to_string();
        let arguments = [command, &["--dns", &dns]].concat();
        let said = self.cluster.command_at(store, &arguments).await?.text();
        let said = said.replace("\n      ->", " ->");
        let lines = said.lines().filter(|line| line.contains("  way out"));
        Ok(Vec::from_iter(lines).join("\n"))
    }

    async fn check(&self, domain: &str) -> Result<String> {
        self.way_out("store-1", &["domain", "check", domain]).await
    }

    async fn expect(&self, domain: &str, parts: &[&str]) -> Result<()> {
        let said = self.check(domain).await?;
        ensure!(
            parts.iter().all(|it| said.contains(it)),
            "{parts:?}: {said}"
        );
        ensure!(!said.contains("horse"), "{said}");
        Ok(())
    }

    async fn until_the_queue_tests(&self) -> Result<()> {
        let tested = async || self.check("example.org").await.ok()?.find("way out to");
        let tested = until("a queue process tests", seconds(60), tested).await;
        tested.map(drop).with_context(|| self.cluster.logs())
    }

    /// Restarts routing without its route, and with `port` in place of port 25.
    async fn deliver_directly(&self, port: u16) -> Result<()> {
        let port = format!("POSTINO__ROUTING__SMTP_PORT={port}");
        self.cluster.stop("routing-1").await?;
        self.cluster
            .start_replacing("routing-1", ROUTES, &[&port])
            .await?;
        self.until_the_queue_tests().await
    }

    /// The metrics of outgoing connections.
    async fn connections(&self) -> Result<Vec<String>> {
        let (_, page) = get(self.cluster.address("queue-1", "http")?, "/metrics").await?;
        let counts = |it: &&str| it.starts_with("postino_queue_") && it.contains("connections");
        let mut lines = Vec::from_iter(page.lines().filter(counts).map(str::to_owned));
        ensure!(!lines.is_empty(), "{page}");
        lines.sort();
        Ok(lines)
    }
}

/// Each sender domain has its own way out.
fn cluster(relay: &Relay, proxy: &Socks, closed: &Port) -> Builder {
    let (port, password) = (relay.postfix.address().port(), relay.password_file());
    let mut builder = Cluster::builder().stores(3).tls();
    for (name, keys) in [
        ("login", "host = 'relay.test'"),
        ("implicit", "host = 'relay.test', tls = 'implicit'"),
        ("alias", "host = 'alias.test'"),
        ("typo", "host = 'realy.test'"),
    ] {
        let login = format!("username = 'one', password_file = {password:?}");
        let host = format!("{{ {keys}, port = {port}, {login}, senders = ['{name}.test'] }}");
        builder = builder.set(&format!("outbound.smart_hosts.{name}"), host);
    }
    let (proxy, down) = (proxy.address(), closed.address());
    let pools = format!(
        "{{ foreign = {{ senders = ['foreign.test'], sources = [{{ address = '::1' }}] }}, \
            pool = {{ senders = ['pool.test'], sources = [\
                {{ address = '127.0.0.2', helo = 'two.test', proxy = '{proxy}' }}, \
                {{ address = '127.0.0.3', proxy = '{down}' }}, \
                {{ address = '127.0.0.4' }}, \
                {{ address = '::1' }}] }} }}"
    );
    builder
        .set("queue.remote.source_pools", pools)
        .set("outbound.ca_file", relay.ca.file().display())
}

#[tokio::test]
async fn a_queue_process_tests_the_configured_way_out() -> Result<()> {
    let logs_helo =
        "smtpd_delay_reject = no\nsmtpd_helo_restrictions = check_helo_access static:INFO\n";
    let relay = Relay::start("PLAIN", logs_helo).await?;
    let dns = Dns::start(&[
        "relay.test. A 127.0.0.1",
        "alias.test. A 127.0.0.1",
        "gmail-smtp-in.l.google.com. A 127.0.0.1",
    ])
    .await?;
    let (mut proxy, closed) = (Socks::new("127.0.0.2")?, Port::reserve()?);
    proxy.start(None).await?;
    let postfix = relay.postfix.address();
    let cluster = cluster(&relay, &proxy, &closed)
        .set("routing.dns", dns.address())
        .set("public.helo", "out.example.org")
        .environment(ROUTES, &format!(r#"["*={postfix}"]"#))
        .start()
        .await?;
    for name in ["login", "implicit", "alias", "typo", "foreign", "pool"] {
        let add = ["domain", "add", &format!("{name}.test")];
        cluster.command(&add).await?.success()?;
    }
    let operator = Operator { cluster, dns };
    let before = operator.connections().await?;
    operator.until_the_queue_tests().await?;

    operator
        .expect("example.org", &["good", "routing.routes", "no login"])
        .await?;
    smart_hosts(&operator, &relay).await?;
    operator.deliver_directly(postfix.port()).await?;
    source_pools(&operator, &relay).await?;
    assert!(relay.postfix.letters().is_empty());
    assert!(!relay.postfix.log().contains(" mail="));

    operator.deliver_directly(closed.number()).await?;
    operator
        .expect("example.org", &["BAD", "port 25", "smartHost.username"])
        .await?;
    assert_eq!(operator.connections().await?, before);
    operator.cluster.stop("queue-1").await?;
    operator
        .expect("example.org", &["?     way out: not checked"])
        .await
}

async fn smart_hosts(operator: &Operator, relay: &Relay) -> Result<()> {
    let good = format!(
        "good  way out to relay.test:{}: smart host login, EHLO out.example.org, TLSv1.3, password accepted",
        relay.postfix.address().port()
    );
    for store in ["store-1", "store-2", "store-3"] {
        let check = ["domain", "check", "login.test"];
        assert_eq!(operator.way_out(store, &check).await?, good);
    }
    // `setup` also connects to port 25 of this address.
    let own = Port::reserve()?;
    let address = own.private_host().to_string();
    let setup = ["setup", "login.test", "--check", "--address", &address];
    assert_eq!(operator.way_out("store-1", &setup).await?, good);
    for (domain, cause, remedy) in [
        ("implicit.test", "TLS handshake", "smartHost.port"),
        ("alias.test", "not valid for name", "server's certificate"),
        ("typo.test", "realy.test", "routing.dns"),
    ] {
        operator.expect(domain, &["BAD", cause, remedy]).await?;
    }
    fs::write(relay.password_file(), "wrong horse")?;
    operator
        .expect(
            "login.test",
            &["BAD", "login failed: 535", "smartHost.username"],
        )
        .await?;
    fs::remove_file(relay.password_file())?;
    operator
        .expect(
            "login.test",
            &["BAD", "No such file", "smartHost.passwordKey"],
        )
        .await
}

async fn source_pools(operator: &Operator, relay: &Relay) -> Result<()> {
    let parts = [
        "from 127.0.0.2: direct, EHLO two.test",
        "from 127.0.0.3: 451 4.4.4 SOCKS proxy",
        "check that the proxy runs",
        "from 127.0.0.4: direct, EHLO out.example.org",
        "not checked from ::1",
    ];
    operator.expect("pool.test", &parts).await?;
    for (client, helo) in [
        ("[127.0.0.2]", "helo=<two.test>"),
        ("[127.0.0.4]", "helo=<out.example.org>"),
    ] {
        let logged = async || {
            let log = relay.postfix.log();
            log.lines()
                .position(|it| it.contains(client) && it.contains(helo))
        };
        until(helo, seconds(20), logged)
            .await
            .with_context(|| relay.postfix.log())?;
    }
    operator
        .expect(
            "foreign.test",
            &["BAD", "no address of source pool foreign"],
        )
        .await
}
