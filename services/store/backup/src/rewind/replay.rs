//! Replays a route through the archive in a scratch database, which gets the base's rows but not its bodies.
//! Everything here blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use postino_proto::admin::v1::PromotionPlan;
use postino_proto::cluster::v1::ShardCount;
use postino_proto::raft::v1::command::Body;
use postino_proto::raft::v1::entry::Payload;
use postino_store_db::{Bodies, BodyId, DbError};
use postino_store_raft::{Machine as _, position, set_position};
use postino_store_state::apply::mend::Shard;
use postino_store_state::model::layout;
use postino_store_state::separate;
use postino_types::ShardId;
use prost::Message as _;

use super::fallback::DamagedBases;
use super::watch::{Notes, Watch};
use super::{RewindReport, ShardEnd};
use crate::finalise::finalise;
use crate::log::{Base, Catalog, Leg, Route, Target, time_text};
use crate::scratch::{Scratch, unusable};
use crate::{BackupError, Source, Tell, Told, in_parallel, size};

/// The shards at the end of a route, not yet mended.
pub(super) struct Replay {
    pub(super) base: Source,
    /// The newer bases that are damaged, each with its fault.
    pub(super) replaced: Vec<(Base, String)>,
    /// The cluster that has written the last entries, in hexadecimal digits.
    pub(super) cluster: String,
    /// From shard 0 on.
    pub(super) shards: Vec<Shard>,
    pub(super) notes: BTreeMap<u32, Notes>,
    duration_ms: u64,
    // After `shards`, so that the database is closed before its directory is deleted.
    pub(super) scratch: Scratch,
}

pub(super) fn open_base(catalog: &Catalog, route: &Route) -> Result<Source, BackupError> {
    let (archive, base) = (catalog.archive(), &route.base);
    let storage = archive.base_storage(&base.history).child(&base.name);
    Source::read(storage, archive.keys())
}

type Run<'a> = dyn FnMut(&Catalog, &Route) -> Result<Replay, BackupError> + 'a;

/// Finds the route to a moment, and replays it with `run`. A segment that turns out to be damaged is a gap, so
/// the route is then chosen again: the newest moment comes before it, and a later time is refused. It is also chosen
/// again if its base turns out to be damaged.
pub(super) fn follow(
    catalog: &mut Catalog,
    target: Target,
    mut bases: DamagedBases,
    run: &mut Run<'_>,
) -> Result<(Route, Replay), BackupError> {
    loop {
        let route = bases.route(catalog, target)?;
        let known = catalog.damaged().len();
        match run(catalog, &route) {
            Err(_) if catalog.damaged().len() > known => {}
            Err(error) => bases.note(&route, error)?,
            Ok(mut replay) => {
                replay.replaced = bases.replaced(&route);
                return Ok((route, replay));
            }
        }
    }
}

/// The leg that a route ends with.
pub(super) fn last_leg(route: &Route) -> &Leg {
    route.legs.last().expect("a route has a leg")
}

impl Replay {
    pub(super) fn run(
        catalog: &Catalog,
        route: &Route,
        base: Source,
        has_checksums: bool,
        tell: &Tell,
    ) -> Result<Self, BackupError> {
        let scratch = Scratch::new(catalog.archive().keys())?;
        let mut watch = Watch::new(&scratch.db, has_checksums);
        let taken = time_text(base.taken_ms());
        tell(Told::Line(&format!(
            "replaying from the base backup of {taken}"
        )));
        tell(Told::Begin(0));
        load(&base, route, &scratch, &watch, tell)?;
        let (mut count, began) = (base.shard_count(), Instant::now());
        for (number, leg) in route.legs.iter().enumerate() {
            if number > 0 {
                count = promote(catalog, route, number, &scratch)?;
            }
            let ends = &leg.ends.shards;
            // A promotion has reported its own tails.
            if number + 1 == route.legs.len() {
                watch.committed = ends.iter().map(|end| (end.shard, end.committed)).collect();
            }
            catalog.replay(&leg.claim.history, ends, &scratch.db, &watch, &|bytes| {
                tell(Told::Bytes(bytes));
                true
            })?;
            count = ends.iter().map(|end| end.shard).fold(count, u32::max);
        }
        let duration_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let count = count.max(ready_shards(&scratch).map_err(unusable)?);
        Ok(Self {
            base,
            replaced: Vec::new(),
            cluster: last_leg(route).claim.cluster.clone(),
            shards: states(&scratch, count).map_err(unusable)?,
            notes: watch.into_notes(),
            duration_ms,
            scratch,
        })
    }

