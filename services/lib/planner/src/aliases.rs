//! Turns alias entries into aliases, forwarding and domain aliases.

mod chains;
mod duplicates;
mod leftovers;
mod names;
mod recipients;
mod table;
mod targets;

use std::collections::HashSet;

use postino_roster::{AliasEntry as Entry, alias_address};
use postino_types::{Domain, EmailAddress};

use crate::guards::Claimant;
use crate::inventory::{key, same_targets};
use crate::{Change, Outcome, Planner, Refusal, Report, Source, Step};
pub use chains::ALIAS_DEPTH;
use duplicates::Origins;
pub use leftovers::Named;
pub use table::AliasTable;
use targets::{Mapping, Reach, is_localhost};

impl Planner {
    /// The steps for a table. `named` is that of the table, and its domains have been listed.
    pub fn aliases(&mut self, table: AliasTable, named: &Named, report: &mut Report) -> Vec<Step> {
        let default = table.default_domain.as_ref();
        let mut entries = recipients::checked(table.entries, default, &self.inventory, report);
        let mut steps = if self.source == Source::Mirror {
            let removals = named.removals(&mut entries, self, report);
            let steps = self.entries(&entries, &table.origins, default, report);
            named.join(removals, steps, &self.inventory, report)
        } else {
            named.warn(&self.inventory, report);
            self.entries(&entries, &table.origins, default, report)
        };
        self.keep_gone_targets(&mut steps, report);
        steps
    }

    /// The aliases of a table's steps that need the mark of an import after those. Writing an alias removes it.
    pub fn unmarked(&self, steps: &[Step]) -> Vec<String> {
        let is_marked = |step: &Step| {
            let old = self.inventory.mappings.get(&key(&step.name));
            step.outcome == Outcome::Unchanged && old.is_some_and(|it| it.imported)
        };
        let is_alias = |it: &&Step| matches!(it.change, Change::Alias(_) | Change::Members { .. });
        let unmarked = steps.iter().filter(is_alias).filter(|it| !is_marked(it));
        unmarked.map(|it| it.name.clone()).collect()
    }

    /// Adds a domain unless it is hosted.
    pub fn domain(&mut self, line: u64, name: String) -> Step {
        self.declared.insert(name.clone());
        Step {
            line,
            change: Change::Domain,
            outcome: match self.inventory.domains.contains(&name) {
                true => Outcome::Unchanged,
                false => Outcome::Added,
            },
            subject: format!("domain {name}"),
            name,
        }
    }

    /// Adds an alias, or replaces its targets if they differ.
    pub fn alias(
        &mut self,
        line: u64,
        name: String,
        targets: Vec<String>,
    ) -> Result<Step, Refusal> {
        self.claim(&name, Claimant::Alias)?;
        let own = key(&name);
        if targets.iter().all(|target| key(target) == own) {
            return Err(format!("{name} needs a target other than itself").into());
        }
        let mut subject = format!("alias {name} -> {}", targets.join(", "));
        let outcome = match self.inventory.aliases.get(&own) {
            None => Outcome::Added,
            Some(old) if same_targets(old, &targets) => Outcome::Unchanged,
            Some(old) => {
                subject += &format!(" (was {})", old.join(", "));
                Outcome::Changed
            }
        };
        Ok(Step {
            line,
            name,
            change: Change::Alias(targets),
            outcome,
            subject,
        })
    }

    /// For declared aliases, after all entries. Only warnings: an account may be created later, and a limit raised.
    pub fn warn_of_unknown_targets(&self, steps: &[Step], report: &mut Report) {
        let exists = |key: &String| self.declared.contains(key) || self.inventory.has(key);
        for step in steps {
            let Change::Alias(targets) = &step.change else {
                continue;
            };
            if targets.len() > chains::ALIAS_TARGETS {
                report.warn(step.line, format!("{}: {}", step.name, chains::too_wide()));
            }
            for target in targets.iter().flat_map(|it| it.parse::<EmailAddress>()) {
                let domain = target.domain();
                if (self.hosts(domain.as_str()) || is_localhost(domain))
                    && !self.inventory.holders(&target).iter().any(exists)
                {
                    let why = format!("target {target}: no such account or alias");
                    report.warn(step.line, why);
                }
            }
        }
    }

