//! `Accounts`: operators disable and enable accounts, and read password hashes.

use postino_client::Channel;
use postino_proto::admin::v1::accounts_client::AccountsClient;
use postino_proto::admin::v1::accounts_server::Accounts;
use postino_proto::admin::v1::{
    GetPasswordHashRequest, GetPasswordHashResponse, SetDisabledRequest, SetDisabledResponse,
    SetDomainDisabledRequest, SetDomainDisabledResponse,
};
use postino_proto::store::v1::SetDisabledCommand;
use postino_proto::store::v1::command::Kind;
use postino_store_cluster::control_or_forward;
use postino_store_request::lookup::{self, in_force};
use tonic::{Request, Response, Status};

use crate::PeopleAdmin;

impl PeopleAdmin {
    fn accounts_at(&self, endpoint: &str) -> Result<AccountsClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(AccountsClient::new)
    }
}

#[tonic::async_trait]
impl Accounts for PeopleAdmin {
    async fn set_disabled(
        &self,
        request: Request<SetDisabledRequest>,
    ) -> Result<Response<SetDisabledResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, accounts_at.set_disabled);
        let owner = lookup::login_owner(&self.shards, &group, &request.address).await?;
        if !request.disabled {
            self.check_not_suspended(&group, &request.address).await?;
        }
        let command = Kind::SetDisabled(SetDisabledCommand {
            account: owner.account.get(),
            disabled: request.disabled,
            ..SetDisabledCommand::default()
        });
        // The account's shard first: a listing must not show as disabled what can still log in.
        let shards = &self.shards;
        shards
            .propose_anywhere(owner.shard, command.clone())
            .await?;
        shards.propose(&group, command, None).await?;
        in_force().await;
        Ok(Response::new(SetDisabledResponse {}))
    }

    async fn set_domain_disabled(
        &self,
        request: Request<SetDomainDisabledRequest>,
    ) -> Result<Response<SetDomainDisabledResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, accounts_at.set_domain_disabled);
        self.suspend_page(&group, request).await.map(Response::new)
    }

    async fn get_password_hash(
        &self,
        request: Request<GetPasswordHashRequest>,
    ) -> Result<Response<GetPasswordHashResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, accounts_at.get_password_hash);
        let found = self.password_hash(&group, &request.address).await;
        found.map(Response::new)
    }
}
