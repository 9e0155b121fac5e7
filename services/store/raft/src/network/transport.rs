//! The two calls that a node makes to a peer, over gRPC or over the network of a simulation.

use std::pin::Pin;

use futures::Stream;
use postino_client::Line;
use postino_proto::raft::v1 as proto;
use postino_proto::raft::v1::raft_client::RaftClient;
use tonic::Status;

/// The messages that arrive in a call.
pub(crate) type Inbound<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// A connection to a peer.
pub(super) enum Transport {
    Grpc(Box<RaftClient<Line>>),
    #[cfg(test)]
    Simulated(crate::simulation::Connection),
}

impl Transport {
    pub(super) async fn stream(
        &mut self,
        frames: impl Stream<Item = proto::Frame> + Send + 'static,
    ) -> Result<Inbound<proto::Frame>, Status> {
        match self {
            Self::Grpc(client) => Ok(Box::pin(client.stream(frames).await?.into_inner())),
            #[cfg(test)]
            Self::Simulated(connection) => connection.stream(frames).await,
        }
    }

    pub(super) async fn snapshot(
        &mut self,
        parts: impl Stream<Item = proto::SnapshotPart> + Send + 'static,
    ) -> Result<proto::SnapshotResponse, Status> {
        match self {
            Self::Grpc(client) => Ok(client.snapshot(parts).await?.into_inner()),
            #[cfg(test)]
            Self::Simulated(connection) => connection.snapshot(parts).await,
        }
    }
}
