//! Lists every name that the planner may ask about for an alias file.

use std::collections::HashMap;

use postino_roster::alias_address;
use postino_types::{Domain, EmailAddress};

use super::targets::{completed, is_localhost};
use super::{AliasTable, qualified, whole_domain};
use crate::{Names, key};

impl AliasTable {
    /// What the inventory needs for the entries.
    pub fn names(&self) -> Names {
        let default = self.default_domain.as_ref();
        let mut domains = Vec::from_iter(default.cloned());
        let (mut names, mut addresses) = (Vec::new(), Vec::new());
        let mut domain_aliases = HashMap::<Domain, Vec<Domain>>::new();
        for entry in &self.entries {
            // The entry may declare a domain.
            domains.extend(entry.name.parse::<Domain>().ok());
            domains.extend(entry.targets.iter().filter_map(|it| whole_domain(it)));
            if let Some(alias) = whole_domain(&entry.name) {
                let mains = entry.targets.iter().filter_map(|it| whole_domain(it));
                domain_aliases.entry(alias).or_default().extend(mains);
            }
            let name = qualified(&entry.name, default).and_then(|it| alias_address(&it).ok());
            if let Some((name, domain)) = name {
                for text in &entry.targets {
                    addresses.extend(readings(text, (&name, &domain), default));
                }
                names.push(key(&name));
            }
        }
        // The file's own domain aliases are not in the directory yet.
        let mut behind = Vec::new();
        for address in &addresses {
            let mains = domain_aliases.get(address.domain()).into_iter().flatten();
            behind.extend(mains.map(|it| EmailAddress::new(address.local().clone(), it.clone())));
        }
        addresses.append(&mut behind);
        Names {
            domains: domains.iter().map(ToString::to_string).collect(),
            keys: names,
            recipients: addresses,
        }
    }
}

/// The addresses that a target of `name` may stand for.
pub(super) fn readings(
    text: &str,
    name: (&str, &Domain),
    default: Option<&Domain>,
) -> Vec<EmailAddress> {
    let Ok(address) = completed(text, name, default).parse::<EmailAddress>() else {
        return Vec::new();
    };
    let moved = default.filter(|_| is_localhost(address.domain()));
    let moved = moved.map(|domain| EmailAddress::new(address.local().clone(), domain.clone()));
    moved.into_iter().chain([address]).collect()
}
