//! Mail for an account whose Sieve script files each message twice, redirects it and answers it. Each of
//! these must happen exactly once for an accepted message, and all or none of them for any other.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::{PASSWORD, Plan};
use crate::Cluster;
use crate::load::journal::{Fate, Journal};
use crate::load::mailboxes::{Contents, Fates, ids_in};
use crate::load::smtp;
use crate::wait::{seconds, until};

/// The account with the script.
pub(super) const FILTERED: &str = "filtered0@example.org";
/// The journal of its messages, in the cluster's directory.
pub(super) const JOURNAL: &str = "scripts.journal";
const SENDER: &str = "sender@example.org";
const TARGET: &str = "target@example.org";
/// The script's load is the main load divided by this.
const SHARE: u32 = 25;
/// A period of 0 answers every message, so that no vacation record can hide a second reply.
const SCRIPT: &str = r#"require ["fileinto", "mailbox", "vacation-seconds"];
fileinto :create "One";
fileinto :create "Two";
redirect "target@example.org";
vacation :seconds 0 "Away";
"#;
/// Each effect, with its account, its mailbox, and the field that names the original message.
const EFFECTS: [(&str, &str, &str, &str); 4] = [
    ("copies in One", FILTERED, "One", "MESSAGE-ID"),
    ("copies in Two", FILTERED, "Two", "MESSAGE-ID"),
    ("redirects", TARGET, "INBOX", "MESSAGE-ID"),
    ("vacation replies", SENDER, "INBOX", "IN-REPLY-TO"),
];

/// The messages that were sent to the account, and their effects.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Filtered {
    /// By Message-ID.
    pub sent: BTreeMap<String, Fate>,
    /// By effect, how often each message had it.
    pub effects: Contents,
}

impl Filtered {
    /// Reads the journal and the mailboxes.
    pub(super) async fn read(cluster: &Cluster) -> Result<Self> {
        Self::of(cluster, Journal::read(&cluster.path().join(JOURNAL))?).await
    }

    /// Reads the effects of the messages in `journal`.
    pub(super) async fn of(cluster: &Cluster, mut journal: Fates) -> Result<Self> {
        let sent = journal.remove(FILTERED).unwrap_or_default();
        ensure!(
            sent.values().any(|fate| *fate == Fate::Acknowledged),
            "no message for the script was accepted"
        );
        let mut effects = Contents::new();
        for (effect, address, mailbox, field) in EFFECTS {
            let ids = ids_in(cluster.imap()?, address, PASSWORD, mailbox, field).await;
            effects.insert(effect.to_owned(), ids.context(effect)?);
        }
        Ok(Self { sent, effects })
    }

    /// An error names a message whose effects are missing or repeated.
    pub(super) fn check(&self) -> Result<()> {
        for (id, fate) in &self.sent {
            let count = |effect: &str| self.effects.get(effect)?.get(id).copied();
            let counts = EFFECTS.map(|(effect, ..)| (effect, count(effect).unwrap_or(0)));
            let all = |expected| counts.iter().all(|(_, count)| *count == expected);
            ensure!(
                all(1) || all(0) && *fate == Fate::Unknown,
                "{id} ({fate:?}) has {counts:?}"
            );
        }
        for (effect, ids) in &self.effects {
            let unsent = ids.keys().find(|id| !self.sent.contains_key(*id));
            ensure!(
                unsent.is_none(),
                "{unsent:?} has {effect}, but was never sent"
            );
        }
        Ok(())
    }
}

/// Creates the accounts and activates the script.
pub(super) async fn prepare(cluster: &Cluster) -> Result<()> {
    let path = |name| cluster.path().join(name).display().to_string();
    let (accounts, script) = (path("scripts.csv"), path("faults.sieve"));
    fs::write(
        &accounts,
        [FILTERED, SENDER, TARGET]
            .map(|name| format!("{name},{PASSWORD}\n"))
            .concat(),
    )?;
    fs::write(&script, SCRIPT)?;
    cluster
        .command(&["account", "import", &accounts])
        .await?
        .success()?;
    // The shards of a new cluster need a moment to reach the feature level of scripts.
    let put = ["sieve", "put", FILTERED, &script, "--activate"];
    let stored = async || cluster.command(&put).await.ok()?.success().ok();
    until("the script is active", seconds(60), stored)
        .await
        .map(drop)
}

/// The load, with its journal.
pub(super) fn load(cluster: &Cluster, plan: &Plan) -> Result<(smtp::Plan, Journal)> {
    let mut load = smtp::Plan {
        connections: 2,
        rate: Some(plan.rate.div_ceil(SHARE)),
        size: 1000,
        has_large: true,
        sender: SENDER.to_owned(),
        ..smtp::Plan::to_aliases(cluster.smtp()?, 1, plan.length)
    };
    load.accounts.pattern = FILTERED.replace('0', "{}");
    Ok((load, Journal::open(&cluster.path().join(JOURNAL))?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effects_happen_once_and_together() {
        let holds = |fate, counts: [usize; 4]| {
            let effect = |n: usize| {
                (
                    EFFECTS[n].0.to_owned(),
                    [("id".to_owned(), counts[n])].into(),
                )
            };
            let filtered = Filtered {
                sent: [("id".to_owned(), fate)].into(),
                effects: (0..4).map(effect).collect(),
            };
            filtered.check().is_ok()
        };
        assert!(holds(Fate::Unknown, [0; 4]) && !holds(Fate::Acknowledged, [0; 4]));
        for fate in [Fate::Acknowledged, Fate::Unknown] {
            assert!(holds(fate, [1; 4]));
            for (effect, count) in (0..4).flat_map(|effect| [(effect, 0), (effect, 2)]) {
                let mut counts = [1; 4];
                counts[effect] = count;
                assert!(!holds(fate, counts), "{counts:?}");
            }
        }
    }
}
