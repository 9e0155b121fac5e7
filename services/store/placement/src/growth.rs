//! Adding mail shards. The record "shards" of the control group says how far that is, so any node can
//! restart at any step.
//!
//! | Step | By |
//! |---|---|
//! | `created` rises, and each new shard gets its first voters | `AddShards` |
//! | each node stores the count and starts the groups; the voters found them | the response to its report |
//! | the new shards elect leaders and reach the cluster's feature level | the conductor |
//! | in a restored cluster, they get its epoch | the conductor |
//! | in an archived cluster, they start archiving | the conductor |
//! | `ready` rises to `created` once every node runs the groups | the conductor |
//! | accounts and messages go to the new shards | each node and client, when it learns of `ready` |

use futures::future::try_join_all;
use postino_client::Channel;
use postino_proto::admin::v1::growth_client::GrowthClient;
use postino_proto::admin::v1::growth_server::Growth;
use postino_proto::admin::v1::{AddShardsRequest, GetShardsRequest, ShardProgress};
use postino_proto::cluster::v1::{NewShard, Node, ShardCount};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{ArchivedCommand, NodeState, SetEpochCommand};
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_db::identity::MAX_SHARDS;
use postino_store_state::model::{archive, layout};
use postino_types::{NodeId, ShardId};
use tonic::{Request, Response, Status};

use super::Context;
use super::facts::Facts;
use super::plan::Limits;
use super::replicas::first_voters;
use super::reports::Heard;

/// Starts what the count names, unless that is under way.
pub(super) async fn follow(context: Context, count: ShardCount) {
    let Ok(_alone) = context.placement.growing.try_lock() else {
        return;
    };
    if let Err(status) = context.shards.cluster().follow_count(&count).await {
        tracing::debug!(%status, "added shards are started later");
    }
}

/// The nodes that are not known to run `created` mail shards.
fn awaited(facts: &Facts, heard: &Heard, created: u32) -> Vec<u64> {
    let nodes = facts.nodes.keys().copied();
    let nodes = nodes.filter(|node| facts.state(*node) != NodeState::Removed);
    let lacking = nodes.filter(|node| !heard.runs(*node, ShardId::new(created)));
    lacking.map(NodeId::get).collect()
}

/// The command that puts the new shards to use, once they can serve.
fn completion(facts: &Facts, heard: &Heard) -> Option<Kind> {
    let (count, version) = facts.count.as_ref()?;
    if count.ready == count.created || !awaited(facts, heard, count.created).is_empty() {
        return None;
    }
    let level = |shard| Some(heard.leader(ShardId::new(shard))?.1.level);
    let wanted = level(0)?;
    let serve = (count.ready + 1..=count.created).all(|shard| level(shard) >= Some(wanted));
    let done = ShardCount {
        created: count.created,
        ready: count.created,
        ..ShardCount::default()
    };
    serve.then(|| Kind::PutRecord(layout::replace(layout::SHARDS, &done, *version)))
}

/// The [`completion`], once the new shards also have the cluster's epoch and archive.
pub(super) async fn complete(context: &Context, facts: &Facts, heard: &Heard) -> Option<Kind> {
    let (done, (count, _)) = (completion(facts, heard)?, facts.count.as_ref()?);
    if facts.epoch != 0 {
        let set = Kind::SetEpoch(SetEpochCommand { epoch: facts.epoch });
        let shards = (count.ready + 1..=count.created).map(ShardId::new);
        let sets = shards.map(|shard| context.shards.propose_anywhere(shard, set.clone()));
        if let Err(status) = try_join_all(sets).await {
            tracing::debug!(%status, "added shards get the epoch later");
            return None;
        }
    }
    if let Err(status) = start_archiving(context, count).await {
        tracing::debug!(%status, "added shards start archiving later");
        return None;
    }
    Some(done)
}

/// No base backup has the new shards, so the archive needs their first message.
async fn start_archiving(context: &Context, count: &ShardCount) -> Result<(), Status> {
    let control = context.shards.look(ShardId::CONTROL, |view, space| {
        archive::state(view, space).map_err(broken)
    });
    let state = control.await?;
    if state.is_on() {
        let start = Kind::Archived(ArchivedCommand {
            history: state.history,
            ..ArchivedCommand::default()
        });
        let shards = (count.ready + 1..=count.created).map(ShardId::new);
        try_join_all(shards.map(|shard| context.shards.propose_anywhere(shard, start.clone())))
            .await?;
    }
    Ok(())
}

