//! The checks that every source passes: who may take an address, a domain's account limit, and mass removals.

use crate::inventory::{domain_of, key};
use crate::{Planner, Report, Source};

/// Why an entry, or a part of it, is not carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// Its class.
    pub reason: Reason,
    /// For the operator.
    pub message: String,
}

/// The class of a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// The entry is malformed, or outside the source's domains.
    Invalid,
    /// The domain is not hosted.
    NotHosted,
    /// The address is in use.
    Taken,
    /// An operator has removed the account.
    Removed,
    /// The domain takes no more accounts.
    Limit,
}

impl Reason {
    pub(crate) fn with(self, message: impl Into<String>) -> Refusal {
        Refusal {
            reason: self,
            message: message.into(),
        }
    }
}

impl From<String> for Refusal {
    fn from(message: String) -> Self {
        Reason::Invalid.with(message)
    }
}

/// How much a list may take away at once. A list that was cut between two entries looks complete.
#[derive(Debug, Clone, Copy)]
pub struct Tolerance {
    /// This many entries may go, whatever their share.
    pub always: u64,
    /// Of the present entries.
    pub percent: u32,
}

impl Tolerance {
    /// Whether the loss needs an operator's confirmation.
    pub fn is_exceeded(self, lost: u64, present: u64) -> bool {
        lost > self.always && lost * 100 > present * u64::from(self.percent)
    }
}

/// What asks for an address.
#[derive(Clone, Copy)]
pub(crate) enum Claimant<'a> {
    /// An alias with targets of its own. It replaces another alias.
    Alias,
    /// An account or a group, with the key of its present address; empty for a new one.
    Principal(&'a str),
}

impl Planner {
    /// Whether a domain is hosted, or will be after the entries so far.
    pub fn hosts(&self, domain: &str) -> bool {
        self.inventory.domains.contains(domain) || self.declared.contains(domain)
    }

    /// Fails unless the source may use addresses in the domain.
    pub fn require_domain(&self, domain: &str) -> Result<(), Refusal> {
        if let Some(why) = self.inventory.foreign.get(domain) {
            return Err(Reason::Invalid.with(why));
        }
        if self.hosts(domain) {
            return Ok(());
        }
        Err(Reason::NotHosted.with(match self.source {
            Source::Manifest => format!("the domain {domain} is not hosted; add it to domains"),
            Source::Directory | Source::SignOn => "the domain is not hosted here".to_owned(),
            _ => "the domain is not hosted".to_owned() + &self.advice("domain add adds it"),
        }))
    }

    /// Fails if an earlier entry has the name.
    pub fn declare(&mut self, name: &str) -> Result<(), Refusal> {
        if self.declared.insert(key(name)) {
            return Ok(());
        }
        Err(match self.source {
            Source::Manifest => Reason::Taken.with(format!("{name} is declared twice")),
            _ => self.taken(name, "another entry of the source", ""),
        })
    }

    /// Reserves an address. Returns whether an alias there must be removed first.
    pub(crate) fn claim(&mut self, name: &str, claimant: Claimant<'_>) -> Result<bool, Refusal> {
        let (name_key, inventory) = (key(name), &self.inventory);
        self.require_domain(domain_of(&name_key))?;
        let mut replaces = false;
        match (claimant, inventory.aliases.get(&name_key)) {
            (Claimant::Principal(own), _) if own == name_key => return Ok(false),
            (Claimant::Alias, _) if inventory.accounts.contains(&name_key) => {
                let advice = self.advice("account forward set forwards its mail");
                return Err(self.taken(name, "an account", &advice));
            }
            _ if inventory.accounts.contains(&name_key) => {
                return Err(self.taken(name, "an account", ""));
            }
            _ if inventory.groups.contains(&name_key) => {
                return Err(self.taken(name, "a group", ""));
            }
            (Claimant::Principal(own), Some(targets)) => {
                let is_own = matches!(&targets[..], [only] if key(only) == own);
                match self.check_replaceable(&name_key, targets) {
                    Ok(()) => replaces = !is_own,
                    Err(_) if is_own => return Ok(false),
                    Err(remark) => return Err(self.taken(name, "an alias", &remark)),
                }
            }
            _ => {}
        }
        self.declare(name).map(|()| replaces)
    }

    /// Whether an alias yields its address to an account or a group. The error ends the refusal's message.
    fn check_replaceable(&self, name: &str, targets: &[String]) -> Result<(), String> {
        let inventory = &self.inventory;
        match self.source {
            Source::Directory if targets.is_empty() || inventory.former.contains(name) => Ok(()),
            // An alias that the listing lacks has not been checked.
            Source::Mirror
                if inventory.mappings.get(name).is_some_and(|it| !it.account)
                    && !inventory.partial.contains(domain_of(name)) =>
            {
                let protection = inventory.protection(name);
                protection.map_or(Ok(()), |why| Err(format!(", and stays: {why}")))
            }
            Source::Manifest => Err(self.advice("alias remove removes it")),
            _ => Err(String::new()),
        }
    }

    /// Counts a new account against its domain's limit.
    pub(crate) fn admit(&mut self, domain: &str) -> Result<(), Refusal> {
        if let Some((limits, accounts)) = self.inventory.limits.get_mut(domain) {
            if let Some(why) = limits.refusal(domain, *accounts + 1) {
                return Err(Reason::Limit.with(why));
            }
            *accounts += 1;
        }
        Ok(())
    }

    /// Puts an entry's refusal into the report, as severely as the source needs.
    pub fn refuse(&self, line: u64, refusal: Refusal, report: &mut Report) {
        match (self.source, refusal.reason) {
            // These run on a schedule or at each `helm upgrade`, and must not fail for each leaver.
            (Source::Mirror | Source::Manifest, Reason::Removed) => {
                report.warn(line, refusal.message);
            }
            (Source::Manifest, reason) if reason != Reason::Limit => {
                report.reject(line, refusal.message);
            }
            _ => report.skip(line, refusal.message),
        }
    }

    fn taken(&self, name: &str, holder: &str, remark: &str) -> Refusal {
        Reason::Taken.with(match self.source {
            Source::Directory | Source::SignOn => format!("the address is in use by {holder}"),
            _ => format!("{name} is {holder}{remark}"),
        })
    }

    /// The end of a message that names a command. The console's users may have no command line.
    pub(crate) fn advice(&self, command: &str) -> String {
        match self.source {
            Source::Console => String::new(),
            _ => format!("; postino {command}"),
        }
    }
}
