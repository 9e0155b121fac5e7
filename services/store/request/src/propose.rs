//! `Shards`: what another store node asks of a shard which this node leads.

use postino_proto::cluster::v1::cluster_server::ClusterServer;
use postino_proto::store::v1::shards_server::{Shards, ShardsServer};
use postino_proto::store::v1::{
    ProposeRequest, ProposeResponse, ReadIndexRequest, ReadIndexResponse,
};
use postino_store_cluster::shards::{self, propose_to};
use postino_store_raft::Proposal;
use postino_store_state::apply::commands;
use postino_store_state::command;
use postino_types::ShardId;
use tonic::{Request, Response, Status};

use super::router::Router;
use crate::add_routes;

#[derive(Clone)]
struct ShardService {
    shards: shards::Shards,
}

/// Adds the services by which store nodes replicate shards and reach their leaders.
pub fn add_routes(router: &mut Router, shards: &shards::Shards) {
    let cluster = shards.cluster();
    add_routes!(router, ShardService { shards: shards.clone() } => ShardsServer);
    add_routes!(router, *cluster => ClusterServer);
    // Raft streams begin with the cluster id, so they need no interceptor.
    let routes = std::mem::take(&mut router.routes);
    router.routes = routes.add_service(cluster.raft_service().into_server());
}

#[tonic::async_trait]
impl Shards for ShardService {
    async fn propose(
        &self,
        request: Request<ProposeRequest>,
    ) -> Result<Response<ProposeResponse>, Status> {
        let request = request.into_inner();
        let group = self.shards.led_ungated(ShardId::new(request.shard))?;
        // A command that this version does not know would halt the replicas.
        let kind = command::decode(request.command.clone())
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        self.shards.check_level(group.shard(), &kind)?;
        self.shards.check_open(&group, &kind)?;
        let proposal = Proposal {
            command: request.command,
            body: Some(request.body).filter(|body| !body.is_empty()),
            urgent: commands::is_urgent(&kind),
            account: commands::account(&kind),
        };
        let answer = propose_to(&group, proposal).await?;
        Ok(Response::new(ProposeResponse { answer }))
    }

    async fn read_index(
        &self,
        request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexResponse>, Status> {
        let shard = ShardId::new(request.into_inner().shard);
        let group = self.shards.led_ungated(shard)?;
        let index = self.shards.leader_barrier(&group).await?;
        group.hasten_followers(index);
        Ok(Response::new(ReadIndexResponse { index }))
    }
}
