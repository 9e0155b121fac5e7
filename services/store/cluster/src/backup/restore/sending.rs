//! Sends the shards of a backup to their replicas. Each shard is read once, and several at a time.

use std::ops::ControlFlow;

use futures::future::try_join_all;
use futures::{TryStreamExt, stream};
use postino_proto::admin::v1::{LoadStep, RestorePlan, ShardPart};
use postino_store_backup::reading::read_shard;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::nodes::Node;
use crate::backup::{BackupError, Source, Tell, Told};

/// Parts that are read ahead of each replica.
const AHEAD: usize = 2;
/// Shards that are sent at once: one for each node, within these bounds.
const AT_ONCE: (usize, usize) = (4, 16);

/// Begins the plan on all nodes, and sends each node the shards that it lacks.
pub(super) async fn load(
    source: &Source,
    plan: &RestorePlan,
    nodes: &[Node],
    tell: &'static Tell,
) -> Result<(), BackupError> {
    let missing = try_join_all(nodes.iter().map(|node| node.begin(plan))).await?;
    let lacking = |shard: u32| {
        let lacking = nodes.iter().zip(&missing);
        let lacking = lacking.filter(|(_, missing)| missing.contains(&shard));
        (shard, lacking.map(|(node, _)| node).collect::<Vec<_>>())
    };
    let mut shards: Vec<_> = (0..=source.shard_count()).map(lacking).collect();
    shards.retain(|(_, replicas)| !replicas.is_empty());
    // A large shard at the end would be sent alone. Shard 0 goes first, since its feature level lets
    // the nodes write the other shards' bodies in their final layout.
    shards.sort_by_key(|(shard, _)| (*shard != 0, std::cmp::Reverse(source.shard_bytes(*shard))));
    let bytes = shards.iter().map(|(shard, _)| source.shard_bytes(*shard));
    tell(Told::Begin(bytes.sum()));
    let at_once = nodes.len().clamp(AT_ONCE.0, AT_ONCE.1);
    let mut shards = shards.into_iter().peekable();
    if let Some((shard, replicas)) = shards.next_if(|(shard, _)| *shard == 0) {
        send(source, plan, shard, &replicas, tell).await?;
    }
    let sends = stream::iter(shards.map(Ok));
    let sends = sends.try_for_each_concurrent(at_once, async |(shard, replicas)| {
        send(source, plan, shard, &replicas, tell).await
    });
    sends.await
}

async fn send(
    source: &Source,
    plan: &RestorePlan,
    shard: u32,
    replicas: &[&Node],
    tell: &'static Tell,
) -> Result<(), BackupError> {
    let pipes = replicas.iter().map(|_| mpsc::channel(AHEAD));
    let (senders, receivers): (Vec<_>, Vec<_>) = pipes.unzip();
    let (source, cluster_id) = (source.clone(), plan.cluster_id.clone());
    let reading = postino_task::blocking(move || {
        read_shard(&source, shard, tell, &|part: ShardPart| {
            let (cluster_id, part) = (cluster_id.clone(), Some(part));
            let step = LoadStep { cluster_id, part };
            match senders
                .iter()
                .all(|it| it.blocking_send(step.clone()).is_ok())
            {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        })
    });
    let loads = replicas.iter().zip(receivers).map(async |(node, steps)| {
        let loaded = node.client.clone().load(ReceiverStream::new(steps)).await;
        loaded.map_err(BackupError::node(format!(
            "shard {shard} on {}",
            node.address
        )))
    });
    let loaded = try_join_all(loads).await;
    // If the backup cannot be read, the nodes only know that their stream has ended.
    let _ = reading.await.map_err(BackupError::broken)??;
    loaded?;
    let addresses: Vec<&str> = replicas.iter().map(|node| node.address.as_str()).collect();
    let line = format!("shard {shard} is loaded on {}", addresses.join(", "));
    tell(Told::Line(&line));
    Ok(())
}
