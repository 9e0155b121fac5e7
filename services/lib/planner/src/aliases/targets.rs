//! Reads the targets of alias entries, and decides which of them would get mail.

use std::collections::{HashMap, HashSet};

use postino_roster::{AliasEntry, alias_address, unsupported_target};
use postino_types::{Domain, EmailAddress};

use super::qualified;
use crate::inventory::key;
use crate::{Planner, Report, Source};

/// An address or catch-all with its valid targets.
pub(super) struct Mapping {
    pub(super) line: u64,
    pub(super) name: String,
    targets: Vec<Target>,
    /// Whether the entry also has an invalid target.
    is_partial: bool,
}

struct Target {
    address: EmailAddress,
    /// It has no domain, or is at localhost. On the old server it may be a system user, whose mail no
    /// catch-all took, so it counts only if it names an account, an alias or a group.
    is_user: bool,
}

/// A target of the entry `name`, with its local part and its domain.
pub(super) fn completed(
    text: &str,
    (name, domain): (&str, &Domain),
    default: Option<&Domain>,
) -> String {
    match name.rsplit_once('@') {
        // virtual(5): the same user in another domain.
        Some((local, _)) if text.starts_with('@') => format!("{local}{text}"),
        _ if text.contains('@') => text.to_owned(),
        _ => format!("{text}@{}", default.unwrap_or(domain)),
    }
}

/// Whether the domain names the old server itself, as in Postfix's default `mydestination`.
pub(super) fn is_localhost(domain: &Domain) -> bool {
    domain.as_str().split('.').next() == Some("localhost")
        || domain.literal_address().is_some_and(|it| it.is_loopback())
}

impl Mapping {
    pub(super) fn read(
        entry: &AliasEntry,
        default: Option<&Domain>,
        planner: &Planner,
        report: &mut Report,
    ) -> Result<Self, String> {
        if entry.name.starts_with('/') {
            return Err("regular expressions are not supported".to_owned());
        }
        let name = qualified(&entry.name, default);
        let (name, domain) = alias_address(&name.ok_or("the name has no domain; pass --domain")?)?;
        (planner.require_domain(domain.as_str())).map_err(|it| it.message)?;
        if entry.targets.is_empty() {
            return Err("the entry has no target".to_owned());
        }
        let (line, mut targets, mut seen) = (entry.line, Vec::new(), HashSet::new());
        let mut is_partial = false;
        for text in &entry.targets {
            match Target::read(text, (&name, &domain), default, planner) {
                Ok(target) if !seen.insert(target.address.clone()) => {}
                Ok(target) => {
                    let (address, other) = (&target.address, target.address.domain().as_str());
                    if !text.contains('@') && default.is_none() {
                        let why = "--domain sets another domain";
                        report.warn(line, format!("{text} is read as {address}; {why}"));
                    }
                    if !target.is_user && !other.contains(['.', '[']) && !planner.hosts(other) {
                        let why = format!("{other} is not hosted, so the mail is sent out");
                        report.warn(line, format!("{name}: target {address}: {why}"));
                    }
                    targets.push(target);
                }
                Err(why) => {
                    report.skip(line, format!("{name}: target {text}: {why}"));
                    is_partial = true;
                }
            }
        }
        Ok(Self {
            line,
            name,
            targets,
            is_partial,
        })
    }
}

impl Target {
    fn read(
        text: &str,
        name: (&str, &Domain),
        default: Option<&Domain>,
        planner: &Planner,
    ) -> Result<Self, String> {
        if let Some(kind) = unsupported_target(text) {
            return Err(format!("{kind} is not supported"));
        }
        let address = completed(text, name, default).parse::<EmailAddress>();
        let mut address = address.map_err(|error| error.to_string())?;
        let is_moved = is_localhost(address.domain()) && !planner.hosts(address.domain().as_str());
        if is_moved {
            let domain = default.ok_or("this is a user of the old server; pass --domain")?;
            address = EmailAddress::new(address.local().clone(), domain.clone());
        }
        let is_user = is_moved || !text.contains('@');
        Ok(Self { address, is_user })
    }

    /// Whether it gets mail without an entry in the directory.
    fn needs_no_entry(&self, planner: &Planner) -> bool {
        let (local, domain) = (self.address.local(), self.address.domain().as_str());
        !self.is_user
            && (!planner.hosts(domain)
                || planner.inventory.send_only.contains(domain)
                || local.split_tag().0.eq_ignore_ascii_case("postmaster"))
    }
}

/// What the entries of a table lead to.
pub(super) struct Reach {
    /// The keys of the entries.
    named: HashSet<String>,
    /// Those that reach a mailbox or another server. A loop does not.
    deliverable: HashSet<String>,
}

