//! Applies the archive's entries as they arrive, always up to ends that have all their causes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use postino_store_backup::log::{Archive, Base, Catalog, Claim, End, Ends, Positions, Tails};
use postino_store_db::{Db, Room};
use postino_store_raft::position;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::keeping::Keeper;
use super::{AHEAD, Saved, broken, refused};
use crate::Cluster;
use crate::backup::BackupError;

/// The pause after a base backup could not be loaded, since each attempt downloads much.
const SEED_AGAIN: Duration = Duration::from_secs(30);
/// A gap is real after this many looks: a listing can miss a segment that is being written.
const LASTING: u32 = 3;
/// How often the bucket is asked for missing packs.
const PACKS: Duration = Duration::from_secs(15);

/// The work of a standby. All of it blocks.
pub(super) struct Follower {
    pub(super) cluster: Cluster,
    pub(super) catalog: Catalog,
    pub(super) machine: Keeper,
    pub(super) runtime: Handle,
    stop: CancellationToken,
    /// When the archive last had news, or could not be read.
    pub(super) news_at: Instant,
    /// The last looks, in a row, that have found a gap.
    gaps: u32,
    /// When and why the last base backup could not be loaded.
    pub(super) seed_failure: Option<(Instant, String)>,
    /// The times of the base backups that have turned out to be damaged.
    damaged_bases: BTreeSet<u64>,
    packs_at: Instant,
}

impl Cluster {
    /// Never ends.
    pub(super) async fn follow_archive(&self, interval: Duration) {
        loop {
            let mut follower = Arc::clone(&self.standby().follower).lock_owned().await;
            let step = postino_task::blocking(move || follower.as_mut().map(Follower::step));
            if let Err(error) = step.await {
                self.standby().state().problem = error.to_string();
            }
            tokio::time::sleep(interval).await;
        }
    }
}

impl Follower {
    pub(super) fn new(cluster: Cluster, archive: Archive, stop: CancellationToken) -> Self {
        Self {
            machine: Keeper::new(cluster.db().clone(), cluster.levels()),
            cluster,
            catalog: Catalog::new(archive),
            runtime: Handle::current(),
            stop,
            news_at: Instant::now(),
            gaps: 0,
            seed_failure: None,
            damaged_bases: BTreeSet::new(),
            packs_at: Instant::now(),
        }
    }

    pub(super) fn db(&self) -> &Db {
        self.cluster.db()
    }

    pub(super) fn archive(&self) -> &Archive {
        self.catalog.archive()
    }

    pub(super) fn saved(&self) -> Saved {
        self.cluster.standby().saved()
    }

    /// Changes the saved state, durably.
    pub(super) fn save(&self, change: impl FnOnce(&mut Saved)) -> Result<(), BackupError> {
        let old = self.saved();
        let mut saved = old.clone();
        change(&mut saved);
        if saved != old {
            saved.store(self.db()).map_err(broken)?;
            self.cluster.standby().state().saved = saved;
        }
        Ok(())
    }

    /// Whether long work may go on.
    pub(super) fn may_go_on(&self, yields: Yields) -> impl Fn() -> bool + Sync + use<> {
        let (cluster, stop) = (self.cluster.clone(), self.stop.clone());
        move || {
            let is_awaited = cluster.standby().waiting.load(Ordering::Relaxed) > 0;
            let must_yield = is_awaited && yields == Yields::ToCalls;
            !(must_yield || stop.is_cancelled() || is_full(cluster.db()))
        }
    }

    fn step(&mut self) {
        let outcome = self.look();
        let problem = match outcome {
            Ok(problem) => problem,
            Err(_) if is_full(self.db()) => Some("the disk is full: enlarge it".to_owned()),
            // Interrupted.
            Err(_) if !self.may_go_on(Yields::ToCalls)() => return,
            Err(error) => {
                self.news_at = Instant::now();
                Some(explained(&error))
            }
        };
        let problem = problem.unwrap_or_default();
        let mut state = self.cluster.standby().state();
        if state.problem != problem && !problem.is_empty() {
            tracing::warn!(problem, "the standby cannot follow the archive");
        }
        state.problem = problem;
    }

