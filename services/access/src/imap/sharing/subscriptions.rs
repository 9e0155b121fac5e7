//! Subscriptions to shared mailboxes have the owner's address in their names, so they must follow a rename.

use std::collections::BTreeMap;

use postino_proto::store::v1::ListMailboxesResponse;

use super::namespace;
use crate::account::MailAccount;
use crate::store_error::StoreError;

/// The most unknown owners that one list looks up.
const LOOKUPS: usize = 100;

/// Moves the subscriptions below a former address of an owner to its current one, in the store and in `listed`.
pub(in crate::imap) async fn follow_renames(
    user: &MailAccount,
    listed: &mut ListMailboxesResponse,
) -> Result<(), StoreError> {
    let mut by_root = BTreeMap::<String, Vec<&mut String>>::new();
    for name in &mut listed.subscribed {
        if let Some((root, _)) = namespace::split(name) {
            by_root.entry(root.to_owned()).or_default().push(name);
        }
    }
    for (root, _) in listed
        .mailboxes
        .iter()
        .filter_map(|own| namespace::split(&own.name))
    {
        by_root.remove(root);
    }
    if by_root.is_empty() {
        return Ok(());
    }
    let owners = user.owners(|_| true).await?;
    for owner in &owners {
        by_root.remove(&namespace::root(owner));
    }
    for (root, names) in by_root.into_iter().take(LOOKUPS) {
        let holder = user.holder_of(&namespace::address(&root)).await?;
        let Some(owner) = owners.iter().find(|it| Some(it.id) == holder) else {
            continue;
        };
        for name in names {
            let renamed = name.replacen(&root, &namespace::root(owner), 1);
            if let (Ok(old), Ok(new)) = (name.parse(), renamed.parse()) {
                user.set_subscription(&new, true).await?;
                user.set_subscription(&old, false).await?;
                *name = renamed;
            }
        }
    }
    Ok(())
}
