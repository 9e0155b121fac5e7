//! Collects the gRPC services of a node.

use postino_store_cluster::Cluster;
use tonic::service::{Routes, RoutesBuilder};

use super::same_cluster::SameCluster;

/// The routes of a node while [`add_routes!`](crate::add_routes) adds services to them.
#[non_exhaustive]
pub struct Router {
    /// The services that have been added.
    pub routes: RoutesBuilder,
    /// Rejects calls for another cluster.
    pub same_cluster: SameCluster,
    /// The size limit of a gRPC message in bytes, in each direction.
    pub max_message: usize,
}

impl Router {
    /// A router without services.
    pub fn new(cluster: &Cluster, max_message: usize) -> Self {
        Self {
            routes: Routes::builder(),
            same_cluster: SameCluster::new(cluster),
            max_message,
        }
    }

    /// The routes of all added services.
    pub fn finish(self) -> Routes {
        self.routes.routes()
    }
}

/// Serves a clone of `$service` through each generated `$server`, with the router's size limit and
/// cluster check. It is a macro because tonic's servers set their limits through no trait.
#[macro_export]
macro_rules! add_routes {
    ($router:ident, $service:expr => $($server:ident),+) => {{
        let service = &$service;
        $(
            let server = $server::new(service.clone())
                .max_decoding_message_size($router.max_message)
                .max_encoding_message_size($router.max_message);
            let check = $router.same_cluster.clone();
            let server = tonic::service::interceptor::InterceptedService::new(server, check);
            $router.routes.add_service(server);
        )+
    }};
}
