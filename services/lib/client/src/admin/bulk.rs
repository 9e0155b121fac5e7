//! The call that adds many accounts.

use postino_proto::admin::v1::bulk_client::BulkClient;
use postino_proto::admin::v1::{AddAccountsRequest, AddAccountsResponse};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// Adds up to 1,000 accounts. A repeated call answers like the first.
    pub async fn add_accounts(
        &self,
        request: AddAccountsRequest,
    ) -> Result<AddAccountsResponse, CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = BulkClient::new(channel);
            Ok(stub.add_accounts(request.clone()).await?.into_inner())
        })
        .await
    }
}
