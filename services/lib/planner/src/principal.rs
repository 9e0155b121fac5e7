//! Compares an account or a group of any source with the stored one.

use std::collections::BTreeSet;

use postino_credential::{GivenPassword, check_strength};
use postino_proto::login::removed_warning;
use postino_proto::store::v1::Credential;
use postino_roster::Quota;
use postino_types::EmailAddress;

use crate::guards::Claimant;
use crate::inventory::key;
use crate::{Planner, Reason, Refusal, Source};

/// The most aliases that one entry brings.
pub const MAX_ALIASES: usize = 200;

/// What holds an address.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Kind {
    /// An account with a login.
    #[default]
    User,
    /// A shared mailbox.
    Shared,
    /// A shared mailbox that accepts invitations.
    Room,
    /// A group.
    Group,
}

/// An account or a group as its source has it. `None` leaves the stored value.
#[derive(Debug)]
pub struct Wanted {
    /// If the stored address differs, it is renamed.
    pub address: EmailAddress,
    /// A user matches an existing account of any kind.
    pub kind: Kind,
    /// A valid display name.
    pub name: Option<String>,
    /// Whether it must not log in.
    pub disabled: Option<bool>,
    /// For a new account, `None` is the default quota.
    pub quota: Option<Quota>,
    /// `None` also if the source checks passwords itself.
    pub password: Option<GivenPassword>,
    /// The keys of the aliases that the source manages for it.
    pub aliases: BTreeSet<String>,
}

impl Wanted {
    /// An entry that declares only its existence.
    pub fn new(address: EmailAddress, kind: Kind) -> Self {
        Self {
            address,
            kind,
            name: None,
            disabled: None,
            quota: None,
            password: None,
            aliases: BTreeSet::new(),
        }
    }
}

/// What an entry stands for. A file finds that by the address, and a directory by its link.
#[derive(Debug)]
pub enum Found {
    /// The entry is new.
    Nothing,
    /// An account that an operator has removed. No source creates it again.
    Removed,
    /// An account or a group.
    Existing(Existing),
}

/// A stored account or group.
#[derive(Debug, Default)]
pub struct Existing {
    /// As it is printed.
    pub address: String,
    /// What it is.
    pub kind: Kind,
    /// The display name; may be empty.
    pub name: String,
    /// Whether it cannot log in.
    pub disabled: bool,
    /// Only then may the source enable it: an operator may have disabled it after a break-in.
    pub disabled_by_source: bool,
    /// Of an account.
    pub quota: Quota,
    /// `None` if it was not compared.
    pub password: Option<Password>,
    /// The keys of the aliases that the source manages for it, sorted.
    pub aliases: Vec<String>,
}

/// Where a password comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// An account file. A later one may replace the password.
    File,
    /// The same, and the file has disabled the account. A later one may enable it.
    DisablingFile,
    /// Anything else, or the account has none.
    Other,
}

/// A stored password, compared with the source's.
#[derive(Debug, Clone, Copy)]
pub struct Password {
    /// Whether the source has another one.
    pub differs: bool,
    /// Of the stored one.
    pub origin: Origin,
}

impl Password {
    /// Blocks while a hash is computed.
    pub fn compare(given: &GivenPassword, stored: &Credential) -> Self {
        let origin = match GivenPassword::is_disabling(stored) {
            true => Origin::DisablingFile,
            false if stored.import_id.is_empty() => Origin::Other,
            false => Origin::File,
        };
        let differs = !given.matches(stored);
        Self { differs, origin }
    }
}

