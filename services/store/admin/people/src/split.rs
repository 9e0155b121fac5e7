//! `Split`: operators turn split delivery on and off, switch accounts, and make domains send-only.

use postino_client::Channel;
use postino_proto::admin::v1::split_client::SplitClient;
use postino_proto::admin::v1::split_server::Split;
use postino_proto::admin::v1::{
    SetSendOnlyRequest, SetSendOnlyResponse, SetSplitRequest, SetSplitResponse,
    SwitchAccountsRequest, SwitchAccountsResponse,
};
use postino_proto::routing::v1::{OldServer, ProbeOldServerRequest};
use postino_proto::split::MAX_SWITCHED;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{SetDomainSendingCommand, SetSplitCommand, SwitchAccountsCommand};
use postino_store_cluster::control_or_forward;
use postino_store_request::lookup::{existing_domain, find_account, in_force};
use tonic::{Request, Response, Status};

use crate::PeopleAdmin;

const KEY_BYTES: usize = 32;

impl PeopleAdmin {
    fn split_at(&self, endpoint: &str) -> Result<SplitClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(SplitClient::new)
    }

    async fn probe_old_server(&self, domain: String, call_out: bool) -> Result<OldServer, Status> {
        let request = ProbeOldServerRequest { domain, call_out };
        Ok(self.identity.routing()?.probe_old_server(request).await?)
    }
}

#[tonic::async_trait]
impl Split for PeopleAdmin {
    async fn set_split(
        &self,
        request: Request<SetSplitRequest>,
    ) -> Result<Response<SetSplitResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, split_at.set_split);
        let domain = existing_domain(&self.shards, &group, &request.domain).await?;
        let mut key = Vec::new();
        if request.on {
            let server = self.probe_old_server(domain.clone(), false).await?;
            if server.route.is_empty() {
                return Err(Status::failed_precondition(format!(
                    "{domain} has no route to its old server; add {domain}=HOST:PORT to routing.routes"
                )));
            }
            key.resize(KEY_BYTES, 0);
            getrandom::fill(&mut key).map_err(|error| Status::internal(error.to_string()))?;
        }
        let key = key.into();
        let command = Kind::SetSplit(SetSplitCommand { domain, key });
        self.control(&group, command).await?;
        in_force().await;
        Ok(Response::new(SetSplitResponse {}))
    }

    async fn set_send_only(
        &self,
        request: Request<SetSendOnlyRequest>,
    ) -> Result<Response<SetSendOnlyResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, split_at.set_send_only);
        let command = SetDomainSendingCommand {
            domain: existing_domain(&self.shards, &group, &request.domain).await?,
            send_only: Some(request.on),
            ..SetDomainSendingCommand::default()
        };
        self.control(&group, Kind::SetDomainSending(command))
            .await?;
        in_force().await;
        Ok(Response::new(SetSendOnlyResponse {}))
    }

    async fn check_split(
        &self,
        request: Request<ProbeOldServerRequest>,
    ) -> Result<Response<OldServer>, Status> {
        let (group, request) = control_or_forward!(self, request, split_at.check_split);
        let domain = existing_domain(&self.shards, &group, &request.domain).await?;
        let server = self.probe_old_server(domain, request.call_out).await;
        server.map(Response::new)
    }

    async fn switch_accounts(
        &self,
        request: Request<SwitchAccountsRequest>,
    ) -> Result<Response<SwitchAccountsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, split_at.switch_accounts);
        if request.addresses.len() > MAX_SWITCHED {
            let why = format!("one call switches at most {MAX_SWITCHED} accounts");
            return Err(Status::invalid_argument(why));
        }
        let (mut accounts, back) = (Vec::new(), request.back);
        for address in &request.addresses {
            accounts.push(find_account(&self.shards, &group, address).await?.account);
        }
        let command = Kind::SwitchAccounts(SwitchAccountsCommand { accounts, back });
        self.control(&group, command).await?;
        in_force().await;
        Ok(Response::new(SwitchAccountsResponse {}))
    }
}
