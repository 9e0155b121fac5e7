//! What the directory has under the names of a list.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use postino_proto::admin::v1::{AddressMapping, FindNamesResponse, FoundDomain};
use postino_proto::store::v1::{AccountEntry, DomainLimits, Forward};
use postino_types::{Domain, EmailAddress};

/// Aliases that are followed from an address to its account or group.
pub const HOPS: usize = 8;

pub(crate) const SWITCHED: &str = "the account is switched";
pub(crate) const NOT_IMPORTED: &str =
    "it is not marked as imported (0.6.0 set no marks); postino alias remove removes it";

/// The names that the inventory needs for a list.
#[derive(Debug, Default)]
pub struct Names {
    /// Besides those of the addresses.
    pub domains: Vec<String>,
    /// The keys of the entries' own addresses.
    pub keys: Vec<String>,
    /// Targets and members. Each needs all its [`Inventory::candidates`].
    pub recipients: Vec<EmailAddress>,
}

/// A part of the directory: it knows only the names that were loaded. Addresses are keyed in the form of [`key`].
#[derive(Debug, Default)]
pub struct Inventory {
    /// The domains that were looked up, hosted or not.
    pub asked: HashSet<String>,
    /// The hosted ones among them.
    pub domains: HashSet<String>,
    /// The domains that the source may not use, each with the reason.
    pub foreign: HashMap<String, String>,
    pub(crate) domain_aliases: HashMap<String, String>,
    /// Domains with split delivery, and their domain aliases.
    pub split: HashSet<String>,
    /// Send-only domains, and their domain aliases.
    pub send_only: HashSet<String>,
    pub(crate) organisations: HashMap<String, String>,
    /// Each with the domain's number of accounts, including the planned ones.
    pub(crate) limits: HashMap<String, (DomainLimits, u64)>,

    pub(crate) accounts: HashSet<String>,
    /// The accounts in full. A list of aliases does not need them, and may clear this.
    pub entries: HashMap<String, AccountEntry>,
    /// The accounts that wait for their switch.
    pub(crate) waiting: HashSet<String>,
    pub(crate) forwards: HashMap<String, Forward>,
    /// The live targets of each alias.
    pub aliases: HashMap<String, Vec<String>>,
    /// The gone targets of the aliases and forwardings that have any.
    pub(crate) gone_targets: HashMap<String, Vec<String>>,
    /// The aliases that a rename has left.
    pub(crate) former: HashSet<String>,
    /// The groups.
    pub groups: HashSet<String>,
    /// The addresses whose last account was removed.
    pub removed: HashSet<String>,

    /// The aliases and forwarding from a listing of the list's domains.
    pub mappings: BTreeMap<String, AddressMapping>,
    /// The addresses of those domains whose mail is deferred, if a confirmed mirror is to end that.
    pub deferred: BTreeSet<String>,
    /// The listed domains that LDAP or SCIM manages.
    pub managed: BTreeSet<String>,
    /// The domains whose listing was stopped early.
    pub partial: BTreeSet<String>,
}

impl Inventory {
    /// Takes in what the store has found.
    pub fn add(&mut self, found: FindNamesResponse) {
        found.domains.into_iter().for_each(|it| self.add_domain(it));
        for entry in found.accounts {
            let name = key(&entry.address);
            if !entry.old_address.is_empty() {
                self.waiting.insert(name.clone());
            }
            self.accounts.insert(name.clone());
            self.entries.insert(name, entry);
        }
        for it in found.forwards {
            self.add_gone(&it.address, it.gone_targets);
            self.forwards
                .extend(it.forward.map(|forward| (key(&it.address), forward)));
        }
        for it in found.aliases {
            self.add_gone(&it.address, it.gone_targets);
            self.aliases.insert(key(&it.address), it.targets);
        }
        self.former.extend(found.former);
        self.removed.extend(found.removed);
        self.groups.extend(found.groups.iter().map(|it| key(it)));
    }

    fn add_gone(&mut self, address: &str, targets: Vec<String>) {
        if !targets.is_empty() {
            self.gone_targets.insert(key(address), targets);
        }
    }

