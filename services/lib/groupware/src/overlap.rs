//! People who are invited at several addresses, such as their own and a group's.

use std::collections::BTreeSet;
use std::slice;

use postino_client::StoreClient;
use postino_proto::store::v1::lookup_response::Entry;

use crate::{Error, MAX_ATTENDEES, Owner};

/// The `invited` addresses that may lead to someone who gets the cancellation for a `removed` one.
pub(crate) async fn overlapping(
    store: &StoreClient,
    removed: BTreeSet<String>,
    invited: BTreeSet<String>,
) -> Result<Vec<String>, Error> {
    let invited: Vec<_> = invited.into_iter().take(MAX_ATTENDEES + 1).collect();
    let mut found = BTreeSet::new();
    for address in &removed {
        let Some(person) = Owner::at(store, address).await? else {
            let entries = store.cached_lookups(slice::from_ref(address)).await?;
            if entries
                .iter()
                .any(|it| matches!(it.entry, Some(Entry::Group(_) | Entry::Alias(_))))
            {
                return Ok(invited);
            }
            continue;
        };
        let (own, is_member) = (person.own(), person.is_reached_by(store, &invited).await?);
        for other in invited.iter().filter(|it| *it != address) {
            if !found.contains(other)
                && (own.contains(other)
                    || (is_member && person.is_reached_by(store, slice::from_ref(other)).await?))
            {
                found.insert(other.clone());
            }
        }
    }
    Ok(found.into_iter().collect())
}
