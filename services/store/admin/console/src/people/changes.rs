//! Changes of accounts and grants that need more than the gate's checks.

use postino_proto::admin::v1::accounts_server::Accounts;
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::administrators_server::Administrators;
use postino_proto::admin::v1::*;
use postino_proto::calls::Role;
use postino_proto::calls::admin::ADMIN;
use postino_proto::console::v1::{Empty, NewPassword};
use postino_store_admin_base::console::local;
use postino_store_admin_base::gate::Entry;
use postino_store_identity::administrators::Scope;
use postino_store_request::names::domain;
use postino_types::Secret;
use tonic::Status;

use crate::Session;

impl Session {
    pub(crate) async fn add_account(&self, request: NewPassword) -> Result<Empty, Status> {
        let work = async {
            let password = Secret::new(request.password.clone());
            let credential = self.passwords.credential_for(&request.address, password);
            let add = AddAccountRequest {
                address: request.address.clone(),
                credential: Some(credential.await?),
            };
            Admin::add_account(&self.context.general, local(add)).await
        };
        let shown = AddAccountRequest {
            address: request.address.clone(),
            credential: None,
        };
        self.pass(Entry::stated(&ADMIN.add_account, &shown), work)
            .await?;
        Ok(Empty {})
    }

    pub(crate) async fn set_password(&self, request: NewPassword) -> Result<Empty, Status> {
        let mut set = SetPasswordRequest {
            address: request.address,
            credential: None,
            revoke_app_passwords: request.revoke_app_passwords,
        };
        let entry = Entry::stated(&ADMIN.set_password, &set);
        let work = async {
            let password = Secret::new(request.password);
            set.credential = Some(
                self.passwords
                    .credential_for(&set.address, password)
                    .await?,
            );
            Admin::set_password(&self.context.general, local(set)).await
        };
        self.pass(entry, work).await?;
        Ok(Empty {})
    }

    pub(crate) async fn set_disabled(&self, request: SetDisabledRequest) -> Result<Empty, Status> {
        let _guard = match request.disabled {
            true => self.check_successor(&request.address, None).await?,
            false => None,
        };
        Accounts::set_disabled(&self.context.people, local(request)).await?;
        Ok(Empty {})
    }

    pub(crate) async fn remove_account(
        &self,
        request: RemoveAccountRequest,
    ) -> Result<Empty, Status> {
        let _guard = self.check_successor(&request.address, None).await?;
        Admin::remove_account(&self.context.general, local(request)).await?;
        Ok(Empty {})
    }

    pub(crate) async fn grant_administrator(
        &self,
        request: GrantAdministratorRequest,
    ) -> Result<Empty, Status> {
        let kept = match request.global {
            true => Scope::Global,
            false => {
                let domains = request.domains.iter().map(|name| domain(name));
                Scope::Domains(domains.collect::<Result<_, _>>()?)
            }
        };
        let _guard = self.check_successor(&request.address, Some(kept)).await?;
        Administrators::grant_administrator(&self.context.identity, local(request)).await?;
        Ok(Empty {})
    }

    pub(crate) async fn grant_role(&self, request: GrantRoleRequest) -> Result<Empty, Status> {
        let role = request.role.parse::<Role>();
        if role.map_err(Status::invalid_argument)? == Role::Full {
            let request = GrantAdministratorRequest {
                address: request.address,
                global: request.global,
                domains: request.domains,
            };
            return self.grant_administrator(request).await;
        }
        let _guard = self.check_successor(&request.address, None).await?;
        Administrators::grant_role(&self.context.identity, local(request)).await?;
        Ok(Empty {})
    }

    pub(crate) async fn revoke_administrator(
        &self,
        request: RevokeAdministratorRequest,
    ) -> Result<Empty, Status> {
        let _guard = self.check_successor(&request.address, None).await?;
        Administrators::revoke_administrator(&self.context.identity, local(request)).await?;
        Ok(Empty {})
    }
}
