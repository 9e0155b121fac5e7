//! `Directory`: who is local, where accounts live, what the cluster looks like.

mod postmaster;

use postino_proto::store::v1::directory_server::Directory;
use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::*;
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_request::lookup::account_entry;
use postino_store_request::outside;
use postino_store_state::model::directory::{self, AddressRow, DomainRow};
use postino_store_state::model::{
    Rows, addresses, deferred_aliases, domain_limits, domain_sending, groups, organisations, split,
};
use postino_types::ShardId;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::DirectoryService;

#[tonic::async_trait]
impl Directory for DirectoryService {
    async fn lookup(
        &self,
        request: Request<LookupRequest>,
    ) -> Result<Response<LookupResponse>, Status> {
        let address = request.into_inner().address;
        let group = self.shards.replica(ShardId::CONTROL)?;
        let found = self.shards.read(&group, move |snapshot, space| {
            find(snapshot, space, &address)
        });
        found.await.map(Response::new)
    }

    async fn get_topology(
        &self,
        _request: Request<GetTopologyRequest>,
    ) -> Result<Response<Topology>, Status> {
        let node = self.shards.node()?;
        let leader = |group: &postino_store_raft::Group| match group.known_leader() {
            Some((term, leader)) => ShardLeader {
                shard: group.shard().get(),
                term,
                endpoint: leader.endpoint,
                node: leader.id.get(),
            },
            None => ShardLeader {
                shard: group.shard().get(),
                term: group.leadership().borrow().term,
                endpoint: String::new(),
                node: 0,
            },
        };
        let control = node.group(ShardId::CONTROL).map(|group| group.status());
        let voters = control.map(|status| status.voters).unwrap_or_default();
        let peers = self.shards.cluster().peers().all();
        // Before the first report is answered, those who vote on the directory must do.
        let nodes = if peers.is_empty() { voters } else { peers };
        Ok(Response::new(Topology {
            cluster_id: node.identity().cluster.to_string(),
            mail_shards: self.shards.mail_shards()?,
            first_mail_shards: node.identity().shard_count,
            leaders: node.groups().iter().map(leader).collect(),
            endpoints: nodes.into_iter().map(|node| node.endpoint).collect(),
            clock_ms: postino_clock::now_ms(),
        }))
    }

    async fn confirm_leader(
        &self,
        request: Request<ConfirmLeaderRequest>,
    ) -> Result<Response<ConfirmLeaderResponse>, Status> {
        let group = self.shards.led(ShardId::new(request.get_ref().shard))?;
        self.shards.leader_barrier(&group).await?;
        Ok(Response::new(ConfirmLeaderResponse {}))
    }

    async fn report_unreachable(
        &self,
        request: Request<ReportUnreachableRequest>,
    ) -> Result<Response<ReportUnreachableResponse>, Status> {
        let (node, request) = (self.shards.node()?, request.into_inner());
        for endpoint in &request.endpoints {
            node.hear_complaint(endpoint, &request.reporter);
        }
        Ok(Response::new(ReportUnreachableResponse {}))
    }

    async fn announce(
        &self,
        request: Request<AnnounceRequest>,
    ) -> Result<Response<AnnounceResponse>, Status> {
        self.shards.led(ShardId::CONTROL)?;
        let announced = self.shards.announced();
        let peers = announced.announce(request.into_inner(), Instant::now());
        Ok(Response::new(AnnounceResponse { peers }))
    }
}

/// What the directory holds for the address of a `LookupRequest`.
pub(crate) fn find(
    rows: &impl Rows,
    space: Space,
    address: &str,
) -> Result<LookupResponse, Status> {
    let split = address.rsplit_once('@');
    let (local_part, domain) =
        split.ok_or_else(|| Status::invalid_argument("an address needs an @"))?;
    if address.contains('\0') {
        return Err(Status::invalid_argument("the address is not valid"));
    }
    lookup(rows, space, domain, local_part).map_err(broken)
}

fn lookup(
    rows: &impl Rows,
    space: Space,
    domain: &str,
    local_part: &str,
) -> Result<LookupResponse, DbError> {
    if domain.is_empty() {
        return postmaster::lookup(rows, space, local_part);
    }
    let row: Option<DomainRow> = rows.row(Family::Directory, directory::domain(space, domain))?;
    let Some(DomainRow { alias_of, .. }) = row else {
        return Ok(LookupResponse::default());
    };
    let address = directory::find_address(rows, space, domain, local_part)?;
    let entry = match address {
        // As an alias, so that it is no login name, and routing of any release follows it.
        None => addresses::borrowed(rows, space, (domain, &alias_of), local_part)?.map(|targets| {
            let address = format!("{local_part}@{domain}");
            Entry::Alias(AliasEntry {
                address,
                targets,
                ..AliasEntry::default()
            })
        }),
        Some(alias) if alias.account == 0 => Some(Entry::Alias(AliasEntry {
            address: alias.address,
            targets: alias.targets,
            ..AliasEntry::default()
        })),
        Some(AddressRow {
            account, forward, ..
        }) => match account_entry(rows, space, account)? {
            Some(entry) => {
                let (limits, usage) = domain_limits::find(rows, space, domain)?.unwrap_or_default();
                Some(Entry::Account(AccountEntry {
                    forward: outside::allowed(rows, space, domain, forward)?,
                    domain_full: usage.full,
                    domain_daily_recipients: limits.daily_recipients,
                    ..entry
                }))
            }
            None => groups::find(rows, space, account)?.map(|it| Entry::Group(it.into_answer())),
        },
    };
    let is_vacant = match &entry {
        Some(Entry::Alias(alias)) => alias.targets.is_empty(),
        other => other.is_none(),
    };
    let deferred = match is_vacant {
        true => deferred_aliases::covering(rows, space, (domain, local_part))?,
        false => None,
    };
    let sending = domain_sending::covering(rows, space, (domain, &alias_of))?;
    Ok(LookupResponse {
        organisation: organisations::of_domain(rows, space, domain)?,
        send_only: sending.send_only,
        domain_senders: match local_part {
            "" => sending.senders,
            _ => Vec::new(),
        },
        stale: false,
        no_domains: false,
        domain_is_local: true,
        entry,
        deferred,
        split: split::covering(rows, space, (domain, &alias_of))?,
    })
}

#[cfg(test)]
mod tests;
