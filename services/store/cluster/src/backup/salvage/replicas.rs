//! Chooses the replica of a shard that is salvaged. Everything here blocks.
//!
//! As in an election, the log that ends in the later term is newer, and within a term the longer one. That log has
//! every committed entry that any of the others has.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use bytes::Bytes;
use postino_proto::raft::v1::snapshot_rows::Row;
use postino_store_backup::scratch::{PAGE, Scratch, StatePages, unusable};
use postino_store_db::{Bodies, BodyId, Db, Family, KeyRange, Read, Space};
use postino_store_raft::{Place, Replayed, have_forked, replay, term_at};
use postino_store_state::apply::mend::{Gap, Shard};
use postino_store_state::levels::{self, Levels};
use postino_types::ShardId;

use super::{SalvageReport, ShardOrigin, Stopped};
use crate::backup::BackupError;

pub(in crate::backup) struct Replica {
    /// Its store's place among all.
    store: usize,
    db: Db,
    space: Space,
    pub(in crate::backup) log: Replayed,
}

/// The state of a shard, and where its bodies are.
pub(in crate::backup) struct Chosen {
    pub(in crate::backup) state: Shard,
    /// First the one that the state is of.
    pub(in crate::backup) replicas: Vec<Replica>,
}

impl Replica {
    fn state(&self) -> Shard {
        Shard {
            db: self.db.clone(),
            space: self.space,
            end: self.log.end,
            gaps: Vec::new(),
        }
    }

    fn is_readable(&self) -> bool {
        let mut pages = StatePages::new(&self.state());
        std::iter::from_fn(|| pages.next().transpose()).all(|page| page.is_ok())
    }

    /// Whether `other` has gone on without an entry that this one knows to be committed.
    fn is_contradicted_by(&self, other: &Self) -> bool {
        let (own, applied) = (self.log.applied, other.log.applied);
        let overtakes = |place: Place| place.index <= own.index && place.term > own.term;
        let differs = |term: u64| term > own.term || term < own.term && applied.index >= own.index;
        let logs = [self, other].map(|it| (&it.db, it.space));
        overtakes(applied)
            || overtakes(other.log.end)
            || term_at(&other.db, other.space, own.index).is_some_and(differs)
            || have_forked(logs, self.log.end.index.min(other.log.end.index))
    }

    /// Whether both have the same log entry at an index. Uncommitted entries may differ.
    fn agrees(&self, other: &Self, index: u64) -> bool {
        let term = |replica: &Self| term_at(&replica.db, replica.space, index);
        index <= self.log.applied.index.min(other.log.applied.index)
            || term(self).is_some_and(|own| term(other) == Some(own))
    }
}

impl Chosen {
    /// A body of at least this length, from any replica that has it.
    pub(super) fn body(&self, id: BodyId, length: u64) -> Option<Bytes> {
        let (own, others) = self.replicas.split_first()?;
        let others = others.iter().filter(|other| own.agrees(other, id.index));
        std::iter::once(own).chain(others).find_map(|replica| {
            let key = Bodies::of(replica.space).key(id);
            // A failing disk may answer the second time.
            let read = || replica.db.get(Family::Bodies, &key);
            let body = read().or_else(|_| read()).ok()??;
            (body.len() as u64 >= length).then_some(body)
        })
    }

    /// The id by which a body of this length is shared, so that a restore stores it once again.
    pub(super) fn share_id(&self, id: BodyId, length: u64) -> Option<Bytes> {
        let own = self.replicas.first()?;
        let share = Bodies::of(own.space).share_id(&own.db.snapshot(), id, length);
        Some(share.ok()??.to_bytes())
    }
}

pub(super) fn choose(
    stores: &[Stopped],
    shard: u32,
    scratch: &Scratch,
    report: &mut SalvageReport,
) -> Result<(Chosen, ShardOrigin), BackupError> {
    let mut replicas = replay_all(stores, ShardId::new(shard), &mut report.warnings)?;
    let mut origin = ShardOrigin {
        shard,
        ..ShardOrigin::default()
    };
    let Some(newest) = replicas.first() else {
        let mut state = scratch.shard(shard, Place::default());
        state.gaps.extend((shard == 0).then(Gap::everything));
        // A shard that was still being added holds nothing.
        origin.is_complete = stores.iter().all(|store| store.shards_ready < shard);
        if !origin.is_complete {
            let what = "no directory has a replica of it, so all of its data is lost";
            report.findings.lost(shard, "", what);
        }
        return Ok((Chosen { state, replicas }, origin));
    };
    let (newest_end, newest_path) = (newest.log.end, stores[newest.store].path.display());
    let readable = replicas.iter().position(Replica::is_readable);
    replicas.swap(0, readable.unwrap_or(0));
    let own = &replicas[0];
    let state = match readable {
        Some(_) => own.state(),
        None => copy_readable(own, scratch)?,
    };
    if readable != Some(0) {
        let warning = format!("{newest_path}: its replica of shard {shard} is damaged");
        report.warnings.push(warning);
    }
    if own.log.end < newest_end {
        let what = format!(
            "the newer replica in {newest_path} is damaged; for its changes, salvage that \
             directory alone, and use restore --account"
        );
        report.findings.lost(shard, "", what);
    }
    let is_cut_short = own.log.failure.is_some();
    if let Some(why) = &own.log.failure {
        let index = own.log.end.index;
        let what = format!("the log entries after {index} cannot be applied: {why}");
        report.findings.lost(shard, "", what);
    }
    origin.directory = Some(stores[own.store].path.clone());
    (origin.index, origin.replayed) = (own.log.end.index, own.log.entries);
    origin.until_ms = state.time_ms().map_err(unusable)?;
    origin.is_complete = own.log.end == newest_end
        && !is_cut_short
        && stores[own.store].standby.is_none()
        && state.gaps.is_empty()
        && meets_every_quorum(&own.log.voters, &witnesses(stores, &replicas));
    Ok((Chosen { state, replicas }, origin))
}

