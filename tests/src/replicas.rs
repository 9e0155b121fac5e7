//! Whether the replicas of each shard hold the same at the same place of its log: `cluster verify`,
//! run, read and judged.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use crate::Cluster;
use crate::wait::{seconds, until};

/// What one replica holds, as `cluster verify --json` says it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    /// The shard.
    pub shard: u32,
    /// The node; absent where the shard could not be asked.
    pub node: Option<u64>,
    /// Where in the shard's log.
    pub index: u64,
    /// The checksum of all that it holds there, if it could be had.
    pub checksum: Option<String>,
    /// The same without the bodies.
    #[serde(default)]
    pub rows_checksum: Option<String>,
    /// What the command thinks of it.
    pub result: String,
}

/// What `cluster verify --json` says of all.
#[derive(Debug, Clone, Deserialize)]
pub struct Comparison {
    /// Whether all replicas of all shards hold the same.
    pub agree: bool,
    /// Each of them.
    pub replicas: Vec<Replica>,
}

impl Comparison {
    /// Replicas that are said to differ.
    pub fn odd(&self) -> Vec<&Replica> {
        let replicas = self.replicas.iter();
        replicas
            .filter(|replica| replica.result == "differs")
            .collect()
    }
}

/// Comparisons of one shard after the other, again and again, each asked of another store.
pub struct Rounds<'a> {
    cluster: &'a Cluster,
    stores: usize,
    shards: u32,
    asked: u32,
}

impl<'a> Rounds<'a> {
    /// Has compared nothing yet. The cluster has so many stores, and so many shards that hold mail.
    pub fn new(cluster: &'a Cluster, stores: usize, shards: u32) -> Self {
        Self {
            cluster,
            stores,
            shards,
            asked: 0,
        }
    }

    /// The cluster has this many mail shards now.
    pub fn grow(&mut self, shards: u32) {
        self.shards = shards;
    }

    /// The next comparison, and the store that made it. One that cannot be asked is no news.
    pub async fn compare(&mut self) -> (String, Comparison) {
        loop {
            let store = format!("store-{}", self.asked as usize % self.stores + 1);
            let shard = (self.asked % (self.shards + 1)).to_string();
            self.asked += 1;
            let said = ask(self.cluster, &store, &["--shard", &shard]).await;
            if let Ok((_, comparison)) = said {
                return (store, comparison);
            }
            sleep(seconds(1)).await;
        }
    }
}

/// The exit code of `cluster verify --json` at a store, and what it says.
async fn ask(cluster: &Cluster, at: &str, more: &[&str]) -> Result<(i32, Comparison)> {
    let verify = ["cluster", "verify", "--json", "--patience", "60"];
    let arguments = [&verify[..], more].concat();
    let output = cluster.command_at(at, &arguments).await?;
    let (code, said) = (output.code, output.stderr.clone());
    let comparison: Comparison = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("cluster verify: exit {code}: {} {said}", output.text()))?;
    Ok((code, comparison))
}

/// What a store says of all shards. The command's judgement, its exit code and ours are one.
async fn verify(cluster: &Cluster, at: &str) -> Result<Comparison> {
    let (code, comparison) = ask(cluster, at, &[]).await?;
    let agree = check(&comparison.replicas).is_ok();
    ensure!(
        agree == comparison.agree && agree == (code == 0),
        "cluster verify: exit {code}, of which we say {agree}: {comparison:?}"
    );
    Ok(comparison)
}

/// Waits until all replicas of all shards agree; none may ever differ.
pub async fn agree(cluster: &Cluster, at: &str) -> Result<()> {
    let comparison = decided(cluster, at).await?;
    ensure!(comparison.agree, "{comparison:#?}");
    Ok(())
}

/// Waits until all replicas of all shards agree, or some differ: one that cannot be asked, since it moves
/// just now, is neither.
pub async fn decided(cluster: &Cluster, at: &str) -> Result<Comparison> {
    let mut last = None;
    // One comparison of much mail takes a minute.
    let look = until("all replicas agree", seconds(180), async || {
        let comparison = verify(cluster, at).await.ok()?;
        let decided = comparison.agree || !comparison.odd().is_empty();
        last = Some(comparison.clone());
        decided.then_some(comparison)
    });
    look.await.with_context(|| format!("{last:#?}"))
}

/// An error unless all replicas of each shard have one checksum at one index.
pub fn check(replicas: &[Replica]) -> Result<()> {
    ensure!(!replicas.is_empty(), "nothing was compared");
    let unknown = replicas.iter().find(|one| one.checksum.is_none());
    if let Some(replica) = unknown {
        let (shard, node) = (replica.shard, replica.node);
        bail!(
            "shard {shard} at {node:?} has no checksum: {}",
            replica.result
        );
    }
    compared(replicas).map(drop)
}

/// The shards of which several replicas have a checksum; an error unless it is one, at one index.
pub fn compared(replicas: &[Replica]) -> Result<BTreeSet<u32>> {
    let mut shards: BTreeMap<u32, (u64, &str)> = BTreeMap::new();
    let mut compared = BTreeSet::new();
    for replica in replicas {
        let Some(checksum) = &replica.checksum else {
            continue;
        };
        let (shard, node) = (replica.shard, replica.node);
        let here = (replica.index, checksum.as_str());
        if let Some(there) = shards.insert(shard, here) {
            ensure!(
                here == there,
                "shard {shard} at {node:?} is {here:?}, elsewhere {there:?}"
            );
            compared.insert(shard);
        }
    }
    Ok(compared)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_command_says_is_read_and_judged() -> Result<()> {
        let row = |node: u64, checksum: &str| {
            format!(
                r#"{{"shard": 1, "node": {node}, "endpoint": "http://h:1", "voter": true,
                     "index": 7, "checksum": {checksum}, "rows": 1, "bodies": 0, "result": "x"}}"#
            )
        };
        let read = |rows: [String; 2]| -> Result<Comparison> {
            let text = format!(r#"{{"agree": true, "replicas": [{}]}}"#, rows.join(","));
            Ok(serde_json::from_str(&text)?)
        };
        let equal = read([row(1, r#""aa""#), row(2, r#""aa""#)])?.replicas;
        check(&equal)?;
        assert_eq!(compared(&equal)?, BTreeSet::from([1]));
        // One that cannot be asked is equal to none, and differs from none.
        let alone = read([row(1, r#""aa""#), row(2, "null")])?.replicas;
        assert_eq!(compared(&alone)?, BTreeSet::new());
        for bad in [r#""ab""#, "null"] {
            let replicas = read([row(1, r#""aa""#), row(2, bad)])?.replicas;
            let said = check(&replicas).expect_err(bad).to_string();
            assert!(said.starts_with("shard 1 at Some(2)"), "{said}");
        }
        assert!(check(&[]).is_err());
        Ok(())
    }
}
