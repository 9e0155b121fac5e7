//! The calls for aggregate reports.

use postino_proto::admin::v1::reports_client::ReportsClient;
use postino_proto::admin::v1::{ListReportsRequest, ListReportsResponse};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// A page of received reports.
    pub async fn list_reports(
        &self,
        request: ListReportsRequest,
    ) -> Result<ListReportsResponse, CallError> {
        let max = self.channels.max_message();
        self.call(Repeat::Always, async |channel| {
            let mut stub = ReportsClient::new(channel).max_decoding_message_size(max);
            Ok(stub.list_reports(request.clone()).await?.into_inner())
        })
        .await
    }
}
