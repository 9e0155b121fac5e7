//! The calls for queue statistics, holds, rerouting and suspensions.

use postino_proto::admin::v1::queue_control_client::QueueControlClient;
use postino_proto::admin::v1::{
    ControlMessagesRequest, ControlMessagesResponse, SurveyQueueRequest, SurveyQueueResponse,
    SuspendDeliveryResponse, SuspensionRequest,
};

use super::AdminClient;
use crate::retry::Repeat;
use crate::{CallError, Items};

macro_rules! control_calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty;)*) => {
        $(
            $(#[$doc])*
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                self.call(Repeat::Always, async |channel| {
                    let mut stub = QueueControlClient::new(channel);
                    Ok(stub.$name(request.clone()).await?.into_inner())
                })
                .await
            }
        )*
    };
}

impl AdminClient {
    control_calls! {
        /// Holds one page of messages.
        hold_messages(ControlMessagesRequest) -> ControlMessagesResponse;
        /// Releases one page of held messages.
        release_messages(ControlMessagesRequest) -> ControlMessagesResponse;
        /// Sets the next hop of one page of messages.
        reroute_messages(ControlMessagesRequest) -> ControlMessagesResponse;
        /// Stops delivery to a domain or from a sender.
        suspend_delivery(SuspensionRequest) -> SuspendDeliveryResponse;
        /// Ends a suspension for one page of messages.
        resume_delivery(SuspensionRequest) -> ControlMessagesResponse;
    }

    /// The messages or the counts of every shard that answers, and the errors of the others.
    pub async fn survey_queue(
        &self,
        request: SurveyQueueRequest,
    ) -> Result<Items<SurveyQueueResponse>, CallError> {
        let (max, limit) = (self.channels.max_message(), self.limit);
        self.call(Repeat::Always, async |channel| {
            let mut stub = QueueControlClient::new(channel).max_decoding_message_size(max);
            let stream = stub.survey_queue(request.clone()).await?.into_inner();
            Ok(Items::new(stream, limit))
        })
        .await
    }
}