/// What changes for one entry. Each field is set only if it differs from the stored value.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// The aliases that are removed first, because the entry takes their addresses.
    pub replaced: Vec<String>,
    /// It gets the wanted address.
    pub is_renamed: bool,
    /// The display name.
    pub name: Option<String>,
    /// Whether it is disabled or enabled.
    pub disabled: Option<bool>,
    /// The quota.
    pub quota: Option<Quota>,
    /// It gets the source's password, which is marked with this origin.
    pub password: Option<Origin>,
    /// All aliases that the source manages for it from now on.
    pub aliases: Option<Vec<String>>,
    /// Why it keeps its address. The other changes are still made.
    pub refusal: Option<Refusal>,
    /// Why a mirror changes nothing about it.
    pub protection: Option<&'static str>,
    /// For the operator.
    pub warnings: Vec<String>,
}

impl Planner {
    /// Decides about one account or group, and reserves its addresses against later entries.
    pub fn decide(&mut self, wanted: &Wanted, found: &Found) -> Result<Decision, Refusal> {
        let (mut decision, old) = match found {
            // It is not declared, so the aliases, groups and rules that name it do not pass to a successor.
            Found::Removed => {
                return Err(Reason::Removed.with(removed_warning(&wanted.address.to_string())));
            }
            Found::Nothing => (self.create(wanted)?, &Existing::default()),
            Found::Existing(old) => (self.update(wanted, old)?, old),
        };
        self.claim_aliases(wanted, old, &mut decision);
        Ok(decision)
    }

    fn create(&mut self, wanted: &Wanted) -> Result<Decision, Refusal> {
        let address = wanted.address.to_string();
        let mut decision = Decision {
            name: wanted.name.clone().filter(|it| !it.is_empty()),
            disabled: wanted.disabled.filter(|it| *it),
            quota: wanted.quota,
            password: (wanted.password.as_ref())
                .map(|_| self.origin(wanted.disabled == Some(true))),
            ..Decision::default()
        };
        if self.claim(&address, Claimant::Principal(""))? {
            decision.replaced.push(address.clone());
        }
        if let Some(GivenPassword::Plain(plain)) = &wanted.password
            && let Err(weakness) = check_strength(plain, &address, self.shortest_password)
        {
            match self.source {
                Source::Console => return Err(format!("{address}: {weakness}").into()),
                Source::Manifest => {}
                _ => {
                    (decision.warnings).push(format!("{address} gets a weak password: {weakness}"))
                }
            }
        }
        if wanted.kind != Kind::Group {
            self.admit(wanted.address.domain().as_str())?;
        }
        Ok(decision)
    }

    fn update(&mut self, wanted: &Wanted, old: &Existing) -> Result<Decision, Refusal> {
        self.declare(&old.address)?;
        let (address, own) = (wanted.address.to_string(), key(&old.address));
        if matches!(wanted.kind, Kind::Shared | Kind::Room) && wanted.kind != old.kind {
            let kind = match wanted.kind {
                Kind::Room => "room",
                _ => "shared",
            };
            let advice = self.advice(&format!("account convert {address} --to {kind} changes it"));
            let why = format!("{address} exists already, but not with the file's type{advice}");
            return Err(Reason::Taken.with(why));
        }
        let mut decision = Decision::default();
        match self.source {
            Source::Import | Source::Console => return self.keep(wanted, old),
            Source::Mirror => decision.protection = self.inventory.account_protection(&own),
            Source::Manifest | Source::Directory | Source::SignOn => {}
        }
        self.update_login(wanted, old, &mut decision);
        if decision.protection.is_some() {
            return Ok(decision);
        }
        if wanted.address.folded() != own {
            match self.claim(&address, Claimant::Principal(&own)) {
                Ok(replaces) => {
                    decision.is_renamed = true;
                    decision.replaced.extend(replaces.then_some(address));
                }
                Err(refusal) => decision.refusal = Some(refusal),
            }
        }
        decision.name = wanted.name.clone().filter(|it| *it != old.name);
        decision.quota = wanted.quota.filter(|it| *it != old.quota);
        Ok(decision)
    }

