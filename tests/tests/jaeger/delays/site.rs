//! The cluster of all rounds, and the servers around it.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::Result;
use postino_client::Channels;
use postino_config::GrpcConfig;
use postino_proto::store::v1::ReadIndexRequest;
use postino_proto::store::v1::shards_client::ShardsClient;
use postino_telemetry::Role;
use postino_tests::faults::drive::{Drive, Drives};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::next_hop::{Mode, NextHop};
use postino_tests::otlp::Receiver;
use postino_tests::port::Port;
use postino_tests::process::is_alive;
use postino_tests::status::{HIGHEST, is_settled, list, until_status};
use postino_tests::{ALICE, Cluster, PASSWORD, smtp};
use serde_json::Value;

use super::milter::Milter;
use super::name_server::NameServer;
use super::plan::{Round, Route, domain};

const STORES: [&str; 3] = ["store-1", "store-2", "store-3"];
/// The only mail shard. With a second one, a new message would evade a failover.
pub(super) const SHARD: u32 = 1;

pub(super) struct Site {
    pub(super) cluster: Cluster,
    pub(super) receiver: Receiver,
    pub(super) milter: Milter,
    pub(super) names: NameServer,
    drives: Drives,
    channels: Channels,
    /// The next hop of domain 0, which has no round.
    prompt: NextHop,
    /// All next hops have this port, each at its own address.
    port: Port,
}

fn hop_address(port: &Port, number: u16) -> SocketAddr {
    let first = Ipv4Addr::new(127, 1, 0, 1).to_bits();
    let host = Ipv4Addr::from_bits(first + u32::from(number));
    (host, port.number()).into()
}

impl Site {
    pub(super) async fn start(rounds: &[Round]) -> Result<Self> {
        let (port, drives) = (Port::reserve()?, Drives::new()?);
        let mut records = Vec::new();
        for number in rounds.iter().map(|round| round.number).chain([0]) {
            let (domain, host) = (domain(number), hop_address(&port, number).ip());
            records.push(format!("{domain}. MX 10 mx.{domain}."));
            records.push(format!("mx.{domain}. A {host}"));
        }
        let names = NameServer::start(&records).await?;
        let (milter, receiver) = (Milter::start().await?, Receiver::start().await?);
        // There, the ports of a process stay free while it restarts.
        let host = port.private_host();
        let others = ["routing", "queue", "ingress", "access"];
        let mut hosts = others.map(|role| format!("{role}-1 {host}\n")).concat();
        for store in STORES {
            hosts += &format!("{store} {host} {}\n", drives.command(store, "")?);
        }
        let milters = format!("[{{ address = 'inet:{}' }}]", milter.address);
        let limits = "{ all = { recipients = ['*'], connections = 1 } }";
        let cluster = Cluster::builder()
            .hosts(&hosts)
            .set("store.shards", 1)
            // Twice the defaults, so that a failover takes about as long as the other delays.
            .set("store.raft.election_min", "2400ms")
            .set("store.raft.election_max", "3s")
            .set("routing.dns", names.address)
            .set("routing.smtp_port", port.number())
            .set("ingress.milters", milters)
            .set("queue.remote.destinations", limits)
            .set("telemetry.otlp_endpoint", receiver.endpoint())
            .set("telemetry.export_interval", "50ms")
            .set("telemetry.format", "json")
            .set("telemetry.log_addresses", true)
            .start()
            .await?;
        let site = Self {
            cluster,
            receiver,
            milter,
            names,
            drives,
            channels: Channels::new(GrpcConfig::default()),
            prompt: NextHop::start_at(hop_address(&port, 0), Mode::Accept).await?,
            port,
        };
        site.add_accounts(rounds).await?;
        site.recover().await?;
        Ok(site)
    }

    async fn add_accounts(&self, rounds: &[Round]) -> Result<()> {
        let mut accounts = String::new();
        for round in rounds.iter().filter(|it| it.route != Route::Remote) {
            accounts += &format!("{}:{{PLAIN}}{PASSWORD}\n", round.recipient());
        }
        if !accounts.is_empty() {
            let file = self.cluster.path().join("passwd");
            std::fs::write(&file, accounts)?;
            let file = file.display().to_string();
            self.run(&["account", "import", &file]).await?;
        }
        Ok(())
    }

    /// Restarts the stores that were killed. Waits until no leadership has to move, and mail flows.
    pub(super) async fn recover(&self) -> Result<()> {
        for store in STORES {
            if !is_alive(self.cluster.node(store)?.pid) {
                self.cluster.start(store).await?;
            }
        }
        let is_ready = |status: &Value| {
            let mut shards = list(status, "shards").iter();
            is_settled(status, 2, STORES.len()) && shards.all(|it| it["level"] == HIGHEST)
        };
        until_status(&self.cluster, STORES[0], "the stores settle", is_ready).await?;
        let count = self.prompt.accepted();
        self.submit(&format!("prompt@{}", domain(0))).await?;
        self.prompt.until_accepted(count + 1).await
    }

    /// Starts the next hop of a round.
    pub(super) async fn hop(&self, round: &Round) -> Result<NextHop> {
        NextHop::start_at(hop_address(&self.port, round.number), Mode::Accept).await
    }

    /// Submits a message that belongs to no round.
    pub(super) async fn submit(&self, to: &str) -> Result<()> {
        let submission = self.cluster.address("ingress-1", "submission")?;
        let message = letter(&fresh_id(), ALICE, to, 500);
        smtp::submit(submission, ALICE, PASSWORD, &[to], &message).await?;
        Ok(())
    }

    /// Runs a `postino` command, and returns its output.
    pub(super) async fn run(&self, arguments: &[&str]) -> Result<String> {
        self.cluster.command(arguments).await?.success()
    }

    /// Runs a `postino` command with `--json`.
    pub(super) async fn json(&self, arguments: &[&str]) -> Result<Value> {
        let arguments = [arguments, &["--json"]].concat();
        Ok(serde_json::from_str(&self.run(&arguments).await?)?)
    }

    pub(super) fn set_drives(&self, drive: Drive) -> Result<()> {
        let mut stores = STORES.into_iter();
        stores.try_for_each(|store| self.drives.set(store, drive))
    }

    /// Whether a store other than `dead` leads the mail shard. Each is asked once, and a follower refuses at once.
    pub(super) async fn has_leader_besides(&self, dead: &str) -> Result<bool> {
        for store in STORES.into_iter().filter(|store| *store != dead) {
            let endpoint = format!("http://{}", self.cluster.address(store, "admin")?);
            let mut client = ShardsClient::new(self.channels.get(&endpoint, Role::Store)?);
            let request = ReadIndexRequest { shard: SHARD };
            if client.read_index(request).await.is_ok() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
