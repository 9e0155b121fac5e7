//! What to do next about where replicas and leads are: a pure function of what is there.

use std::sync::{Mutex, PoisonError};

use postino_store_cluster::config::PlacementConfig;
use postino_types::ShardId;

use super::leads;
use super::picture::{Lead, Move, Picture};
use super::replicas;

/// How much may happen at once, and what is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    /// Replicas that a shard should have.
    pub replicas: usize,
    /// Replicas that shard 0 should have on top.
    pub extra_control: usize,
    /// Moves that may be begun now.
    pub moves: usize,
    /// Replicas that one node may be sending or receiving, including those under way.
    pub per_node: usize,
    /// Leads that may be given away now.
    pub leads: usize,
}

impl Limits {
    /// The limits that the settings give while `under_way` moves are in progress.
    pub(crate) fn of(settings: &PlacementConfig, picture: &Picture, under_way: usize) -> Self {
        let count = |count: u32| usize::try_from(count).unwrap_or(usize::MAX);
        let replicas = count(settings.replicas);
        Self {
            replicas,
            extra_control: picture.extra_control(replicas),
            moves: count(moves_in_cluster(settings, picture.active())).saturating_sub(under_way),
            per_node: count(settings.moves_at_once),
            leads: count(settings.leads_at_once),
        }
    }

    /// Replicas that this shard should have.
    pub(crate) fn wanted(&self, shard: ShardId) -> usize {
        self.replicas + usize::from(shard.is_control()) * self.extra_control
    }
}

/// The limit of concurrent moves in the whole cluster, which grows with it.
pub(crate) fn moves_in_cluster(settings: &PlacementConfig, nodes: usize) -> u32 {
    let thirds = u32::try_from(nodes / 3).unwrap_or(u32::MAX);
    settings.moves_at_once.saturating_mul(thirds.max(1))
}

/// The next steps.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Plan {
    pub moves: Vec<Move>,
    pub leads: Vec<Lead>,
}

impl Plan {
    /// How many steps it has.
    pub(crate) fn len(&self) -> usize {
        self.moves.len() + self.leads.len()
    }
}

/// Plans the next few steps. Doing them and planning again comes to an end, where nothing is left
/// to do.
pub(crate) fn plan(picture: &Picture, limits: &Limits) -> Plan {
    let moves = replicas::moves(picture, limits);
    let mut rest = picture.clone();
    for planned in &moves {
        if let Some(shard) = rest.shards.get_mut(&planned.shard) {
            shard.changing = true;
        }
    }
    Plan {
        leads: leads::spread(&rest, limits.leads),
        moves,
    }
}

/// Skips [`plan`] while the cluster is as it was when nothing was left to do.
#[derive(Default)]
pub(crate) struct Planner {
    settled: Mutex<Option<(Picture, Limits)>>,
}

impl Planner {
    pub(crate) fn plan(&self, picture: &Picture, limits: &Limits) -> Plan {
        let mut settled = self.settled.lock().unwrap_or_else(PoisonError::into_inner);
        if settled
            .as_ref()
            .is_some_and(|it| it.0 == *picture && it.1 == *limits)
        {
            return Plan::default();
        }
        let next = plan(picture, limits);
        *settled = (next.len() == 0).then(|| (picture.clone(), *limits));
        next
    }
}

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