    /// For a source that only adds: refuses the entry, unless it has the display name that the account lacks.
    fn keep(&self, wanted: &Wanted, old: &Existing) -> Result<Decision, Refusal> {
        let address = &wanted.address;
        // An account is added first and disabled afterwards, so an interruption can leave it enabled.
        if wanted.disabled == Some(true) && !old.disabled {
            let advice = self.advice(&format!("account disable {address} disables it"));
            return Err(Reason::Taken.with(format!(
                "{address} exists already and is enabled, but the file marks it as disabled{advice}"
            )));
        }
        let differs = old.password.filter(|it| it.differs).map(|it| {
            let next = match it.origin {
                Origin::Other => "it does not come from an import, and stays",
                _ => "--mirror takes the file's",
            };
            format!("{address} exists already, and its password differs; {next}")
        });
        if self.source == Source::Console || !old.name.is_empty() || wanted.name.is_none() {
            let unchanged = || format!("{address} exists already and stays as it is");
            return Err(Reason::Taken.with(differs.unwrap_or_else(unchanged)));
        }
        Ok(Decision {
            name: wanted.name.clone(),
            warnings: Vec::from_iter(differs),
            ..Decision::default()
        })
    }

    /// Decides about the password, and about disabling or enabling.
    fn update_login(&self, wanted: &Wanted, old: &Existing, decision: &mut Decision) {
        let (address, is_mirror) = (&wanted.address, self.source == Source::Mirror);
        let is_locked = wanted.disabled == Some(true);
        if let Some(stored) = old.password {
            let is_local = is_mirror && stored.origin == Origin::Other;
            let local = is_local.then_some("it does not come from an import");
            let origin = self.origin(is_locked && (old.disabled_by_source || !old.disabled));
            match decision.protection.or(local) {
                Some(why) if stored.differs && !is_locked => {
                    let why = format!("the password of {address} differs, and stays: {why}");
                    decision.warnings.push(why);
                }
                None if stored.differs || (is_mirror && stored.origin != origin) => {
                    decision.password = Some(origin);
                }
                _ => {}
            }
        }
        if decision.protection.is_some() || old.kind != Kind::User {
            return;
        }
        match (wanted.disabled, old.disabled) {
            (Some(true), false) => decision.disabled = Some(true),
            (Some(false), true) if old.disabled_by_source => decision.disabled = Some(false),
            (Some(false), true) if is_mirror => decision.warnings.push(format!(
                "{address} was not disabled by an import, and stays disabled; postino account enable enables it"
            )),
            _ => {}
        }
    }

    /// The mark of a password from this source.
    fn origin(&self, is_disabling: bool) -> Origin {
        match self.source {
            Source::Import | Source::Mirror if is_disabling => Origin::DisablingFile,
            Source::Import | Source::Mirror => Origin::File,
            _ => Origin::Other,
        }
    }

    /// Keeps the wanted aliases that the account or group can have.
    fn claim_aliases(&mut self, wanted: &Wanted, old: &Existing, decision: &mut Decision) {
        let own = key(&old.address);
        let address = match decision.refusal {
            Some(_) => own.clone(),
            None => wanted.address.folded(),
        };
        let (mut aliases, mut kept) = (wanted.aliases.iter().filter(|it| **it != address), vec![]);
        for alias in aliases.by_ref().take(MAX_ALIASES) {
            let claimed = match alias.parse::<EmailAddress>() {
                Ok(_) => self.claim(alias, Claimant::Principal(&own)),
                Err(error) => Err(error.to_string().into()),
            };
            match claimed {
                Ok(replaces) => {
                    decision.replaced.extend(replaces.then(|| alias.clone()));
                    kept.push(alias.clone());
                }
                Err(it) => (decision.warnings).push(format!("alias {alias}: {}", it.message)),
            }
        }
        if aliases.next().is_some() {
            let why = format!("only the first {MAX_ALIASES} aliases are used");
            decision.warnings.push(why);
        }
        decision.aliases = Some(kept).filter(|it| *it != old.aliases);
    }
}

#[cfg(test)]
mod tests;
