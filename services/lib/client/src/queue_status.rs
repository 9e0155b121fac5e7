//! The store's client of queue processes.

use postino_proto::queue::v1::queue_status_client::QueueStatusClient;
use postino_proto::queue::v1::{GetStatusRequest, GetStatusResponse};
use postino_telemetry::Role;

use crate::{CallError, Channels};

/// Asks the queue process at `endpoint` for its status, once. The caller sets the timeout.
#[doc(hidden)]
#[postino_boxed::boxed]
pub async fn queue_status(
    channels: &Channels,
    endpoint: &str,
    request: GetStatusRequest,
) -> Result<GetStatusResponse, CallError> {
    let channel = channels.get(endpoint, Role::Queue);
    let channel = channel.map_err(|error| CallError::Unavailable(error.to_string()))?;
    let max = channels.max_message();
    let mut stub = QueueStatusClient::new(channel).max_decoding_message_size(max);
    Ok(stub.get_status(request).await?.into_inner())
}
