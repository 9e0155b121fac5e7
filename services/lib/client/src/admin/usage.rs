//! The call for the usage of accounts.

use postino_proto::admin::v1::usage_client::UsageClient;
use postino_proto::admin::v1::{ListUsageRequest, ListUsageResponse};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// What some accounts of one shard store.
    pub async fn list_usage(
        &self,
        request: ListUsageRequest,
    ) -> Result<ListUsageResponse, CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = UsageClient::new(channel);
            Ok(stub.list_usage(request.clone()).await?.into_inner())
        })
        .await
    }
}