    /// Returns what keeps the standby from following, although the archive can be read.
    fn look(&mut self) -> Result<Option<String>, BackupError> {
        if self.saved().is_frozen || !self.cluster.is_standby() {
            return Ok(None);
        }
        let Some(claim) = self.archive().newest_claim()? else {
            let root = self.archive().location();
            return Ok(Some(format!("no cluster archives to {root} yet")));
        };
        if self.is_promoted_by(&claim) {
            return self.save(|saved| saved.is_frozen = true).map(|()| None);
        }
        match self.due_base(&claim, LASTING)? {
            Some(_) if self.is_ahead_of(&claim)? => return Ok(Some(AHEAD.to_owned())),
            Some(base) => self.seed_again(&claim, &base)?,
            None => self.seed_failure = None,
        }
        let problem = self.seed_failure.as_ref().map(|(_, why)| why.clone());
        let saved = self.saved();
        if !saved.is_whole {
            let waits = || "the archive has no base backup yet".to_owned();
            return Ok(problem.or_else(|| Some(waits())));
        }
        self.catch_up(Yields::ToCalls)?;
        if self.packs_at.elapsed() >= PACKS {
            self.packs_at = Instant::now();
            self.survey_packs()?;
        }
        let waits = match saved.history == claim.history {
            true => (self.gaps >= LASTING).then_some("the archive has a gap"),
            false => Some("the primary has begun a new history"),
        };
        Ok(problem.or(waits.map(|why| format!("{why}; waiting for its next base backup"))))
    }

    /// Whether a claim is that of this store's promotion.
    pub(super) fn is_promoted_by(&self, claim: &Claim) -> bool {
        claim.fork.is_some()
            && !claim.plan.is_empty()
            && claim.volumes.contains(&self.db().volume().id)
    }

    /// The base backup that must be loaded before the store can follow the newest claim. A gap counts once
    /// `looks` have found it. An older base replaces a damaged one.
    pub(super) fn due_base(&self, claim: &Claim, looks: u32) -> Result<Option<Base>, BackupError> {
        let saved = self.saved();
        let is_same = saved.history == claim.history;
        if is_same && saved.is_whole && self.gaps < looks {
            return Ok(None);
        }
        let mut bases = self.archive().bases(&claim.history)?;
        let newest = bases.last().cloned();
        bases.retain(|base| !self.damaged_bases.contains(&base.taken_ms));
        if is_same && saved.is_whole {
            let own = self.positions()?;
            let is_ahead = |base: &Base| {
                let mut places = base.positions.iter();
                places
                    .any(|(shard, place)| own.get(shard).is_none_or(|own| own.index < place.index))
            };
            // A base from before the gap would only lead to it again.
            let gap_ms = saved.reaches_ms.iter().copied().min().unwrap_or(0);
            let is_past = |base: &Base| newest.as_ref() == Some(base) || base.taken_ms > gap_ms;
            return Ok(bases.pop().filter(is_ahead).filter(is_past));
        }
        // A load resumes with its base backup, unless that has failed.
        let may_resume = is_same && self.seed_failure.is_none();
        let begun = bases
            .iter()
            .find(|base| may_resume && base.name == saved.base);
        // If all are damaged, the operator may yet repair one.
        Ok(begun.or(bases.last()).cloned().or(newest))
    }

