//! The way to a moment: a base backup, and the log of one history or of several.

use super::catalog::SEARCH_MS;
use super::ends::Aim;
use super::layout::MARGIN_MS;
use super::{Base, Catalog, Claim, End, Ends, Positions, Tails, Window, time_text};
use crate::BackupError;

/// The moment to restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// A time, in Unix milliseconds.
    Time(u64),
    /// All that the archive has, with tails. It ends before a gap.
    Latest,
}

/// What a restore applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// The state to begin with.
    pub base: Base,
    /// The first one is of the base's history. Each later one begins with the plan in its claim.
    pub legs: Vec<Leg>,
}

/// The part of a route within one history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leg {
    /// The claim of that history.
    pub claim: Claim,
    /// How far its log is replayed.
    pub ends: Ends,
}

/// A route up to a state within a history.
struct Approach {
    route: Route,
    positions: Positions,
    time_ms: u64,
}

impl Catalog {
    /// Finds the route to a moment, and reads the headers along it. A refusal names the possible times.
    pub fn route(&mut self, target: Target) -> Result<Route, BackupError> {
        let claims = self.archive().claims()?;
        if claims.is_empty() {
            let why = format!("{} holds no log archive", self.archive().location());
            return Err(BackupError::Refused(why));
        }
        self.stop_following();
        let time_ms = match target {
            Target::Time(time_ms) => time_ms,
            Target::Latest => u64::MAX,
        };
        for claim in claims.iter().rev() {
            let mut forks = claims.iter().filter_map(|it| it.fork.as_ref());
            let fork = forks.rfind(|fork| fork.history == claim.history);
            let fork = fork.map(|fork| &fork.ends[..]);
            let Some(mut approach) = self.approach(&claims, claim, time_ms, fork)? else {
                continue;
            };
            let ends = match target {
                Target::Time(time_ms) => self.ends_at(&claim.history, &approach, fork, time_ms)?,
                Target::Latest => self.latest(&claim.history, &approach, fork)?,
            };
            let claim = claim.clone();
            approach.route.legs.push(Leg { claim, ends });
            return Ok(approach.route);
        }
        let window = self.archive().window()?;
        Err(self.refusal(target, "no base backup is that old", &window))
    }

    /// The newest state of a history that is neither after `time_ms` nor beyond `fork`: a base, or else
    /// the promotion that began the history.
    fn approach(
        &mut self,
        claims: &[Claim],
        claim: &Claim,
        time_ms: u64,
        fork: Option<&[End]>,
    ) -> Result<Option<Approach>, BackupError> {
        let is_usable = |base: &Base| {
            let is_within = |ends: &[End]| {
                base.positions.iter().all(|(shard, place)| {
                    let end = ends.iter().find(|end| end.shard == *shard);
                    place.index <= end.map_or(0, |end| end.committed)
                })
            };
            base.taken_ms <= time_ms && fork.is_none_or(is_within)
        };
        let mut bases = self.archive().bases(&claim.history)?;
        bases.retain(|base| !self.avoided_bases.contains(&base.taken_ms));
        if let Some(base) = bases.into_iter().rfind(is_usable) {
            let legs = Vec::new();
            return Ok(Some(Approach {
                positions: base.positions.clone(),
                time_ms: base.taken_ms,
                route: Route { base, legs },
            }));
        }
        let Some(own) = claim.fork.as_ref().filter(|own| own.time_ms <= time_ms) else {
            return Ok(None);
        };
        let mut earlier = claims.iter().filter(|it| it.epoch < claim.epoch);
        let Some(parent) = earlier.find(|it| it.history == own.history) else {
            return Ok(None);
        };
        let Some(mut approach) = self.approach(claims, parent, u64::MAX, Some(&own.ends[..]))?
        else {
            return Ok(None);
        };
        self.locate(
            &own.history,
            &approach.positions,
            approach.time_ms,
            &own.ends,
        )?;
        let ends = Ends {
            time_ms: own.time_ms,
            shards: own.ends.clone(),
            ..Ends::default()
        };
        (approach.positions, approach.time_ms) = (ends.positions(), own.time_ms);
        let claim = parent.clone();
        approach.route.legs.push(Leg { claim, ends });
        Ok(Some(approach))
    }

