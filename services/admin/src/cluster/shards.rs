//! `postino cluster shards`.

use postino_proto::admin::v1::growth_client::GrowthClient;
use postino_proto::admin::v1::{AddShardsRequest, GetShardsRequest, ShardProgress};
use serde_json::json;

use super::wait;
use crate::target::{ANSWER, Target, patiently};
use crate::{AdminError, output};

pub(super) async fn run(count: Option<u32>, wait: bool, target: &Target) -> Result<(), AdminError> {
    let client = GrowthClient::new(target.reach(&target.endpoint()?)?.0);
    if let Some(count) = count {
        let add = async |request| client.clone().add_shards(request).await;
        patiently(ANSWER, AddShardsRequest { count }, add).await?;
    }
    let look = async || {
        let get = async |request| client.clone().get_shards(request).await;
        patiently(ANSWER, GetShardsRequest {}, get).await
    };
    if wait {
        let left = async || {
            look()
                .await
                .map(|now| (now.created - now.ready, said(&now)))
        };
        wait::until_none(left).await?;
    }
    let now = look().await?;
    let result =
        json!({ "created": now.created, "ready": now.ready, "awaited_nodes": now.awaited_nodes });
    output::done(target.json, &said(&now), &result);
    Ok(())
}

fn said(now: &ShardProgress) -> String {
    let nodes: Vec<_> = now.awaited_nodes.iter().map(u64::to_string).collect();
    let starting = match (now.created - now.ready, nodes.join(", ")) {
        (0, _) => String::new(),
        (more, nodes) if nodes.is_empty() => format!("; {more} more are starting"),
        (more, nodes) => format!("; {more} more are waiting for nodes: {nodes}"),
    };
    format!("{} mail shards are in use{starting}", now.ready)
}
