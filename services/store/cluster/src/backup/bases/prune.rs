//! Deleting what lies before the window. Bases go before their log, so every listed base can be continued.

use postino_store_backup::log::Claim;
use postino_store_backup::owner::Owner;
use postino_store_backup::prune::bury;

use super::super::prune::clear_buried;
use super::super::{BackupError, blocking};
use super::expiry::{self, Keep};
use super::{Bases, Complete, MARKER, list};

impl Bases {
    /// Deletes the bases, and the log, that no time from `start_ms` on needs. `own` is the newest claim,
    /// and the caller has just confirmed it. Returns the times of all remaining bases, oldest first.
    /// `former` is the id of the cluster whose mail an open merge awaits.
    #[postino_boxed::boxed]
    pub async fn prune(
        &self,
        own: &Claim,
        start_ms: u64,
        former: Option<String>,
    ) -> Result<Vec<u64>, BackupError> {
        let claims = self.claims(own).await?;
        let (mut listed, mut histories) = (Vec::new(), Vec::new());
        for claim in &claims {
            let all = list(&self.archive, &claim.history).await?;
            let (archive, history) = (self.archive.clone(), claim.history.clone());
            let damaged = blocking(move || archive.damaged_bases(&history)).await?;
            let mut complete = Vec::from_iter(all.iter().filter_map(Complete::of));
            // The window must not start with a damaged base while an earlier one can stand in.
            complete.retain(|base| !damaged.contains(&base.taken_ms));
            histories.push((claim, complete));
            listed.push(all);
        }
        let kept = expiry::decide(&histories, start_ms, former.as_deref());
        let mut owner = Owner::default();
        owner
            .confirmed
            .extend(claims.iter().map(|it| it.cluster.clone()));
        let (endpoints, mut times) = ([self.endpoint.clone()], Vec::new());
        for ((claim, all), keep) in claims.iter().zip(listed).zip(kept) {
            let root = self.archive.base_storage(&claim.history);
            let expired = expiry::expired(&all, &keep);
            let (storage, history) = (root.clone(), claim.history.clone());
            let deleted = blocking(move || bury(&storage, expired)).await?;
            if !deleted.is_empty() {
                tracing::info!(history, ?deleted, "pruned base backups");
            }
            let complete = all.iter().filter_map(Complete::of);
            let remaining = complete.filter(|base| !deleted.contains(&base.name));
            times.extend(remaining.map(|base| base.taken_ms));
            if !all.is_empty() {
                clear_buried(&self.channels, &endpoints, root.clone(), owner.clone()).await?;
            }
            let archive = self.archive.clone();
            blocking(move || match keep {
                Keep::All => Ok(()),
                Keep::From(first) => archive
                    .prune_log(&history, &first.positions, first.taken_ms)
                    .map(drop),
                Keep::Nothing => {
                    archive.delete_log(&history)?;
                    if root.is_empty_but(&[MARKER])? {
                        root.delete(MARKER)?;
                        root.remove_if_empty();
                    }
                    Ok(())
                }
            })
            .await?;
        }
        times.sort_unstable();
        Ok(times)
    }

    /// All claims, oldest first. Fails unless `own` is the newest.
    pub(super) async fn claims(&self, own: &Claim) -> Result<Vec<Claim>, BackupError> {
        let archive = self.archive.clone();
        let claims = blocking(move || archive.claims()).await?;
        match claims.last() == Some(own) {
            true => Ok(claims),
            false => Err(BackupError::Refused(
                "another cluster has claimed the archive".to_owned(),
            )),
        }
    }
}
