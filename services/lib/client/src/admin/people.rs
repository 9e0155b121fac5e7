//! The calls for accounts and aliases that have signatures of their own.

use postino_proto::admin::v1::{
    CheckAliasRequest, CheckAliasResponse, GetPasswordHashRequest, SetDisabledRequest,
};
use postino_proto::store::v1::Credential;

use super::AdminClient;
use crate::CallError;

impl AdminClient {
    /// Disables or enables an account's logins.
    pub async fn set_disabled(&self, request: SetDisabledRequest) -> Result<(), CallError> {
        self.call_set_disabled(request).await.map(drop)
    }

    /// The credential of an account, with `password_hash` and `import_id` only.
    pub async fn password_hash(&self, address: &str) -> Result<Credential, CallError> {
        let address = address.to_owned();
        let found = self.call_get_password_hash(GetPasswordHashRequest { address });
        let found = found.await?;
        Ok(Credential {
            password_hash: found.password_hash,
            import_id: found.import_id,
            ..Credential::default()
        })
    }

    /// The problems of an alias, or of an account's forwarding.
    pub async fn check_alias(&self, address: &str) -> Result<CheckAliasResponse, CallError> {
        let address = address.to_owned();
        self.call_check_alias(CheckAliasRequest { address }).await
    }
}