impl Reach {
    /// Works back from the entries whose targets exist, so each target is visited once.
    pub(super) fn find(mappings: &[Mapping], planner: &Planner) -> Self {
        let mut reach = Self {
            named: mappings.iter().map(|it| key(&it.name)).collect(),
            deliverable: HashSet::new(),
        };
        let (mut found, mut waiting) = (Vec::new(), HashMap::<String, Vec<&Mapping>>::new());
        for mapping in mappings {
            let mut targets = mapping.targets.iter();
            if targets.any(|it| reach.judge(it, planner).is_ok()) {
                found.push(mapping);
                continue;
            }
            for target in &mapping.targets {
                let takers = match reach.may_fall_back(target, planner) {
                    true => planner.inventory.candidates(&target.address),
                    false => planner.inventory.holders(&target.address),
                };
                for taker in takers.into_iter().filter(|it| reach.named.contains(it)) {
                    waiting.entry(taker).or_default().push(mapping);
                }
            }
        }
        while let Some(mapping) = found.pop() {
            let name = key(&mapping.name);
            found.extend(waiting.remove(&name).into_iter().flatten());
            reach.deliverable.insert(name);
        }
        reach
    }

    fn has_any(&self, keys: &[String], planner: &Planner) -> bool {
        let mut keys = keys.iter();
        keys.any(|it| self.deliverable.contains(it) || planner.inventory.has(it))
    }

    fn is_named(&self, target: &Target, planner: &Planner) -> bool {
        let holders = planner.inventory.holders(&target.address);
        holders.iter().any(|it| self.named.contains(it))
    }

    /// Whether a catch-all or another server may take the target's mail. The old server followed the target's own
    /// entry, if it has one.
    fn may_fall_back(&self, target: &Target, planner: &Planner) -> bool {
        !target.is_user && !self.is_named(target, planner)
    }

    /// Whether a target stays, perhaps with a warning. The error is why it is skipped.
    fn judge(
        &self,
        target: &Target,
        planner: &Planner,
    ) -> Result<Option<&'static str>, &'static str> {
        let (inventory, address) = (&planner.inventory, &target.address);
        if target.needs_no_entry(planner) || self.has_any(&inventory.holders(address), planner) {
            Ok(None)
        } else if self.is_named(target, planner) {
            Err("no such account or alias")
        } else if target.is_user {
            Err("no such account, alias or group; for a system user, write that user's address")
        } else if self.has_any(&inventory.candidates(address), planner) {
            Ok(Some("only the catch-all takes this address"))
        } else if inventory.split.contains(address.domain().as_str()) {
            Ok(Some(
                "no such account or alias; the old server gets its mail",
            ))
        } else if planner.source == Source::Mirror {
            // Only routing knows the address routes.
            Ok(Some(
                "no such account or alias; it gets mail only if it has an address route",
            ))
        } else {
            Err("no such account or alias; if it has an address route, pass --mirror")
        }
    }

    /// The targets that stay, and whether an account keeps a copy. The others go into the report.
    pub(super) fn select(
        &self,
        mapping: &Mapping,
        planner: &Planner,
        report: &mut Report,
    ) -> (Vec<String>, bool) {
        let (inventory, own) = (&planner.inventory, key(&mapping.name));
        let gone = inventory.gone_targets.get(&own).into_iter().flatten();
        let gone: HashSet<String> = gone.map(|it| key(it)).collect();
        let (mut kept, mut keeps_copy, mut is_partial) = (Vec::new(), false, mapping.is_partial);
        for target in &mapping.targets {
            let mut address = target.address.clone();
            let verdict = if address.folded() == own {
                // In Postfix, an alias that names itself also delivers to the address's own mailbox.
                let is_known = |it: &EmailAddress| self.has_any(&inventory.holders(it), planner);
                match address.without_tag().filter(is_known) {
                    Some(base) => {
                        address = base;
                        Ok(None)
                    }
                    None if inventory.accounts.contains(&own) => {
                        keeps_copy = true;
                        continue;
                    }
                    None => Err("no such account; import the accounts first"),
                }
            } else if gone.contains(&address.folded()) && !self.is_named(target, planner) {
                Ok(None)
            } else {
                self.judge(target, planner)
            };
            let note = |why: &str| format!("{}: target {address}: {why}", mapping.name);
            match verdict {
                Ok(warning) => {
                    if let Some(why) = warning {
                        report.warn(mapping.line, note(why));
                    }
                    kept.push(address.to_string());
                }
                Err(why) => {
                    report.skip(mapping.line, note(why));
                    is_partial = true;
                }
            }
        }
        // The skipped target may have been the account's own mailbox.
        keeps_copy |= is_partial && !kept.is_empty();
        (kept, keeps_copy)
    }
}
