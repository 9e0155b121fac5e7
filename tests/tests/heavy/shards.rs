//! Shards that are added, accounts that the balancer moves, and replicas that are rebuilt.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use postino_tests::letter::{fresh_id, letter};
use postino_tests::load::journal::Fate;
use postino_tests::load::letters::Letters;
use postino_tests::load::mailboxes::verify;
use postino_tests::replicas::agree;
use postino_tests::status::{HIGHEST, is_settled, list, node, number, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{ALICE, BOB, Cluster, PASSWORD, smtp};
use serde_json::{Value, json};
use tempfile::TempDir;

const CAROL: &str = "carol@example.org";

/// Runs a command whose words have no spaces.
async fn run(cluster: &Cluster, command: &str) -> Result<String> {
    let words: Vec<&str> = command.split(' ').collect();
    cluster.command(&words).await?.success()
}

async fn json(cluster: &Cluster, command: &str) -> Result<Value> {
    let said = run(cluster, &format!("{command} --json")).await?;
    Ok(serde_json::from_str(&said)?)
}

/// Waits until this many mail shards have three replicas and the highest feature level.
async fn settled(cluster: &Cluster, at: &str, shards: usize) -> Result<Value> {
    let holds = |status: &Value| {
        let mut all = list(status, "shards").iter();
        is_settled(status, shards + 1, 3)
            && status["identity"]["mail_shards"] == shards
            && all.all(|shard| shard["level"] == HIGHEST)
    };
    until_status(cluster, at, "the shards are settled", holds).await
}

/// The shard of each account.
async fn homes(cluster: &Cluster) -> Result<BTreeMap<String, u64>> {
    let accounts = json(cluster, "account list").await?;
    let home = |row: &Value| Some((row["address"].as_str()?.to_owned(), row["shard"].as_u64()?));
    let homes = accounts.as_array().context("accounts")?.iter().map(home);
    homes.collect::<Option<_>>().context("an account's shard")
}

async fn add_account(cluster: &Cluster, address: &str) -> Result<()> {
    let path = cluster.path().join("accounts.csv");
    std::fs::write(&path, format!("{address}:{{PLAIN}}{PASSWORD}\n"))?;
    let add = format!("account import {}", path.display());
    run(cluster, &add).await.map(drop)
}

/// Submits a message, and returns its id.
async fn send(cluster: &Cluster, to: &str, size: usize) -> Result<String> {
    let id = fresh_id();
    let server = cluster.address("ingress-1", "submission")?;
    smtp::submit(
        server,
        ALICE,
        PASSWORD,
        &[to],
        &letter(&id, ALICE, to, size),
    )
    .await?;
    Ok(id)
}

/// Checks that each acknowledged message is in its mailbox once.
async fn check(cluster: &Cluster, wanted: &BTreeMap<String, BTreeMap<String, Fate>>) -> Result<()> {
    cluster.until_queue_is_empty(seconds(90)).await?;
    let verdict = verify(cluster.imap()?, PASSWORD, wanted).await?;
    ensure!(verdict.found > 0, "{verdict:?}");
    verdict.check()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_are_added_under_load_and_survive_restarts_and_a_restore() -> Result<()> {
    let builder = Cluster::builder().tls().set("store.shards", 2);
    let cluster = builder.start().await?;
    let status = settled(&cluster, "store-1", 2).await?;
    let backups = TempDir::new()?;
    let [full, later] = ["full", "later"].map(|name| backups.path().join(name));
    let letters = Letters::start(&cluster).await?;
    letters.grow(20).await?;
    run(&cluster, &format!("backup create {}", full.display())).await?;
    for count in ["1", "1025"] {
        let refused = cluster
            .command(&["cluster", "shards", "--count", count])
            .await?;
        ensure!(
            refused.stderr.contains("from 2 to 1024"),
            "{}",
            refused.stderr
        );
    }

    // With a node down, the new shards start and stay out of use.
    let third: u64 = number(&cluster, &status, "store-3")?.parse()?;
    cluster.stop("store-3").await?;
    run(&cluster, "cluster shards --count 5").await?;
    let waiting = json!({ "created": 5, "ready": 2, "awaited_nodes": [third] });
    let waits = async || (json(&cluster, "cluster shards").await.ok()? == waiting).then_some(());
    until("only the third node is awaited", seconds(60), waits).await?;
    cluster.kill("store-1").await?;
    cluster.start("store-3").await?;
    cluster.start("store-1").await?;
    let said = run(&cluster, "cluster shards --count 5 --wait").await?;
    ensure!(said.contains("5 mail shards are in use"), "{said}");
    settled(&cluster, "store-1", 5).await?;

    add_account(&cluster, CAROL).await?;
    assert_eq!(homes(&cluster).await?[CAROL], 3);
    run(&cluster, &format!("account move {BOB} --to 5 --wait")).await?;
    let to_carol = send(&cluster, CAROL, 2000).await?;
    letters.grow(30).await?;
    // A node that joins later knows the added shards, and gets replicas.
    cluster.add("store", 4).await?;
    let has_share = |status: &Value| {
        let nodes = list(status, "nodes");
        nodes.len() == 4 && nodes.iter().all(|it| it["replicas"].as_u64() >= Some(4))
    };
    until_status(&cluster, "store-4", "it has its share", has_share).await?;
    settled(&cluster, "store-4", 5).await?;
    let (_, to_bob) = letters.stop().await?;
    let wanted = BTreeMap::from([
        (BOB.to_owned(), to_bob),
        (CAROL.to_owned(), [(to_carol, Fate::Acknowledged)].into()),
    ]);
    check(&cluster, &wanted).await?;
    agree(&cluster, "store-4").await?;

    let (full, target) = (full.display(), later.display());
    run(
        &cluster,
        &format!("backup create {target} --incremental {full}"),
    )
    .await?;
    cluster.down().await?;
    let restored = Cluster::builder().stores(1).restore(&later).start().await?;
    check(&restored, &wanted).await?;
    assert_eq!(homes(&restored).await?[BOB], 5);
    let grown = json(&restored, "cluster shards --count 6 --wait").await?;
    assert_eq!(grown["ready"], 6);
    restored.down().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_balancer_fills_an_added_shard() -> Result<()> {
    let builder = Cluster::builder()
        .set("store.shards", 1)
        .set("balancer.interval", "500ms")
        .set("balancer.min_difference", "64KiB");
    let cluster = builder.start().await?;
    settled(&cluster, "store-1", 1).await?;
    let mut wanted = BTreeMap::new();
    for number in 0..4 {
        let address = format!("user{number}@example.org");
        add_account(&cluster, &address).await?;
        let id = send(&cluster, &address, 50_000).await?;
        wanted.insert(address, [(id, Fate::Acknowledged)].into());
    }
    cluster.until_queue_is_empty(seconds(60)).await?;
    run(&cluster, "cluster shards --count 2 --wait").await?;
    let is_even = async || {
        let homes = homes(&cluster).await.ok()?;
        let moved = wanted.keys().filter(|address| homes[*address] == 2);
        (moved.count() == 2).then_some(())
    };
    let waited = until("each shard has two accounts", seconds(90), is_even).await;
    waited.with_context(|| cluster.logs())?;
    check(&cluster, &wanted).await?;
    cluster.down().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_replicas_of_a_node_that_stays_down_are_rebuilt() -> Result<()> {
    let builder = Cluster::builder()
        .stores(4)
        .set("store.shards", 3)
        .set("balancer.rebuild_after", "2s");
    let cluster = builder.start().await?;
    let is_even = |status: &Value| {
        let mut nodes = list(status, "nodes").iter();
        is_settled(status, 4, 3) && nodes.all(|node| node["replicas"] == 3)
    };
    let status = until_status(&cluster, "store-1", "replicas are even", is_even).await?;
    let id = send(&cluster, BOB, 2000).await?;
    let lost = number(&cluster, &status, "store-2")?;
    cluster.kill("store-2").await?;
    let is_rebuilt = |status: &Value| {
        let mut others = list(status, "nodes")
            .iter()
            .filter(|it| it["replicas"] != 0);
        node(status, &lost).is_some_and(|node| node["replicas"] == 0)
            && others.clone().count() == 3
            && others.all(|node| node["replicas"] == 4)
            && list(status, "moves").is_empty()
    };
    until_status(&cluster, "store-1", "its replicas are rebuilt", is_rebuilt).await?;
    // The node needs no command when it returns.
    cluster.start("store-2").await?;
    until_status(&cluster, "store-2", "it has its share again", is_even).await?;
    let wanted = [(BOB.to_owned(), [(id, Fate::Acknowledged)].into())];
    check(&cluster, &wanted.into()).await?;
    agree(&cluster, "store-1").await?;
    cluster.down().await
}