impl Context {
    fn growth_at(&self, endpoint: &str) -> Result<GrowthClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(GrowthClient::new)
    }

    /// The recorded count, or that with which the cluster began.
    pub(super) fn count(&self, facts: &Facts) -> Result<ShardCount, Status> {
        let first = self.shards.node()?.identity().shard_count;
        let recorded = facts.count.as_ref().map(|(count, _)| count.clone());
        Ok(recorded.unwrap_or(ShardCount {
            created: first,
            ready: first,
            ..ShardCount::default()
        }))
    }

    fn progress(&self, facts: &Facts, count: &ShardCount) -> Response<ShardProgress> {
        Response::new(ShardProgress {
            created: count.created,
            ready: count.ready,
            awaited_nodes: match count.ready < count.created {
                true => awaited(facts, &self.heard(), count.created),
                false => Vec::new(),
            },
        })
    }

    /// Raises `count` to `created` shards, and chooses their first voters.
    fn extend(&self, facts: &Facts, count: &mut ShardCount, created: u32) -> Result<(), Status> {
        let mut facts = facts.clone();
        facts.lost.clear();
        let picture = facts.picture(&self.heard());
        let limits = Limits::of(&self.config.placement, &picture, 0);
        let placed = first_voters(&picture, &limits, created - count.created);
        for (shard, voters) in (count.created + 1..).zip(placed) {
            let up = voters.iter().filter(|node| picture.is_alive(**node));
            if up.count() <= voters.len() / 2 {
                let why = "too few nodes are up for a new shard to have a quorum: try again";
                return Err(Status::unavailable(why));
            }
            for (id, row) in facts.nodes.iter().filter(|(id, _)| voters.contains(id)) {
                // An address that is there stays: all founders of a shard must agree on it.
                if count.nodes.iter().all(|node| node.id != id.get()) {
                    let (id, endpoint) = (id.get(), row.endpoint.clone());
                    count.nodes.push(Node { id, endpoint });
                }
            }
            let voters = voters.into_iter().map(NodeId::get).collect();
            count.starting.push(NewShard { shard, voters });
        }
        count.created = created;
        Ok(())
    }
}

#[tonic::async_trait]
impl Growth for Context {
    async fn add_shards(
        &self,
        request: Request<AddShardsRequest>,
    ) -> Result<Response<ShardProgress>, Status> {
        let (control, request) = control_or_forward!(self, request, growth_at.add_shards);
        let facts = self.facts_now(&control).await?;
        let mut count = self.count(&facts)?;
        if !(count.created..=MAX_SHARDS).contains(&request.count) {
            return Err(Status::invalid_argument(format!(
                "the cluster has {0} mail shards, and none can be removed: the new total must be \
                 from {0} to {MAX_SHARDS}",
                count.created
            )));
        }
        if request.count > count.created {
            self.extend(&facts, &mut count, request.count)?;
            let version = facts.count.as_ref().map_or(0, |(_, version)| *version);
            let put = Kind::PutRecord(layout::replace(layout::SHARDS, &count, version));
            match self.shards.propose(&control, put, None).await?.answer {
                Answer::Record(put) if put.written => {}
                Answer::Record(_) => {
                    return Err(Status::unavailable("the count has just changed: try again"));
                }
                answer => return unexpected(&answer),
            }
            tracing::info!(count = count.created, "shards are being added");
            self.placement.plan_now.notify_one();
        }
        Ok(self.progress(&facts, &count))
    }

    async fn get_shards(
        &self,
        request: Request<GetShardsRequest>,
    ) -> Result<Response<ShardProgress>, Status> {
        let (control, _) = control_or_forward!(self, request, growth_at.get_shards);
        let facts = self.facts_now(&control).await?;
        let count = self.count(&facts)?;
        if count.ready > self.shards.mail_shards()? {
            // This node places new accounts, and the caller may create one next.
            self.shards.cluster().follow_count(&count).await?;
        }
        Ok(self.progress(&facts, &count))
    }
}
