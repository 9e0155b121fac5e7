//! Renames, display names, shared accounts and SCIM, on three stores with mutual TLS.

mod archives;
mod renames;
mod scim;
mod shared_logins;

use anyhow::{Context, Result};
use postino_tests::dns::Dns;
use postino_tests::imap::Imap;
use postino_tests::smtp::{self, Smtp};
use postino_tests::status::{list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD};
use serde_json::{Value, json};

use crate::spam_commands::{refused, result};

async fn start(dns: &Dns) -> Result<Cluster> {
    let builder = Cluster::builder()
        .stores(3)
        .tls()
        .set("store.shards", 2)
        .set("listen.web", "127.0.0.1:0")
        .set("web.console", true)
        .set("routing.dns", dns.address());
    let cluster = builder.start().await?;
    until_status(&cluster, "store-2", "feature level 9", |status| {
        let shards = list(status, "shards");
        let voters = |shard: &Value| {
            list(shard, "replicas")
                .iter()
                .filter(|it| it["voter"] == true)
                .count()
        };
        shards.len() == 3
            && shards
                .iter()
                .all(|it| it["level"].as_u64() >= Some(9) && voters(it) == 3)
    })
    .await?;
    Ok(cluster)
}

async fn run_all(cluster: &Cluster, lines: &[&str]) -> Result<()> {
    for line in lines {
        result(cluster, line).await?;
    }
    Ok(())
}

/// The row with this address in a command's list; null if there is none.
async fn row(cluster: &Cluster, line: &str, address: &str) -> Result<Value> {
    let rows = result(cluster, line).await?;
    let found = rows
        .as_array()
        .context("rows")?
        .iter()
        .find(|it| it["address"] == address);
    Ok(found.cloned().unwrap_or_default())
}

fn message(from: &str, subject: &str) -> Vec<u8> {
    format!("From: {from}\r\nSubject: {subject}\r\n\r\nText\r\n").into_bytes()
}

/// Delivers one message from outside to each address.
async fn deliver(cluster: &Cluster, subject: &str, addresses: &[&str]) -> Result<()> {
    let from = "ann@remote.test";
    for to in addresses {
        smtp::send(cluster.smtp()?, from, &[to], &message(from, subject)).await?;
    }
    cluster.until_queue_is_empty(seconds(60)).await
}

/// The reply code of a login for submission.
async fn login_code(cluster: &Cluster, user: &str, password: &str) -> Result<u16> {
    let mut smtp = Smtp::greet(cluster.address("ingress-1", "submission")?).await?;
    Ok(smtp.authenticate(user, password).await?.code)
}
