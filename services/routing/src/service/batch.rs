//! Resolves the recipients that a client has pipelined.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use postino_proto::routing::v1::routing_server::Routing;
use postino_proto::routing::v1::{ResolveBatchResponse, ResolveRequest, ResolvedRecipient};
use prost::Message as _;
use tokio::time::{Instant, timeout_at};
use tonic::Request;

/// How long the other recipients wait for a slow one.
const PATIENCE: Duration = Duration::from_secs(1);
/// Bytes of a response. Each alias may have thousands of targets.
const BYTES: usize = 1 << 20;

/// Leaves out each recipient that fails, is slow or does not fit.
pub(super) async fn resolve(
    routing: &impl Routing,
    requests: Vec<ResolveRequest>,
) -> ResolveBatchResponse {
    let mut running = FuturesUnordered::new();
    for (index, request) in (0..).zip(requests) {
        running.push(async move { (index, routing.resolve(Request::new(request)).await) });
    }
    let (mut recipients, mut room) = (Vec::with_capacity(running.len()), BYTES);
    let deadline = Instant::now() + PATIENCE;
    while let Ok(Some((index, response))) = timeout_at(deadline, running.next()).await {
        if let Ok(response) = response
            && let Some(left) = room.checked_sub(response.get_ref().encoded_len())
        {
            room = left;
            let response = Some(response.into_inner());
            recipients.push(ResolvedRecipient { index, response });
        }
    }
    ResolveBatchResponse { recipients }
}
