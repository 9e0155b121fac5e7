//! The gRPC calls, rows read and rows written that a plain delivery and a login cost.
//!
//! Background work only adds to the counters. So each operation is repeated, and the lowest increase of each
//! counter is its cost. With one store and one mail shard, a delivery is complete when the client has `250`.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use postino_tests::imap::Imap;
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::cost::{get, metric};
use postino_tests::status::{HIGHEST, list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, DOMAIN, PASSWORD, smtp};
use serde_json::Value;

/// The most that each operation may cost. Raise a bound only for a feature that is worth it to every user.
const DELIVERY: Cost = Cost {
    calls: 2,
    rows_read: 14,
    rows_written: 12,
};
const LOGIN: Cost = Cost {
    calls: 5,
    rows_read: 24,
    rows_written: 4,
};

/// The most repetitions of an operation. They end once its cost is within the bounds.
const SAMPLES: usize = 200;
/// The calls that a first login causes after its reply.
const LOGIN_REPORTS: [&str; 2] = ["RecordLogin", "ReportLogin"];
/// This series rises before the response is sent, unlike `postino_grpc_requests_total`.
const CALLS: &str = "postino_grpc_request_duration_seconds_count{";

#[derive(Debug)]
struct Cost {
    calls: u64,
    rows_read: u64,
    rows_written: u64,
}

#[derive(Debug, Clone, Copy)]
enum Operation {
    /// A small message from outside to one account.
    Delivery,
    /// An account's first IMAP login, which no cache answers.
    Login,
}

/// The counters of all processes, or their increase.
#[derive(Debug, Default)]
struct Counts {
    /// By method.
    calls: BTreeMap<String, u64>,
    rows_read: u64,
    rows_written: u64,
}

impl Counts {
    fn calls_of(&self, method: &str) -> u64 {
        self.calls.get(method).copied().unwrap_or(0)
    }

    /// Applies `combine` to each counter of the two, and omits the methods without calls.
    fn merge(&self, other: &Self, combine: fn(u64, u64) -> u64) -> Self {
        let mut calls = self.calls.clone();
        calls.retain(|method, count| {
            *count = combine(*count, other.calls_of(method));
            *count > 0
        });
        Self {
            calls,
            rows_read: combine(self.rows_read, other.rows_read),
            rows_written: combine(self.rows_written, other.rows_written),
        }
    }

    fn is_within(&self, bound: &Cost) -> bool {
        self.calls.values().sum::<u64>() <= bound.calls
            && self.rows_read <= bound.rows_read
            && self.rows_written <= bound.rows_written
    }
}

/// Reads the counters. A store reads rows for its metrics page, so the meter deducts those.
struct Meter {
    servers: Vec<SocketAddr>,
    scrapes: u64,
    rows_per_scrape: u64,
    /// The last login. It keeps the shard's change stream open, which the next login would have to reopen.
    session: Option<Imap>,
}

impl Meter {
    async fn new(cluster: &Cluster) -> Result<Self> {
        let mut servers = Vec::new();
        for node in cluster.nodes()? {
            servers.push(cluster.address(&node.name, "http")?);
        }
        let mut meter = Self {
            servers,
            scrapes: 0,
            rows_per_scrape: 0,
            session: None,
        };
        let (mut last, mut lowest) = (meter.read().await?.rows_read, u64::MAX);
        for _ in 0..20 {
            let now = meter.read().await?.rows_read;
            (last, lowest) = (now, lowest.min(now - last));
        }
        meter.rows_per_scrape = lowest;
        Ok(meter)
    }

