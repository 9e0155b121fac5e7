//! The aliases and forwarding of the domains that a file names.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, TryStreamExt as _};
use postino_client::{AdminClient, CallError};
use postino_proto::admin::v1::{AddressMapping, ListMappingsRequest};

use super::inventory::{Inventory, LOOKUPS_AT_ONCE, domain_of, key};

#[derive(Debug, Default)]
pub(super) struct Mappings {
    /// By [`key`].
    pub(super) all: BTreeMap<String, AddressMapping>,
    /// The domains that LDAP or SCIM manages.
    pub(super) managed: BTreeSet<String>,
    /// The domains whose listing was stopped early.
    pub(super) partial: BTreeSet<String>,
}

/// What to read of each domain. A page covers up to 5,000 addresses.
#[derive(Clone, Copy)]
pub(super) struct Extent {
    pub(super) all_accounts: bool,
    pub(super) pages: usize,
}

impl Mappings {
    pub(super) async fn load(
        admin: &AdminClient,
        domains: &BTreeSet<String>,
        extent: Extent,
    ) -> Result<Self, CallError> {
        let lists = domains.iter().map(|it| Self::of_domain(admin, it, extent));
        let mut lists = futures::stream::iter(lists).buffer_unordered(LOOKUPS_AT_ONCE);
        let mut joined = Self::default();
        while let Some(list) = lists.try_next().await? {
            joined.all.extend(list.all);
            joined.managed.extend(list.managed);
            joined.partial.extend(list.partial);
        }
        Ok(joined)
    }

    async fn of_domain(
        admin: &AdminClient,
        domain: &str,
        extent: Extent,
    ) -> Result<Self, CallError> {
        let mut found = Self::default();
        let mut request = ListMappingsRequest {
            domain: domain.to_owned(),
            after: String::new(),
            all_accounts: extent.all_accounts,
            deferred: false,
        };
        for _ in 0..extent.pages {
            let page = admin.list_mappings(request.clone()).await?;
            let keyed = page.mappings.into_iter().map(|it| (key(&it.address), it));
            found.all.extend(keyed);
            if page.managed {
                found.managed.insert(domain.to_owned());
            }
            if page.next.is_empty() {
                return Ok(found);
            }
            request.after = page.next;
        }
        found.partial.insert(domain.to_owned());
        Ok(found)
    }

    /// Why `--mirror` must not remove the alias or the forwarding at a key, if it must not.
    pub(super) fn protection(&self, key: &str, inventory: &Inventory) -> Option<&'static str> {
        let (domain, old) = (domain_of(key), self.all.get(key)?);
        if old.former {
            Some("it is the old address of a renamed account or group")
        } else if old.managed || self.managed.contains(domain) {
            Some("LDAP or SCIM manages it or its domain")
        } else if old.account && !old.waiting && inventory.split.contains(domain) {
            Some(SWITCHED)
        } else {
            None
        }
    }
}

pub(super) const SWITCHED: &str = "the account is switched";
