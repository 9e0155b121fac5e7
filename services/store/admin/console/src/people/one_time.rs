//! One-time passwords. The store generates them, so the help desk cannot set a password that lasts.

use postino_client::credential::make_one_time_password;
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::names_server::Names;
use postino_proto::admin::v1::{AddNamedAccountRequest, SetPasswordRequest};
use postino_proto::calls::admin::{ADMIN, NAMES};
use postino_proto::console::v1::{NewUser, OneTimePassword, ResetPasswordRequest};
use postino_proto::store::v1::Credential;
use postino_store_admin_base::console::local;
use postino_store_admin_base::gate::Entry;
use postino_store_cluster::shards::internal;
use postino_store_request::accounts::credential_of;
use postino_store_request::lookup;
use tonic::Status;

use crate::Session;

impl Session {
    async fn one_time_password(&self) -> Result<(OneTimePassword, Credential), Status> {
        let secret = make_one_time_password().map_err(internal)?;
        let password = secret.expose().to_owned();
        let credential = self.passwords.one_time_credential(secret).await?;
        Ok((OneTimePassword { password }, credential))
    }

    pub(crate) async fn reset_password(
        &self,
        request: ResetPasswordRequest,
    ) -> Result<OneTimePassword, Status> {
        let shown = SetPasswordRequest {
            address: request.address,
            revoke_app_passwords: request.revoke_app_passwords,
            credential: None,
        };
        let work = async {
            let shards = &self.context.shards;
            let owner = lookup::login_owner(shards, &self.group, &shown.address).await?;
            // A password here would bypass the directory or the provider, and its second factor.
            let old = credential_of(shards, owner).await?;
            if old.is_some_and(|old| old.is_external()) {
                let why = "a directory or provider manages this password; reset it there";
                return Err(Status::failed_precondition(why));
            }
            let (password, credential) = self.one_time_password().await?;
            let mut set = shown.clone();
            set.credential = Some(credential);
            Admin::set_password(&self.context.general, local(set)).await?;
            Ok(password)
        };
        self.pass(Entry::stated(&ADMIN.set_password, &shown), work)
            .await
    }

    pub(crate) async fn add_user(&self, request: NewUser) -> Result<OneTimePassword, Status> {
        let shown = AddNamedAccountRequest {
            address: request.address,
            name: request.name,
            ..AddNamedAccountRequest::default()
        };
        let work = async {
            let (password, credential) = self.one_time_password().await?;
            let mut add = shown.clone();
            add.credential = Some(credential);
            Names::add_named_account(&self.context.people, local(add)).await?;
            Ok::<_, Status>(password)
        };
        self.pass(Entry::stated(&NAMES.add_named_account, &shown), work)
            .await
    }
}
