//! The tracking history.

use postino_proto::store::v1::tracking_log_client::TrackingLogClient;
use postino_proto::store::v1::{
    AppendEventsRequest, AppendEventsResponse, EventPage, ReadEventsRequest,
};
use postino_types::ShardId;

use super::{Place, StoreClient, timed, unary};
use crate::CallError;
use crate::retry::Repeat;

unary! { TrackingLogClient, quick:
    /// Appends events to the tracking history, in a synced commit.
    append_events(AppendEventsRequest) -> AppendEventsResponse, Always,
        Place::Shard(|_| Ok(ShardId::CONTROL));
    /// A page of the tracking history.
    read_events(ReadEventsRequest) -> EventPage, Always, Place::Shard(|_| Ok(ShardId::CONTROL));
}
