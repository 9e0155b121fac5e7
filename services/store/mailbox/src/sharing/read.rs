//! Reads an account's ACLs, and the rights that they give.

use std::collections::BTreeMap;

use postino_proto::store::v1::{GetRightsRequest, GetRightsResponse, MailboxAcl, MailboxRights};
use postino_store_cluster::shards::broken;
use postino_store_db::{DbError, Space};
use postino_store_request::accounts::standing;
use postino_store_request::acls::unnamed;
use postino_store_state::model::acls::{self, AclRow, OF_ACCOUNT};
use postino_store_state::model::{Rows, mailbox};
use tonic::Status;

use crate::mailboxes::state;

/// The ACLs of the account and of one mailbox, or of all if `mailbox` is 0.
fn stored(
    rows: &impl Rows,
    space: Space,
    owner: u64,
    mailbox: u64,
) -> Result<BTreeMap<u64, AclRow>, DbError> {
    if mailbox == 0 {
        return acls::all(rows, space, owner);
    }
    let ids = [OF_ACCOUNT, mailbox].into_iter();
    ids.map(|id| Ok((id, acls::find(rows, space, owner, id)?)))
        .collect()
}

pub(super) fn rights(
    rows: &impl Rows,
    space: Space,
    owner: u64,
    request: &GetRightsRequest,
) -> Result<GetRightsResponse, Status> {
    let account = standing(rows, space, owner)?;
    let mut acls = stored(rows, space, owner, request.mailbox).map_err(broken)?;
    let whole = acls.remove(&OF_ACCOUNT).unwrap_or_default();
    let everywhere = whole.rights(&request.principals);
    let rights_on = |id| {
        everywhere
            | acls
                .get(&id)
                .map(|acl| acl.rights(&request.principals))
                .unwrap_or_default()
    };
    let mut found = Vec::new();
    if request.mailbox == 0 && !everywhere.is_empty() {
        found = mailbox::all(rows, space, owner).map_err(broken)?;
    } else {
        for &id in acls.keys().filter(|id| !rights_on(**id).is_empty()) {
            let row = mailbox::find(rows, space, owner, id).map_err(broken)?;
            found.extend(row.map(|row| (id, row)));
        }
    }
    let mut mailboxes = Vec::with_capacity(found.len());
    for (id, row) in found {
        mailboxes.push(MailboxRights {
            mailbox: id,
            rights: rights_on(id).bits(),
            state: Some(state(id, row)),
        });
    }
    Ok(GetRightsResponse {
        account_rights: everywhere.bits(),
        mailboxes,
        mod_seq: account.highest_mod_seq,
        acl_mod_seq: whole.mod_seq,
    })
}

/// The ACLs, without the addresses of their principals.
pub(super) fn acls(
    rows: &impl Rows,
    space: Space,
    owner: u64,
    only: u64,
) -> Result<Vec<MailboxAcl>, Status> {
    standing(rows, space, owner)?;
    let mut found = Vec::new();
    for (id, acl) in stored(rows, space, owner, only).map_err(broken)? {
        let row = mailbox::find(rows, space, owner, id).map_err(broken)?;
        if row.is_some() || id == OF_ACCOUNT {
            found.push(unnamed(
                id,
                row.map(|row| row.name).unwrap_or_default(),
                acl,
            ));
        }
    }
    Ok(found)
}
