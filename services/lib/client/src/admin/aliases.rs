//! The calls for the members of an alias.

use postino_proto::admin::v1::aliases_client::AliasesClient;
use postino_proto::admin::v1::{
    ChangeAliasRequest, ChangeAliasResponse, CheckAliasRequest, CheckAliasResponse,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// Adds and removes targets of an alias.
    pub async fn change_alias(
        &self,
        request: ChangeAliasRequest,
    ) -> Result<ChangeAliasResponse, CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = AliasesClient::new(channel);
            Ok(stub.change_alias(request.clone()).await?.into_inner())
        })
        .await
    }

    /// The problems of an alias, or of an account's forwarding.
    pub async fn check_alias(&self, address: &str) -> Result<CheckAliasResponse, CallError> {
        let address = address.to_owned();
        let request = CheckAliasRequest { address };
        self.call(Repeat::Always, async |channel| {
            let mut stub = AliasesClient::new(channel);
            Ok(stub.check_alias(request.clone()).await?.into_inner())
        })
        .await
    }
}
