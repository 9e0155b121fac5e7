//! The calls that add an account, or change its password, state and quota.

use postino_client::CallError;
use postino_client::credential::GivenPassword;
use postino_planner::{Kind, NewAccount, Origin, Update};
use postino_proto::admin::v1::{
    AddAccountRequest, AddNamedAccountRequest, SetDisabledRequest, SetPasswordRequest,
    SetQuotaRequest,
};
use postino_proto::store::v1::Credential;
use postino_roster::Quota;

use super::Writer;
use crate::AdminError;
use crate::account::api_key;

impl Writer<'_> {
    pub(super) async fn add_account(
        &self,
        address: &str,
        new: &NewAccount,
    ) -> Result<(), AdminError> {
        self.create(address.to_owned(), new).await?;
        let (disabled, limited) = tokio::join!(
            self.set_disabled(address, new.disabled.then_some(true)),
            self.set_quota(address, new.quota)
        );
        let partly = |what: &str, error: CallError| {
            AdminError::Input(format!("the account was added, but {what}: {error}"))
        };
        disabled.map_err(|error| partly("not disabled", error))?;
        limited.map_err(|error| partly("without its quota", error))
    }

    async fn create(&self, address: String, new: &NewAccount) -> Result<(), AdminError> {
        let _turn = self.hashing.acquire().await;
        let credential = match &new.password {
            Some(password) => Some(self.credential(password, new.origin).await?),
            None => None,
        };
        if new.name.is_empty() && new.kind == Kind::User {
            let request = AddAccountRequest {
                address,
                credential,
            };
            self.admin.add_account(request).await?;
            return Ok(());
        }
        let request = AddNamedAccountRequest {
            address,
            credential,
            name: new.name.clone(),
            shared: new.kind != Kind::User,
            room: new.kind == Kind::Room,
        };
        self.admin.add_named_account(request).await?;
        Ok(())
    }

    /// The credential says that a file has disabled the account for as long as that is so. A repeat therefore
    /// completes an interrupted change.
    pub(super) async fn update_account(
        &self,
        address: &str,
        update: &Update,
    ) -> Result<(), AdminError> {
        (self.set_disabled(address, update.disabled.filter(|it| !it))).await?;
        let replaced = match &update.password {
            Some((password, origin)) => self.replace_password(address, password, *origin).await,
            None => Ok(()),
        };
        (self.set_disabled(address, update.disabled.filter(|it| *it))).await?;
        self.set_quota(address, update.quota).await?;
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
        // A mirror's comparison may be minutes old.
        if origin != Origin::Other
            && self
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

    async fn set_disabled(&self, address: &str, disabled: Option<bool>) -> Result<(), CallError> {
        if let Some(disabled) = disabled {
            let address = address.to_owned();
            let request = SetDisabledRequest { address, disabled };
            self.admin.set_disabled(request).await?;
        }
        Ok(())
    }

    async fn set_quota(&self, address: &str, quota: Option<Quota>) -> Result<(), CallError> {
        if let Some(Quota { bytes, messages }) = quota {
            let request = SetQuotaRequest {
                address: address.to_owned(),
                octets: bytes,
                messages,
            };
            self.admin.set_quota(request).await?;
        }
        Ok(())
    }

    async fn credential(
        &self,
        password: &GivenPassword,
        origin: Origin,
    ) -> Result<Credential, AdminError> {
        let (password, params) = (password.clone(), self.params.clone());
        let made = postino_task::blocking(move || match origin {
            Origin::Other => password.credential(&params),
            _ => password.file_credential(&params, origin == Origin::DisablingFile),
        });
        let made = made.await;
        Ok(made.map_err(|error| AdminError::Input(error.to_string()))??)
    }
}
