//! Waits until replicas are where a command has sent them, and shows how far that is.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use indicatif::BinaryBytes;
use postino_client::Channel;
use postino_proto::admin::v1::nodes_client::NodesClient;
use postino_proto::cluster::v1::{
    MoveReplicaRequest, NodeHealth, Overview, RebalanceRequest, RebalanceResponse, ReplicaOverview,
    ShardOverview,
};
use postino_proto::store::v1::NodeState;
use postino_types::CopyProgress;

use super::status::overview;
use super::{LOOK, STANDSTILL, node_health};
use crate::AdminError;
use crate::progress::{Progress, Unit};
use crate::target::{ANSWER, patiently};
use crate::upgrade::BEHIND;

/// After so long, what is told of a replica is newer than the command: nodes report once a second, and
/// those that do not are taken for dead.
const NEWS: Duration = Duration::from_secs(10);

/// What has come of replicas that are on their way, by shards: log entries, and octets of a snapshot.
type Sent = BTreeMap<u32, (u64, u64)>;

/// What is left to do.
#[derive(Debug, Default)]
struct Left {
    /// 0: it is done.
    steps: u64,
    /// The same in words.
    said: String,
    sent: Sent,
    /// Why nobody goes on with it, if so.
    over: Option<String>,
}

/// Waits until no shard needs a node that is drained.
pub(super) async fn until_drained(
    node: u64,
    nodes: &NodesClient<Channel>,
) -> Result<(), AdminError> {
    finish(async || Ok(of_drain(node, &overview(nodes, ANSWER).await?))).await
}

/// Waits until the move with this number has done what it was asked for.
pub(super) async fn until_moved(
    id: u64,
    asked: MoveReplicaRequest,
    nodes: &NodesClient<Channel>,
) -> Result<(), AdminError> {
    finish(async || Ok(of_move(id, asked, &overview(nodes, ANSWER).await?))).await
}

/// Waits until a replica that has begun anew is there again.
pub(super) async fn until_copied(
    shard: u32,
    node: u64,
    nodes: &NodesClient<Channel>,
) -> Result<(), AdminError> {
    let begun = Instant::now();
    finish(async || {
        let left = of_copy(shard, node, &overview(nodes, ANSWER).await?);
        // Until then, it may be the one from before that is told of.
        let unsure = u64::from(begun.elapsed() < NEWS);
        Ok(Left {
            steps: left.steps.max(unsure),
            ..left
        })
    })
    .await
}

/// Waits until `look` counts no steps. It also describes them.
pub(super) async fn until_none(
    look: impl AsyncFn() -> Result<(u32, String), AdminError>,
) -> Result<(), AdminError> {
    let left = |(steps, said)| Left {
        steps: u64::from(steps),
        said,
        ..Left::default()
    };
    finish(async || look().await.map(left)).await
}

/// Waits until replicas and leads are even.
pub(super) async fn until_even(nodes: &NodesClient<Channel>) -> Result<(), AdminError> {
    finish(async || of_balance(nodes).await).await
}

/// Has replicas and leads evened out, and learns what is left to do.
pub(super) async fn even_out(
    nodes: &NodesClient<Channel>,
) -> Result<RebalanceResponse, AdminError> {
    patiently(ANSWER, RebalanceRequest {}, async |request| {
        nodes.clone().rebalance(request).await
    })
    .await
}

/// What is left of evening out, in words.
pub(super) fn under_way(left: RebalanceResponse) -> String {
    let RebalanceResponse { moves, steps } = left;
    format!("{moves} moves in progress, {steps} steps planned")
}

/// Looks again and again, until nothing is left to do or it stands still.
async fn finish(look: impl AsyncFn() -> Result<Left, AdminError>) -> Result<(), AdminError> {
    let progress = Progress::new(Unit::Steps, 0);
    let (mut most, mut watch) = (0, Watch::new(Instant::now()));
    loop {
        let left = look().await?;
        if left.steps == 0 {
            return Ok(());
        }
        most = most.max(left.steps);
        // One step makes no bar.
        if most > 1 {
            progress.reach(most - left.steps, most);
        }
        if left.said != watch.last.said {
            progress.step(&left.said);
        }
        progress.now(&left.with_octets());
        watch.see(left, Instant::now())?;
        tokio::time::sleep(LOOK).await;
    }
}

