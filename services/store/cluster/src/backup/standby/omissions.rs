//! Describes the mail that a promotion is known to leave behind.

use std::collections::BTreeMap;

use postino_store_backup::log::{Claim, Demotion, Ends, time_text};

use super::follow::Follower;
use crate::backup::BackupError;

impl Follower {
    /// What the archive has beyond `ends`. `unreached` is the marker of a demotion that lies beyond them.
    pub(super) fn left_in_archive(
        &self,
        newest: &Claim,
        ends: &Ends,
        unreached: Option<&Demotion>,
    ) -> Result<Vec<String>, BackupError> {
        let (saved, mut omissions) = (self.saved(), Vec::new());
        if ends.gap_ms.is_some() || unreached.is_some() {
            let recent = self.archive().recent(&saved.history)?;
            let mut last: BTreeMap<u32, u64> =
                unreached.map(|it| it.ends.clone()).unwrap_or_default();
            for (shard, reached) in &recent.shards {
                let index = last.entry(*shard).or_default();
                *index = reached.last.index.max(*index);
            }
            let (own, mut entries) = (ends.positions(), 0);
            for (shard, index) in last {
                entries += index.saturating_sub(own.get(&shard).map_or(0, |place| place.index));
            }
            let reach_ms = saved.reaches_ms.iter().copied().min().unwrap_or(0);
            let until_ms = unreached.map_or(recent.newest_ms, |it| it.time_ms);
            let mut parts = vec![format!(
                "the archive has a hole after {}, so at least {entries} log entries up to {} are missing",
                time_text(ends.gap_ms.unwrap_or(reach_ms)),
                time_text(until_ms)
            )];
            parts.extend(self.catalog.damaged().into_iter().take(3));
            omissions.push(parts.join("; "));
        }
        if newest.history != saved.history {
            omissions.push(format!(
                "the stores have not loaded the history that cluster {} has archived since {}",
                newest.cluster,
                time_text(newest.time_ms)
            ));
        }
        Ok(omissions)
    }
}
