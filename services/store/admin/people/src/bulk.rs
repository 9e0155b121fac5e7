//! `Bulk`: many accounts or names in one call.

mod mappings;

use futures::future::try_join_all;
use postino_client::Channel;
use postino_proto::admin::v1::bulk_client::BulkClient;
use postino_proto::admin::v1::bulk_server::Bulk;
use postino_proto::admin::v1::{
    AddAccountsRequest, AddAccountsResponse, BulkAccount, FindNamesRequest, FindNamesResponse,
    GetPasswordHashResponse, GetPasswordHashesRequest, GetPasswordHashesResponse,
    ListMappingsRequest, ListMappingsResponse, MarkImportedRequest, MarkImportedResponse,
};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{CreateAccountCommand, MarkImportedCommand};
use postino_store_admin_base::audit::BULK_ACCOUNTS;
use postino_store_admin_base::directory::credential;
use postino_store_admin_base::inventory;
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::is_passing;
use postino_store_directory::bulk;
use postino_store_raft::Group;
use postino_store_request::accounts::credential_of;
use postino_store_request::lookup::{self, addition_in_force};
use postino_store_request::names::{account_address, alias_address};
use tonic::{Code, Request, Response, Status};

use crate::PeopleAdmin;

/// Credentials that are read at once.
const READS: usize = 32;

impl PeopleAdmin {
    fn bulk_at(&self, endpoint: &str) -> Result<BulkClient<Channel>, Status> {
        Ok(BulkClient::new(self.shards.channel_to(endpoint)?))
    }

    pub(crate) async fn password_hash(
        &self,
        group: &Group,
        address: &str,
    ) -> Result<GetPasswordHashResponse, Status> {
        let owner = lookup::owner(&self.shards, group, address).await?;
        let found = credential_of(&self.shards, owner)
            .await?
            .unwrap_or_default();
        Ok(GetPasswordHashResponse {
            password_hash: found.password_hash,
            import_id: found.import_id,
        })
    }

    async fn hash_or_nothing(
        &self,
        group: &Group,
        address: &str,
    ) -> Result<GetPasswordHashResponse, Status> {
        match self.password_hash(group, address).await {
            Err(status) if status.code() == Code::NotFound => {
                Ok(GetPasswordHashResponse::default())
            }
            found => found,
        }
    }

    fn creation(&self, account: BulkAccount) -> Result<CreateAccountCommand, Status> {
        let folded = account_address(&account.address)?;
        Ok(CreateAccountCommand {
            domain: folded.domain,
            local_part: folded.local_part,
            address: folded.address,
            credential: Some(credential(account.credential)?),
            mail_shards: self.shards.mail_shards()?,
            quota_octets: account.quota_octets.unwrap_or(self.config.quota_size.get()),
            quota_messages: account.quota_messages.unwrap_or(self.config.quota_messages),
            profile: None,
        })
    }
}

#[tonic::async_trait]
impl Bulk for PeopleAdmin {
    async fn add_accounts(
        &self,
        request: Request<AddAccountsRequest>,
    ) -> Result<Response<AddAccountsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, bulk_at.add_accounts);
        if request.accounts.len() > BULK_ACCOUNTS {
            let why = format!("a call adds at most {BULK_ACCOUNTS} accounts");
            return Err(Status::invalid_argument(why));
        }
        let mut errors = vec![String::new(); request.accounts.len()];
        let (mut places, mut commands) = (Vec::new(), Vec::new());
        for (place, account) in request.accounts.into_iter().enumerate() {
            match self.creation(account) {
                Ok(command) => {
                    places.push(place);
                    commands.push(command);
                }
                Err(status) => errors[place] = status.message().to_owned(),
            }
        }
        let outcomes = bulk::create(&self.accounts, &group, &commands).await?;
        for (place, outcome) in places.into_iter().zip(outcomes) {
            match outcome {
                Ok(()) => {}
                // The client repeats the call, which completes the rest.
                Err(status) if is_passing(&status) => return Err(status),
                Err(status) => errors[place] = status.message().to_owned(),
            }
        }
        addition_in_force().await;
        Ok(Response::new(AddAccountsResponse { errors }))
    }

    async fn find_names(
        &self,
        request: Request<FindNamesRequest>,
    ) -> Result<Response<FindNamesResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, bulk_at.find_names);
        let found = self.shards.read(&group, move |rows, space| {
            inventory::find(rows, space, &request)
        });
        found.await.map(Response::new)
    }

    async fn get_password_hashes(
        &self,
        request: Request<GetPasswordHashesRequest>,
    ) -> Result<Response<GetPasswordHashesResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, bulk_at.get_password_hashes);
        if request.addresses.len() > BULK_ACCOUNTS {
            let why = format!("a call reads at most {BULK_ACCOUNTS} hashes");
            return Err(Status::invalid_argument(why));
        }
        let mut hashes = Vec::new();
        for addresses in request.addresses.chunks(READS) {
            let mut reads = Vec::new();
            for address in addresses {
                reads.push(self.hash_or_nothing(&group, address));
            }
            hashes.extend(try_join_all(reads).await?);
        }
        Ok(Response::new(GetPasswordHashesResponse { hashes }))
    }

    async fn list_mappings(
        &self,
        request: Request<ListMappingsRequest>,
    ) -> Result<Response<ListMappingsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, bulk_at.list_mappings);
        let page = self
            .shards
            .read(&group, move |rows, space| match request.deferred {
                true => mappings::deferred(rows, space, &request, postino_clock::now_ms()),
                false => mappings::page(rows, space, &request),
            });
        page.await.map(Response::new)
    }

    async fn mark_imported(
        &self,
        request: Request<MarkImportedRequest>,
    ) -> Result<Response<MarkImportedResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, bulk_at.mark_imported);
        if request.addresses.len() > BULK_ACCOUNTS {
            let why = format!("a call marks at most {BULK_ACCOUNTS} aliases");
            return Err(Status::invalid_argument(why));
        }
        let mut addresses = Vec::new();
        for address in &request.addresses {
            let name = alias_address(address)?;
            addresses.push(format!("{}@{}", name.local_part, name.domain));
        }
        let command = Kind::MarkImported(MarkImportedCommand { addresses });
        self.shards.propose(&group, command, None).await?;
        Ok(Response::new(MarkImportedResponse {}))
    }
}
