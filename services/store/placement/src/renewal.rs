//! Rows of replicas that go from this node: those that it holds no longer, and those that it is to have
//! anew, since they are damaged or differ from the others'.

use postino_proto::cluster::v1 as proto;
use postino_store_raft::{Place, RaftNode};
use postino_types::ShardId;
use tonic::{Request, Status};

use super::Context;
use super::reporter::ANSWER;

/// Lets go of what is left of a replica that this node holds no longer. What is not begun is asked for
/// again by the next report.
pub(super) async fn release(context: Context, node: RaftNode, shard: ShardId) {
    let confirm = || async {
        let confirmed = confirm_left(&context, &node, shard).await;
        let refused =
            |status: &Status| tracing::debug!(%shard, %status, "a replica cannot be released yet");
        confirmed.inspect_err(refused).ok()
    };
    if let Err(error) = node.release(shard, confirm).await {
        tracing::error!(%shard, %error, "a replica could be neither released nor kept");
    }
}

/// Has a replica begin anew, with what its leader sends. False: not now.
pub(super) async fn begin_anew(context: &Context, node: &RaftNode, shard: ShardId) -> bool {
    let confirm = || async {
        let confirmed = ask(context, node, shard).await;
        let refused =
            |status: &Status| tracing::debug!(%shard, %status, "a replica cannot be copied yet");
        confirmed.inspect_err(refused).ok()
    };
    let begun = node.begin_anew(shard, confirm).await;
    begun.unwrap_or_else(|error| {
        tracing::error!(%shard, %error, "a replica cannot be reset");
        false
    })
}

/// Asks the leader of a shard whether this node is no member.
async fn confirm_left(context: &Context, node: &RaftNode, shard: ShardId) -> Result<Place, Status> {
    let request = proto::ConfirmLeftRequest {
        cluster_id: node.identity().cluster.to_bytes(),
        shard: shard.get(),
        node: node.identity().node.get(),
    };
    let mut leader = context.placement_at(&leader(context, shard)?)?;
    let answer = leader.confirm_left(short(request)).await?;
    let proto::ConfirmLeftResponse { term, index } = answer.into_inner();
    Ok(Place { term, index })
}

/// Asks the leader of a shard to send this node everything again.
pub(super) async fn ask(
    context: &Context,
    node: &RaftNode,
    shard: ShardId,
) -> Result<Place, Status> {
    let request = proto::BeginAnewRequest {
        cluster_id: node.identity().cluster.to_bytes(),
        shard: shard.get(),
        node: node.identity().node.get(),
    };
    let mut leader = context.placement_at(&leader(context, shard)?)?;
    let answer = leader.begin_anew(short(request)).await?;
    let proto::BeginAnewResponse { term, index } = answer.into_inner();
    Ok(Place { term, index })
}

fn leader(context: &Context, shard: ShardId) -> Result<String, Status> {
    context
        .shards
        .leader_endpoint(&context.shards.group(shard)?)
}

fn short<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(ANSWER);
    request
}