    fn add_domain(&mut self, found: FoundDomain) {
        let name = || found.name.clone();
        self.domains.insert(name());
        self.split.extend(found.split.then(name));
        self.send_only.extend(found.send_only.then(name));
        if !found.organisation.is_empty() {
            self.organisations.insert(name(), found.organisation);
        }
        if let Some(limits) = found.limits {
            self.limits.insert(name(), (limits, found.accounts));
        }
        if !found.alias_of.is_empty() {
            self.domain_aliases.insert(name(), found.alias_of);
        }
        for alias in found.aliases {
            self.domain_aliases.insert(alias, name());
        }
    }

    /// Keeps the domains and their listings.
    pub(crate) fn forget_addresses(&mut self) {
        self.accounts.clear();
        self.entries.clear();
        self.waiting.clear();
        self.forwards.clear();
        self.aliases.clear();
        self.gone_targets.clear();
        self.former.clear();
        self.groups.clear();
        self.removed.clear();
    }

    /// Whether the domain is hosted now.
    pub fn hosts(&self, domain: &Domain) -> bool {
        self.domains.contains(domain.as_str())
    }

    /// Whether there is an account, an alias or a group at a key.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.accounts.contains(key) || self.aliases.contains_key(key) || self.groups.contains(key)
    }

    /// The keys at which routing looks for an address.
    pub fn candidates(&self, address: &EmailAddress) -> Vec<String> {
        let mut keys = self.holders(address);
        keys.extend(self.searched(address).map(|domain| format!("@{domain}")));
        keys
    }

    /// The same without the catch-alls: the address with and without its tag, also behind a domain alias.
    pub(crate) fn holders(&self, address: &EmailAddress) -> Vec<String> {
        let local = address.local().folded();
        let base = address.local().split_tag().0.to_ascii_lowercase();
        let mut keys = Vec::new();
        for domain in self.searched(address) {
            keys.push(format!("{local}@{domain}"));
            keys.extend((base != local).then(|| format!("{base}@{domain}")));
        }
        keys
    }

    fn searched<'a>(&'a self, address: &'a EmailAddress) -> impl Iterator<Item = &'a str> {
        let domain = address.domain().as_str();
        std::iter::once(domain).chain(self.domain_aliases.get(domain).map(String::as_str))
    }

    /// Whether a key is an account of a split domain that gets its mail here.
    pub(crate) fn is_switched(&self, key: &str) -> bool {
        self.split.contains(domain_of(key))
            && self.accounts.contains(key)
            && !self.waiting.contains(key)
    }

    /// Why a mirror leaves an existing account as it is, if it does.
    pub(crate) fn account_protection(&self, key: &str) -> Option<&'static str> {
        let is_managed = self.managed.contains(domain_of(key));
        let managed = is_managed.then_some("LDAP or SCIM manages its domain");
        self.is_switched(key).then_some(SWITCHED).or(managed)
    }

    /// Why a mirror must not remove the listed alias or forwarding at a key, if it must not.
    pub(crate) fn protection(&self, key: &str) -> Option<&'static str> {
        let (domain, old) = (domain_of(key), self.mappings.get(key)?);
        if old.former {
            Some("it is the old address of a renamed account or group")
        } else if old.managed || self.managed.contains(domain) {
            Some("LDAP or SCIM manages it or its domain")
        } else if old.account {
            (!old.waiting && self.split.contains(domain)).then_some(SWITCHED)
        } else {
            (!old.imported).then_some(NOT_IMPORTED)
        }
    }

    /// A system with the domain `example.org` and these accounts.
    #[cfg(test)]
    pub(crate) fn with_accounts(names: &[&str]) -> Self {
        let account = |name: &&str| AccountEntry {
            address: format!("{name}@example.org"),
            ..AccountEntry::default()
        };
        let mut inventory = Self::default();
        inventory.domains.insert("example.org".to_owned());
        inventory.add(FindNamesResponse {
            accounts: names.iter().map(account).collect(),
            ..FindNamesResponse::default()
        });
        inventory
    }
}

/// The domain of a [`key`].
pub fn domain_of(key: &str) -> &str {
    key.rsplit_once('@').map_or("", |(_, domain)| domain)
}

/// The form in which two spellings of an address, or of a catch-all, are equal.
pub fn key(address: &str) -> String {
    match address.parse::<EmailAddress>() {
        Ok(address) => address.folded(),
        Err(_) => address.to_lowercase(),
    }
}

/// Whether two lists name the same addresses, in any order.
pub(crate) fn same_targets(one: &[String], other: &[String]) -> bool {
    let keys = |list: &[String]| -> HashSet<String> { list.iter().map(|one| key(one)).collect() };
    keys(one) == keys(other)
}
