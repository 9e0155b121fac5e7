//! The calls for the tracking history.

use std::time::Duration;

use postino_proto::admin::v1::tracking_client::TrackingClient;
use postino_proto::admin::v1::{SearchHistoryRequest, SearchHistoryResponse};
use postino_proto::store::v1::{EventPage, ReadEventsRequest};

use super::AdminClient;
use crate::retry::Repeat;
use crate::{CallError, Items};

/// How long a stream may be silent: several of its heartbeats.
const SILENCE: Duration = Duration::from_secs(15);

impl AdminClient {
    /// The timelines of the latest matching messages and refusals.
    pub async fn search_history(
        &self,
        request: SearchHistoryRequest,
    ) -> Result<SearchHistoryResponse, CallError> {
        let max = self.channels.max_message();
        self.call(Repeat::Always, async |channel| {
            let mut stub = TrackingClient::new(channel).max_decoding_message_size(max);
            Ok(stub.search_history(request.clone()).await?.into_inner())
        })
        .await
    }

    /// Tracking events as they come. After an error, call again with the last cursor.
    pub async fn follow_events(
        &self,
        request: ReadEventsRequest,
    ) -> Result<Items<EventPage>, CallError> {
        let max = self.channels.max_message();
        self.call(Repeat::Always, async |channel| {
            let mut stub = TrackingClient::new(channel).max_decoding_message_size(max);
            let stream = stub.follow_events(request).await?.into_inner();
            Ok(Items::new(stream, SILENCE))
        })
        .await
    }
}
