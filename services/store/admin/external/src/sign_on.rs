//! Finds the accounts that a single sign-on may be for. Routing decides which of them the provider may open.

use postino_proto::store::v1::{
    ExternalSource, RemovalStage, ResolveSignOnRequest, ResolveSignOnResponse,
};
use postino_store_cluster::shards::broken;
use postino_store_db::Space;
use postino_store_request::names::{self, Folded};
use postino_store_request::principals;
use postino_store_state::model::{Rows, account_status, directory, external};
use tonic::Status;

use crate::scim_addresses::{self, current};

pub(super) fn resolve(
    rows: &impl Rows,
    space: Space,
    request: &ResolveSignOnRequest,
) -> Result<ResolveSignOnResponse, Status> {
    let mut response = ResolveSignOnResponse::default();
    let linked = external::principals(rows, space, ExternalSource::Oidc, &request.external_id);
    for id in linked.map_err(broken)? {
        let removal = account_status::find(rows, space, id)
            .map_err(broken)?
            .removal;
        if let Some(removal) = removal {
            response.removed |= removal.stage() != RemovalStage::Purging;
        } else if let Some(row) = directory::find_account(rows, space, id).map_err(broken)? {
            response
                .linked
                .push(format!("{}@{}", row.local_part, row.domain));
        }
    }
    if let Ok(claimed) = names::address(&request.address) {
        let claimed = current(rows, space, claimed)?;
        let name = scim_user(rows, space, &claimed)?.unwrap_or(claimed);
        response.address = format!("{}@{}", name.local_part, name.domain);
    }
    Ok(response)
}

/// The address of the account that `name` leads to, if SCIM has given `name` as its primary email. No other
/// alias opens an account: several people may have it at the provider.
fn scim_user(rows: &impl Rows, space: Space, name: &Folded) -> Result<Option<Folded>, Status> {
    let Some(user) = principals::at(rows, space, &name.address)? else {
        return Ok(None);
    };
    let link = external::find(rows, space, user.id, ExternalSource::Scim).map_err(broken)?;
    let Some(primary) = link.and_then(|it| scim_addresses::primary(&it.attributes)) else {
        return Ok(None);
    };
    let (primary, own) = (
        current(rows, space, primary)?,
        names::address(&user.address)?,
    );
    let is_own = scim_addresses::is_same(&primary, name) && own.domain == name.domain;
    Ok(is_own.then_some(own))
}
