//! The domains, accounts and aliases that the system has.

use std::collections::{HashMap, HashSet};

use futures::StreamExt as _;
use postino_client::AdminClient;
use postino_proto::admin::v1::ListGroupsRequest;
use postino_proto::store::v1::{AccountEntry, Forward};
use postino_types::{Domain, EmailAddress};

use crate::target::Target;
use crate::{AdminError, details, pages};

const LOOKUPS_AT_ONCE: usize = 16;

/// A snapshot of the directory. Addresses are keyed in the form of [`key`].
#[derive(Debug, Default)]
pub(super) struct Inventory {
    pub(super) domains: HashSet<String>,
    pub(super) accounts: HashMap<String, AccountEntry>,
    pub(super) aliases: HashMap<String, Vec<String>>,
    /// The gone targets of the aliases that have any.
    pub(super) gone_targets: HashMap<String, Vec<String>>,
    pub(super) domain_aliases: HashMap<String, String>,
    /// Not filled by `load`: it takes one call per account.
    pub(super) forwards: HashMap<String, Forward>,
    /// Domains with split delivery, and their domain aliases. Filled by `load_domains`.
    pub(super) split: HashSet<String>,
    /// The organisation of each domain that has one. Filled by `load_domains`.
    pub(super) organisations: HashMap<String, String>,
    /// Filled by `load_groups`.
    pub(super) groups: HashSet<String>,
    /// The node that answers runs a release that does not know imported hashes.
    pub(super) is_old_release: bool,
}

impl Inventory {
    pub(super) async fn load(admin: &AdminClient) -> Result<Self, AdminError> {
        let domains = pages::domains(admin);
        let accounts = pages::accounts(admin, "");
        let aliases = pages::aliases(admin);
        let domain_aliases = pages::domain_aliases(admin);
        let domains = domains.await?.into_iter().collect();
        let (accounts, aliases) = (accounts.await?.into_iter(), aliases.await?.into_iter());
        let (domain_aliases, is_old_release) = match domain_aliases.await {
            Err(AdminError::Call(error)) if error.is_unknown_method() => (Vec::new(), true),
            listed => (listed?, false),
        };
        Ok(Self {
            domains,
            accounts: accounts.map(|entry| (key(&entry.address), entry)).collect(),
            gone_targets: aliases
                .clone()
                .filter(|entry| !entry.gone_targets.is_empty())
                .map(|entry| (key(&entry.address), entry.gone_targets))
                .collect(),
            aliases: aliases
                .map(|entry| (key(&entry.address), entry.targets))
                .collect(),
            domain_aliases: domain_aliases
                .into_iter()
                .map(|entry| (entry.domain, entry.target))
                .collect(),
            is_old_release,
            ..Self::default()
        })
    }

    /// Reads the details of those domains that are hosted.
    pub(super) async fn load_domains(
        &mut self,
        target: &Target,
        mut domains: HashSet<String>,
    ) -> Result<(), AdminError> {
        domains.retain(|it| self.domains.contains(it));
        let lookups = domains.into_iter().map(|domain| async move {
            let found = details::lookup(target, format!("@{domain}")).await;
            (domain, found)
        });
        let mut results = futures::stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE);
        while let Some((domain, found)) = results.next().await {
            let found = found?;
            if found.split.is_some() {
                self.split.insert(domain.clone());
            }
            if !found.organisation.is_empty() {
                self.organisations.insert(domain, found.organisation);
            }
        }
        Ok(())
    }

    pub(super) async fn load_groups(&mut self, admin: &AdminClient) -> Result<(), AdminError> {
        match details::groups(admin, ListGroupsRequest::default()).await {
            Err(AdminError::Call(error)) if error.is_unknown_method() => {}
            listed => self.groups = listed?.iter().map(|it| key(it)).collect(),
        }
        Ok(())
    }

    pub(super) fn hosts(&self, domain: &Domain) -> bool {
        self.domains.contains(domain.as_str())
    }

    /// A system with the domain `example.org` and these accounts.
    #[cfg(test)]
    pub(super) fn with_accounts(names: &[&str]) -> Self {
        let account = |name: &&str| (format!("{name}@example.org"), AccountEntry::default());
        Self {
            domains: HashSet::from(["example.org".to_owned()]),
            accounts: names.iter().map(account).collect(),
            ..Self::default()
        }
    }
}

/// The form in which two spellings of an address, or of a catch-all, are equal.
pub(super) fn key(address: &str) -> String {
    match address.parse::<EmailAddress>() {
        Ok(address) => address.folded(),
        Err(_) => address.to_lowercase(),
    }
}

/// Whether two lists name the same addresses, in any order.
pub(super) fn same_targets(one: &[String], other: &[String]) -> bool {
    let keys = |list: &[String]| -> HashSet<String> { list.iter().map(|one| key(one)).collect() };
    keys(one) == keys(other)
}
