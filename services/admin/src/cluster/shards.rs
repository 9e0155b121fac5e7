//! `postino cluster shards`.

use clap::Subcommand;
use postino_proto::admin::v1::growth_client::GrowthClient;
use postino_proto::admin::v1::{AddShardsRequest, GetShardsRequest, ShardProgress};
use serde_json::json;

use super::discard_lost::DiscardLost;
use super::{ClusterAction, wait};
use crate::target::{ANSWER, Target, patiently};
use crate::{AdminError, output};

/// All subcommands of `postino cluster`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum ClusterCommand {
    /// The commands for nodes and replicas.
    #[command(flatten)]
    Nodes(ClusterAction),
    /// Show the number of mail shards, or add empty ones. Shards cannot be removed.
    Shards {
        /// The new total, at most 1024.
        #[arg(long, value_name = "NUMBER")]
        count: Option<u32>,
        /// Wait until all shards are in use. That needs every node to be up.
        #[arg(long)]
        wait: bool,
    },
    /// Close the primary for a planned switch to its standby, and wait until all its mail is archived.
    Demote(super::demote::Demote),
    /// After a failover, add the mail that only the former primary has, from its backup or salvage.
    Merge(postino_transfer::restore::merge::MergeArgs),
    /// Erase the messages that `cluster verify` lists as lost. Try `restore --account` first.
    DiscardLost(DiscardLost),
    /// Put a standby in service. Name one store with --endpoint or --data, and the others as arguments.
    /// Repeat the command after an interruption.
    Promote(super::promote::PromoteArgs),
    /// Turn stopped stores into a new cluster with new ids. Use it on a clone, or after all stores
    /// were rolled back to a snapshot.
    Renew(crate::backup::RenewArgs),
}

/// Runs `postino cluster`.
#[postino_boxed::boxed(local)]
pub async fn run(command: ClusterCommand, target: Target) -> Result<(), AdminError> {
    let (count, wait) = match command {
        ClusterCommand::Nodes(action) => return super::run(action, target).await,
        ClusterCommand::Demote(command) => return command.run(&target).await,
        ClusterCommand::Merge(arguments) => return arguments.run(&target).await,
        ClusterCommand::DiscardLost(command) => return command.run(&target).await,
        ClusterCommand::Promote(arguments) => return arguments.run(&target).await,
        ClusterCommand::Renew(arguments) => return arguments.run(&target).await,
        ClusterCommand::Shards { count, wait } => (count, wait),
    };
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