/// Whether some work goes on.
struct Watch {
    last: Left,
    /// By shard.
    copies: BTreeMap<u32, CopyProgress>,
    /// Since when nothing has changed.
    since: Instant,
}

impl Watch {
    fn new(now: Instant) -> Self {
        Self {
            last: Left::default(),
            copies: BTreeMap::new(),
            since: now,
        }
    }

    /// Takes down what is left. An error if it stands still.
    fn see(&mut self, left: Left, now: Instant) -> Result<(), AdminError> {
        let mut goes_on = left.said != self.last.said || left.over != self.last.over;
        for (shard, (entries, octets)) in &left.sent {
            let copy = self.copies.entry(*shard).or_default();
            goes_on |= copy.advances(*entries, *octets);
        }
        if goes_on {
            self.since = now;
        }
        let idle = now.saturating_duration_since(self.since);
        self.last = left;
        let Left { said, over, .. } = &self.last;
        let (why, next) = match over {
            Some(why) if idle > NEWS => (
                why.clone(),
                "postino cluster status shows the replicas; the log of the leader of shard 0 says \
                 why a move was aborted",
            ),
            None if idle > STANDSTILL => (
                format!(
                    "{said}; nothing has changed for {} minutes",
                    STANDSTILL.as_secs() / 60
                ),
                "postino cluster status shows which nodes are unhealthy or lagging; the work \
                 resumes when they recover",
            ),
            _ => return Ok(()),
        };
        let error = Box::new(AdminError::Stuck(why));
        Err(AdminError::Known { error, next })
    }
}

impl Left {
    fn with_octets(&self) -> String {
        match self.sent.values().map(|sent| sent.1).sum::<u64>() {
            0 => self.said.clone(),
            octets => format!("{}, {} sent", self.said, BinaryBytes(octets)),
        }
    }
}

fn of_drain(node: u64, overview: &Overview) -> Left {
    let mut nodes = overview.nodes.iter();
    let is_kept = nodes.any(|one| one.node == node && one.state() != NodeState::Draining);
    // A move may be done and not yet recorded as ended: the node cannot be removed before that.
    let is_leaving = |shard: u32| {
        let mut moves = overview.moves.iter();
        moves.any(|one| one.shard == shard && one.from == node)
    };
    let is_free = |shard: &&ShardOverview| {
        shard.leader != 0 && replica(shard, node).is_none() && !is_leaving(shard.shard)
    };
    let free = overview.shards.iter().filter(is_free).count();
    // Of some shards nobody may have told yet.
    let all = overview.shards.len().max(overview.shard_count as usize + 1);
    let needing = (all - free) as u64;
    Left {
        steps: needing.max(is_kept.into()),
        said: format!("shards that still need node {node}: {needing}"),
        sent: sent(overview),
        over: is_kept.then(|| format!("the drain of node {node} was cancelled")),
    }
}

