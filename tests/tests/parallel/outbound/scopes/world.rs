//! A cluster, and the remote sites that it delivers to.

use std::net::Ipv4Addr;

use anyhow::{Context, Result, ensure};
use postino_tests::dns::Dns;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::port::Port;
use postino_tests::status::list;
use postino_tests::wait::{seconds, until};
use postino_tests::{Cluster, PASSWORD, smtp};
use serde_json::Value;

use super::LONG_WAITS;
use super::receiver::Receiver;

/// The site of each MX host. The hosts of NAME serve NAME.test and other.NAME.test.
const HOSTS: [&str; 16] = [
    "rate", "volume", "closing", "crashing", "many", "filter", "session", "load", "pool", "sender",
    "slowed", "five", "five", "five", "five", "five",
];
/// The source pool for pool.test.
pub(super) const SOURCES: [&str; 3] = ["127.0.0.11", "127.0.0.12", "127.0.0.13"];

pub(super) struct World {
    cluster: Cluster,
    port: Port,
    _dns: Dns,
}

/// The site and the address of each MX host.
fn hosts(port: &Port) -> impl Iterator<Item = (&'static str, Ipv4Addr)> {
    let addresses = (port.private_host().to_bits()..).map(Ipv4Addr::from_bits);
    HOSTS.into_iter().zip(addresses)
}

impl World {
    pub(super) async fn start() -> Result<Self> {
        let port = Port::reserve()?;
        let mut records = Vec::new();
        for (number, (site, address)) in hosts(&port).enumerate() {
            let host = format!("mx{number}.{site}.test.");
            records.push(format!("{site}.test. MX 10 {host}"));
            records.push(format!("other.{site}.test. MX 10 {host}"));
            records.push(format!("{host} A {address}"));
        }
        let dns = Dns::start(&records.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        let sources = SOURCES.map(|it| format!("{{address='{it}'}}")).join(",");
        let pools = format!("{{three={{recipients=['pool.test'], sources=[{sources}]}}}}");
        let builder = Cluster::builder().stores(3).queues(2);
        let builder = builder
            .set("routing.dns", dns.address())
            .set("routing.smtp_port", port.number())
            // The processes agree on the owner of each site before mail arrives.
            .set("queue.announce_interval", "200ms")
            .set("queue.remote.idle", "5m")
            .set("queue.remote.source_pools", pools);
        let cluster = builder.arguments(LONG_WAITS).start().await?;
        let world = Self {
            cluster,
            port,
            _dns: dns,
        };
        let both = |answer: &Value| (answer["answered_processes"] == 2).then_some(());
        world.until("two processes", "queue sites", both).await?;
        Ok(world)
    }

    /// Starts the hosts of a site.
    pub(super) async fn site(&self, name: &str, receiver: &Receiver) -> Result<Site<'_>> {
        for (_, address) in hosts(&self.port).filter(|(site, _)| *site == name) {
            receiver
                .listen((address, self.port.number()).into())
                .await?;
        }
        let domain = format!("{name}.test");
        Ok(Site {
            world: self,
            domain,
        })
    }

    /// Submits a message, and returns its queue id.
    pub(super) async fn submit(&self, from: &str, to: &[&str]) -> Result<String> {
        let submission = self.cluster.address("ingress-1", "submission")?;
        let message = letter(&fresh_id(), from, to[0], 500);
        smtp::submit(submission, from, PASSWORD, to, &message).await
    }

    pub(super) async fn command(&self, words: &str) -> Result<String> {
        let arguments: Vec<&str> = words.split(' ').collect();
        self.cluster.command(&arguments).await?.success()
    }

    /// Waits until `find` finds something in the JSON of a command.
    async fn until<T>(
        &self,
        what: &str,
        words: &str,
        find: impl Fn(&Value) -> Option<T>,
    ) -> Result<T> {
        let mut last = Value::Null;
        let found = async || {
            let text = self.command(&format!("{words} --json")).await.ok()?;
            last = serde_json::from_str(&text).ok()?;
            find(&last)
        };
        let found = until(what, seconds(60), found).await;
        found.with_context(|| format!("{words}: {last}"))
    }

    /// Waits until `trace` names this scope for a message.
    pub(super) async fn until_traced(&self, id: &str, scope: &str) -> Result<()> {
        let named = |trace: &Value| {
            let mut events = list(trace, "events").iter();
            events.any(|it| it["scope"] == scope).then_some(())
        };
        self.until(scope, &format!("trace {id}"), named).await
    }
}

pub(super) struct Site<'a> {
    world: &'a World,
    domain: String,
}

impl Site<'_> {
    /// Submits one message to each user, and returns the queue ids.
    pub(super) async fn send(&self, from: &str, users: &[impl AsRef<str>]) -> Result<Vec<String>> {
        let mut ids = Vec::new();
        for user in users {
            let to = format!("{}@{}", user.as_ref(), self.domain);
            ids.push(self.world.submit(from, &[&to]).await?);
        }
        Ok(ids)
    }

    /// Waits until the queue holds this many messages for the site, all of them deferred.
    pub(super) async fn until_deferred(&self, count: usize) -> Result<()> {
        let deferred = |rows: &Value| {
            let rows = rows.as_array().filter(|rows| rows.len() == count)?;
            let mut states = rows.iter().flat_map(|row| list(row, "recipients"));
            states.all(|it| it["last_reply"] != "").then_some(())
        };
        let words = format!("queue list --domain {}", self.domain);
        self.world.until("deferrals", &words, deferred).await
    }

    /// Its only row in `queue sites`.
    pub(super) async fn status(&self) -> Result<Value> {
        let only = |answer: &Value| {
            let is_this = |it: &&Value| it["site"].to_string().contains(&self.domain);
            let mut rows = list(answer, "sites").iter().filter(is_this);
            rows.next().xor(rows.next()).cloned()
        };
        self.world.until(&self.domain, "queue sites", only).await
    }

    /// Checks that the site as a whole is neither paused nor slowed, and that all its limits have this scope.
    /// Returns the newest reason, or null.
    pub(super) async fn limits_only(&self, scope: &str) -> Result<Value> {
        let status = self.status().await?;
        // The row shows the rate of a slowed sender too.
        let is_slowed = scope != "sender" && !status["messages_per_minute"].is_null();
        let is_free = status["paused_until"].is_null() && !is_slowed;
        let mut reasons = list(&status, "reasons").iter();
        ensure!(
            is_free && reasons.all(|it| it["scope"] == scope),
            "{status}"
        );
        Ok(status["reasons"][0].clone())
    }
}
