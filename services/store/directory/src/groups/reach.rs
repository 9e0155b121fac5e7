//! The colleagues of a sender whom their message to a small group reaches.

use std::collections::BTreeSet;

use postino_proto::store::v1::{AccountState, GroupSenders};
use postino_store_db::{DbError, Space};
use postino_store_state::model::{Rows, directory, groups, organisations};

const MAX_ACCOUNTS: usize = 50;
/// The member rows that one request reads.
const MAX_ROWS: usize = 500;

/// Follows the sender policies as routing does: an inner group with the default policy takes all that
/// the outer one accepts. Accounts and groups outside the sender's domain and organisation do not count.
pub(super) fn accounts(
    rows: &impl Rows,
    space: Space,
    group: u64,
    sender: u64,
) -> Result<Vec<String>, DbError> {
    let (Some(own), Some(outer)) = (
        directory::find_account(rows, space, sender)?,
        groups::find(rows, space, group)?,
    ) else {
        return Ok(Vec::new());
    };
    let is_near = |domain: &str| organisations::are_together(rows, space, &own.domain, domain);
    let mut principals = vec![sender];
    principals.extend(groups::containing(rows, space, sender)?);
    if !is_near(&outer.domain)? || !outer.admits(&principals) {
        return Ok(Vec::new());
    }
    let (mut open, mut seen) = (vec![group], BTreeSet::from([0, group]));
    let (mut addresses, mut read) = (BTreeSet::new(), 0);
    while let Some(id) = open.pop() {
        for (_, member) in groups::members(rows, space, id, &[], MAX_ROWS + 1)? {
            read += 1;
            // An outside address has the principal 0.
            if seen.insert(member.principal) {
                if let Some(row) = directory::find_account(rows, space, member.principal)? {
                    let is_active = !row.disabled && row.state != i32::from(AccountState::Removing);
                    if is_active && is_near(&row.domain)? {
                        addresses.insert(row.address);
                    }
                } else if let Some(inner) = groups::find(rows, space, member.principal)? {
                    let is_default = matches!(
                        inner.senders(),
                        GroupSenders::Internal | GroupSenders::Unspecified
                    );
                    let is_open = is_default || inner.without_address || inner.admits(&principals);
                    if is_open && is_near(&inner.domain)? {
                        open.push(inner.id);
                    }
                }
            }
            if read > MAX_ROWS || addresses.len() > MAX_ACCOUNTS {
                return Ok(Vec::new());
            }
        }
    }
    Ok(addresses.into_iter().collect())
}
