//! Reports what a sync leaves out: accounts without an entry, aliases in other hosted domains, and
//! Exchange's settings.

use std::collections::{HashMap, HashSet};

use postino_proto::store::v1::LookupResponse;
use postino_proto::store::v1::lookup_response::Entry;

use super::Run;
use crate::ldap::Failure;
use crate::ldap::snapshot::{Object, Snapshot};

fn domain_of(address: &str) -> &str {
    address.rsplit('@').next().unwrap_or_default()
}

/// Whether an operator's alias or a domain alias already leads to the owner.
fn leads_to(found: &LookupResponse, owner: &str) -> bool {
    let Some(Entry::Alias(alias)) = &found.entry else {
        return false;
    };
    let mut targets = alias.targets.iter();
    targets.any(|target| target.eq_ignore_ascii_case(owner))
}

impl Run<'_> {
    /// The domain's own users and groups, by folded address.
    fn own<'s>(&self, snapshot: &'s Snapshot) -> Vec<(String, &'s Object)> {
        let mut own = Vec::new();
        for object in &snapshot.objects {
            let address = object.address.as_ref();
            let address = address.filter(|it| it.domain().as_str() == self.domain);
            own.extend(address.map(|address| (address.folded(), object)));
        }
        own
    }

    /// The directory cannot disable these accounts, so their app passwords would work forever.
    pub(super) fn report_orphans(&mut self, snapshot: &Snapshot) {
        let own = self.own(snapshot);
        let mut known: HashSet<&str> = HashSet::new();
        for (address, object) in &own {
            known.insert(address);
            known.extend(object.mail_values.iter().map(String::as_str));
        }
        for address in std::mem::take(&mut self.orphans) {
            if !known.contains(address.to_lowercase().as_str()) {
                let why =
                    "the account has no entry in the directory; disable it, or give it a password";
                self.report.problem(&address, why);
            }
        }
    }

    /// Most foreign aliases are not hosted here, so one lookup for each domain comes first.
    pub(super) async fn report_aliases(&mut self, snapshot: &Snapshot) -> Result<(), Failure> {
        let mut is_hosted: HashMap<&str, bool> = HashMap::new();
        let (mut owners, mut aliases) = (Vec::new(), Vec::new());
        for (owner, object) in self.own(snapshot) {
            for alias in &object.foreign_aliases {
                let domain = domain_of(alias);
                if !is_hosted.contains_key(domain) {
                    let found = self.store.cached_lookup(alias.clone()).await?;
                    is_hosted.insert(domain, found.domain_is_local);
                }
                if is_hosted[domain] {
                    owners.push(owner.clone());
                    aliases.push(alias.clone());
                }
            }
        }
        let found = self.store.cached_lookups(&aliases).await?;
        for ((owner, alias), found) in owners.iter().zip(&aliases).zip(found) {
            if !leads_to(&found, owner) {
                let why = format!(
                    "alias {alias} is not copied: its domain does not belong to this directory; see \
                     postino organisation"
                );
                self.report.problem(owner, &why);
            }
        }
        Ok(())
    }

    pub(super) fn report_unmapped(&mut self, snapshot: &Snapshot) {
        for (address, object) in self.own(snapshot) {
            for why in &object.user.unmapped {
                self.report.problem(&address, why);
            }
        }
    }
}
