//! Whose letters come in while faults happen: the longer a run, the more people, so that each mailbox
//! stays of a size that can be moved and looked at between two faults.

use std::fmt::Write as _;
use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use fastrand::Rng;

use super::PASSWORD;
use crate::load::mailboxes::Fates;
use crate::{ALICE, BOB, Cluster};

/// One pair for each of these.
const PAIR: Duration = Duration::from_secs(120);

/// Pairs of accounts. Every other letter to a pair goes to the first of it, and every other one to
/// both. The first pair is BOB and ALICE.
#[derive(Debug, Clone)]
pub(super) struct People(Vec<[String; 2]>);

impl People {
    /// As many as a run of this length needs.
    pub(super) fn of(length: Duration) -> Self {
        let more = length.as_secs().div_ceil(PAIR.as_secs());
        let others = (1..more).map(|n| ["a", "b"].map(|name| format!("{name}{n}@example.org")));
        Self(
            std::iter::once([BOB, ALICE].map(str::to_owned))
                .chain(others)
                .collect(),
        )
    }

    /// Makes those that the cluster does not know, and an alias for every kind of letter.
    pub(super) async fn settle_in(&self, cluster: &Cluster) -> Result<()> {
        if self.0.len() > 1 {
            let mut list = String::new();
            for name in self.0.iter().skip(1).flatten() {
                writeln!(list, "{name},{PASSWORD}")?;
            }
            let path = cluster.path().join("people.csv");
            fs::write(&path, list)?;
            let path = path.to_str().context("a path in UTF-8")?;
            let command = ["account", "import", path];
            cluster.command(&command).await?.success()?;
        }
        for (n, [first, second]) in self.0.iter().enumerate() {
            let targets = [&[first.as_str()][..], &[first, second]];
            for (targets, alias) in targets.into_iter().zip(aliases(n)) {
                let command = [&["alias", "add", &alias][..], targets].concat();
                cluster.command(&command).await?.success()?;
            }
        }
        Ok(())
    }

    /// How many aliases there are: u0, u1 …
    pub(super) fn aliases(&self) -> usize {
        self.0.len().saturating_mul(2)
    }

    /// One of them: every other time of the first pair, which is looked at all the while.
    pub(super) fn any(&self, random: &mut Rng) -> &str {
        let pair = match random.bool() {
            true => 0,
            false => random.usize(..self.0.len()),
        };
        &self.0[pair][random.usize(..2)]
    }

    /// What belongs in which mailbox.
    pub(super) fn owed(&self, journal: &Fates) -> Result<Fates> {
        let to = |alias: String| {
            let fates = journal.get(&alias).cloned();
            fates.with_context(|| format!("no letters to {alias}"))
        };
        let mut owed = Fates::new();
        for (n, [first, second]) in self.0.iter().enumerate() {
            let [one, both] = aliases(n);
            let both = to(both)?;
            let firsts = to(one)?.into_iter().chain(both.clone()).collect();
            owed.insert(first.clone(), firsts);
            owed.insert(second.clone(), both);
        }
        Ok(owed)
    }
}

/// The aliases of a pair: for the first of it, and for both.
fn aliases(pair: usize) -> [String; 2] {
    [0, 1].map(|n| format!("u{}@example.org", pair * 2 + n))
}
