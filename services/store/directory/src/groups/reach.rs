//! The accounts that a message to a small group reaches.

use std::collections::BTreeSet;

use postino_proto::store::v1::{AccountState, GroupSenders, ReadReachedAccountsResponse};
use postino_store_db::{DbError, Space};
use postino_store_state::model::{Rows, directory, groups};

const MAX_ACCOUNTS: usize = 50;
/// The member rows that one request reads.
const MAX_ROWS: usize = 500;

/// Follows the sender policies as routing does: an inner group with the default policy takes all that
/// the outer one accepts.
pub(super) fn accounts(
    rows: &impl Rows,
    space: Space,
    group: u64,
    sender: u64,
) -> Result<ReadReachedAccountsResponse, DbError> {
    let mut principals = vec![sender];
    principals.extend(groups::containing(rows, space, sender)?);
    if !groups::find(rows, space, group)?.is_some_and(|it| it.admits(&principals)) {
        return Ok(ReadReachedAccountsResponse::default());
    }
    let (mut open, mut seen) = (vec![group], BTreeSet::from([0, group]));
    let (mut addresses, mut read) = (BTreeSet::new(), 0);
    while let Some(id) = open.pop() {
        for (_, member) in groups::members(rows, space, id, &[], MAX_ROWS + 1)? {
            read += 1;
            // An outside address has the principal 0.
            if seen.insert(member.principal) {
                if let Some(row) = directory::find_account(rows, space, member.principal)? {
                    if !row.disabled && row.state != i32::from(AccountState::Removing) {
                        addresses.insert(row.address);
                    }
                } else if let Some(inner) = groups::find(rows, space, member.principal)? {
                    let is_default = matches!(
                        inner.senders(),
                        GroupSenders::Internal | GroupSenders::Unspecified
                    );
                    if is_default || inner.without_address || inner.admits(&principals) {
                        open.push(inner.id);
                    }
                }
            }
            if read > MAX_ROWS || addresses.len() > MAX_ACCOUNTS {
                return Ok(ReadReachedAccountsResponse::default());
            }
        }
    }
    Ok(ReadReachedAccountsResponse {
        addresses: addresses.into_iter().collect(),
        sender_is_member: principals.contains(&group),
    })
}
