//! The aliases and forwarding that the files lack, in the domains of their entries' names.

use std::collections::{BTreeSet, HashMap, HashSet};

use postino_proto::admin::v1::AddressMapping;
use postino_roster::{AliasEntry, AliasKind, alias_address, names_in};
use postino_types::{Domain, EmailAddress};

use super::{AliasTable, names, qualified, used_domains};
use crate::inventory::{NOT_IMPORTED, SWITCHED, same_targets};
use crate::{Change, Inventory, Outcome, Planner, Report, Step, domain_of, key};

/// What a table says about names.
#[derive(Debug)]
pub struct Named {
    default_domain: Option<Domain>,
    /// The domains that the table is the truth about. The inventory needs a listing of the hosted ones.
    pub domains: BTreeSet<String>,
    /// The key of each entry's name, and whether its only target is the name itself.
    keys: HashMap<String, bool>,
    /// The words of the lines whose name is unknown.
    skipped: HashSet<String>,
}

impl Named {
    /// The inventory must have the table's domains.
    pub fn of(files: &AliasTable, inventory: &Inventory) -> Self {
        let default_domain = files.default_domain.as_ref();
        let mut named = Self {
            default_domain: default_domain.cloned(),
            domains: BTreeSet::new(),
            keys: HashMap::new(),
            skipped: files.skipped_names.clone(),
        };
        let used = used_domains(&files.entries);
        let declared = |name: &str| {
            let domain = name.parse::<Domain>().ok();
            domain.filter(|it| inventory.hosts(it) || used.contains(it))
        };
        let mut first_lines = HashMap::new();
        for entry in &files.entries {
            if let Some(domain) = declared(&entry.name) {
                named.domains.insert(domain.to_string());
            } else if let Some((name, domain)) = named.address(&entry.name) {
                let is_own = |text: &String| {
                    let readings = names::readings(text, (&name, &domain), default_domain);
                    readings.iter().any(|it| it.folded() == key(&name))
                };
                let is_plain = entry.kind == AliasKind::Any
                    && !entry.targets.is_empty()
                    && entry.targets.iter().all(is_own);
                let slot = (key(&name), files.origins.is_local(entry));
                let first = *first_lines.entry(slot).or_insert(entry.line);
                let is_hidden = files.origins.is_hidden(entry, first);
                *named.keys.entry(key(&name)).or_insert(true) &= is_plain || is_hidden;
                if !entry.targets.is_empty() {
                    named.domains.insert(domain.to_string());
                }
            } else if entry.name.starts_with('/') {
                named
                    .skipped
                    .extend(names_in(&entry.name.replace('\\', "")));
            } else {
                named.skipped.extend(names_in(&entry.name));
            }
        }
        for name in &files.inactive {
            let domain = declared(name).or_else(|| Some(named.address(name)?.1));
            named.domains.extend(domain.map(|it| it.to_string()));
        }
        named
    }

    fn address(&self, name: &str) -> Option<(String, Domain)> {
        alias_address(&qualified(name, self.default_domain.as_ref())?).ok()
    }

    fn lacks(&self, key: &str, old: &AddressMapping) -> bool {
        self.keys
            .get(key)
            .is_none_or(|is_plain| *is_plain && old.account)
    }

    fn is_skipped(&self, key: &str) -> bool {
        let (local_part, domain) = key.rsplit_once('@').unwrap_or_default();
        let short = if local_part.is_empty() {
            domain
        } else {
            local_part
        };
        let has_all = |text: &str| names_in(text).all(|it| self.skipped.contains(&it));
        has_all(key) || has_all(short)
    }

    /// Without `--mirror`: names the mail that still leaves.
    pub(super) fn warn(&self, inventory: &Inventory, report: &mut Report) {
        for (key, old) in inventory
            .mappings
            .iter()
            .filter(|(key, old)| self.lacks(key, old))
        {
            if !old.outside.is_empty() {
                let next = inventory.protection(key);
                report.warn(
                    0,
                    still_forwards(old, next.unwrap_or("--mirror removes that")),
                );
            }
        }
        for domain in &inventory.partial {
            let why = "is too large to check for forwarding that has no entry; --mirror --dry-run lists it";
            report.warn(0, format!("{domain} {why}"));
        }
    }

