//! `Aliases`: operators add and remove members of an alias, and check where it leads.

mod check;
mod references;
mod referrers;
mod report;

use std::collections::HashSet;

use postino_client::Channel;
use postino_proto::admin::v1::aliases_client::AliasesClient;
use postino_proto::admin::v1::aliases_server::Aliases;
use postino_proto::admin::v1::{
    AddressReport, ChangeAliasRequest, ChangeAliasResponse, CheckAliasRequest, CheckAliasResponse,
    DescribeAddressRequest, FindReferrersRequest, FindReferrersResponse,
};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{ChangeAliasCommand, SetAliasCommand};
use postino_store_admin_base::console::View;
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_request::lookup::in_force;
use postino_store_request::names::{Folded, address, alias_address};
use postino_store_state::model::directory::AddressRow;
use postino_store_state::model::targets::gone_addresses;
use tonic::{Code, Request, Response, Status};

use crate::PeopleAdmin;

/// For how long the mail of an alias that an import has removed is deferred. Senders retry for 4 to 5 days (RFC 5321
/// section 4.5.4.1).
pub const DEFERRAL_MS: u64 = 5 * 24 * 3_600_000;

/// The addresses as they are stored, each once.
pub fn canonical(targets: &[String]) -> Result<Vec<String>, Status> {
    let (mut seen, mut all) = (HashSet::new(), Vec::new());
    for target in targets {
        let target = address(target)?.address;
        if seen.insert(target.to_ascii_lowercase()) {
            all.push(target);
        }
    }
    Ok(all)
}

/// The stored addresses of `all` that are not among `others`.
pub fn without(all: &[String], others: &[String]) -> Vec<String> {
    let others: HashSet<String> = others.iter().map(|one| one.to_ascii_lowercase()).collect();
    let is_kept = |one: &&String| !others.contains(&one.to_ascii_lowercase());
    all.iter().filter(is_kept).cloned().collect()
}

fn changed(old: &[String], add: &[String], remove: &[String]) -> ChangeAliasResponse {
    let (kept, added) = (without(old, remove), without(add, old));
    ChangeAliasResponse {
        removed: without(old, &kept),
        targets: [kept, added.clone()].concat(),
        added,
    }
}

impl PeopleAdmin {
    fn aliases_at(&self, endpoint: &str) -> Result<AliasesClient<Channel>, Status> {
        self.shards.channel_to(endpoint).map(AliasesClient::new)
    }

    /// The gone targets of an alias, or of an account's forwarding.
    #[postino_boxed::boxed]
    pub async fn gone_targets(
        &self,
        group: &Group,
        row: &AddressRow,
    ) -> Result<Vec<String>, Status> {
        let row = row.clone();
        let gone = self.shards.read(group, move |snapshot, space| {
            gone_addresses(snapshot, space, &row).map_err(broken)
        });
        gone.await
    }

    async fn alias_row(&self, group: &Group, name: &Folded) -> Result<AddressRow, Status> {
        let row = self.address_row(group, name).await?;
        let row = row.filter(|row| row.account == 0);
        row.ok_or_else(|| Status::not_found("there is no such alias"))
    }
}

#[tonic::async_trait]
impl Aliases for PeopleAdmin {
    async fn change_alias(
        &self,
        request: Request<ChangeAliasRequest>,
    ) -> Result<Response<ChangeAliasResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, aliases_at.change_alias);
        let name = alias_address(&request.address)?;
        let (add, remove) = (canonical(&request.add)?, canonical(&request.remove)?);
        if without(&add, &remove) != add {
            let why = "a target cannot be both added and removed";
            return Err(Status::invalid_argument(why));
        }
        let mut row = self.alias_row(&group, &name).await?;
        // A round fails only if another change was committed, so all callers make progress.
        loop {
            let mut change = changed(&row.targets, &add, &remove);
            let gone = self.gone_targets(&group, &row).await?;
            let forgotten = without(&gone, &without(&gone, &remove));
            change.removed.extend_from_slice(&forgotten);
            if change.targets.is_empty() && forgotten.len() == gone.len() {
                let why = "an alias needs a target; add another one first, or remove the alias";
                return Err(Status::failed_precondition(why));
            }
            if change.targets == row.targets && forgotten.is_empty() {
                return Ok(Response::new(change));
            }
            let command = match gone.is_empty() {
                true => Kind::SetAlias(SetAliasCommand {
                    domain: name.domain.clone(),
                    local_part: name.local_part.clone(),
                    address: row.address.clone(),
                    targets: change.targets.clone(),
                    if_targets: row.targets.clone(),
                }),
                false => Kind::ChangeAlias(ChangeAliasCommand {
                    domain: name.domain.clone(),
                    local_part: name.local_part.clone(),
                    targets: change.targets.clone(),
                    if_targets: row.targets.clone(),
                    forget: [forgotten, change.added.clone()].concat(),
                }),
            };
            match self.shards.propose(&group, command, None).await {
                Ok(_) => {
                    in_force().await;
                    return Ok(Response::new(change));
                }
                Err(status) if status.code() == Code::FailedPrecondition => {
                    let current = self.alias_row(&group, &name).await?;
                    if current.targets == row.targets {
                        return Err(status);
                    }
                    row = current;
                }
                Err(status) => return Err(status),
            }
        }
    }

    async fn check_alias(
        &self,
        request: Request<CheckAliasRequest>,
    ) -> Result<Response<CheckAliasResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, aliases_at.check_alias);
        let name = alias_address(&request.address)?;
        let row = self.address_row(&group, &name).await?;
        let row = row.ok_or_else(|| Status::not_found("there is no such account or alias"))?;
        let checked = self.shards.read(&group, move |snapshot, space| {
            let resolve = |target: &str| check::resolve(snapshot, space, target);
            let mut found = check::check(&row, &resolve).map_err(broken)?;
            let gone = gone_addresses(snapshot, space, &row).map_err(broken)?;
            check::add_gone(&mut found, &row.address, gone);
            Ok(found)
        });
        checked.await.map(Response::new)
    }

    async fn describe_address(
        &self,
        request: Request<DescribeAddressRequest>,
    ) -> Result<Response<AddressReport>, Status> {
        let (group, request) = control_or_forward!(self, request, aliases_at.describe_address);
        let report = self.address_report(&group, address(&request.address)?, View::default());
        report.await.map(Response::new)
    }

    async fn find_referrers(
        &self,
        request: Request<FindReferrersRequest>,
    ) -> Result<Response<FindReferrersResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, aliases_at.find_referrers);
        let name = address(&request.address)?;
        let found = self.shards.read(&group, move |rows, space| {
            referrers::find(rows, space, &name)
        });
        found.await.map(Response::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_compare_without_case_and_keep_their_order() {
        let list = |text: &str| -> Vec<String> { text.split(' ').map(str::to_owned).collect() };
        let add = canonical(&list("D@X.test a@x.test d@x.test")).unwrap();
        let old = list("A@x.test b@x.test c@x.test");
        let expected = ChangeAliasResponse {
            targets: list("A@x.test c@x.test D@x.test"),
            added: list("D@x.test"),
            removed: list("b@x.test"),
        };
        assert_eq!(changed(&old, &add, &list("B@x.test e@x.test")), expected);
    }
}
