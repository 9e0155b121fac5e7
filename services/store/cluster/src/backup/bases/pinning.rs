//! The pins that keep every pack of the window.
//!
//! A base's pin stays open until the base is pruned, so it covers all packs that were in use since then.
//! A restored or promoted cluster inherits those pins, but they do not cover its own packs. So each history
//! also has a pin from its start, for as long as a restore may begin with an earlier history's base.

use std::collections::HashSet;

use futures::FutureExt as _;
use postino_proto::admin::v1::UnpinRequest;
use postino_proto::admin::v1::bucket_client::BucketClient;
use postino_store_backup::catalog::{Listed, State};
use postino_store_backup::log::Claim;

use super::super::nodes::{Nodes, on_any};
use super::super::owner::packs_of;
use super::super::pins::{self, Moment};
use super::super::{BackupError, asked};
use super::{Bases, list};

/// A pin is set again at this age, so that only one that nobody looks after grows old.
const REFRESH_MS: u64 = 7 * 24 * 3_600_000;

impl Bases {
    /// Sets the pins that the window needs, also on shards that were added, and releases those of bases
    /// that no longer exist. `own` is the newest claim, and no base is being taken.
    #[postino_boxed::boxed]
    pub async fn pin(&self, own: &Claim, now_ms: u64) -> Result<(), BackupError> {
        let nodes = self.nodes().await?;
        // Every open pin is on shard 1. They are read before the bases, whose drafts precede their pins.
        let silent = || BackupError::Refused("shard 1 does not list its pins".to_owned());
        let present = packs_of(&nodes, 1).await.ok_or_else(silent)?.pins;
        let claims = self.claims(own).await?;
        let (mut needed, mut earlier_bases) = (HashSet::new(), 0);
        let mut bases = Vec::new();
        for claim in &claims {
            bases = list(&self.archive, &claim.history).await?;
            let complete = bases.iter().filter(|it| is_complete(it)).count();
            if earlier_bases > 0 || (complete == 0 && claim == own) {
                needed.insert(start_pin(claim));
            }
            // The id of an unreadable base is unknown, so no pin can be called stale.
            if bases
                .iter()
                .any(|it| matches!(it.state, State::Unreadable | State::Archived))
            {
                needed.extend(present.iter().map(|pin| pin.backup.clone()));
            }
            needed.extend(bases.iter().filter_map(|it| it.id.clone()));
            earlier_bases += complete;
        }
        let root = self.archive.base_storage(&own.history);
        if needed.contains(&start_pin(own)) {
            pins::set(&nodes, &start_pin(own), &root, Moment::BeforeCut).await?;
        }
        let newest = bases.iter().rposition(is_complete);
        for (at, base) in bases.iter().enumerate() {
            let Some(id) = base.id.as_ref().filter(|_| is_complete(base)) else {
                continue;
            };
            let pin = present.iter().find(|pin| pin.backup == *id);
            let is_old = pin.is_some_and(|pin| now_ms.saturating_sub(pin.pinned_ms) > REFRESH_MS);
            if is_old || newest == Some(at) {
                pins::set(&nodes, id, &root.child(&base.name), Moment::BeforeCut).await?;
            }
        }
        for pin in &present {
            let is_below = |claim: &Claim| pin.location.contains(&format!("/{}/", claim.history));
            if !needed.contains(&pin.backup) && claims.iter().any(is_below) {
                release(&nodes, &pin.backup).await?;
            }
        }
        Ok(())
    }
}

fn is_complete(base: &Listed) -> bool {
    base.state == State::Complete
}

fn start_pin(claim: &Claim) -> String {
    format!("archive-{}", claim.history)
}

/// Ignores the pin's location: an earlier owner may have had another URL for the archive.
async fn release(nodes: &Nodes, id: &str) -> Result<(), BackupError> {
    let call = |channel| {
        let (backup, location) = (id.to_owned(), String::new());
        let request = asked(UnpinRequest { backup, location });
        async move { BucketClient::new(channel).unpin(request).await.map(drop) }.boxed()
    };
    let released = on_any(&nodes.channels, &nodes.endpoints(), &call).await;
    released.map_err(BackupError::node("a pin could not be released"))
}
