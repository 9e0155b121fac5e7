//! How the cluster is, in numbers, as the leader of the control group sees it.

use postino_types::ShardId;

use super::picture::Picture;
use super::replicas::target;

/// Nodes and shards that are not as they should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Health {
    /// Nodes that belong to the cluster.
    pub nodes: usize,
    /// Of them, those that do not report, or are about to stop.
    pub nodes_silent: usize,
    /// Shards that nobody leads.
    pub shards_leaderless: usize,
    /// Shards with fewer replicas that work and have caught up than they should have.
    pub shards_under_replicated: usize,
    /// Replicas that are moving.
    pub moves: usize,
}

impl Health {
    /// Of this picture, where shards should have up to `replicas` replicas. They should not have fewer
    /// because a node goes, until it is removed.
    pub(super) fn of(picture: &Picture, replicas: usize, moves: usize) -> Self {
        let (extra, members) = (picture.extra_control(replicas), picture.members());
        let wanted =
            |id: &ShardId| target(replicas + usize::from(id.is_control()) * extra, members);
        let shards = picture.shards.iter();
        let (led, leaderless): (Vec<_>, Vec<_>) = shards.partition(|(_, it)| it.leader.is_some());
        let lacking = led
            .into_iter()
            .filter(|(id, shard)| picture.fit_voters(shard) < wanted(id));
        Self {
            nodes: picture.nodes.len(),
            nodes_silent: picture.nodes.values().filter(|node| !node.alive).count(),
            shards_leaderless: leaderless.len(),
            shards_under_replicated: lacking.count(),
            moves,
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_types::NodeId;

    use super::super::picture::{Node, Replica, Shard, Standing};
    use super::*;

    fn node(alive: bool) -> Node {
        Node {
            zone: String::new(),
            standing: Standing::Active,
            alive,
            full: false,
            sick: false,
        }
    }

    /// Led by node 1, with voters on these nodes, of which some have caught up.
    fn shard(voters: [(u64, bool); 3]) -> Shard {
        let replica = |(id, caught_up)| {
            let voter = true;
            (NodeId::new(id), Replica { voter, caught_up })
        };
        Shard {
            leader: Some(NodeId::new(1)),
            replicas: voters.map(replica).into(),
            changing: false,
            next_homes: None,
        }
    }

    #[test]
    fn replicas_count_that_live_and_have_caught_up() {
        let nodes = [(1, true), (2, true), (3, true), (4, false)];
        let whole = shard([(1, true), (2, true), (3, true)]);
        let mut picture = Picture {
            weights: [].into(),
            is_upgrading: false,
            nodes: nodes
                .map(|(id, alive)| (NodeId::new(id), node(alive)))
                .into(),
            shards: [
                (ShardId::new(0), whole.clone()),
                (ShardId::new(1), shard([(1, true), (2, true), (4, true)])),
                (ShardId::new(2), shard([(1, true), (2, false), (3, true)])),
                (ShardId::new(3), Shard::default()),
            ]
            .into(),
        };
        let health = Health::of(&picture, 3, 1);
        let expected = Health {
            nodes: 4,
            nodes_silent: 1,
            shards_leaderless: 1,
            shards_under_replicated: 2,
            moves: 1,
        };
        assert_eq!(health, expected);

        // A shard that a node has left, which nobody else could take, has too few.
        let mut drained = picture.clone();
        drained.nodes.remove(&NodeId::new(4));
        drained.nodes.get_mut(&NodeId::new(3)).unwrap().standing = Standing::Draining;
        let mut two = whole.clone();
        two.replicas.remove(&NodeId::new(3));
        drained.shards = [(ShardId::new(0), two)].into();
        assert_eq!(Health::of(&drained, 3, 0).shards_under_replicated, 1);
        drained.nodes.remove(&NodeId::new(3));
        assert_eq!(Health::of(&drained, 3, 0).shards_under_replicated, 0);

        // One node alone lacks nothing: there is nowhere to put more.
        picture.nodes.retain(|id, _| id.get() == 1);
        let single = Shard {
            replicas: [(
                NodeId::new(1),
                Replica {
                    voter: true,
                    caught_up: true,
                },
            )]
            .into(),
            ..whole
        };
        picture.shards = [(ShardId::new(0), single)].into();
        assert_eq!(Health::of(&picture, 3, 0).shards_under_replicated, 0);
    }
}
