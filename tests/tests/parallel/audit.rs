//! The audit log of a cluster: who did what at whichever node, told by each of them.

use anyhow::{Context, Result, ensure};
use postino_tests::status::{list, until_status};
use postino_tests::wait::{seconds, until};
use postino_tests::{BOB, Cluster, PASSWORD, imap};
use serde_json::Value;

/// The acts that a store tells of since the cluster began, once all outcomes are known.
async fn acts(cluster: &Cluster, at: &str) -> Result<Vec<Value>> {
    until(
        &format!("the outcome of every act at {at}"),
        seconds(30),
        async || {
            let told = cluster.command_at(at, &["audit", "list", "--json"]).await;
            let acts: Vec<Value> = serde_json::from_str(&told.ok()?.success().ok()?).ok()?;
            acts.iter()
                .all(|act| act["outcome"].is_string())
                .then_some(acts)
        },
    )
    .await
}

fn of<'a>(acts: &'a [Value], method: &str) -> Vec<&'a Value> {
    acts.iter().filter(|act| act["method"] == method).collect()
}

#[tokio::test]
async fn every_node_records_and_tells_who_did_what() -> Result<()> {
    let cluster = Cluster::builder().stores(3).tls().start().await?;
    until_status(&cluster, "store-1", "records can be kept", |status| {
        let control = list(status, "shards").first();
        control.is_some_and(|shard| shard["level"].as_u64() >= Some(4))
    })
    .await?;
    // At each node: two of them hand it on, and it is recorded once all the same.
    for store in ["store-1", "store-2", "store-3"] {
        let domain = format!("{store}.test");
        let add = ["domain", "add", &domain];
        cluster.command_at(store, &add).await?.success()?;
        let again = cluster.command_at(store, &add).await?;
        assert_eq!(again.code, 1);
        assert!(
            again.stderr.contains("postino domain list"),
            "{}",
            again.stderr
        );
    }
    imap::inbox(cluster.imap()?, BOB, PASSWORD, 0).await?;
    let files = tempfile::tempdir()?;
    let into = files.path().join("bob").display().to_string();
    cluster.command(&["export", BOB, &into]).await?.success()?;

    let told = acts(&cluster, "store-2").await?;
    let added = of(&told, "Admin/AddDomain");
    let added: Vec<_> = added
        .iter()
        .filter(|act| {
            let domain = act["arguments"]["domain"].as_str();
            domain.is_some_and(|domain| domain.starts_with("store-"))
        })
        .collect();
    assert_eq!(added.len(), 6, "{told:#?}");
    for (place, act) in added.iter().enumerate() {
        assert_eq!(act["parties"], "admin", "{act:#}");
        ensure!(
            act["certificate"]
                .as_str()
                .is_some_and(|serial| serial.len() > 8),
            "{act:#}"
        );
        ensure!(
            act["from"]
                .as_str()
                .is_some_and(|from| from.starts_with("127.")),
            "{act:#}"
        );
        ensure!(
            act["program"]
                .as_str()
                .is_some_and(|name| name.starts_with("postino/")),
            "{act:#}"
        );
        let outcome = act["outcome"].as_str().context("an outcome")?;
        assert_eq!(outcome == "done", place % 2 == 0, "{act:#}");
    }
    let nodes: std::collections::BTreeSet<_> =
        added.iter().map(|act| act["node"].as_u64()).collect();
    assert_eq!(nodes.len(), 3, "each node took two of them");
    // An operator who reads somebody's mail is seen; a reader of his own is not.
    let read = of(&told, "Mailboxes/ReadMessage");
    assert!(
        !read.is_empty() && read.iter().all(|act| act["parties"] == "admin"),
        "{read:#?}"
    );

    // Whoever leads, all nodes tell the same.
    let leader = cluster.leader(0).await?;
    cluster.kill(&leader).await?;
    let other = if leader == "store-1" {
        "store-3"
    } else {
        "store-1"
    };
    let later = acts(&cluster, other).await?;
    assert_eq!(later, told);
    // And each has its lines, for those who collect them.
    for store in ["store-1", "store-2", "store-3"] {
        let log = cluster.log(store);
        let lines = log.lines().filter(|line| line.contains("admin action"));
        let mine = lines.filter(|line| line.contains(&format!("{store}.test")));
        // Two lines each for the domain, its DKIM key, and the refused repetition.
        assert_eq!(mine.count(), 6, "{store}: {log}");
    }
    Ok(())
}
