//! `Organisations`: named sets of domains, between which only mail crosses.

mod crossings;

use std::collections::BTreeMap;

use postino_client::Channel;
use postino_proto::admin::v1::organisations_client::OrganisationsClient;
use postino_proto::admin::v1::organisations_server::Organisations;
use postino_proto::admin::v1::{
    AddOrganisationRequest, AddOrganisationResponse, ListCrossingsRequest, ListCrossingsResponse,
    ListOrganisationsRequest, ListOrganisationsResponse, OrganisationEntry,
    RemoveOrganisationRequest, RemoveOrganisationResponse,
};
use postino_proto::store::v1::SetOrganisationCommand;
use postino_proto::store::v1::command::Kind;
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_request::lookup::in_force;
use postino_store_request::names;
use postino_store_state::model::directory::{self, DomainRow};
use postino_store_state::model::{Rows, decode, grants, organisations};
use tonic::{Request, Response, Status};

use crate::SharingAdmin;

/// The most domains of one call.
const MAX_DOMAINS: usize = 1000;

fn command(name: &str, domains: &[String]) -> Result<SetOrganisationCommand, Status> {
    if domains.len() > MAX_DOMAINS {
        let why = format!("one call names at most {MAX_DOMAINS} domains");
        return Err(Status::invalid_argument(why));
    }
    let domains = domains.iter().map(|text| names::domain(text));
    Ok(SetOrganisationCommand {
        name: names::organisation(name)?,
        domains: domains.collect::<Result<_, _>>()?,
        leave: false,
    })
}

fn list(rows: &impl Rows, space: Space) -> Result<ListOrganisationsResponse, DbError> {
    let mut all = BTreeMap::<String, Vec<String>>::new();
    for row in organisations::all(rows, space)? {
        all.entry(row.organisation).or_default().push(row.domain);
    }
    let entry = |(name, domains)| OrganisationEntry { name, domains };
    Ok(ListOrganisationsResponse {
        organisations: all.into_iter().map(entry).collect(),
        unseparated: unseparated(rows, space)?,
    })
}

/// The domains in no organisation, if someone administers only some of them.
fn unseparated(rows: &impl Rows, space: Space) -> Result<Vec<String>, DbError> {
    let mut loose = Vec::new();
    for (key, value) in rows.page(Family::Directory, &directory::domains(space), usize::MAX)? {
        let domain = directory::parse_domain(space, &key)?;
        if decode::<DomainRow>(value)?.alias_of.is_empty()
            && domain != postino_proto::probe::DOMAIN
            && organisations::of_domain(rows, space, &domain)?.is_empty()
        {
            loose.push(domain);
        }
    }
    let is_split = grants::all(rows, space)?.iter().any(|(_, grant)| {
        let domains = grant.domains.iter();
        let own = domains.filter(|it| loose.binary_search(it).is_ok()).count();
        (1..loose.len()).contains(&own)
    });
    Ok(if is_split { loose } else { Vec::new() })
}

impl SharingAdmin {
    fn organisations_at(&self, endpoint: &str) -> Result<OrganisationsClient<Channel>, Status> {
        let client = OrganisationsClient::new(self.shards.channel_to(endpoint)?);
        Ok(client.max_decoding_message_size(self.shards.max_message()))
    }
}

#[tonic::async_trait]
impl Organisations for SharingAdmin {
    async fn add_organisation(
        &self,
        request: Request<AddOrganisationRequest>,
    ) -> Result<Response<AddOrganisationResponse>, Status> {
        let (group, request) =
            control_or_forward!(self, request, organisations_at.add_organisation);
        let command = command(&request.name, &request.domains)?;
        if command.domains.is_empty() {
            return Err(Status::invalid_argument("name at least one domain"));
        }
        let name = command.name.clone();
        self.control(&group, Kind::SetOrganisation(command)).await?;
        in_force().await;
        let entry = self.shards.read(&group, move |rows, space| {
            let domains = organisations::domains(rows, space, &name).map_err(broken)?;
            Ok(OrganisationEntry { name, domains })
        });
        Ok(Response::new(AddOrganisationResponse {
            organisation: Some(entry.await?),
        }))
    }

    async fn remove_organisation(
        &self,
        request: Request<RemoveOrganisationRequest>,
    ) -> Result<Response<RemoveOrganisationResponse>, Status> {
        let (group, request) =
            control_or_forward!(self, request, organisations_at.remove_organisation);
        let command = SetOrganisationCommand {
            leave: true,
            ..command(&request.name, &request.domains)?
        };
        self.control(&group, Kind::SetOrganisation(command)).await?;
        in_force().await;
        Ok(Response::new(RemoveOrganisationResponse {}))
    }

    async fn list_organisations(
        &self,
        request: Request<ListOrganisationsRequest>,
    ) -> Result<Response<ListOrganisationsResponse>, Status> {
        let (group, _) = control_or_forward!(self, request, organisations_at.list_organisations);
        let listed = self
            .shards
            .read(&group, |rows, space| list(rows, space).map_err(broken));
        listed.await.map(Response::new)
    }

    async fn list_crossings(
        &self,
        request: Request<ListCrossingsRequest>,
    ) -> Result<Response<ListCrossingsResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, organisations_at.list_crossings);
        let only = match request.organisation.as_str() {
            "" => None,
            name => Some(names::organisation(name)?),
        };
        let page = self.shards.read(&group, move |rows, space| {
            if let Some(name) = &only {
                let domains = organisations::domains(rows, space, name).map_err(broken)?;
                if domains.is_empty() {
                    let why = format!("there is no organisation {name}");
                    return Err(Status::not_found(why));
                }
            }
            crossings::page(rows, space, only.as_deref(), &request.after).map_err(broken)
        });
        page.await.map(Response::new)
    }
}
