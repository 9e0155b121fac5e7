//! Checks the entries of an Exchange export, which say whether their name is an account.
//!
//! The planner decides that by the directory. Unchecked, a user's further address could take over another
//! account's mail, and the forwarding of a missing account would become an alias.

use std::collections::BTreeMap;

use postino_roster::{AliasEntry, AliasKind, is_internal_domain};
use postino_types::{Domain, EmailAddress};

use super::qualified;
use crate::{Inventory, Report, key};

/// The entries that can be planned. The others go into the report.
pub(super) fn checked(
    mut entries: Vec<AliasEntry>,
    default_domain: Option<&Domain>,
    inventory: &Inventory,
    report: &mut Report,
) -> Vec<AliasEntry> {
    let parsed = |text: &str| {
        qualified(text, default_domain)?
            .parse::<EmailAddress>()
            .ok()
    };
    let mut internal = BTreeMap::<String, (u64, usize)>::new();
    entries.retain_mut(|entry| {
        // The planner reports a name that is no address.
        let Some(name) = parsed(&entry.name).filter(|_| entry.kind != AliasKind::Any) else {
            return true;
        };
        let (line, domain) = (entry.line, name.domain());
        let is_own =
            |target: &String| parsed(target).is_some_and(|it| leads_to(&it, &name, inventory));
        let problem = match entry.kind {
            AliasKind::Address
                if !inventory.hosts(domain) && is_internal_domain(domain.as_str()) =>
            {
                internal.entry(domain.to_string()).or_insert((line, 0)).1 += 1;
                return false;
            }
            _ if !inventory.hosts(domain) => None,
            AliasKind::Address => {
                let mut owners = entry.targets.iter().filter_map(|it| parsed(it));
                owners.find_map(|owner| conflict(&name, &owner, inventory))
            }
            _ if !inventory.accounts.contains(&name.folded()) => {
                Some("no such account; import the accounts first".to_owned())
            }
            // As in an export after `account switch`. The account's own forwarding stays.
            _ if entry.targets.iter().all(is_own) => {
                report.warn(
                    line,
                    format!("{name} forwards to itself, which is left out"),
                );
                return false;
            }
            _ => {
                for target in entry.targets.iter_mut().filter(|it| is_own(it)) {
                    *target = name.to_string();
                }
                None
            }
        };
        if let Some(why) = &problem {
            report.skip(line, format!("{name}: {why}"));
        }
        problem.is_none()
    });
    for (domain, (line, count)) in internal {
        let why = format!("{domain} is not hosted; addresses left out: {count}");
        report.warn(line, why);
    }
    entries
}

/// Why `name` cannot be a further address of `owner`.
fn conflict(name: &EmailAddress, owner: &EmailAddress, inventory: &Inventory) -> Option<String> {
    let organisation = |it: &EmailAddress| inventory.organisations.get(it.domain().as_str());
    if inventory.accounts.contains(&name.folded()) {
        Some(format!(
            "it is an account, and cannot be an address of {owner}"
        ))
    } else if inventory.hosts(owner.domain()) && organisation(name) != organisation(owner) {
        Some(format!(
            "it is in another organisation than {owner}; postino alias add adds it anyway"
        ))
    } else if !inventory.hosts(owner.domain()) && is_internal_domain(owner.domain().as_str()) {
        Some(format!("the domain of {owner} is not hosted"))
    } else {
        None
    }
}

/// Whether the target is the account's own address, also through an alias or a domain alias.
fn leads_to(target: &EmailAddress, account: &EmailAddress, inventory: &Inventory) -> bool {
    let (own, written) = (account.folded(), target.folded());
    let domain = inventory.domain_aliases.get(target.domain().as_str());
    let behind = domain.map(|domain| format!("{}@{domain}", target.local().folded()));
    let is_taken =
        |it: &String| inventory.accounts.contains(it) || inventory.aliases.contains_key(it);
    let address = behind.filter(|_| !is_taken(&written)).unwrap_or(written);
    let targets = inventory.aliases.get(&address).map(Vec::as_slice);
    address == own || matches!(targets, Some([only]) if key(only) == own)
}