    /// Fails only if it is interrupted; [`Self::seed_failure`] has any other reason.
    fn seed_again(&mut self, claim: &Claim, base: &Base) -> Result<(), BackupError> {
        if let Some((at, _)) = &self.seed_failure
            && at.elapsed() < SEED_AGAIN
        {
            return Ok(());
        }
        let mut state = self.cluster.standby().state();
        state.is_seeding = true;
        if self.seed_failure.is_none() {
            state.problem.clear();
        }
        drop(state);
        let seeded = self.seed(claim, base);
        self.cluster.standby().state().is_seeding = false;
        self.seed_failure = match seeded {
            Ok(()) => {
                self.catalog = Catalog::new(self.archive().clone());
                self.gaps = 0;
                None
            }
            Err(error) if !self.may_go_on(Yields::ToCalls)() => return Err(error),
            Err(error) => {
                let why = format!("the base backup {}: {}", base.name, explained(&error));
                if matches!(error, BackupError::Damaged { .. })
                    && self.damaged_bases.insert(base.taken_ms)
                {
                    tracing::warn!(why, "the standby looks for an older base backup");
                    let older = self.due_base(claim, LASTING)?;
                    let is_intact = |it: &Base| !self.damaged_bases.contains(&it.taken_ms);
                    if let Some(older) = older.filter(is_intact) {
                        self.seed_failure = None;
                        return self.seed_again(claim, &older);
                    }
                }
                Some((Instant::now(), why))
            }
        };
        Ok(())
    }

    pub(super) fn positions(&self) -> Result<Positions, BackupError> {
        let of = |shard: postino_types::ShardId| Ok((shard.get(), position(self.db(), shard)?));
        let positions: Result<Positions, _> = self.saved().shards().map(of).collect();
        positions.map_err(broken)
    }

    /// Applies all that is committed and has its causes in the archive.
    pub(super) fn catch_up(&mut self, yields: Yields) -> Result<Ends, BackupError> {
        let (saved, from) = (self.saved(), self.positions()?);
        let (history, since_ms) = (&saved.history, saved.since_ms());
        let ends = self
            .catalog
            .advance(history, &from, since_ms, Tails::Omit)?;
        let upto = ends.positions();
        let has_entries = upto
            .iter()
            .any(|(shard, to)| to.index > 0 && from.get(shard) != Some(to));
        if has_entries || ends.time_ms > since_ms {
            self.news_at = Instant::now();
        }
        self.gaps = ends.gap_ms.map_or(0, |_| self.gaps.saturating_add(1));
        if has_entries {
            self.replay(&ends.shards, yields)?;
        }
        self.catalog.forget(history, &upto);
        self.save(|saved| {
            for (shard, reach_ms) in (0..).zip(&mut saved.reaches_ms) {
                *reach_ms = reach_of(&ends, shard).max(*reach_ms);
            }
        })?;
        Ok(ends)
    }

    pub(super) fn replay(&self, ends: &[End], yields: Yields) -> Result<(), BackupError> {
        let count = ends.iter().map(|end| end.shard as usize + 1).max();
        let count = count.unwrap_or(0).max(self.saved().reaches_ms.len());
        self.save(|saved| saved.reaches_ms.resize(count, 0))?;
        let (history, may_go_on) = (self.saved().history, self.may_go_on(yields));
        let replayed = self
            .catalog
            .replay(&history, ends, self.db(), &self.machine, &|_| may_go_on());
        replayed.map_err(|error| match error {
            BackupError::Refused(_) if is_full(self.db()) => {
                refused("the disk is full: enlarge it")
            }
            error => error,
        })
    }
}

/// Whether work ends early for a call that waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Yields {
    ToCalls,
    Never,
}

fn is_full(db: &Db) -> bool {
    *db.room().borrow() == Room::Critical
}

/// The time before which a shard has all that was committed; 0 if it is unknown.
pub(super) fn reach_of(ends: &Ends, shard: u32) -> u64 {
    ends.reaches.get(&shard).copied().unwrap_or(0)
}

fn explained(error: &BackupError) -> String {
    let why = error.to_string();
    match why.contains("run a newer build") {
        true => format!("the primary has a newer version; upgrade the standby first ({why})"),
        false => why,
    }
}

#[cfg(test)]
mod tests {
    use postino_store_state::levels::Levels;
    use postino_types::ShardId;

    use super::*;

    #[test]
    fn a_feature_level_that_is_too_high_names_the_primary() {
        let why = Levels::up_to(10).refusal(ShardId::new(1), 11).unwrap();
        assert!(explained(&refused(why)).starts_with("the primary has a newer version"));
        assert_eq!(explained(&refused("no key")), "no key");
    }
}