    async fn read(&mut self) -> Result<Counts> {
        self.scrapes += 1;
        let mut counts = Counts::default();
        for server in &self.servers {
            let (_, page) = get(*server, "/metrics").await?;
            let count = |name: &str| metric(&page, name).unwrap_or(0.0) as u64;
            counts.rows_read += count("postino_store_rows_read_total");
            counts.rows_written += count("postino_store_rows_written_total");
            for line in page.lines().filter(|line| line.starts_with(CALLS)) {
                let (_, rest) = line.split_once("method=\"").context("a method")?;
                let (method, _) = rest.split_once('"').context("a method")?;
                let (_, value) = rest.rsplit_once(' ').context("a value")?;
                *counts.calls.entry(method.to_owned()).or_default() += value.parse::<u64>()?;
            }
        }
        Ok(counts)
    }

    /// The increase of the counters during the operation with this number.
    async fn sample(
        &mut self,
        cluster: &Cluster,
        operation: Operation,
        number: usize,
    ) -> Result<Counts> {
        let before = self.read().await?;
        self.scrapes = 0;
        match operation {
            Operation::Delivery => {
                let sender = "sender@elsewhere.test";
                let message = letter(&fresh_id(), sender, BOB, 1000);
                smtp::send(cluster.smtp()?, sender, &[BOB], &message).await?;
            }
            Operation::Login => {
                let session = Imap::login(cluster.imap()?, &user(number), PASSWORD).await?;
                let is_reported = async || {
                    let now = self.read().await.ok()?;
                    let has_risen = |method: &&str| now.calls_of(method) > before.calls_of(method);
                    LOGIN_REPORTS.iter().all(has_risen).then_some(())
                };
                until("the login is reported", seconds(60), is_reported).await?;
                drop(self.session.replace(session));
            }
        }
        let mut increase = self.read().await?.merge(&before, u64::saturating_sub);
        let own_rows = self.scrapes * self.rows_per_scrape;
        increase.rows_read = increase.rows_read.saturating_sub(own_rows);
        Ok(increase)
    }
}

fn user(number: usize) -> String {
    format!("u{number}@{DOMAIN}")
}

async fn cost_of(cluster: &Cluster, operation: Operation, bound: &Cost) -> Result<Counts> {
    let mut meter = Meter::new(cluster).await?;
    let mut lowest = meter.sample(cluster, operation, 0).await?;
    for number in 1..SAMPLES {
        if lowest.is_within(bound) {
            break;
        }
        let sample = meter.sample(cluster, operation, number).await?;
        lowest = lowest.merge(&sample, u64::min);
    }
    Ok(lowest)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_delivery_and_a_login_stay_within_their_calls_and_rows() -> Result<()> {
    let builder = Cluster::builder().stores(1).set("store.shards", 1);
    let cluster = builder.start().await?;
    let is_ready = |status: &Value| {
        let shards = list(status, "shards");
        shards.len() == 2
            && shards
                .iter()
                .all(|it| it["level"].as_u64() >= Some(HIGHEST))
    };
    until_status(&cluster, "store-1", "the level has risen", is_ready).await?;
    let file = cluster.path().join("accounts.csv");
    let lines = (0..SAMPLES).map(|number| format!("{},{PASSWORD}\n", user(number)));
    let lines: String = lines.collect();
    std::fs::write(&file, format!("address,password\n{lines}"))?;
    let path = file.to_string_lossy();
    cluster
        .command(&["account", "import", &path])
        .await?
        .success()?;

    // Logins come first, so that no background work of the deliveries falls into their samples.
    let login = cost_of(&cluster, Operation::Login, &LOGIN).await?;
    let delivery = cost_of(&cluster, Operation::Delivery, &DELIVERY).await?;
    let report = format!(
        "delivery: {delivery:?}, at most {DELIVERY:?}\nlogin: {login:?}, at most {LOGIN:?}"
    );
    ensure!(
        delivery.is_within(&DELIVERY) && login.is_within(&LOGIN),
        "an operation exceeds its bounds\n{report}"
    );
    ensure!(
        delivery.calls_of("Accept") > 0 && delivery.rows_read > 0 && delivery.rows_written > 0,
        "a counter does not rise\n{report}"
    );
    cluster.down().await
}
