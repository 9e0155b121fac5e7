//! All that was seen in a run, and whether it can be: no clock, no network, so that a history can be
//! kept, judged again, and changed in one place to see that the change is found.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail, ensure};
use serde::{Deserialize, Serialize};

use super::flags::Registers;
use super::protocols::Ledgers;
use super::scripts::Filtered;
use super::texts::Texts;
use super::timeline::Timeline;
use super::uids::{Look, Mailbox};
use super::{ledger, register};
use crate::load::mailboxes::{Contents, Fates, Verdict, judge};
use crate::replicas::{self, Replica};

/// What was seen.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct History {
    /// What became of each letter, by the mailbox that it belongs in.
    pub letters: Fates,
    /// What is in the mailboxes at the end.
    pub mailboxes: Contents,
    /// What the texts of the letters there are.
    pub texts: Texts,
    /// What was seen of some mailboxes in between, and at the end.
    pub looks: BTreeMap<String, Vec<Look>>,
    /// What happened to flags, by message.
    pub flags: Registers,
    /// What each comparison of a shard's replicas showed while faults happened.
    #[serde(default)]
    pub comparisons: Vec<Vec<Replica>>,
    /// What a Sieve script did with its messages.
    #[serde(default)]
    pub filtered: Filtered,
    /// The requests of the JMAP, DAV and POP3 clients.
    #[serde(default)]
    pub ledgers: Ledgers,
    /// The faults, and the service meanwhile. It has a check of its own.
    #[serde(default)]
    pub timeline: Timeline,
    /// What the replicas hold at the end; absent where the build cannot tell.
    pub replicas: Option<Vec<Replica>>,
}

/// What a history proves.
#[derive(Debug)]
pub struct Proof {
    /// The letters.
    pub letters: Verdict,
    /// Messages that were sent to the account with a script.
    pub filtered: usize,
    /// Messages that an onlooker knew by their UID, and how often somebody looked.
    pub observed: (usize, usize),
    /// Messages that were removed, and whose UIDs nothing else has got.
    pub removed: usize,
    /// Changes and looks at flags whose outcome is known, and those where it is not.
    pub flags: (usize, usize),
    /// Comparisons of replicas while faults happened, and of how many shards.
    pub compared: (usize, usize),
    /// Acknowledged changes, by protocol.
    pub changes: BTreeMap<String, usize>,
    /// Replicas that were compared at the end.
    pub replicas: Option<usize>,
}

impl History {
    /// Reads one that was kept.
    pub fn read(path: &Path) -> Result<Self> {
        let text = fs::read(path).with_context(|| path.display().to_string())?;
        Ok(serde_json::from_slice(&text)?)
    }

    /// Keeps it.
    pub fn write(&self, path: &Path) -> Result<()> {
        fs::write(path, serde_json::to_vec(self)?).with_context(|| path.display().to_string())
    }

    /// An error names what cannot be.
    pub fn check(&self) -> Result<Proof> {
        let letters = self.letters()?;
        self.filtered.check()?;
        let (mut observed, mut removed) = ((0, 0), 0);
        for (name, looks) in &self.looks {
            let mailbox = Mailbox::seen(looks).with_context(|| name.clone())?;
            ensure!(mailbox.known() > 0, "{name}: nothing was seen");
            observed.0 += mailbox.known();
            observed.1 += looks.len();
            removed += mailbox.removed();
        }
        let mut flags = (0, 0);
        for (uid, events) in &self.flags {
            let found = register::misfit(events).map_err(|why| anyhow!("message {uid}: {why}"))?;
            if let Some(place) = found {
                let before = &events[place.saturating_sub(20)..=place];
                bail!("the flag of message {uid} is not linearizable: … {before:?}");
            }
            let is_call =
                |event: &&register::Event| matches!(event.moment, register::Moment::Call(_));
            let calls = events.iter().filter(is_call).count();
            let known = events.len() - calls;
            flags = (flags.0 + known, flags.1 + calls - known);
        }
        ensure!(flags.0 > 0, "no flag was seen");
        let mut changes = BTreeMap::new();
        for (protocol, entries) in &self.ledgers {
            let count = ledger::check(entries).with_context(|| protocol.clone())?;
            changes.insert(protocol.clone(), count);
        }
        let compared = self.compared()?;
        if let Some(replicas) = &self.replicas {
            replicas::check(replicas)?;
        }
        Ok(Proof {
            letters,
            filtered: self.filtered.sent.len(),
            observed,
            removed,
            flags,
            compared,
            changes,
            replicas: self.replicas.as_ref().map(Vec::len),
        })
    }

    /// How often replicas were compared while faults happened, and those of how many shards.
    fn compared(&self) -> Result<(usize, usize)> {
        let (mut count, mut shards) = (0, BTreeSet::new());
        for (number, replicas) in self.comparisons.iter().enumerate() {
            let compared = replicas::compared(replicas)
                .with_context(|| format!("comparison {number} while faults happened"))?;
            count += usize::from(!compared.is_empty());
            shards.extend(compared);
        }
        Ok((count, shards.len()))
    }

    pub(super) fn letters(&self) -> Result<Verdict> {
        let verdict = judge(&self.letters, &self.mailboxes);
        verdict.check()?;
        ensure!(verdict.found > 0, "no letter was accepted");
        for (address, there) in &self.mailboxes {
            let sent = self.letters.get(address);
            let is_sent = |id: &&String| sent.is_some_and(|sent| sent.contains_key(*id));
            let strange = there.keys().find(|id| !is_sent(id));
            ensure!(
                strange.is_none(),
                "{strange:?} in the mailbox of {address} was sent by nobody"
            );
            let texts = self.texts.get(address);
            let is_whole = |id: &&String| texts.and_then(|texts| texts.get(*id)) == Some(*id);
            let other = there.keys().find(|id| !is_whole(id));
            ensure!(
                other.is_none(),
                "{other:?} in the mailbox of {address} has not the text that was sent"
            );
        }
        self.all_or_none()?;
        Ok(verdict)
    }

    /// A message without a 250 has reached all of its recipients or none.
    fn all_or_none(&self) -> Result<()> {
        let mut first = BTreeMap::new();
        for (address, sent) in &self.letters {
            let there = self.mailboxes.get(address);
            for id in sent.keys() {
                let count = there.and_then(|there| there.get(id)).copied().unwrap_or(0);
                let (other, expected) = *first.entry(id).or_insert((address, count));
                ensure!(
                    count == expected,
                    "{id} has reached only one of {other} and {address}"
                );
            }
        }
        Ok(())
    }
}
