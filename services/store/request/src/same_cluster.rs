//! Calls that are meant for another cluster are refused before anything is done.

use postino_client::CLUSTER;
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::Cluster;
use postino_store_db::identity::ClusterId;
use tonic::service::Interceptor;
use tonic::{Request, Status};

/// Stands before each service of a node. Lets through what names this node's cluster, or none: only
/// clients that belong to a cluster name it. A node that is in no cluster yet refuses nothing here.
#[derive(Clone)]
pub struct SameCluster(Cluster);

impl SameCluster {
    /// Accepts calls that name `cluster`, or no cluster.
    pub fn new(cluster: &Cluster) -> Self {
        Self(cluster.clone())
    }
}

impl Interceptor for SameCluster {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        let (Some(wanted), Some(node)) = (request.metadata().get(CLUSTER), self.0.node()) else {
            return Ok(request);
        };
        let wanted = wanted.to_str().unwrap_or_default();
        let own = node.identity().cluster;
        if wanted.parse::<ClusterId>() == Ok(own) {
            return Ok(request);
        }
        let why =
            format!("this node belongs to cluster {own}, and the call is for cluster {wanted}");
        Err(Fault::new(FaultKind::WrongCluster, why).into())
    }
}