    fn entries(
        &mut self,
        all: &[Entry],
        origins: &Origins,
        default: Option<&Domain>,
        report: &mut Report,
    ) -> Vec<Step> {
        let (mut steps, mut rest) = (
            Vec::new(),
            duplicates::resolve(all, origins, default, report),
        );
        // `DOMAIN anything` declares a domain. Only its use tells such a domain from a name with a dot.
        let used = used_domains(all);
        rest.retain(|entry| {
            let domain = entry.name.parse::<Domain>().ok();
            let domain = domain.filter(|it| used.contains(it) || self.inventory.hosts(it));
            steps.extend(
                domain
                    .iter()
                    .map(|it| self.domain(entry.line, it.to_string())),
            );
            domain.is_none()
        });
        let mut mains = HashSet::from_iter(self.inventory.domain_aliases.values().cloned());
        rest.retain(|entry| {
            let Some(pair) = domain_pair(entry) else {
                return true;
            };
            match self.domain_alias(entry.line, pair, &mut mains) {
                Ok(new) => steps.extend(new),
                Err(why) => report.skip(entry.line, why),
            }
            false
        });
        let mut mappings = Vec::new();
        for entry in rest {
            match Mapping::read(&entry, default, self, report) {
                Ok(mapping) => mappings.push(mapping),
                Err(why) => report.skip(entry.line, format!("{}: {why}", entry.name)),
            }
        }
        let reach = Reach::find(&mappings, self);
        for mapping in mappings {
            let (targets, keeps_copy) = reach.select(&mapping, self, report);
            let (line, name) = (mapping.line, mapping.name);
            let is_account = self.inventory.accounts.contains(&key(&name));
            match (is_account, targets.is_empty()) {
                (true, true) if keeps_copy => {
                    let subject = format!("account {name}, which needs no alias to itself");
                    report.record(line, Outcome::Unchanged, subject);
                }
                (_, true) => {}
                (true, false) => steps.push(self.forward(line, name, targets, !keeps_copy)),
                (false, false) => match self.alias(line, name, targets) {
                    Ok(step) => steps.push(step),
                    Err(refusal) => self.refuse(line, refusal, report),
                },
            }
        }
        chains::check(&mut steps, &self.inventory, report);
        steps
    }

    /// `mains` has the domains that have a domain alias.
    fn domain_alias(
        &mut self,
        line: u64,
        (name, target): (String, String),
        mains: &mut HashSet<String>,
    ) -> Result<Vec<Step>, String> {
        let is_chain = self.inventory.domain_aliases.contains_key(&target) || mains.contains(&name);
        if !self.hosts(&target) || is_chain || name == target {
            return Err(format!(
                "@{name}: the target of a domain alias must be another hosted domain, and domain aliases cannot form a chain"
            ));
        }
        let mut steps = Vec::new();
        if !self.hosts(&name) {
            steps.push(self.domain(line, name.clone()));
        }
        mains.insert(target.clone());
        let old = (self.inventory.domain_aliases).insert(name.clone(), target.clone());
        steps.push(Step {
            line,
            outcome: old.map_or(Outcome::Added, |it| Outcome::changed_if(it != target)),
            subject: format!("domain alias {name} -> {target}"),
            name,
            change: Change::DomainAlias(target),
        });
        Ok(steps)
    }

    fn forward(&self, line: u64, name: String, targets: Vec<String>, no_copy: bool) -> Step {
        let (own, copy) = (key(&name), if no_copy { "no copy" } else { "a copy" });
        let all = targets.join(", ");
        let mut subject = format!("forwarding {name} -> {all}, keeping {copy}");
        if self.inventory.waiting.contains(&own) {
            subject += ", once the account is switched";
        }
        let outcome = match self.inventory.forwards.get(&own) {
            None => Outcome::Added,
            Some(old) if old.no_copy == no_copy && same_targets(&old.targets, &targets) => {
                Outcome::Unchanged
            }
            Some(old) => {
                subject += &format!(" (was {})", old.targets.join(", "));
                Outcome::Changed
            }
        };
        Step {
            line,
            name,
            change: Change::Forward { targets, no_copy },
            outcome,
            subject,
        }
    }
}

/// The domains of the names that are addresses or catch-alls.
fn used_domains(entries: &[Entry]) -> HashSet<Domain> {
    let names = entries.iter().filter_map(|it| alias_address(&it.name).ok());
    names.map(|(_, domain)| domain).collect()
}

/// The domain of `@DOMAIN`.
fn whole_domain(text: &str) -> Option<Domain> {
    text.strip_prefix('@')?.parse().ok()
}

/// The domains of `@DOMAIN @TARGET`.
fn domain_pair(entry: &Entry) -> Option<(String, String)> {
    let [target] = &entry.targets[..] else {
        return None;
    };
    let (name, target) = (whole_domain(&entry.name)?, whole_domain(target)?);
    Some((name.to_string(), target.to_string()))
}

fn qualified(name: &str, domain: Option<&Domain>) -> Option<String> {
    match name.contains('@') {
        true => Some(name.to_owned()),
        false => domain.map(|domain| format!("{name}@{domain}")),
    }
}

#[cfg(test)]
mod tests;
