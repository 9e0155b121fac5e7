//! `ListMappings`: a domain's aliases and forwarding, which an import compares with its files.

use postino_proto::admin::v1::{AddressMapping, ListMappingsRequest, ListMappingsResponse};
use postino_proto::store::v1::{ExternalSource, RecordKind};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Family, Space};
use postino_store_request::lookup::account_entry;
use postino_store_request::{names, outside};
use postino_store_state::model::directory::{self, AddressRow};
use postino_store_state::model::{
    Flow, Rows, aliases, decode, deferred_aliases, external, records, targets,
};
use prost::Message as _;
use tonic::Status;

/// Addresses after which a page ends.
const ADDRESSES: usize = 5_000;
/// Bytes of mappings after which a page ends.
const BYTES: usize = 512 << 10;

pub(super) fn page(
    rows: &impl Rows,
    space: Space,
    request: &ListMappingsRequest,
) -> Result<ListMappingsResponse, Status> {
    let domain = names::domain(&request.domain)?;
    let mut range = directory::addresses_of(space, &domain);
    if !request.after.is_empty() {
        let after = names::alias_address(&request.after)?;
        range = range.after(directory::address(space, &domain, &after.local_part));
    }
    let ldap = records::find(rows, space, (RecordKind::Ldap, &domain), 0).map_err(broken)?;
    let mut page = ListMappingsResponse {
        managed: ldap.is_some(),
        ..ListMappingsResponse::default()
    };
    let (mut addresses, mut bytes) = (0, 0);
    let visited = rows.visit(Family::Directory, &range, &mut |_, value| {
        let row: AddressRow = decode(bytes::Bytes::copy_from_slice(value))?;
        if row.account != 0 && !page.managed {
            page.managed =
                external::find(rows, space, row.account, ExternalSource::Scim)?.is_some();
        }
        if let Some(found) = mapping(rows, space, &domain, &row, request)? {
            bytes += found.encoded_len();
            page.mappings.push(found);
        }
        addresses += 1;
        if addresses < ADDRESSES && bytes < BYTES {
            return Ok(Flow::Continue(()));
        }
        page.next = row.address;
        Ok(Flow::Break(()))
    });
    visited.map_err(broken)?;
    Ok(page)
}

/// A page of the domain's removed aliases whose mail is deferred at `now_ms`.
pub(super) fn deferred(
    rows: &impl Rows,
    space: Space,
    request: &ListMappingsRequest,
    now_ms: u64,
) -> Result<ListMappingsResponse, Status> {
    let domain = names::domain(&request.domain)?;
    // The cursor is a folded address, which need not parse.
    let after = request.after.rsplit_once('@').map(|it| it.0);
    let (found, next) =
        deferred_aliases::page(rows, space, &domain, after, now_ms).map_err(broken)?;
    let address = |local_part: String| format!("{local_part}@{domain}");
    let mappings = found.into_iter().map(|record| AddressMapping {
        address: address(record.key),
        ..AddressMapping::default()
    });
    Ok(ListMappingsResponse {
        mappings: mappings.collect(),
        next: next.map(address).unwrap_or_default(),
        managed: false,
    })
}

/// `None` for a group, and for an account that the request does not ask for.
fn mapping(
    rows: &impl Rows,
    space: Space,
    domain: &str,
    row: &AddressRow,
    request: &ListMappingsRequest,
) -> Result<Option<AddressMapping>, DbError> {
    let live = row.forward.as_ref().map_or(&row.targets, |it| &it.targets);
    let mut found = AddressMapping {
        address: row.address.clone(),
        account: row.account != 0,
        imported: row.imported,
        targets: [live.clone(), targets::gone_addresses(rows, space, row)?].concat(),
        ..AddressMapping::default()
    };
    if found.account {
        if found.targets.is_empty() && !request.all_accounts {
            return Ok(None);
        }
        let Some(entry) = account_entry(rows, space, row.account)? else {
            return Ok(None);
        };
        found.waiting = !entry.old_address.is_empty();
    } else if let Some((_, local_part)) = targets::name_of(&row.address) {
        found.former = aliases::former_owner(rows, space, (domain, &local_part))?.is_some();
        found.managed = is_from_ldap(rows, space, &format!("{local_part}@{domain}"), live)?;
    }
    for target in live {
        if outside::is_outside(rows, space, domain, target)? {
            found.outside.push(target.clone());
        }
    }
    Ok(Some(found))
}

fn is_from_ldap(
    rows: &impl Rows,
    space: Space,
    alias: &str,
    live: &[String],
) -> Result<bool, DbError> {
    let [only] = live else {
        return Ok(false);
    };
    let Some((domain, local_part)) = targets::name_of(only) else {
        return Ok(false);
    };
    let Some(row) = directory::find_address(rows, space, &domain, &local_part)? else {
        return Ok(false);
    };
    let link = external::find(rows, space, row.account, ExternalSource::Ldap)?;
    Ok(link.is_some_and(|link| link.aliases.iter().any(|it| it == alias)))
}