/// The replicas of a shard, the newest first.
fn replay_all(
    stores: &[Stopped],
    shard: ShardId,
    warnings: &mut Vec<String>,
) -> Result<Vec<Replica>, BackupError> {
    let mut replicas = Vec::new();
    for (place, store) in stores.iter().enumerate() {
        let (db, path) = (store.db.clone(), store.path.display());
        let replayed = db.space(shard).and_then(|space| {
            let log = replay(&db, shard, &store.machine())?;
            Ok(log.map(|log| (space, log)))
        });
        let (space, log) = match replayed {
            Ok(Some(replayed)) => replayed,
            Ok(None) => continue,
            Err(error) => {
                warnings.push(format!("{path}: shard {shard} cannot be read: {error}"));
                continue;
            }
        };
        let level = levels::of_space(&db, space).ok().flatten();
        if let Some(why) = level.and_then(|it| Levels::of_this_process().refusal(shard, it)) {
            return Err(BackupError::Refused(format!("{path}: {why}")));
        }
        replicas.push(Replica {
            store: place,
            db,
            space,
            log,
        });
    }
    for one in &replicas {
        if let Some(other) = replicas.iter().find(|other| one.is_contradicted_by(other)) {
            let [one, other] = [one, other].map(|it| stores[it.store].path.display());
            return Err(BackupError::Refused(format!(
                "{one} and {other} have different histories of shard {shard}, as after a rollback; \
                 salvage each by itself, and merge them with restore --account"
            )));
        }
    }
    replicas.sort_by_key(|replica| Reverse(replica.log.end));
    Ok(replicas)
}

/// The nodes whose whole log was read.
fn witnesses(stores: &[Stopped], replicas: &[Replica]) -> BTreeSet<u64> {
    let read = replicas
        .iter()
        .filter(|it| it.log.failure.is_none() && !it.log.is_mute);
    let whole = read.map(|it| &stores[it.store]).filter(|it| it.is_whole);
    whole.map(|store| store.identity.node.get()).collect()
}

/// Whether the other voters cannot have committed anything by themselves.
fn meets_every_quorum(voters: &[BTreeSet<u64>], witnesses: &BTreeSet<u64>) -> bool {
    let is_met = |set: &BTreeSet<u64>| set.difference(witnesses).count() <= set.len() / 2;
    !voters.is_empty() && voters.iter().all(is_met)
}

/// Copies each family from its start and from its end, up to the first rows that cannot be read.
fn copy_readable(replica: &Replica, scratch: &Scratch) -> Result<Shard, BackupError> {
    let mut state = scratch.shard(replica.space.shard().get(), replica.log.end);
    let all = KeyRange::prefix(replica.space.key());
    let skip = replica.space.key().as_slice().len();
    for family in Family::STATE {
        // The last key that was copied, and whether the range was read to its end.
        let copy = |range: KeyRange| {
            let (mut rows, mut bytes, mut last, mut is_whole) = (Vec::new(), 0, None, true);
            for row in replica.db.scan(family, range) {
                let Ok(row) = row else {
                    is_whole = false;
                    break;
                };
                let (key, value) = (row.key.slice(skip..), row.value);
                bytes += value.len() + key.len();
                last = Some(key.clone());
                rows.push(Row {
                    key,
                    value,
                    ..Row::default()
                });
                if bytes >= PAGE {
                    bytes = 0;
                    scratch.put(&state, family, &std::mem::take(&mut rows))?;
                }
            }
            scratch.put(&state, family, &rows)?;
            Ok::<_, BackupError>((last, is_whole))
        };
        let (before, is_whole) = copy(all.clone())?;
        if is_whole {
            continue;
        }
        let (after, _) = copy(all.clone().reverse())?;
        let from = before.map_or_else(Vec::new, |key| [&key[..], &[0]].concat());
        let gap = Gap::everything().from(family, &from);
        let gap = gap.below(family, after.as_deref().unwrap_or(Gap::END));
        state.gaps.push(gap);
    }
    Ok(state)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_complete_if_the_other_voters_are_no_quorum() {
        let is_complete = |voters: &[&[u64]], witnesses: &[u64]| {
            let set = |ids: &[u64]| ids.iter().copied().collect::<BTreeSet<_>>();
            let voters: Vec<_> = voters.iter().map(|ids| set(ids)).collect();
            meets_every_quorum(&voters, &set(witnesses))
        };
        assert!(is_complete(&[&[1]], &[1]) && is_complete(&[&[1, 2]], &[2]));
        assert!(is_complete(&[&[1, 2, 3]], &[1, 3]));
        assert!(!is_complete(&[&[1, 2, 3]], &[1, 4]));
        assert!(!is_complete(&[&[1, 2, 3, 4, 5]], &[1, 2]));
        assert!(!is_complete(&[&[1, 2, 3], &[2, 3, 4]], &[1, 2]));
    }
}
