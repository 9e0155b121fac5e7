//! Writing a base backup, and reading it back.

use postino_store_backup::Depth;
use postino_store_backup::catalog::{Listed, State};
use postino_store_backup::destination::Plan;
use postino_store_backup::lineage::Lineage;
use postino_store_backup::owner::shares_volume;

use super::super::create::{Purpose, open_earlier, take_for};
use super::super::owner;
use super::super::series::{check, unfinished, unused};
use super::super::{BackupError, Objects, Source, Summary, blocking};
use super::{Bases, MARKER, MARKER_TEXT, Schedule, survey, tell};

impl Bases {
    /// Resumes the history's unfinished base, or takes a new one. It is not verified yet.
    #[postino_boxed::boxed]
    pub async fn take(&self, history: &str, schedule: Schedule) -> Result<Summary, BackupError> {
        let root = self.archive.base_storage(history);
        let (storage, archive, own) = (root.clone(), self.archive.clone(), history.to_owned());
        let all = blocking(move || {
            if storage.get(MARKER)?.is_none() {
                storage.put(MARKER, MARKER_TEXT.into())?;
            }
            Ok((survey(&storage)?, archive.damaged_bases(&own)?))
        });
        let (all, damaged) = all.await?;
        let mut nodes = self.nodes().await?;
        let (cluster, keys) = (nodes.cluster.to_string(), self.archive.keys());
        let resumed = unfinished(&all).filter(|(_, draft)| {
            draft.codec(&root, &cluster, keys).is_ok()
                && shares_volume(&draft.volumes, &nodes.volumes())
        });
        let (name, earlier) = match resumed {
            Some((name, draft)) => (name.clone(), draft.bases.last()),
            None => (unused(&schedule.name(), &all), reusable(&all, schedule)),
        };
        let mut plan = Plan {
            storage: root.child(&name),
            lineage: Lineage::new(nodes.volumes()),
            earlier: None,
            keys: keys.cloned(),
            is_series: true,
        };
        let is_damaged = |name: &String| {
            let mut bases = all.iter();
            bases.any(|it| it.name == *name && damaged.contains(&it.time_ms))
        };
        if let Some(earlier) = earlier.filter(|name| !is_damaged(name)) {
            let owner = owner::glance(&nodes).await;
            match open_earlier(root.child(earlier), &nodes, &owner, &plan, &tell).await {
                Ok(opened) => plan.earlier = opened,
                Err(error @ BackupError::Io { .. }) if !error.is_archived() => return Err(error),
                Err(error) => tracing::warn!(%error, "the next base backup is a full one"),
            }
        }
        let base = take_for(Purpose::Base, &mut nodes, plan, Objects::Pin, &tell).await?;
        Ok(base.summary())
    }

    /// Reads the files that a base has written, and marks it as verified or damaged. Objects in the
    /// cluster's bucket are not checked: a lost one must not keep purged mail in the archive. Blocks.
    pub fn verify(&self, history: &str, name: &str) -> Result<(), BackupError> {
        let storage = self.archive.base_storage(history).child(name);
        let base = Source::read(storage.clone(), self.archive.keys())?;
        check(&base, &storage, Some(Depth::Written), Ok(()), &tell)
    }
}

/// The newest base, unless it is not known to be good or a full one is due.
fn reusable(all: &[Listed], schedule: Schedule) -> Option<&String> {
    let newest = all.iter().rfind(|base| base.summary.is_some())?;
    let is_good = newest.state == State::Complete && !newest.is_unverified;
    (is_good && schedule.may_build_on(&newest.name)).then_some(&newest.name)
}
