//! The calls for shares and grants to send.

use postino_proto::admin::v1::shares_client::SharesClient;
use postino_proto::admin::v1::{
    AddShareRequest, AddShareResponse, ListSharesRequest, ListSharesResponse, RemoveShareRequest,
    RemoveShareResponse,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// Sets a grantee's rights, and adds grants to send.
    pub async fn add_share(&self, request: AddShareRequest) -> Result<AddShareResponse, CallError> {
        let max = self.channels.max_message();
        self.call(Repeat::Always, async |channel| {
            let mut stub = SharesClient::new(channel).max_decoding_message_size(max);
            Ok(stub.add_share(request.clone()).await?.into_inner())
        })
        .await
    }

    /// Removes rights and grants to send.
    pub async fn remove_share(
        &self,
        request: RemoveShareRequest,
    ) -> Result<RemoveShareResponse, CallError> {
        let max = self.channels.max_message();
        self.call(Repeat::Unsubmitted, async |channel| {
            let mut stub = SharesClient::new(channel).max_decoding_message_size(max);
            Ok(stub.remove_share(request.clone()).await?.into_inner())
        })
        .await
    }

    /// A page of shares.
    pub async fn list_shares(
        &self,
        request: ListSharesRequest,
    ) -> Result<ListSharesResponse, CallError> {
        let max = self.channels.max_message();
        self.call(Repeat::Always, async |channel| {
            let mut stub = SharesClient::new(channel).max_decoding_message_size(max);
            Ok(stub.list_shares(request.clone()).await?.into_inner())
        })
        .await
    }
}