    fn latest(
        &mut self,
        history: &str,
        approach: &Approach,
        fork: Option<&[End]>,
    ) -> Result<Ends, BackupError> {
        let (from, since_ms) = (&approach.positions, approach.time_ms);
        let cut = |catalog: &Self, aim| catalog.ends(history, from, since_ms, fork, aim);
        self.load(history, since_ms.saturating_sub(MARGIN_MS)..=u64::MAX)?;
        let mut ends = cut(self, Aim::Furthest(Tails::Include));
        if ends.gap_ms.is_none() && !self.held_back(history, &ends).is_empty() {
            // A listing can miss a segment and yet show a later one that needs it.
            self.load(history, since_ms.saturating_sub(MARGIN_MS)..=u64::MAX)?;
            ends = cut(self, Aim::Furthest(Tails::Include));
        }
        if let Some(gap_ms) = ends.gap_ms {
            self.search(history, from, gap_ms, u64::MAX)?;
            ends = cut(self, Aim::Furthest(Tails::Include));
        }
        Ok(match ends.gap_ms {
            Some(gap_ms) => Ends {
                gap_ms: Some(gap_ms),
                ..cut(self, Aim::Time(gap_ms))
            },
            None => ends,
        })
    }

    fn ends_at(
        &mut self,
        history: &str,
        approach: &Approach,
        fork: Option<&[End]>,
        time_ms: u64,
    ) -> Result<Ends, BackupError> {
        let (from, since_ms) = (&approach.positions, approach.time_ms);
        let cut = |catalog: &Self| catalog.ends(history, from, since_ms, fork, Aim::Time(time_ms));
        let (mut first_ms, mut ahead_ms) = (since_ms.saturating_sub(MARGIN_MS), MARGIN_MS);
        // Entries are uploaded late after an outage, so it reads on while a shard falls short.
        let mut ends = loop {
            let last_ms = time_ms.saturating_add(ahead_ms);
            self.load(history, first_ms..=last_ms)?;
            let ends = cut(self);
            let is_final = match ends.gap_ms {
                Some(_) => self.is_given_up(history, from)?,
                None => ends.stalled.is_empty(),
            };
            if is_final || ahead_ms >= SEARCH_MS {
                break ends;
            }
            (first_ms, ahead_ms) = (last_ms, SEARCH_MS.min(ahead_ms * 4));
        };
        if let Some(gap_ms) = ends.gap_ms {
            self.search(history, from, gap_ms, time_ms.saturating_add(ahead_ms))?;
            ends = cut(self);
        }
        let why = match ends.gap_ms {
            Some(gap_ms) => format!("the archive has a gap after {}", time_text(gap_ms)),
            None if ends.stalled.len() < ends.shards.len() => return Ok(ends),
            None => "the archive does not reach it".to_owned(),
        };
        let mut window = self.archive().window()?;
        if let Some(gap_ms) = ends.gap_ms {
            // The window knows nothing of damaged and deleted segments.
            let bases = self.archive().bases(history)?;
            let mut times = bases.iter().map(|base| base.taken_ms);
            let next_ms = times.find(|taken_ms| *taken_ms > time_ms);
            window.leave_out(history, gap_ms, next_ms.unwrap_or(u64::MAX));
        }
        Err(self.refusal(Target::Time(time_ms), &why, &window))
    }

    fn refusal(&self, target: Target, why: &str, window: &Window) -> BackupError {
        let damaged = self.damaged().into_iter().take(3);
        let damaged: String = damaged.map(|what| format!("; {what}")).collect();
        BackupError::Refused(match target {
            Target::Time(time_ms) if !window.intervals.is_empty() => format!(
                "{} cannot be restored: {why}{damaged}; the possible times are {window}",
                time_text(time_ms)
            ),
            _ => format!(
                "{} has no complete base backup yet, so no time can be restored",
                self.archive().location()
            ),
        })
    }
}
