//! Changes of domains, keys, accounts, aliases and grants. The scope is checked after the action is
//! recorded, so the audit log also has attempts on other domains.

use postino_proto::admin::v1::accounts_server::Accounts;
use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::administrators_server::Administrators;
use postino_proto::admin::v1::dkim_server::Dkim;
use postino_proto::admin::v1::*;
use postino_proto::console::v1::{Empty, NewPassword};
use postino_store_identity::administrators::Scope;
use postino_store_request::lookup;
use postino_store_request::names::{address, alias_address, domain};
use postino_types::Secret;
use tonic::{Response, Status};

use super::view::Side;
use super::{Session, local};
use crate::admin::audit::{Arguments, How};

impl Session {
    pub(super) async fn audited<T>(
        &self,
        method: &str,
        request: &(impl Arguments + Sync),
        work: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, Status> {
        let action = (method, request.arguments());
        let done = self
            .context
            .audit
            .record_for(&self.person, action, How::EachTime, work);
        done.await.map(Response::into_inner)
    }

    /// Refuses an account outside the scope, and one whose own grant reaches beyond it.
    pub(super) async fn check_account(&self, text: &str) -> Result<(), Status> {
        self.own_domain(&address(text)?.domain)?;
        let entry = lookup::find_account(&self.context.shards, &self.group, text).await?;
        match self.context.identity.scope_of(entry.account).await? {
            Some(scope) if !self.person.scope.includes(&scope) => Err(Status::permission_denied(
                "this account is an administrator with rights that you do not have",
            )),
            _ => Ok(()),
        }
    }

    /// Refuses a target in a hosted domain outside the scope.
    pub(super) async fn check_targets(&self, targets: &[String]) -> Result<(), Status> {
        let view = self.view("").await?;
        for target in targets {
            if view.side_of_domain(&address(target)?.domain) == Side::Other {
                let why =
                    format!("only a global administrator can add or remove the target {target}");
                return Err(Status::permission_denied(why));
            }
        }
        Ok(())
    }

    pub(super) async fn add_account(&self, request: NewPassword) -> Result<Empty, Status> {
        let work = async {
            self.own_domain(&address(&request.address)?.domain)?;
            let password = Secret::new(request.password.clone());
            let credential = self.passwords.credential_for(&request.address, password);
            let add = AddAccountRequest {
                address: request.address.clone(),
                credential: Some(credential.await?),
            };
            Admin::add_account(&self.context.directory, local(add)).await
        };
        let shown = AddAccountRequest {
            address: request.address.clone(),
            credential: None,
        };
        self.audited("Admin/AddAccount", &shown, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn set_password(&self, request: NewPassword) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            let password = Secret::new(request.password.clone());
            let credential = self.passwords.credential_for(&request.address, password);
            let set = SetPasswordRequest {
                address: request.address.clone(),
                credential: Some(credential.await?),
                revoke_app_passwords: request.revoke_app_passwords,
            };
            Admin::set_password(&self.context.directory, local(set)).await
        };
        self.audited("Admin/SetPassword", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn set_quota(&self, request: SetQuotaRequest) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            Admin::set_quota(&self.context.directory, local(request.clone())).await
        };
        self.audited("Admin/SetQuota", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn set_disabled(&self, request: SetDisabledRequest) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            let _guard = match request.disabled {
                true => self.check_successor(&request.address, None).await?,
                false => None,
            };
            Accounts::set_disabled(&self.context.directory, local(request.clone())).await
        };
        self.audited("Accounts/SetDisabled", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn remove_account(
        &self,
        request: RemoveAccountRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            let _guard = self.check_successor(&request.address, None).await?;
            Admin::remove_account(&self.context.directory, local(request.clone())).await
        };
        self.audited("Admin/RemoveAccount", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn set_alias(&self, request: AddAliasRequest) -> Result<Empty, Status> {
        let work = async {
            self.own_domain(&alias_address(&request.address)?.domain)?;
            self.check_targets(&request.targets).await?;
            Admin::add_alias(&self.context.directory, local(request.clone())).await
        };
        self.audited("Admin/AddAlias", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn remove_alias(&self, request: RemoveAliasRequest) -> Result<Empty, Status> {
        let work = async {
            self.own_domain(&alias_address(&request.address)?.domain)?;
            Admin::remove_alias(&self.context.directory, local(request.clone())).await
        };
        self.audited("Admin/RemoveAlias", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn generate_key(
        &self,
        request: GenerateDkimKeyRequest,
    ) -> Result<DkimKeyList, Status> {
        let work = async {
            self.own_domain(&request.domain)?;
            Dkim::generate_key(&self.context.dkim, local(request.clone())).await
        };
        self.audited("Dkim/GenerateKey", &request, work).await
    }

    pub(super) async fn rotate_key(
        &self,
        request: GenerateDkimKeyRequest,
    ) -> Result<DkimKeyList, Status> {
        let work = async {
            self.own_domain(&request.domain)?;
            Dkim::rotate_key(&self.context.dkim, local(request.clone())).await
        };
        self.audited("Dkim/RotateKey", &request, work).await
    }

    pub(super) async fn retire_key(&self, request: RetireDkimKeyRequest) -> Result<Empty, Status> {
        let work = async {
            self.own_domain(&request.domain)?;
            Dkim::retire_key(&self.context.dkim, local(request.clone())).await
        };
        self.audited("Dkim/RetireKey", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn add_domain(&self, request: AddDomainRequest) -> Result<Empty, Status> {
        let work = Admin::add_domain(&self.context.directory, local(request.clone()));
        self.audited("Admin/AddDomain", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn remove_domain(
        &self,
        request: RemoveDomainRequest,
    ) -> Result<Empty, Status> {
        let work = Admin::remove_domain(&self.context.directory, local(request.clone()));
        self.audited("Admin/RemoveDomain", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn grant_administrator(
        &self,
        request: GrantAdministratorRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            let kept = match request.global {
                true => Scope::Global,
                false => {
                    let domains = request.domains.iter().map(|name| domain(name));
                    Scope::Domains(domains.collect::<Result<_, _>>()?)
                }
            };
            let _guard = self.check_successor(&request.address, Some(kept)).await?;
            Administrators::grant_administrator(&self.context.identity, local(request.clone()))
                .await
        };
        self.audited("Administrators/GrantAdministrator", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn revoke_administrator(
        &self,
        request: RevokeAdministratorRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            let _guard = self.check_successor(&request.address, None).await?;
            Administrators::revoke_administrator(&self.context.identity, local(request.clone()))
                .await
        };
        self.audited("Administrators/RevokeAdministrator", &request, work)
            .await?;
        Ok(Empty {})
    }
}
