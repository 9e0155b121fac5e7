//! Loads what the system has under the names of a file into the planner's inventory.

use std::collections::{BTreeSet, HashSet};

use futures::{StreamExt as _, TryStreamExt as _};
use postino_client::{AdminClient, CallError};
use postino_planner::{HOPS, Inventory, Names, domain_of, key};
use postino_proto::admin::v1::{
    AddressMapping, FindNamesRequest, FindNamesResponse, ListMappingsRequest,
};
use postino_types::EmailAddress;

pub(super) const LOOKUPS_AT_ONCE: usize = 16;
const NAMES_PER_CALL: usize = 1000;
const CALLS_AT_ONCE: usize = 4;

pub(super) struct Loader<'a> {
    pub(super) admin: &'a AdminClient,
    /// Whether the file has accounts, which are compared with the stored ones in full.
    pub(super) has_accounts: bool,
}

/// What to list of each domain.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Listing {
    /// Aliases and forwarding.
    Mappings,
    /// The same, and all accounts.
    Addresses,
    /// Removed aliases whose mail is deferred.
    Deferrals,
}

/// The pages of a domain's listing that a file with this many entries justifies. A page covers 5,000 addresses.
pub(super) fn pages_for(entries: usize) -> usize {
    2 + entries / 1000
}

impl Loader<'_> {
    /// Loads those of the domains that are hosted, and the names of their domain aliases.
    pub(super) async fn domains(
        &self,
        inventory: &mut Inventory,
        domains: impl IntoIterator<Item = String>,
    ) -> Result<(), CallError> {
        let new = domains.into_iter().filter(|it| !it.is_empty());
        let new = Vec::from_iter(new.filter(|it| inventory.asked.insert(it.clone())));
        let request = |domains| FindNamesRequest {
            domains,
            ..FindNamesRequest::default()
        };
        self.find(inventory, &new, request).await
    }

    /// Loads exactly these keys, and their domains. A removed domain still has its removed accounts.
    pub(super) async fn keys(
        &self,
        inventory: &mut Inventory,
        mut keys: Vec<String>,
    ) -> Result<(), CallError> {
        keys.retain(|it| !it.contains('\0'));
        let domains: HashSet<String> = keys.iter().map(|it| domain_of(it).to_owned()).collect();
        self.domains(inventory, domains).await?;
        let request = |addresses| FindNamesRequest {
            addresses,
            ..FindNamesRequest::default()
        };
        self.find(inventory, &keys, request).await
    }

    /// For the recipients, loads what may take their mail, and the target of each alias that has only one.
    pub(super) async fn names(
        &self,
        inventory: &mut Inventory,
        names: Names,
    ) -> Result<(), CallError> {
        self.domains(inventory, names.domains).await?;
        self.keys(inventory, names.keys).await?;
        let (mut addresses, mut seen) = (names.recipients, HashSet::new());
        for _ in 0..=HOPS {
            let domains: HashSet<String> =
                addresses.iter().map(|it| it.domain().to_string()).collect();
            self.domains(inventory, domains).await?;
            addresses.retain(|it| inventory.hosts(it.domain()));
            let keys = addresses.iter().flat_map(|it| inventory.candidates(it));
            let keys = Vec::from_iter(keys.filter(|it| seen.insert(it.clone())));
            self.keys(inventory, keys.clone()).await?;
            let only = |key: &String| match inventory.aliases.get(key)?.as_slice() {
                [only] => only.parse::<EmailAddress>().ok(),
                _ => None,
            };
            addresses = keys.iter().filter_map(only).collect();
        }
        Ok(())
    }

    async fn find(
        &self,
        inventory: &mut Inventory,
        names: &[String],
        request: fn(Vec<String>) -> FindNamesRequest,
    ) -> Result<(), CallError> {
        let calls = names.chunks(NAMES_PER_CALL);
        let calls = calls.map(|names| find_all(self.admin, request(names.to_vec())));
        let mut results = futures::stream::iter(calls).buffer_unordered(CALLS_AT_ONCE);
        while let Some(responses) = results.try_next().await? {
            responses.into_iter().for_each(|it| inventory.add(it));
            if !self.has_accounts {
                inventory.entries.clear();
            }
        }
        Ok(())
    }

    /// Reads up to `pages` pages of each hosted domain, and stores the mappings that `keep` selects.
    pub(super) async fn list(
        &self,
        inventory: &mut Inventory,
        domains: &BTreeSet<String>,
        (listing, pages): (Listing, usize),
        mut keep: impl FnMut(&AddressMapping) -> bool,
    ) -> Result<(), CallError> {
        let hosted = domains.iter().filter(|it| inventory.domains.contains(*it));
        let mut pending = Vec::from_iter(hosted.map(|domain| ListMappingsRequest {
            domain: domain.clone(),
            after: String::new(),
            all_accounts: listing == Listing::Addresses,
            deferred: listing == Listing::Deferrals,
        }));
        for _ in 0..pages {
            if pending.is_empty() {
                break;
            }
            let calls = std::mem::take(&mut pending).into_iter();
            let calls = calls.map(|request| async move {
                let page = self.admin.list_mappings(request.clone()).await;
                page.map(|page| (request, page))
            });
            let mut results = futures::stream::iter(calls).buffered(LOOKUPS_AT_ONCE);
            while let Some((mut request, page)) = results.try_next().await? {
                let kept = page.mappings.into_iter().filter(|it| keep(it));
                match request.deferred {
                    true => inventory.deferred.extend(kept.map(|it| it.address)),
                    false => (inventory.mappings).extend(kept.map(|it| (key(&it.address), it))),
                }
                if page.managed {
                    inventory.managed.insert(request.domain.clone());
                }
                if !page.next.is_empty() {
                    request.after = page.next;
                    pending.push(request);
                }
            }
        }
        (inventory.partial).extend(pending.into_iter().map(|it| it.domain));
        Ok(())
    }
}

/// Repeats the call for the addresses that a large response leaves out.
async fn find_all(
    admin: &AdminClient,
    mut request: FindNamesRequest,
) -> Result<Vec<FindNamesResponse>, CallError> {
    let mut responses = Vec::new();
    loop {
        let found = admin.find_names(request.clone()).await?;
        let answered = (found.answered as usize).max(1);
        responses.push(found);
        if answered >= request.addresses.len() {
            return Ok(responses);
        }
        request.addresses.drain(..answered);
    }
}
