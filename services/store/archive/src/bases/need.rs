//! Whether the log in the archive continues the newest base backup.

use postino_proto::cluster::v1::NodeProgress;
use postino_store_cluster::backup::bases::Complete;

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
        let mut since = vec![None; mail_shards as usize + 1];
        let replicas = nodes.iter().flat_map(|node| &node.shards);
        for replica in replicas.filter(|it| it.history == history) {
            if let Some(since) = since.get_mut(replica.shard as usize) {
                *since = Some(replica.since).max(*since);
            }
        }
        let Some(since) = since.into_iter().collect::<Option<Vec<u64>>>() else {
            return Self::Unknown;
        };
        let Some(base) = newest else {
            return Self::First;
        };
        let mut positions = base.positions.values().zip(&since);
        if positions.any(|(place, since)| place.index < *since) {
            Self::Gap
        } else if base.positions.len() < since.len() {
            Self::Shards
        } else {
            Self::Nothing
        }
    }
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
}
