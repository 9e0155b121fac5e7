//! All that there is of every shard is read once in a while, on all replicas, and compared: mail that
//! nobody asks for may be damaged for years, until no replica is left that has it.
//!
//! The leader of the control group sees to it, by the clock, so that whoever comes to lead goes on where
//! the last one was. A node whose disk does not give back what was written finds out as it reads
//! (`damage`); a replica that differs from a majority of the others gets its rows again. Messages without a
//! body are logged, also if all replicas agree.

mod lineup;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use postino_clock::now_ms;
use postino_proto::ABSENT_BODY;
use postino_proto::admin::v1::ListLostRequest;
use postino_proto::admin::v1::bucket_server::Bucket as _;
use postino_proto::cluster::v1::RepairReplicaRequest;
use postino_proto::cluster::v1::placement_server::Placement as _;
use postino_proto::store::v1::checksums_server::Checksums as _;
use postino_proto::store::v1::{CompareRequest, CompareResponse, ReplicaChecksum};
use postino_store_admin_nodes::checksums::Comparer;
use postino_store_cluster::shards::broken;
use postino_store_db::Family;
use postino_store_packs::Packs;
use postino_store_placement as placement;
use postino_store_state::model::Rows;
use postino_store_state::model::directory::{self, ReplicasRow};
use postino_types::ShardId;
use tokio::time::{Instant, sleep, sleep_until};
use tonic::{Request, Status};

use lineup::{Lineup, Nodes, Turn};

/// The pause before it is looked whose turn it is. Who has just come to lead has other things to do.
const LOOK: Duration = Duration::from_secs(600);
/// How long reading one shard may take, in milliseconds.
const PATIENCE: u64 = 24 * 3_600_000;
/// How often a repair is asked for: the shard may have no leader, or another replica be behind.
const TRIES: u32 = 5;
/// The pause between two of them.
const PAUSE: Duration = Duration::from_secs(5);
/// The most messages without a body that one scrub logs.
const NAMED: usize = 100;

/// What scrubbing works with.
#[derive(Clone)]
pub(crate) struct Scrubber {
    pub(crate) comparer: Comparer,
    pub(crate) placer: placement::Context,
    pub(crate) packs: Packs,
    pub(crate) scrubs: Arc<Scrubs>,
}

/// How many shards this node had read, by what came of it.
#[derive(Default)]
pub(crate) struct Scrubs {
    agree: AtomicU64,
    differ: AtomicU64,
    unknown: AtomicU64,
}

impl Scrubs {
    /// Each result and its count.
    pub(crate) fn counts(&self) -> [(&'static str, u64); 3] {
        let counts = [
            ("agree", &self.agree),
            ("differ", &self.differ),
            ("unknown", &self.unknown),
        ];
        counts.map(|(result, count)| (result, count.load(Ordering::Relaxed)))
    }

    fn count(&self, compared: &CompareResponse, lacks_bodies: bool) {
        let differ = lacks_bodies || compared.replicas.iter().any(|replica| replica.differs);
        let count = match (compared.agree, differ) {
            (_, true) => &self.differ,
            (true, false) => &self.agree,
            (false, false) => &self.unknown,
        };
        count.fetch_add(1, Ordering::Relaxed);
    }
}

/// Whose turn it is.
struct Turns {
    /// Milliseconds of one turn.
    length: u64,
    shards: u64,
    /// The next one, counted from the beginning of Unix time.
    next: Option<u64>,
}

impl Turns {
    /// Every one of so many shards has a turn in `interval` milliseconds.
    fn new(interval: u64, shards: u64) -> Self {
        Self {
            length: (interval / shards).max(1),
            shards,
            next: None,
        }
    }

    /// The shard that is to be read now.
    fn due(&mut self, now_ms: u64) -> Option<ShardId> {
        let now = now_ms / self.length;
        // A clock that is set right must neither hold all up, nor leave years to make up for.
        let next = self.next.filter(|next| next.abs_diff(now) <= self.shards);
        let next = *self.next.insert(next.unwrap_or(now));
        let shard = u32::try_from(next % self.shards).ok()?;
        (next <= now).then_some(ShardId::new(shard))
    }

    /// When the time of the next one is over, in Unix milliseconds.
    fn end_ms(&self) -> u64 {
        self.next.map_or(0, |next| (next + 1) * self.length)
    }

