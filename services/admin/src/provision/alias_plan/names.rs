//! Loads every name that the planner may ask about for an alias file.

use std::collections::HashMap;

use postino_roster::{AliasEntry, alias_address};
use postino_types::{Domain, EmailAddress};

use super::{is_localhost, qualified};
use crate::AdminError;
use crate::provision::inventory::{Inventory, key};
use crate::target::Target;

pub(in crate::provision) async fn load(
    target: &Target,
    entries: &[AliasEntry],
    default: Option<&Domain>,
    inventory: &mut Inventory,
) -> Result<(), AdminError> {
    let mut domains = Vec::from_iter(default.cloned());
    let (mut names, mut addresses) = (Vec::new(), Vec::new());
    let mut domain_aliases = HashMap::<Domain, Vec<Domain>>::new();
    let whole = |text: &str| text.strip_prefix('@')?.parse::<Domain>().ok();
    for entry in entries {
        // The entry may declare a domain.
        domains.extend(entry.name.parse::<Domain>().ok());
        domains.extend(entry.targets.iter().filter_map(|it| whole(it)));
        if let Some(alias) = whole(&entry.name) {
            let mains = entry.targets.iter().filter_map(|it| whole(it));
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
    let domains = domains.iter().map(ToString::to_string);
    inventory.load_domains(target, domains).await?;
    inventory.load_addresses(target, names).await?;
    inventory.load_recipients(target, addresses.clone()).await?;
    inventory.load_send_only(target, &addresses).await
}

/// The addresses that a target of `name` may stand for.
pub(super) fn readings(
    text: &str,
    name: (&str, &Domain),
    default: Option<&Domain>,
) -> Vec<EmailAddress> {
    let Ok(address) = super::completed(text, name, default).parse::<EmailAddress>() else {
        return Vec::new();
    };
    let moved = default.filter(|_| is_localhost(address.domain()));
    let moved = moved.map(|domain| EmailAddress::new(address.local().clone(), domain.clone()));
    moved.into_iter().chain([address]).collect()
}
