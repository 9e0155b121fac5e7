//! Shared mailboxes as LIST and NOTIFY show them.

use std::collections::{HashMap, HashSet};

use futures::{StreamExt, TryStreamExt, stream};
use postino_proto::sharing::Rights;
use postino_proto::store::v1::{ListMailboxesResponse, MailboxState, ShareOwner};

use super::namespace::{self, OTHER_USERS, SHARED};
use super::place::Place;
use crate::account::MailAccount;
use crate::store_error::StoreError;

/// Owners whose mailboxes are read at once.
const CONCURRENCY: usize = 16;

/// The mailboxes of an owner that the user may list.
pub(in crate::imap) async fn of_owner(
    user: &MailAccount,
    owner: &ShareOwner,
) -> Result<Vec<Place>, StoreError> {
    let (account, root) = (user.delegated_by(owner), namespace::root(owner));
    let granted = user.rights_in(&account, None).await?.mailboxes;
    let places = granted.into_iter().filter_map(|mailbox| {
        let rights = Rights::from_bits(mailbox.rights);
        let state = mailbox.state.filter(|_| rights.contains(Rights::LOOKUP))?;
        Some(Place {
            account: account.clone(),
            name: state.name.parse().ok()?,
            rights,
            root: Some(root.clone()),
            checked: Some(Box::new(state)),
        })
    });
    Ok(places.collect())
}

/// The same for every owner that one of the patterns can concern, by [`key`].
pub(in crate::imap) async fn matching(
    user: &MailAccount,
    patterns: &[String],
) -> Result<HashMap<u64, Place>, StoreError> {
    let concerns = |root: &str| patterns.iter().any(|it| namespace::may_match(it, root));
    if !concerns(OTHER_USERS) && !concerns(SHARED) {
        return Ok(HashMap::new());
    }
    let owners = if_available(user.owners(|it| concerns(&namespace::root(it))).await)?;
    let reads =
        stream::iter(owners).map(|owner| async move { if_available(of_owner(user, &owner).await) });
    let places: Vec<Place> = reads.buffer_unordered(CONCURRENCY).try_concat().await?;
    Ok(places.into_iter().map(|it| (key(&it), it)).collect())
}

/// An outage of shard 0 or of an owner's shard must not hide the user's own mailboxes.
fn if_available<T>(read: Result<Vec<T>, StoreError>) -> Result<Vec<T>, StoreError> {
    match read {
        Err(StoreError::Unavailable(error)) => {
            tracing::debug!(%error, "shared mailboxes are left out of a list");
            Ok(Vec::new())
        }
        read => read,
    }
}

/// Identifies a shared mailbox in a list. Mailbox ids count from 1 in each account.
pub(in crate::imap) fn key(place: &Place) -> u64 {
    let mailbox = place.checked.as_ref().map_or(0, |state| state.mailbox);
    key_of(&place.account, mailbox)
}

/// The same by owner and mailbox id.
pub(in crate::imap) fn key_of(owner: &MailAccount, mailbox: u64) -> u64 {
    let owner = owner.id().get();
    match owner >> 32 {
        0 => (owner << 32) | mailbox,
        // Accounts that were created after a restore have longer ids, which Fibonacci hashing spreads.
        _ => (owner.wrapping_mul(0x9e37_79b9_7f4a_7c15) | (1 << 63)) ^ mailbox,
    }
}

/// Whether an entry of a list is the user's own.
pub(in crate::imap) fn is_personal(entry: &MailboxState) -> bool {
    entry.mailbox >> 32 == 0
}

/// Whether an entry of a list has its counts.
pub(in crate::imap) fn is_readable(entry: &MailboxState) -> bool {
    entry.uid_validity != 0
}

/// Adds shared mailboxes to the list of a user's own. They have no special use: a client would take
/// another account's Sent or Trash for the user's.
pub(in crate::imap) fn merge<'a>(
    listed: &mut ListMailboxesResponse,
    places: impl Iterator<Item = &'a Place>,
) {
    let (own, subscribed) = (listed.mailboxes.iter(), listed.subscribed.iter());
    let has_root = |name: &&String| namespace::split(name).is_some();
    let taken: HashSet<_> = own.map(|it| &it.name).filter(has_root).collect();
    let subscribed: HashSet<_> = subscribed.filter(has_root).collect();
    let entries = places.map(|place| {
        let (name, readable) = (place.shown(), place.rights.contains(Rights::READ));
        let counts = place.checked.as_deref().filter(|_| readable);
        MailboxState {
            mailbox: key(place),
            subscribed: subscribed.contains(&name),
            name,
            special_use: 0,
            keywords: Vec::new(),
            ..counts.cloned().unwrap_or_default()
        }
    });
    let entries: Vec<_> = entries.filter(|it| !taken.contains(&it.name)).collect();
    listed.mailboxes.extend(entries);
}
