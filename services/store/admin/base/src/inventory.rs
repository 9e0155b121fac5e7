//! The directory's entries for the names of a list, without a listing. The planner gets its facts from here.

use std::collections::BTreeMap;

use postino_planner::Inventory;
use postino_proto::admin::v1::{
    AdministratorEntry, FindNamesRequest, FindNamesResponse, FoundDomain, FoundForward,
};
use postino_proto::probe;
use postino_proto::store::v1::AliasEntry;
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_request::lookup::account_entry;
use postino_store_state::model::directory::{self, DomainRow};
use postino_store_state::model::{
    Rows, aliases, domain_limits, domain_sending, grants, groups, leavers, organisations, split,
    targets,
};
use prost::Message as _;
use tonic::Status;

const MAX_NAMES: usize = 1000;
/// Bytes of aliases and forwarding after which a response ends.
const ALIAS_BYTES: usize = 512 << 10;

/// Adds what the directory has at a folded address, and the address's domain.
pub fn load(
    rows: &impl Rows,
    space: Space,
    inventory: &mut Inventory,
    address: String,
) -> Result<(), Status> {
    let domain = postino_planner::domain_of(&address).to_owned();
    let is_new = inventory.asked.insert(domain.clone());
    let request = FindNamesRequest {
        domains: Vec::from_iter(is_new.then_some(domain)),
        addresses: vec![address],
        administrators: false,
    };
    inventory.add(find(rows, space, &request)?);
    Ok(())
}

/// Answers `FindNames`.
pub fn find(
    rows: &impl Rows,
    space: Space,
    request: &FindNamesRequest,
) -> Result<FindNamesResponse, Status> {
    let mut names = request.domains.iter().chain(&request.addresses);
    if request.domains.len() + request.addresses.len() > MAX_NAMES {
        let why = format!("a call finds at most {MAX_NAMES} names");
        return Err(Status::invalid_argument(why));
    }
    if names.any(|name| name.contains('\0')) {
        return Err(Status::invalid_argument("a name is not valid"));
    }
    read(rows, space, request).map_err(broken)
}

fn read(
    rows: &impl Rows,
    space: Space,
    request: &FindNamesRequest,
) -> Result<FindNamesResponse, DbError> {
    let (mut found, mut bytes) = (FindNamesResponse::default(), 0);
    // As in listings, the probe's domain is hidden.
    for name in request.domains.iter().filter(|it| *it != probe::DOMAIN) {
        found.domains.extend(domain(rows, space, name)?);
    }
    for address in &request.addresses {
        if bytes >= ALIAS_BYTES {
            break;
        }
        found.answered += 1;
        let (local_part, domain) = address.rsplit_once('@').unwrap_or_default();
        let row = directory::find_address(rows, space, domain, local_part)?;
        if row.as_ref().is_none_or(|row| row.account == 0)
            && leavers::at(rows, space, (domain, local_part))?.is_some()
        {
            found.removed.push(address.clone());
        }
        let Some(row) = row else {
            continue;
        };
        let gone_targets = targets::gone_addresses(rows, space, &row)?;
        if row.account == 0 {
            let former = aliases::former_owner(rows, space, (domain, local_part))?;
            found.former.extend(former.map(|_| address.clone()));
            let alias = AliasEntry {
                address: row.address,
                targets: row.targets,
                gone_targets,
            };
            bytes += alias.encoded_len();
            found.aliases.push(alias);
        } else if let Some(account) = account_entry(rows, space, row.account)? {
            found.accounts.push(account);
            if row.forward.is_some() || !gone_targets.is_empty() {
                let forward = FoundForward {
                    address: row.address,
                    forward: row.forward,
                    gone_targets,
                };
                bytes += forward.encoded_len();
                found.forwards.push(forward);
            }
        } else if let Some(group) = groups::find(rows, space, row.account)? {
            found.groups.push(group.address);
        }
    }
    if request.administrators {
        found.administrators = administrators(rows, space, &found)?;
    }
    Ok(found)
}

fn domain(rows: &impl Rows, space: Space, name: &str) -> Result<Option<FoundDomain>, DbError> {
    let row = rows.row::<DomainRow>(Family::Directory, directory::domain(space, name))?;
    let Some(row) = row else {
        return Ok(None);
    };
    let (limits, usage) = domain_limits::find(rows, space, name)?.unzip();
    Ok(Some(FoundDomain {
        name: name.to_owned(),
        aliases: match row.alias_domains {
            0 => Vec::new(),
            _ => aliases::of(rows, space, name, usize::MAX)?,
        },
        split: split::covering(rows, space, (name, &row.alias_of))?.is_some(),
        organisation: organisations::of_domain(rows, space, name)?,
        send_only: domain_sending::covering(rows, space, (name, &row.alias_of))?.send_only,
        limits,
        accounts: usage.map_or(0, |it| it.accounts),
        alias_of: row.alias_of,
        suspended: row.suspended,
    }))
}

fn administrators(
    rows: &impl Rows,
    space: Space,
    found: &FindNamesResponse,
) -> Result<Vec<AdministratorEntry>, DbError> {
    let mut all = BTreeMap::new();
    for entry in &found.accounts {
        let grant = grants::find(rows, space, entry.account)?;
        all.extend(grant.map(|grant| (entry.account, grant)));
    }
    let domains = Vec::from_iter(found.domains.iter().map(|it| it.name.clone()));
    all.extend(grants::of_domains(rows, space, &domains)?);
    let mut administrators = Vec::new();
    for (account, grant) in all {
        let row = directory::find_account(rows, space, account)?;
        administrators.extend(row.map(|row| AdministratorEntry {
            address: row.address,
            global: grant.global,
            domains: grant.domains,
            role: grant.role,
        }));
    }
    administrators.sort_by(|one, other| one.address.cmp(&other.address));
    Ok(administrators)
}
