//! The password and the state that a mirrored file gives an existing account.

use postino_client::credential::GivenPassword;
use postino_proto::admin::v1::{SetDisabledRequest, SetPasswordRequest};

use super::Writer;
use crate::AdminError;
use crate::account::api_key;

/// Where a password comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::provision) enum Origin {
    /// An account file. A later one may replace the password.
    File,
    /// The same, and the file has disabled the account. A later one may enable it.
    DisablingFile,
    Other,
}

#[derive(Debug)]
pub(in crate::provision) struct Login {
    pub(in crate::provision) password: Option<GivenPassword>,
    pub(in crate::provision) origin: Origin,
    /// `None` leaves the state as it is.
    pub(in crate::provision) disabled: Option<bool>,
}

impl Writer<'_> {
    /// The credential says that a file has disabled the account for as long as that is so. A repeat therefore
    /// completes an interrupted change.
    pub(super) async fn change_login(
        &self,
        address: &str,
        login: &Login,
    ) -> Result<(), AdminError> {
        let set_disabled = |disabled| {
            let address = address.to_owned();
            self.admin
                .set_disabled(SetDisabledRequest { address, disabled })
        };
        if login.disabled == Some(false) {
            set_disabled(false).await?;
        }
        let replaced = match &login.password {
            Some(password) => self.replace_password(address, password, login.origin).await,
            None => Ok(()),
        };
        if login.disabled == Some(true) {
            set_disabled(true).await?;
        }
        replaced
    }

    async fn replace_password(
        &self,
        address: &str,
        password: &GivenPassword,
        origin: Origin,
    ) -> Result<(), AdminError> {
        let turn = self.hashing.acquire().await;
        let request = SetPasswordRequest {
            address: address.to_owned(),
            credential: Some(self.credential(password, origin).await?),
            revoke_app_passwords: false,
        };
        drop(turn);
        // The comparison of a large file may be minutes old.
        if self
            .admin
            .password_hash(address)
            .await?
            .import_id
            .is_empty()
        {
            let why = "its password was set in Postino during the import, and stays";
            return Err(AdminError::Input(why.to_owned()));
        }
        api_key::set_password(self.admin, request).await.map(drop)
    }
}
