//! Whether the log in the archive continues the newest base backup.

use std::collections::BTreeMap;

use postino_proto::cluster::v1::NodeProgress;
use postino_store_cluster::backup::bases::Complete;
use postino_store_cluster::backup::log::Positions;

/// Why a base is needed before its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// Not every shard is known to archive, so the log might not continue a new base either.
    Unknown,
    First,
    Gap,
    /// Shards were added.
    Shards,
    Nothing,
}

impl Need {
    pub(crate) fn of(
        nodes: &[NodeProgress],
        history: &str,
        mail_shards: u32,
        newest: Option<&Complete>,
    ) -> Self {
        let mut since = archived_since(nodes, history);
        since.retain(|shard, _| *shard <= mail_shards);
        match newest {
            _ if since.len() <= mail_shards as usize => Self::Unknown,
            None => Self::First,
            Some(base) => Self::after(&base.positions, &since),
        }
    }

    /// The need after a base at `positions`. Only the shards in `since` count.
    pub(crate) fn after(positions: &Positions, since: &BTreeMap<u32, u64>) -> Self {
        let mut need = Self::Nothing;
        for (shard, since) in since {
            match positions.get(shard) {
                Some(place) if place.index < *since => return Self::Gap,
                Some(_) => {}
                None => need = Self::Shards,
            }
        }
        need
    }
}

/// The log index from which each shard is archived without a gap. A shard that no replica reports is missing.
pub(crate) fn archived_since(nodes: &[NodeProgress], history: &str) -> BTreeMap<u32, u64> {
    let mut shards = BTreeMap::new();
    let replicas = nodes.iter().flat_map(|node| &node.shards);
    for replica in replicas.filter(|it| it.history == history) {
        let since = shards.entry(replica.shard).or_default();
        *since = replica.since.max(*since);
    }
    shards
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::ShardProgress;
    use postino_store_raft::Place;

    use super::*;

    fn node(shards: &[(&str, u64)]) -> NodeProgress {
        let replica = |(shard, (history, since)): (u32, &(&str, u64))| ShardProgress {
            shard,
            history: (*history).to_owned(),
            since: *since,
            ..ShardProgress::default()
        };
        NodeProgress {
            shards: (0..).zip(shards).map(replica).collect(),
            ..NodeProgress::default()
        }
    }

    #[test]
    fn a_base_must_follow_the_start_and_every_gap_of_each_shard() {
        let place = Place { term: 1, index: 10 };
        let base = Complete {
            positions: [(0, place), (1, place)].into(),
            ..Complete::default()
        };
        let on = node(&[("h", 5), ("h", 10)]);
        let need = |nodes: &[NodeProgress], count| Need::of(nodes, "h", count, Some(&base));
        assert_eq!(need(&[on.clone(), node(&[])], 1), Need::Nothing);
        assert_eq!(need(&[node(&[("h", 5), ("old", 3)])], 1), Need::Unknown);
        // One replica has not applied the gap yet.
        assert_eq!(need(&[node(&[("h", 11)]), on.clone()], 1), Need::Gap);
        assert_eq!(
            need(&[node(&[("h", 5), ("h", 5), ("h", 0)])], 2),
            Need::Shards
        );
        assert_eq!(Need::of(&[on], "h", 1, None), Need::First);
    }

    #[test]
    fn a_standby_needs_a_base_of_every_reported_shard() {
        let place = Place { term: 1, index: 10 };
        let positions = [(0, place), (1, place)].into();
        for (shards, expected) in [
            (&[("h", 5), ("h", 10)][..], Need::Nothing),
            (&[("h", 5), ("old", 11)], Need::Nothing),
            (&[("h", 5), ("h", 11)], Need::Gap),
            (&[("h", 5), ("h", 5), ("h", 0)], Need::Shards),
            (&[("h", 11), ("h", 5), ("h", 0)], Need::Gap),
        ] {
            let since = archived_since(&[node(shards)], "h");
            assert_eq!(Need::after(&positions, &since), expected, "{shards:?}");
        }
    }
}
