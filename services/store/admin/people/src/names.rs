//! `Names`: display names, shared accounts and renames.

use std::time::Duration;

use postino_client::Channel;
use postino_proto::admin::v1::names_client::NamesClient;
use postino_proto::admin::v1::names_server::Names;
use postino_proto::admin::v1::{
    AddAccountResponse, AddNamedAccountRequest, ConvertAccountRequest, ConvertAccountResponse,
    DomainRenameProgress, GetRoomZoneRequest, OffboardAccountRequest, OffboardAccountResponse,
    RenameAccountRequest, RenameAccountResponse, RenameDomainRequest, RoomZone,
    SetAccountNameRequest, SetAccountNameResponse, SetRoomZoneRequest,
};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    AccountProfile, Credential, RenameAccountCommand, RenameDomainCommand, SetAccountNameCommand,
};
use postino_store_admin_base::directory::first_credential;
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::broken;
use postino_store_db::Family;
use postino_store_directory::renames;
use postino_store_raft::Group;
use postino_store_request::lookup::{self, in_force};
use postino_store_request::names::{account_address, address, display_name, domain};
use postino_store_state::model::directory::{self, DomainRow};
use postino_store_state::model::{Rows, names};
use postino_types::Customer;
use tonic::{Request, Response, Status};

use crate::PeopleAdmin;

/// How long one call works on a domain's rename.
const SLICE: Duration = Duration::from_secs(2);

impl PeopleAdmin {
    fn names_at(&self, endpoint: &str) -> Result<NamesClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(NamesClient::new)
    }

    async fn continue_rename(
        &self,
        group: &Group,
        from: String,
        to: String,
    ) -> Result<Response<DomainRenameProgress>, Status> {
        let advanced = tokio::time::timeout(SLICE, renames::advance(&self.accounts, &from)).await;
        if let Ok(Err(status)) = advanced {
            tracing::info!(domain = from, %status, "a domain rename is still in progress");
        }
        let progress = self.shards.read(group, move |rows, space| {
            let addresses = |domain| {
                let row =
                    rows.row::<DomainRow>(Family::Directory, directory::domain(space, domain));
                row.map(|row| row.unwrap_or_default().addresses)
                    .map_err(broken)
            };
            Ok(DomainRenameProgress {
                done: names::rename(rows, space, &from).map_err(broken)?.is_none(),
                moved: addresses(&to)?,
                remaining: addresses(&from)?,
            })
        });
        let progress = progress.await?;
        in_force().await;
        Ok(Response::new(progress))
    }
}

#[tonic::async_trait]
impl Names for PeopleAdmin {
    async fn add_named_account(
        &self,
        request: Request<AddNamedAccountRequest>,
    ) -> Result<Response<AddAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.add_named_account);
        let shared = request.shared || request.room;
        let asked = match (shared, request.credential) {
            (false, given) => first_credential(given)?,
            (true, None) => Credential {
                disabled: true,
                ..Credential::external()
            },
            (true, Some(_)) => {
                return Err(Status::invalid_argument("a shared account has no password"));
            }
        };
        let profile = AccountProfile {
            name: display_name(&request.name)?,
            shared,
            room: request.room,
            ..AccountProfile::default()
        };
        self.create_account(&group, &request.address, asked, Some(profile))
            .await
    }

    async fn set_account_name(
        &self,
        request: Request<SetAccountNameRequest>,
    ) -> Result<Response<SetAccountNameResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.set_account_name);
        let entry = lookup::find_account(&self.shards, &group, &request.address).await?;
        let command = SetAccountNameCommand {
            account: entry.account,
            name: display_name(&request.name)?,
        };
        self.control(&group, Kind::SetAccountName(command)).await?;
        in_force().await;
        Ok(Response::new(SetAccountNameResponse {}))
    }

    async fn convert_account(
        &self,
        request: Request<ConvertAccountRequest>,
    ) -> Result<Response<ConvertAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.convert_account);
        self.convert(&group, &request).await?;
        Ok(Response::new(ConvertAccountResponse {}))
    }

    async fn get_room_zone(
        &self,
        request: Request<GetRoomZoneRequest>,
    ) -> Result<Response<RoomZone>, Status> {
        let zone = self.room_zone(&request.get_ref().address).await?;
        Ok(Response::new(zone))
    }

    async fn set_room_zone(
        &self,
        request: Request<SetRoomZoneRequest>,
    ) -> Result<Response<RoomZone>, Status> {
        let zone = self.change_room_zone(request.get_ref()).await?;
        Ok(Response::new(zone))
    }

    async fn offboard_account(
        &self,
        request: Request<OffboardAccountRequest>,
    ) -> Result<Response<OffboardAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.offboard_account);
        Box::pin(self.offboard(&group, &request))
            .await
            .map(Response::new)
    }

    async fn rename_account(
        &self,
        request: Request<RenameAccountRequest>,
    ) -> Result<Response<RenameAccountResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.rename_account);
        let (old, new) = (
            address(&request.address)?,
            account_address(&request.new_address)?,
        );
        let current = self.current_address(&group, &old, &new).await?;
        let command = RenameAccountCommand {
            account: lookup::find_account(&self.shards, &group, &current)
                .await?
                .account,
            domain: new.domain,
            local_part: new.local_part,
            address: new.address,
        };
        self.change_address(&group, &old.address, command).await?;
        in_force().await;
        Ok(Response::new(RenameAccountResponse {}))
    }

    async fn rename_domain(
        &self,
        request: Request<RenameDomainRequest>,
    ) -> Result<Response<DomainRenameProgress>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.rename_domain);
        let from = lookup::existing_domain(&self.shards, &group, &request.domain).await?;
        let to = domain(&request.new_domain)?;
        if from == to {
            return Err(Status::invalid_argument(
                "the new name is the same as the old one",
            ));
        }
        let begin = Kind::RenameDomain(RenameDomainCommand {
            from: from.clone(),
            to: to.clone(),
            limit: 0,
        });
        let suffix = format!("@{from}");
        let renamed = |sender: &str| match sender.strip_suffix(&suffix) {
            Some(local) => Some(format!("{local}@{to}")),
            None => (Customer::from_spelling(sender) == Customer::Domain(&from))
                .then(|| Customer::Domain(&to).spelling().into_owned()),
        };
        self.propose_rename(&group, begin, &renamed).await?;
        self.continue_rename(&group, from, to).await
    }

    async fn await_domain_rename(
        &self,
        request: Request<RenameDomainRequest>,
    ) -> Result<Response<DomainRenameProgress>, Status> {
        let (group, request) = control_or_forward!(self, request, names_at.await_domain_rename);
        let (from, to) = (domain(&request.domain)?, domain(&request.new_domain)?);
        self.continue_rename(&group, from, to).await
    }
}