    /// The removals. The inventory loses the removed aliases, and `entries` those that must not be planned.
    pub(super) fn removals(
        &self,
        entries: &mut Vec<AliasEntry>,
        planner: &mut Planner,
        report: &mut Report,
    ) -> Vec<Step> {
        let (inventory, defer) = (&mut planner.inventory, !planner.is_confirmed);
        let (mut steps, mut removed) = (Vec::new(), HashSet::new());
        for (key, old) in inventory
            .mappings
            .iter()
            .filter(|(key, old)| self.lacks(key, old))
        {
            let skipped = self
                .is_skipped(key)
                .then_some("a skipped line may be its entry");
            match inventory.protection(key).or(skipped) {
                Some(why) if !old.outside.is_empty() => report.warn(0, still_forwards(old, why)),
                Some(why) if why == NOT_IMPORTED => {
                    report.warn(0, format!("{} has no entry, and stays: {why}", old.address));
                }
                Some(_) => {}
                None => {
                    removed.insert(key.clone());
                    steps.push(Step::removal(0, old, defer));
                }
            }
        }
        inventory.aliases.retain(|key, _| !removed.contains(key));
        let deferred = inventory.deferred.iter();
        for name in deferred.filter(|it| !self.keys.contains_key(*it) && !self.is_skipped(it)) {
            steps.push(Step {
                line: 0,
                name: name.clone(),
                change: Change::RemoveAlias { defer: false },
                outcome: Outcome::Removed,
                subject: format!("deferral of {name}"),
            });
        }
        entries.retain(|entry| {
            let Some((name, _)) = self.address(&entry.name) else {
                return true;
            };
            let key = key(&name);
            let Some(old) = inventory.mappings.get(&key).filter(|it| it.former) else {
                return !removed.contains(&key);
            };
            let why = inventory.protection(&key).unwrap_or_default();
            let why = format!("{name} stays as it is: {why}");
            // The alias fulfils an entry that leads to the renamed account, by either address.
            match self.keys.get(&key) == Some(&true) || same_targets(&entry.targets, &old.targets) {
                true => report.warn(entry.line, why),
                false => report.skip(entry.line, why),
            }
            false
        });
        steps
    }

    /// Adapts the planned steps to the removals, which come first, and to switched accounts.
    pub(super) fn join(
        &self,
        mut removals: Vec<Step>,
        steps: Vec<Step>,
        inventory: &Inventory,
        report: &mut Report,
    ) -> Vec<Step> {
        let aliases = removals
            .iter()
            .filter(|it| matches!(it.change, Change::RemoveAlias { .. }));
        let removed: HashSet<String> = aliases.map(|it| key(&it.name)).collect();
        let is_set_aside = |target: &String| {
            let keys = target
                .parse()
                .map(|it: EmailAddress| inventory.holders(&it));
            keys.is_ok_and(|keys| keys.iter().any(|it| removed.contains(it)))
        };
        let mut domain_aliases = HashSet::new();
        for mut step in steps {
            let own = key(&step.name);
            if let Change::Alias(targets) | Change::Forward { targets, .. } = &step.change {
                // Without a skipped row, an account could lose its copy of forwarded mail.
                if step.outcome == Outcome::Changed && self.is_skipped(&own) {
                    let why = "stays as it is: a skipped line may belong to its entry";
                    report.warn(step.line, format!("{} {why}", step.name));
                    continue;
                }
                // A gone target would return with its next holder.
                let is_stale =
                    inventory.gone_targets.contains_key(&own) || targets.iter().any(is_set_aside);
                if is_stale && step.outcome == Outcome::Unchanged {
                    step.outcome = Outcome::Changed;
                }
                if step.outcome != Outcome::Unchanged && inventory.is_switched(&own) {
                    let why = format!(
                        "the forwarding of {} differs, and stays: {SWITCHED}",
                        step.name
                    );
                    report.warn(step.line, why);
                    continue;
                }
            } else if matches!(step.change, Change::DomainAlias(_)) {
                domain_aliases.insert(step.name.clone());
            }
            removals.push(step);
        }
        for domain in self
            .domains
            .iter()
            .filter(|it| !domain_aliases.contains(*it))
        {
            if let Some(main) = inventory.domain_aliases.get(domain) {
                let why = format!(
                    "{domain} stays a domain alias of {main}, although it has no such entry"
                );
                report.warn(0, why);
            }
        }
        leave_to_catch_alls(&mut removals, inventory);
        removals
    }
}

/// A removed alias needs no deferral if the file's catch-all gives its mail to the same targets.
fn leave_to_catch_alls(steps: &mut [Step], inventory: &Inventory) {
    let mut catch_alls = HashMap::new();
    for step in steps.iter() {
        if let (Change::Alias(targets), Some(domain)) = (&step.change, step.name.strip_prefix('@'))
        {
            catch_alls.insert(domain.to_owned(), targets.clone());
        }
    }
    for step in steps {
        if let Change::RemoveAlias { defer } = &mut step.change
            && let Some(targets) = catch_alls.get(domain_of(&step.name))
            && let Some(old) = inventory.mappings.get(&key(&step.name))
        {
            *defer &= !same_targets(&old.targets, targets);
        }
    }
}

fn still_forwards(old: &AddressMapping, next: &str) -> String {
    let (address, outside) = (&old.address, old.outside.join(", "));
    format!("{address} still forwards to {outside}, although no entry says so; {next}")
}

#[cfg(test)]
mod tests;
