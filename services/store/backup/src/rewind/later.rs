//! Reads an archive beyond the restored moment, for the state's `apply::mend::Later`. Everything here blocks.
//!
//! The log is only scanned. The newest state comes from the newest base, so its replay is short, and passes gaps.

use postino_proto::raft::v1::entry::Payload;
use postino_store_state::apply::mend::{Later, Purges, Shard, mend};

use super::RewindReport;
use super::fallback::DamagedBases;
use super::replay::{Replay, follow, last_leg, open_base};
use crate::damaged::damage;
use crate::log::{Catalog, Claim, Ends, Positions, Route, Tails, Target, time_text};
use crate::scratch::unusable;
use crate::{BackupError, Tell};

/// A fault after the moment is only a warning: it may be the reason for the restore.
pub(super) fn read(
    catalog: &mut Catalog,
    route: &Route,
    shards: &[Shard],
    purges: Purges,
    report: &mut RewindReport,
    tell: &Tell,
) -> Result<(), BackupError> {
    let leg = last_leg(route);
    let claims = catalog.archive().claims()?;
    let lineage = descendants(&leg.claim, &claims);
    for (number, claim) in lineage.iter().enumerate() {
        let (from, since_ms): (Positions, u64) = match claim.fork.as_ref().filter(|_| number > 0) {
            Some(fork) => {
                let ends = fork.ends.iter().map(|end| (end.shard, end.place()));
                (ends.collect(), fork.time_ms)
            }
            None => (leg.ends.positions(), leg.ends.time_ms),
        };
        let scanned = scan(
            catalog,
            &claim.history,
            (from, since_ms),
            shards,
            &mut report.later,
        );
        if let Err(error) = scanned {
            report.warnings.push(format!(
                "later deliveries and purges are not all known: {}",
                fault(error)?
            ));
        }
    }
    let is_current = lineage.last().map(|it| it.epoch) == claims.last().map(|it| it.epoch);
    let newest = match newest(catalog, &lineage, is_current, tell) {
        Ok((replay, ends)) => {
            report.later_until_ms = Some(ends.time_ms);
            report.warnings.extend(ends.gap_ms.map(|ms| {
                let time = time_text(ms);
                format!(
                    "the archive has a gap; legal holds and revocations after {time} are not kept"
                )
            }));
            Some(replay)
        }
        Err(error) => {
            report.warnings.push(format!(
                "later legal holds, revocations and purges are not known, so repeat them by hand: {}",
                fault(error)?
            ));
            None
        }
    };
    if let Some(until_ms) = report.later_until_ms.filter(|_| !is_current) {
        report.warnings.push(format!(
            "another cluster has adopted the archive; legal holds and revocations after {} are not kept",
            time_text(until_ms)
        ));
    }
    let newest = newest.as_ref().map_or(&[][..], |it| &it.shards[..]);
    if let Some(point) = &report.merge_point {
        report.later.count_mail(point, newest).map_err(unusable)?;
    }
    let compared = report.later.compare(shards, newest, purges);
    compared.map_err(unusable)
}

/// Any other error may be temporary, and ends the restore.
fn fault(error: BackupError) -> Result<String, BackupError> {
    match error {
        BackupError::Refused(why) => Ok(why),
        error => damage(error),
    }
}

/// A history, and those that promotions have made of it, in their order. `claims` begin with the oldest.
fn descendants<'a>(first: &'a Claim, claims: &'a [Claim]) -> Vec<&'a Claim> {
    let mut lineage = vec![first];
    for claim in claims {
        let parent = claim.fork.as_ref().map(|fork| &fork.history);
        if parent == lineage.last().map(|it| &it.history) {
            lineage.push(claim);
        }
    }
    lineage
}

/// Passes on the commands of a history after `from`, which was current at `since_ms`. After a gap it goes on at the
/// next base.
fn scan(
    catalog: &mut Catalog,
    history: &str,
    (mut from, mut since_ms): (Positions, u64),
    shards: &[Shard],
    later: &mut Later,
) -> Result<(), BackupError> {
    loop {
        let ends = catalog.advance(history, &from, since_ms, Tails::Include)?;
        catalog.read(history, &from, &ends.shards, &mut |shard, entries| {
            for payload in entries.into_iter().filter_map(|entry| entry.payload) {
                let Payload::Batch(batch) = payload else {
                    continue;
                };
                for command in batch.commands {
                    let read = later.read(shards.get(shard as usize), command.command);
                    read.map_err(unusable)?;
                }
            }
            Ok(())
        })?;
        let Some(gap_ms) = ends.gap_ms else {
            return Ok(());
        };
        let mut bases = catalog.archive().bases(history)?.into_iter();
        let Some(base) = bases.find(|base| base.taken_ms > gap_ms.max(since_ms)) else {
            return Ok(());
        };
        (from, since_ms) = (base.positions, base.taken_ms);
    }
}

/// The mended state at the end of a lineage, and its ends. `is_current`: the lineage has the newest claim.
fn newest(
    catalog: &mut Catalog,
    lineage: &[&Claim],
    is_current: bool,
    tell: &Tell,
) -> Result<(Replay, Ends), BackupError> {
    let is_ours = |history: &String| lineage.iter().any(|claim| claim.history == *history);
    let unknown = || BackupError::Refused("the end of the history cannot be restored".to_owned());
    let target = match is_current {
        true => Target::Latest,
        false => {
            let intervals = catalog.archive().window()?.intervals;
            let own = intervals.iter().filter(|it| is_ours(&it.history));
            Target::Time(own.map(|it| it.to_ms).max().ok_or_else(unknown)?)
        }
    };
    let bases = DamagedBases::default();
    let (route, replay) = follow(catalog, target, bases, &mut |catalog, route| {
        if !is_ours(&last_leg(route).claim.history) {
            return Err(unknown());
        }
        Replay::run(catalog, route, open_base(catalog, route)?, false, tell)
    })?;
    mend(&replay.shards, &replay.scratch.db).map_err(unusable)?;
    Ok((replay, last_leg(&route).ends.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::Fork;

    #[test]
    fn a_lineage_follows_promotions_but_no_adoption() {
        let claim = |history: &str, parent: Option<&str>| Claim {
            history: history.to_owned(),
            fork: parent.map(|parent| Fork {
                history: parent.to_owned(),
                ..Fork::default()
            }),
            ..Claim::default()
        };
        let claims = [
            claim("a", None),
            claim("b", Some("a")),
            claim("c", Some("b")),
            claim("d", None),
            claim("e", Some("d")),
        ];
        let names = |first: usize| {
            let lineage = descendants(&claims[first], &claims).into_iter();
            lineage.map(|it| it.history.as_str()).collect::<String>()
        };
        assert_eq!([0, 2, 3].map(names), ["abc", "c", "de"]);
    }
}
