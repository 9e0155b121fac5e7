//! The plan of a promotion without the archive.
//!
//! It ends where one store's shards are, and writes no claim, so it fences nothing. The shards of several stores are
//! never combined: one may have released the undo row of a delivery that the other lacks.

use std::collections::BTreeSet;
use std::time::Duration;

use postino_proto::admin::v1::{AuditAct, PlanPromotionRequest, PromotionPlan};
use postino_store_backup::log::{Claim, End, Ends};
use postino_store_db::{Db, DbError};
use postino_store_raft::{Place, position};
use postino_store_state::model::archive;
use postino_types::ShardId;
use prost::Message as _;
use tokio::time::timeout;

use super::follow::Follower;
use super::plan::Store;
use super::{Saved, broken, refused};
use crate::backup::{BackupError, blocking};

/// How long the archive gets to show a newer claim.
const PROBE: Duration = Duration::from_secs(5);

impl Follower {
    pub(super) fn plan_unclaimed(
        &self,
        mut stores: Vec<Store<'_>>,
        request: &PlanPromotionRequest,
        act: AuditAct,
    ) -> Result<PromotionPlan, BackupError> {
        let (saved, named) = (self.saved(), &request.without_archive);
        if request.drill || !request.fence.is_empty() {
            let why = "a promotion without the archive is no drill, and fences nothing";
            return Err(refused(why));
        }
        if !named.eq_ignore_ascii_case(&saved.primary) {
            return Err(refused(format!(
                "these stores follow cluster {}, not {named}",
                saved.primary
            )));
        }
        self.check_not_taken(&saved.primary)?;
        let end = |(shard, place): (u32, Place)| End {
            shard,
            term: place.term,
            index: place.index,
            committed: place.index,
            tail: String::new(),
        };
        let ends = Ends {
            shards: self.positions()?.into_iter().map(end).collect(),
            ..Ends::default()
        };
        let mut omissions = Vec::new();
        for shard in incomplete_shards(self.db(), &saved).map_err(broken)? {
            omissions.push(format!(
                "the last replay of shard {shard} was interrupted, so it lacks mail that has left the queue"
            ));
        }
        let own = |shard: usize| ends.shards.get(shard).map(End::place).unwrap_or_default();
        stores.retain(|store| {
            let mut shards = 0..ends.shards.len().max(store.status.shards.len());
            let lead = |shard: usize| store.place(shard).index.saturating_sub(own(shard).index);
            let entries: u64 = shards.clone().map(lead).sum();
            if entries > 0 {
                let endpoint = &store.target.endpoint;
                omissions.push(format!(
                    "{endpoint} has {entries} later log entries of an interrupted replay"
                ));
            }
            shards.all(|shard| store.place(shard) == own(shard))
        });
        if stores.is_empty() {
            return Err(refused("the store that plans is not among the stores"));
        }
        let mut plan = self.compose(&stores, &ends, None, request, act)?;
        plan.omissions.extend(omissions);
        Ok(plan)
    }

    /// Whether the shards have entries that the `newest` claim's cluster lacks, because of a promotion without the
    /// archive. They may be the only copy, so no base backup may replace them.
    pub(super) fn is_ahead_of(&self, newest: &Claim) -> Result<bool, BackupError> {
        let saved = self.saved();
        if !saved.is_whole || newest.cluster == saved.primary {
            return Ok(false);
        }
        let (own, claims) = (self.positions()?, self.archive().claims()?);
        let newest_first = claims.iter().rev();
        for claim in newest_first.take_while(|it| it.history != saved.history) {
            let plan = PromotionPlan::decode(&claim.plan[..]).map_err(refused)?;
            let Some(fork) = plan.fork.filter(|it| it.unclaimed.is_some()) else {
                continue;
            };
            let end = |shard: u32| fork.ends.get(shard as usize).map_or(0, |end| end.index);
            if fork.parent_cluster == saved.primary
                && own.iter().any(|(shard, place)| place.index > end(*shard))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Fails if the archive answers after all, and belongs to another cluster.
    fn check_not_taken(&self, primary: &str) -> Result<(), BackupError> {
        let archive = self.archive().clone();
        let probe = async { timeout(PROBE, blocking(move || archive.newest_claim())).await };
        match self.runtime.block_on(probe) {
            Ok(Ok(Some(claim))) if claim.cluster != primary => Err(refused(format!(
                "the archive can be read, and cluster {} has claimed it: promote without --without-archive",
                claim.cluster
            ))),
            _ => Ok(()),
        }
    }
}

/// The shards that lack a cause which another shard no longer waits for. A replay applies the shards in parallel, so
/// an interrupted one can leave some.
pub(super) fn incomplete_shards(db: &Db, saved: &Saved) -> Result<Vec<u32>, DbError> {
    let mut incomplete = BTreeSet::new();
    for shard in saved.shards() {
        for wait in archive::all_waits(db, db.space(shard)?)? {
            if position(db, ShardId::new(wait.shard))?.index < wait.released {
                incomplete.insert(wait.shard);
            }
        }
    }
    Ok(incomplete.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use postino_store_db::Family;
    use postino_store_raft::set_position;
    use postino_store_state::model::archive::Wait;
    use postino_store_state::model::encode;

    use super::*;

    #[test]
    fn a_shard_is_incomplete_until_it_has_the_causes_that_others_have_released() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &Default::default()).unwrap();
        let saved = Saved {
            reaches_ms: vec![0; 3],
            ..Saved::default()
        };
        let mut wait = Wait::default();
        (wait.shard, wait.released, wait.highest) = (2, 7, 9);
        let (space, mut batch) = (db.space(ShardId::new(1)).unwrap(), db.batch());
        batch.put(Family::Spool, archive::wait(space, 2), encode(&wait));
        db.write(batch).unwrap();
        for (index, expected) in [(6, vec![2]), (7, Vec::new())] {
            set_position(&db, ShardId::new(2), Place { term: 1, index }).unwrap();
            assert_eq!(incomplete_shards(&db, &saved).unwrap(), expected);
        }
    }
}
