//! Changes of logins, forwarding, alias members, domain aliases and the shards of accounts. As in
//! `changes`, the scope is checked after the action is recorded.

use postino_proto::admin::v1::admin_server::Admin;
use postino_proto::admin::v1::administrators_server::Administrators;
use postino_proto::admin::v1::aliases_server::Aliases;
use postino_proto::admin::v1::dkim_server::Dkim;
use postino_proto::admin::v1::forwards_server::Forwards;
use postino_proto::admin::v1::*;
use postino_proto::console::v1::Empty;
use postino_store_cluster::shards::broken;
use postino_store_db::Family;
use postino_store_request::names::alias_address;
use postino_store_state::model::Rows;
use postino_store_state::model::directory::{self, DomainRow};
use tonic::Status;

use super::{Session, local};

impl Session {
    pub(super) async fn reset_totp(&self, request: ResetTotpRequest) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            Administrators::reset_totp(&self.context.identity, local(request.clone())).await
        };
        self.audited("Administrators/ResetTotp", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn add_app_password(
        &self,
        request: AddAppPasswordRequest,
    ) -> Result<AddAppPasswordResponse, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            Admin::add_app_password(&self.context.directory, local(request.clone())).await
        };
        self.audited("Admin/AddAppPassword", &request, work).await
    }

    pub(super) async fn revoke_app_password(
        &self,
        request: RevokeAppPasswordRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            Admin::revoke_app_password(&self.context.directory, local(request.clone())).await
        };
        self.audited("Admin/RevokeAppPassword", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn set_forward(&self, request: SetForwardRequest) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            self.check_targets(&request.targets).await?;
            Forwards::set_forward(&self.context.directory, local(request.clone())).await
        };
        self.audited("Forwards/SetForward", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn change_alias(&self, request: ChangeAliasRequest) -> Result<Empty, Status> {
        let work = async {
            self.own_domain(&alias_address(&request.address)?.domain)?;
            self.check_targets(&request.add).await?;
            self.check_targets(&request.remove).await?;
            Aliases::change_alias(&self.context.directory, local(request.clone())).await
        };
        self.audited("Aliases/ChangeAlias", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn import_key(
        &self,
        request: ImportDkimKeyRequest,
    ) -> Result<DkimKeyList, Status> {
        let work = async {
            self.own_domain(&request.domain)?;
            Dkim::import_key(&self.context.dkim, local(request.clone())).await
        };
        self.audited("Dkim/ImportKey", &request, work).await
    }

    /// Refuses a domain outside the scope, and an alias of such a domain: its mail belongs to the
    /// accounts there.
    async fn check_domain_alias(&self, text: &str) -> Result<(), Status> {
        let domain = self.own_domain(text)?;
        let shards = &self.context.shards;
        let row = shards.read(&self.group, move |snapshot, space| {
            let key = directory::domain(space, &domain);
            let row = snapshot.row::<DomainRow>(Family::Directory, key);
            row.map_err(broken)
        });
        let target = row.await?.unwrap_or_default().alias_of;
        match target.is_empty() || self.person.scope.covers(&target) {
            true => Ok(()),
            false => Err(Status::permission_denied(format!(
                "only a global administrator can change the domain alias {text}"
            ))),
        }
    }

    pub(super) async fn add_domain_alias(
        &self,
        request: AddDomainAliasRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_domain_alias(&request.domain).await?;
            self.check_domain_alias(&request.target).await?;
            Forwards::add_domain_alias(&self.context.directory, local(request.clone())).await
        };
        self.audited("Forwards/AddDomainAlias", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn remove_domain_alias(
        &self,
        request: RemoveDomainAliasRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_domain_alias(&request.domain).await?;
            Forwards::remove_domain_alias(&self.context.directory, local(request.clone())).await
        };
        self.audited("Forwards/RemoveDomainAlias", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn move_account(&self, request: MoveAccountRequest) -> Result<Empty, Status> {
        let work = Admin::move_account(&self.context.directory, local(request.clone()));
        self.audited("Admin/MoveAccount", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn cancel_account_move(
        &self,
        request: CallOffAccountMoveRequest,
    ) -> Result<Empty, Status> {
        let work = Admin::call_off_account_move(&self.context.directory, local(request.clone()));
        self.audited("Admin/CallOffAccountMove", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn list_account_moves(
        &self,
        _: Empty,
    ) -> Result<ListAccountMovesResponse, Status> {
        let request = local(ListAccountMovesRequest {});
        let moves = Admin::list_account_moves(&self.context.directory, request).await?;
        Ok(moves.into_inner())
    }

    pub(super) async fn create_admin_token(
        &self,
        request: CreateAdminTokenRequest,
    ) -> Result<CreateAdminTokenResponse, Status> {
        let work =
            Administrators::create_admin_token(&self.context.identity, local(request.clone()));
        self.audited("Administrators/CreateAdminToken", &request, work)
            .await
    }
}