    /// All that is known before the shards are mended.
    pub(super) fn report(&self, route: &Route) -> Result<RewindReport, BackupError> {
        let leg = last_leg(route);
        let mut report = RewindReport {
            history: leg.claim.history.clone(),
            base_ms: self.base.taken_ms(),
            reached_ms: leg.ends.time_ms,
            gap_ms: leg.ends.gap_ms,
            replay_ms: self.duration_ms,
            ..RewindReport::default()
        };
        for state in &self.shards {
            let shard = state.number();
            let notes = self.notes.get(&shard).cloned().unwrap_or_default();
            report.entries += notes.entries;
            report.bytes += notes.bytes;
            report.tail_messages.extend(notes.tail_messages);
            let stalled = leg.ends.stalled.iter().find(|it| it.shard == shard);
            report.shards.push(ShardEnd {
                shard,
                term: state.end.term,
                index: state.end.index,
                until_ms: state.time_ms().map_err(unusable)?,
                stalled_ms: stalled.map(|it| it.reach_ms),
                checksum: None,
                marks: notes.marks,
            });
        }
        Ok(report)
    }
}

fn load(
    base: &Source,
    route: &Route,
    scratch: &Scratch,
    watch: &Watch,
    tell: &Tell,
) -> Result<(), BackupError> {
    let numbers: Vec<u32> = (0..=base.shard_count()).collect();
    in_parallel(numbers.len(), &|at| {
        let shard = numbers[at];
        let place = route.base.positions.get(&shard).copied();
        let state = scratch.shard(shard, place.unwrap_or_default());
        let mut pages = base.state(shard)?;
        while let Some(page) = pages.next()? {
            tell(Told::Bytes(size(&page.rows)));
            scratch.put(&state, page.family, &page.rows.rows)?;
        }
        set_position(&scratch.db, ShardId::new(shard), state.end).map_err(unusable)?;
        let accepted = watch.accepts(state.space);
        accepted.map_err(|halt| BackupError::Refused(halt.to_string()))
    })
}

/// The mail shards that the directory has in use; 0 if none was ever added.
fn ready_shards(scratch: &Scratch) -> Result<u32, DbError> {
    let space = scratch.db.space(ShardId::new(0))?;
    let count = layout::find::<ShardCount>(&scratch.db, space, layout::SHARDS)?;
    Ok(count.map_or(0, |(count, _)| count.ready))
}

/// Shard 0 and `count` mail shards. One without entries is empty.
fn states(scratch: &Scratch, count: u32) -> Result<Vec<Shard>, DbError> {
    let state = |shard| {
        Ok(Shard {
            db: scratch.db.clone(),
            space: scratch.db.space(shard)?,
            end: position(&scratch.db, shard)?,
            gaps: Vec::new(),
        })
    };
    (0..=count).map(ShardId::new).map(state).collect()
}

/// Does what the standby did when it was promoted, and began leg `number`. Returns its number of mail shards.
fn promote(
    catalog: &Catalog,
    route: &Route,
    number: usize,
    scratch: &Scratch,
) -> Result<u32, BackupError> {
    let claim = &route.legs[number].claim;
    let plan = PromotionPlan::decode(&claim.plan[..]).map_err(|error| {
        BackupError::Refused(format!(
            "the claim of epoch {} is damaged: {error}",
            claim.epoch
        ))
    })?;
    let ends = plan.fork.as_ref().map_or(0, |fork| fork.ends.len());
    let count = u32::try_from(ends.saturating_sub(1)).unwrap_or(u32::MAX);
    let shards = states(scratch, count).map_err(unusable)?;
    let unpacked = finalise(&shards, &plan).map_err(unusable)?.unpacked;
    // The standby had kept the bodies of packs that its bucket lacked. This replay has freed them.
    let unpacked: BTreeSet<_> = unpacked.iter().map(|it| (it.0, it.2)).collect();
    if !unpacked.is_empty() {
        read_again(catalog, route, number, &unpacked, scratch)?;
    }
    Ok(count)
}

/// Stores these bodies of the first `legs` legs again.
fn read_again(
    catalog: &Catalog,
    route: &Route,
    legs: usize,
    ids: &BTreeSet<(u32, BodyId)>,
    scratch: &Scratch,
) -> Result<(), BackupError> {
    let (db, mut from) = (&scratch.db, route.base.positions.clone());
    for leg in &route.legs[..legs] {
        let (history, ends) = (&leg.claim.history, &leg.ends.shards);
        catalog.read(history, &from, ends, &mut |shard, entries| {
            let bodies = Bodies::of(db.space(ShardId::new(shard)).map_err(unusable)?);
            let mut batch = db.batch();
            for entry in entries {
                let Some(Payload::Batch(commands)) = entry.payload else {
                    continue;
                };
                for (number, command) in (0..).zip(commands.commands) {
                    let all = separate::bodies(command.command, number);
                    let mut all = all.map_err(|error| BackupError::Refused(error.to_string()))?;
                    if let Some(Body::Inline(body)) = command.body {
                        all.push((number, body));
                    }
                    for (number, body) in all {
                        let id = BodyId::new(entry.index, number);
                        if ids.contains(&(shard, id)) {
                            bodies.put(&mut batch, id, &body);
                        }
                    }
                }
            }
            db.write(batch).map_err(unusable)
        })?;
        from = leg.ends.positions();
    }
    Ok(())
}
