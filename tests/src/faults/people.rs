//! Whose letters come in while faults happen: the longer a run, the more people, so that each mailbox
//! stays of a size that can be moved and looked at between two faults.

use std::fmt::Write as _;
use std::fs;
use std::time::Duration;

use anyhow::{Context, Result};
use fastrand::Rng;

use super::PASSWORD;
use crate::load::mailboxes::Fates;
use crate::load::smtp::team;
use crate::{ALICE, BOB, Cluster};

/// One pair for each of these.
const PAIR: Duration = Duration::from_secs(120);

/// Pairs of accounts. Every other letter to a pair goes to the first of it, and every other one to
/// both. The first pair is BOB and ALICE. Each pair forms a team with two colleagues.
#[derive(Debug, Clone)]
pub(super) struct People(Vec<[String; 4]>);

impl People {
    /// As many as a run of this length needs.
    pub(super) fn of(length: Duration) -> Self {
        let more = length.as_secs().div_ceil(PAIR.as_secs());
        let members = |n: u64| ["a", "b", "c", "d"].map(|name| format!("{name}{n}@example.org"));
        let mut teams: Vec<[String; 4]> = (0..more.max(1)).map(members).collect();
        teams[0][0] = BOB.to_owned();
        teams[0][1] = ALICE.to_owned();
        Self(teams)
    }

    /// Makes those that the cluster does not know, and an alias for every kind of letter.
    pub(super) async fn settle_in(&self, cluster: &Cluster) -> Result<()> {
        let mut list = String::new();
        for name in self.0.iter().flatten().skip(2) {
            writeln!(list, "{name},{PASSWORD}")?;
        }
        let path = cluster.path().join("people.csv");
        fs::write(&path, list)?;
        let path = path.to_str().context("a path in UTF-8")?;
        let command = ["account", "import", path];
        cluster.command(&command).await?.success()?;
        for (n, members) in self.0.iter().enumerate() {
            for (alias, count) in aliases(n) {
                let mut command = vec!["alias", "add", alias.as_str()];
                command.extend(members[..count].iter().map(String::as_str));
                cluster.command(&command).await?.success()?;
            }
        }
        Ok(())
    }

    /// How many aliases there are: u0, u1 …
    pub(super) fn aliases(&self) -> usize {
        self.0.len().saturating_mul(2)
    }

    /// How many teams there are.
    pub(super) fn teams(&self) -> usize {
        self.0.len()
    }

    /// One of them: every other time of the first pair, which is looked at all the while.
    pub(super) fn any(&self, random: &mut Rng) -> &str {
        let pair = match random.bool() {
            true => 0,
            false => random.usize(..self.0.len()),
        };
        // A member of the pair twice as often as a colleague.
        &self.0[pair][random.usize(..6) % 4]
    }

    /// What belongs in which mailbox.
    pub(super) fn owed(&self, journal: &Fates) -> Result<Fates> {
        let to = |alias: String| {
            let fates = journal.get(&alias).cloned();
            fates.with_context(|| format!("no letters to {alias}"))
        };
        let mut owed = Fates::new();
        for (n, members) in self.0.iter().enumerate() {
            for (alias, count) in aliases(n) {
                let fates = to(alias)?;
                for member in &members[..count] {
                    let own = owed.entry(member.clone()).or_default();
                    own.extend(fates.clone());
                }
            }
        }
        Ok(owed)
    }
}

/// The aliases of a team, each with how many of its members it names.
fn aliases(pair: usize) -> [(String, usize); 3] {
    let [one, both] = [0, 1].map(|n| format!("u{}@example.org", pair * 2 + n));
    [(one, 1), (both, 2), (team(pair), 4)]
}
