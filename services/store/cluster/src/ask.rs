//! Who a node is, for commands of operators.

use postino_client::Channels;
use postino_proto::admin::v1::formation_client::FormationClient;
use postino_proto::cluster::v1::{StatusRequest, StatusResponse};
use postino_telemetry::Role;
use tonic::{Response, Status};

use super::admission::short;

/// Who the node at `endpoint` is, and what it knows of its groups.
#[postino_boxed::boxed]
pub async fn status_of(channels: &Channels, endpoint: &str) -> Result<StatusResponse, Status> {
    let channel = channels.get(endpoint, Role::Store);
    let channel = channel.map_err(|error| Status::invalid_argument(error.to_string()))?;
    let max = channels.max_message();
    let mut node = FormationClient::new(channel).max_decoding_message_size(max);
    let answer = node.get_status(short(StatusRequest {})).await;
    answer.map(Response::into_inner)
}