fn of_move(id: u64, asked: MoveReplicaRequest, overview: &Overview) -> Left {
    let MoveReplicaRequest { shard, from, to } = asked;
    let is_under_way = overview.moves.iter().any(|one| one.r#move == id);
    let told = led(overview, shard).filter(|_| !is_under_way);
    let is_done = told.is_some_and(|told| {
        let is_there = to == 0 || replica(told, to).is_some_and(|one| one.voter);
        is_there && replica(told, from).is_none()
    });
    let elsewhere = |told: &ShardOverview| {
        let nodes = told.replicas.iter().map(|one| one.node.to_string());
        let nodes = nodes.collect::<Vec<_>>().join(", ");
        format!("the move has ended, and shard {shard} is on nodes {nodes}")
    };
    Left {
        steps: u64::from(!is_done),
        said: format!("shard {shard} is moving"),
        sent: sent(overview),
        over: told.map(elsewhere),
    }
}

fn of_copy(shard: u32, node: u64, overview: &Overview) -> Left {
    let told = led(overview, shard);
    let copy = told.and_then(|told| replica(told, node));
    let mut nodes = overview.nodes.iter();
    let is_alive = nodes.any(|one| one.node == node && holds_copies(node_health::verdict(one)));
    let is_whole = copy.is_some_and(|copy| {
        copy.halted.is_empty() && !copy.stalled && copy.applied_index > 0 && copy.lag <= BEHIND
    });
    let sent = copy.map(|copy| (shard, (copy.applied_index, copy.snapshot_bytes)));
    let is_none = told.is_some() && copy.is_none();
    Left {
        steps: u64::from(!(is_alive && is_whole)),
        said: format!("shard {shard} is being copied to node {node}"),
        sent: sent.into_iter().collect(),
        over: is_none.then(|| format!("node {node} holds no replica of shard {shard}")),
    }
}

/// Whether a replica that looks current on a node with this health is a usable copy.
fn holds_copies(health: NodeHealth) -> bool {
    use NodeHealth::{Down, HungDisk, OldVolume, ReadErrors, Unreachable};
    !matches!(
        health,
        Down | HungDisk | ReadErrors | OldVolume | Unreachable
    )
}

async fn of_balance(nodes: &NodesClient<Channel>) -> Result<Left, AdminError> {
    let left = even_out(nodes).await?;
    Ok(Left {
        steps: u64::from(left.moves) + u64::from(left.steps),
        said: under_way(left),
        sent: sent(&overview(nodes, ANSWER).await?),
        over: None,
    })
}

fn sent(overview: &Overview) -> Sent {
    let moves = overview.moves.iter();
    moves
        .map(|one| (one.shard, (one.matched, one.snapshot_bytes)))
        .collect()
}

/// A shard, if its leader has told of it.
fn led(overview: &Overview, shard: u32) -> Option<&ShardOverview> {
    let mut shards = overview.shards.iter();
    shards.find(|one| one.shard == shard && one.leader != 0)
}

fn replica(shard: &ShardOverview, node: u64) -> Option<&ReplicaOverview> {
    shard.replicas.iter().find(|one| one.node == node)
}

#[cfg(test)]
mod tests {
    use postino_proto::cluster::v1::{MoveOverview, NodeOverview};

    use super::*;

    /// Three nodes, of which node 3 is drained, and shards on these.
    fn cluster(homes: &[&[u64]]) -> Overview {
        let node = |node| NodeOverview {
            node,
            alive: true,
            state: match node {
                3 => NodeState::Draining.into(),
                _ => NodeState::Active.into(),
            },
            ..NodeOverview::default()
        };
        let replica = |node: &u64| ReplicaOverview {
            node: *node,
            voter: true,
            applied_index: 9,
            ..ReplicaOverview::default()
        };
        let shards = (0..).zip(homes).map(|(shard, homes)| ShardOverview {
            shard,
            leader: homes[0],
            replicas: homes.iter().map(replica).collect(),
            ..ShardOverview::default()
        });
        Overview {
            nodes: [1, 2, 3].map(node).into(),
            shards: shards.collect(),
            shard_count: 1,
            ..Overview::default()
        }
    }

    fn is_over(left: &Left) -> bool {
        left.over.is_some()
    }

    #[test]
    fn a_node_is_drained_once_every_shard_has_a_leader_that_does_without_it() {
        let left = |overview: &Overview| of_drain(3, overview).steps;
        assert_eq!(left(&cluster(&[&[1, 2], &[2, 3]])), 1);
        assert_eq!(left(&cluster(&[&[1, 2], &[2, 1]])), 0);
        let mut leaving = cluster(&[&[1, 2], &[2, 1]]);
        leaving.moves.push(MoveOverview {
            shard: 1,
            from: 3,
            ..MoveOverview::default()
        });
        assert_eq!(left(&leaving), 1);
        // Nobody has told of shard 1 yet, or nobody leads it.
        assert_eq!(left(&cluster(&[&[1, 2]])), 1);
        let mut leaderless = cluster(&[&[1, 2], &[2, 1]]);
        leaderless.shards[1] = ShardOverview {
            shard: 1,
            ..ShardOverview::default()
        };
        assert_eq!(left(&leaderless), 1);
        assert!(!is_over(&of_drain(3, &leaderless)));
        // `drain 2 --undo`: what it has already given away makes no difference.
        let kept = of_drain(2, &cluster(&[&[1, 3], &[1, 3]]));
        assert!(kept.steps > 0 && is_over(&kept));
    }

    #[test]
    fn a_move_is_done_when_the_shard_is_where_it_was_sent() {
        let asked = |from, to| MoveReplicaRequest { shard: 1, from, to };
        let mut moving = cluster(&[&[1, 2], &[1, 2]]);
        moving.moves.push(MoveOverview {
            r#move: 7,
            shard: 1,
            ..MoveOverview::default()
        });
        let left = of_move(7, asked(2, 3), &moving);
        assert!(left.steps > 0 && !is_over(&left));
        // Another one has begun since.
        let outcomes: [(&[u64], bool); 3] =
            [(&[1, 3], true), (&[1, 2], false), (&[1, 2, 3], false)];
        for (homes, is_done) in outcomes {
            let mut after = cluster(&[&[1, 2], homes]);
            after.moves.push(MoveOverview::default());
            let left = of_move(7, asked(2, 3), &after);
            assert_eq!(
                (left.steps == 0, is_over(&left)),
                (is_done, true),
                "{homes:?}"
            );
        }
        // One more, and one less.
        let after = cluster(&[&[1, 2], &[1, 3]]);
        assert_eq!(of_move(7, asked(0, 3), &after).steps, 0);
        assert_eq!(of_move(7, asked(2, 0), &after).steps, 0);
        assert_eq!(of_move(7, asked(0, 2), &after).steps, 1);
    }

    #[test]
    fn a_replica_is_copied_once_it_is_near_its_leader() {
        let after = |change: &dyn Fn(&mut ReplicaOverview)| {
            let mut cluster = cluster(&[&[1, 2], &[1, 2]]);
            change(&mut cluster.shards[1].replicas[1]);
            of_copy(1, 2, &cluster)
        };
        assert_eq!(after(&|_| {}).steps, 0);
        assert_eq!(after(&|copy| copy.applied_index = 0).steps, 1);
        assert_eq!(after(&|copy| copy.lag = BEHIND + 1).steps, 1);
        assert_eq!(after(&|copy| copy.halted = "why".into()).steps, 1);
        assert_eq!(after(&|copy| copy.stalled = true).steps, 1);
        assert!(!is_over(&after(&|copy| copy.applied_index = 0)));
        assert!(is_over(&after(&|copy| copy.node = 3)));
    }

    #[test]
    fn a_copy_follows_the_health_of_its_node() {
        for (health, alive, steps) in [
            (NodeHealth::HungDisk, true, 1),
            (NodeHealth::Unspecified, false, 1),
            (NodeHealth::LinkDown, false, 0),
        ] {
            let mut cluster = cluster(&[&[1, 2], &[1, 2]]);
            (cluster.nodes[1].health, cluster.nodes[1].alive) = (health.into(), alive);
            assert_eq!(of_copy(1, 2, &cluster).steps, steps, "{health:?}");
        }
    }

    #[test]
    fn the_wait_goes_on_while_a_restarted_copy_advances() {
        let begun = Instant::now();
        let mut watch = Watch::new(begun);
        for (step, bytes) in (0..).zip([900, 100, 200, 300]) {
            let left = Left {
                sent: [(7, (0, bytes))].into(),
                ..Left::default()
            };
            assert!(
                watch.see(left, begun + STANDSTILL * step).is_ok(),
                "{bytes}"
            );
        }
    }

    #[test]
    fn who_waits_in_vain_is_told_what_to_do() {
        let begun = Instant::now();
        let mut watch = Watch::new(begun);
        let mut see = |minutes, sent, over: Option<&str>| {
            let left = Left {
                steps: 1,
                said: "shard 7 is moving".to_owned(),
                sent: [(7, sent)].into(),
                over: over.map(str::to_owned),
            };
            let seen = watch.see(left, begun + Duration::from_mins(minutes));
            seen.map_err(|error| (error.to_string(), error.next_step()))
        };
        assert_eq!(see(0, (0, 10), None), Ok(()));
        assert_eq!(see(14, (0, 20), None), Ok(()));
        assert_eq!(see(28, (5, 0), None), Ok(()));
        // The same bytes as before.
        assert_eq!(see(42, (0, 20), None), Ok(()));
        let (why, next) = see(44, (5, 0), None).expect_err("it stands still");
        assert!(why.starts_with("shard 7 is moving; nothing"), "{why}");
        assert!(next.is_some_and(|next| next.contains("cluster status")));
        // The news that it is over may be older than the news of where it is.
        assert_eq!(see(45, (5, 0), Some("elsewhere")), Ok(()));
        let (why, _) = see(46, (5, 0), Some("elsewhere")).expect_err("it is over");
        assert_eq!(why, "elsewhere");
    }
}