    fn go_on(&mut self) {
        self.next = self.next.map(|next| next + 1);
    }
}

/// Has shards read in their turns for as long as this node leads the control group; the future is
/// dropped then.
pub(crate) async fn run(context: &Scrubber, interval: postino_config::Duration) {
    let interval = interval.as_millis();
    let count = || Some(u64::from(context.comparer.shards.mail_shards().ok()?) + 1);
    let Some(shards) = count().filter(|_| interval > 0) else {
        return;
    };
    let mut turns = Turns::new(interval, shards);
    let (mut lineup, mut running) = (Lineup::default(), FuturesUnordered::new());
    let look = |turns: &Turns| Instant::now() + LOOK.min(Duration::from_millis(turns.length));
    let (mut look_at, mut failed) = (look(&turns), Vec::<Turn>::new());
    loop {
        let finished: Option<(Turn, Result<(), Status>)> = tokio::select! {
            () = sleep_until(look_at) => None,
            Some(finished) = running.next() => Some(finished),
        };
        if let Some((turn, outcome)) = finished {
            lineup.finish(turn.shard);
            if let Err(status) = outcome {
                tracing::info!(shard = %turn.shard, %status, "the replicas of a shard were not compared");
                // What cannot be read must not keep the others from their turns.
                failed.extend((now_ms() < turn.end_ms).then_some(turn));
            }
        } else {
            if let Some(shards) = count().filter(|shards| *shards != turns.shards) {
                turns = Turns::new(interval, shards);
            }
            for turn in std::mem::take(&mut failed) {
                lineup.add(turn);
            }
            let now_ms = now_ms();
            while let Some(shard) = turns.due(now_ms) {
                let end_ms = turns.end_ms();
                lineup.add(Turn { shard, end_ms });
                turns.go_on();
            }
            look_at = look(&turns);
        }
        let shards = lineup.shards().collect();
        let nodes = nodes_of(context, shards).await.unwrap_or_default();
        for turn in lineup.start(&nodes) {
            running.push(async move { (turn, scrub(context, turn.shard).await) });
        }
    }
}

/// Where the replicas of these shards are, as their leaders have reported.
async fn nodes_of(context: &Scrubber, shards: Vec<ShardId>) -> Result<Nodes, Status> {
    let read = context
        .comparer
        .shards
        .look(ShardId::CONTROL, move |rows, space| {
            let mut nodes = Nodes::new();
            for shard in shards {
                let key = directory::replicas(space, shard.get());
                let row: Option<ReplicasRow> = rows.row(Family::Directory, key).map_err(broken)?;
                if let Some(row) = row {
                    nodes.insert(shard, row.voters.into_iter().chain(row.learners).collect());
                }
            }
            Ok(nodes)
        });
    read.await
}

/// Has all replicas of a shard read and compared, and those copied again that differ from a majority.
pub(crate) async fn scrub(context: &Scrubber, shard: ShardId) -> Result<(), Status> {
    let request = CompareRequest {
        shard: shard.get(),
        patience_ms: PATIENCE,
    };
    let mut compared = context
        .comparer
        .compare(Request::new(request))
        .await?
        .into_inner();
    if !are_comparable(&compared.replicas) {
        for replica in &mut compared.replicas {
            replica.differs = false;
        }
    }
    let lacks_bodies = log_missing_bodies(context, &compared).await;
    context.scrubs.count(&compared, lacks_bodies);
    for replica in &compared.replicas {
        let (node, problem) = (replica.node, &replica.problem);
        if replica.differs {
            tracing::error!(%shard, node, "a replica differs from others");
        } else if replica.checksum.is_none() {
            tracing::info!(%shard, node, problem, "a replica was not compared");
        }
    }
    for node in odd(&compared.replicas) {
        repair(context, shard, node).await;
    }
    Ok(())
}

/// Logs the replicas that lack bodies, and the messages that the leader lacks. Returns whether there are any.
async fn log_missing_bodies(context: &Scrubber, compared: &CompareResponse) -> bool {
    let (shard, mut is_lacking) = (compared.shard, false);
    for replica in &compared.replicas {
        let Some(checksum) = replica.checksum.as_ref().filter(|it| it.missing_bodies > 0) else {
            continue;
        };
        let (node, bodies) = (replica.node, checksum.missing_bodies);
        tracing::error!(shard, node, bodies, "a replica lacks message bodies");
        for queue_id in &checksum.queued_without_body {
            tracing::error!(shard, node, queue_id, "a message has no body");
        }
        is_lacking = true;
    }
    // A replica that lacks a shared body has no checksum.
    if (compared.agree && !is_lacking) || ShardId::new(shard).is_control() {
        return is_lacking;
    }
    let named = log_absent(context, shard).await.inspect_err(|status| {
        tracing::info!(shard, %status, "the messages without a body were not listed");
    });
    is_lacking || named.is_ok_and(|count| count > 0)
}

/// Returns the number of messages that it has logged.
async fn log_absent(context: &Scrubber, shard: u32) -> Result<usize, Status> {
    let (mut from, mut count) = (bytes::Bytes::new(), 0);
    loop {
        let request = Request::new(ListLostRequest {
            shard,
            from,
            absent: true,
            ..ListLostRequest::default()
        });
        let page = context.packs.list_lost(request).await?.into_inner();
        let absent = page.messages.iter().filter(|it| it.state == ABSENT_BODY);
        for message in absent.take(NAMED - count) {
            let (account, mailbox, uid) = (message.account, message.mailbox_id, message.uid);
            tracing::error!(shard, account, mailbox, uid, "a message has no body");
            count += 1;
        }
        from = page.next;
        if from.is_empty() || count == NAMED {
            return Ok(count);
        }
    }
}

/// Whether all were summed up in the same way: while stores are upgraded, they may not be.
fn are_comparable(replicas: &[ReplicaChecksum]) -> bool {
    let known = replicas.iter().filter_map(|one| one.checksum.as_ref());
    let mut formats = known.map(|checksum| checksum.format);
    let first = formats.next();
    formats.all(|format| Some(format) == first)
}

/// The nodes whose replicas differ from a majority. Without one, nobody can say who is right. A majority
/// that lacks bodies does not count: the other replica may have their last copy.
fn odd(replicas: &[ReplicaChecksum]) -> Vec<u64> {
    let voters = || replicas.iter().filter(|replica| replica.voter);
    let is_whole = |it: &ReplicaChecksum| {
        it.checksum
            .as_ref()
            .is_some_and(|it| it.missing_bodies == 0)
    };
    let equal = voters().filter(|replica| is_whole(replica) && !replica.differs);
    if equal.count() <= voters().count() / 2 {
        return Vec::new();
    }
    let odd = replicas.iter().filter(|replica| replica.differs);
    odd.map(|replica| replica.node).collect()
}

async fn repair(context: &Scrubber, shard: ShardId, node: u64) {
    for _ in 0..TRIES {
        let request = RepairReplicaRequest {
            shard: shard.get(),
            node,
        };
        match context.placer.repair_replica(Request::new(request)).await {
            Ok(_) => {
                tracing::warn!(%shard, node, "a diverged replica is being copied again");
                return;
            }
            Err(status) => {
                tracing::warn!(%shard, node, %status, "a diverged replica cannot be copied yet");
            }
        }
        sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::Checksum;

    use super::*;

    #[test]
    fn every_shard_has_its_turn_whoever_leads() {
        // Three shards, ten milliseconds each.
        let shards = |turns: &mut Turns, times: &[u64]| -> Vec<Option<u32>> {
            let due = times.iter().map(|now| {
                let due = turns.due(*now);
                if due.is_some() {
                    turns.go_on();
                }
                due.map(ShardId::get)
            });
            due.collect()
        };
        let mut turns = Turns::new(30, 3);
        let found = shards(&mut turns, &[60, 69, 70, 80, 90]);
        assert_eq!(found, [Some(0), None, Some(1), Some(2), Some(0)]);
        // Reading took long: nobody is left out.
        assert_eq!(shards(&mut turns, &[125, 126]), [Some(1), Some(2)]);
        let mut next = Turns::new(30, 3);
        assert_eq!(shards(&mut next, &[125]), [Some(0)]);
        // The clock was set, forward and back.
        assert_eq!(shards(&mut next, &[9000, 9001]), [Some(0), None]);
        assert_eq!(shards(&mut next, &[130, 131]), [Some(1), None]);
    }

    #[test]
    fn a_turn_is_late_once_the_next_one_has_begun() {
        let mut turns = Turns::new(30, 3);
        assert!(turns.due(60).is_some());
        assert_eq!(turns.end_ms(), 70);
    }

    #[test]
    fn what_another_build_summed_up_is_no_difference() {
        let are_comparable = |formats: &[Option<u32>]| {
            let replica = |format: &Option<u32>| ReplicaChecksum {
                checksum: format.map(|format| Checksum {
                    format,
                    ..Checksum::default()
                }),
                ..ReplicaChecksum::default()
            };
            are_comparable(&formats.iter().map(replica).collect::<Vec<_>>())
        };
        assert!(are_comparable(&[None, Some(1), Some(1)]));
        assert!(!are_comparable(&[Some(1), None, Some(2)]));
    }

    #[test]
    fn only_who_differs_from_a_majority_is_copied_again() {
        let replica = |(node, known, differs): (_, bool, _)| ReplicaChecksum {
            node,
            voter: node < 4,
            checksum: known.then(Checksum::default),
            differs,
            ..ReplicaChecksum::default()
        };
        let odd = |replicas: &[(u64, bool, bool)]| {
            let replicas: Vec<_> = replicas.iter().copied().map(replica).collect();
            odd(&replicas)
        };
        let (fine, bad, away) = ((true, false), (true, true), (false, false));
        let three = |one: (bool, bool), two: (bool, bool), three: (bool, bool)| {
            odd(&[(1, one.0, one.1), (2, two.0, two.1), (3, three.0, three.1)])
        };
        assert!(three(fine, fine, fine).is_empty());
        assert_eq!(three(fine, bad, fine), [2]);
        assert!(three(fine, bad, away).is_empty());
        assert!(three(bad, bad, away).is_empty());
        // A learner is no part of a majority.
        let learner = [(1, true, false), (2, false, false), (4, true, false)];
        assert!(odd(&learner).is_empty());
        assert_eq!(odd(&[(1, true, false), (4, true, true)]), [4]);
    }
}
