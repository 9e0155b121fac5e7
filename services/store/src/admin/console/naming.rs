//! Display names, shared accounts and renames.

use postino_proto::admin::v1::names_server::Names;
use postino_proto::admin::v1::{
    AddNamedAccountRequest, DomainRenameProgress, RenameAccountRequest, RenameDomainRequest,
    SetAccountNameRequest,
};
use postino_proto::console::v1::{Empty, NewNamedAccount};
use postino_store_request::names::address;
use postino_types::Secret;
use tonic::Status;

use super::{Session, local};

impl Session {
    pub(super) async fn add_named_account(
        &self,
        request: NewNamedAccount,
    ) -> Result<Empty, Status> {
        let account = request.account.unwrap_or_default();
        let shown = AddNamedAccountRequest {
            address: account.address,
            credential: None,
            name: request.name,
            shared: request.shared || request.room,
            room: request.room,
        };
        let password = Secret::new(account.password);
        let work = async {
            self.own_domain(&address(&shown.address)?.domain)?;
            let mut add = shown.clone();
            if !add.shared {
                let credential = self.passwords.credential_for(&shown.address, password);
                add.credential = Some(credential.await?);
            } else if !password.expose().is_empty() {
                return Err(Status::invalid_argument("a shared account has no password"));
            }
            Names::add_named_account(&self.context.directory, local(add)).await
        };
        self.audited("Names/AddNamedAccount", &shown, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn set_account_name(
        &self,
        request: SetAccountNameRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            Names::set_account_name(&self.context.directory, local(request.clone())).await
        };
        self.audited("Names/SetAccountName", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn rename_account(
        &self,
        request: RenameAccountRequest,
    ) -> Result<Empty, Status> {
        let work = async {
            self.check_account(&request.address).await?;
            self.own_domain(&address(&request.new_address)?.domain)?;
            Names::rename_account(&self.context.directory, local(request.clone())).await
        };
        self.audited("Names/RenameAccount", &request, work).await?;
        Ok(Empty {})
    }

    pub(super) async fn rename_domain(
        &self,
        request: RenameDomainRequest,
    ) -> Result<DomainRenameProgress, Status> {
        let work = Names::rename_domain(&self.context.directory, local(request.clone()));
        self.audited("Names/RenameDomain", &request, work).await
    }
}
