//! The targets of aliases and forwarding: which the administrator may see, and which reach nobody.

use std::collections::{HashMap, HashSet};

use postino_proto::console::v1::Alias;
use postino_proto::store::v1::AccountState;
use postino_store_admin_base::console::view::{Side, View, domain_of, hide};
use postino_store_db::{DbError, Family, Space};
use postino_store_request::names::alias_address;
use postino_store_state::model::Rows;
use postino_store_state::model::directory::{self, AddressRow, DomainRow};
use postino_store_state::model::targets::gone_addresses;
use postino_types::EmailAddress;

/// Where mail for one address goes next.
enum Hop {
    /// To a mailbox, or to a place that the administrator cannot look into.
    Arrives,
    /// To these addresses; none if the address is unknown.
    Targets(Vec<String>),
}

/// Follows targets through one snapshot of the directory, by the rules of routing.
pub(crate) struct Targets<'a, R> {
    rows: &'a R,
    space: Space,
    view: &'a View,
    /// Whether mail reaches anybody, by folded address.
    known: HashMap<String, bool>,
}

/// An alias without its hidden targets. [`Targets::mark`] adds the dead and the gone ones.
pub(crate) fn visible(view: &View, address: String, mut targets: Vec<String>) -> Alias {
    Alias {
        address,
        hidden_targets: hide(view, &mut targets),
        targets,
        dead_targets: Vec::new(),
        gone_targets: Vec::new(),
    }
}

impl<'a, R: Rows> Targets<'a, R> {
    pub(crate) fn new((rows, space): (&'a R, Space), view: &'a View) -> Self {
        Self {
            rows,
            space,
            view,
            known: HashMap::new(),
        }
    }

    /// Lists the targets that reach nobody, and those that are gone.
    pub(crate) fn mark(&mut self, alias: &mut Alias) -> Result<(), DbError> {
        if let Ok(name) = alias_address(&alias.address)
            && let Some(row) = self.find(&name.domain, &name.local_part)?
        {
            for target in gone_addresses(self.rows, self.space, &row)? {
                if !self.leads_outside(&target)? {
                    alias.gone_targets.push(target);
                }
            }
        }
        for target in &alias.targets {
            if !self.is_alive(target)? {
                alias.dead_targets.push(target.clone());
            }
        }
        Ok(())
    }

    /// Whether an address is in a hosted domain outside the view, or in a domain alias of one.
    fn leads_outside(&self, target: &str) -> Result<bool, DbError> {
        let domain = domain_of(target);
        let key = directory::domain(self.space, domain);
        let row: Option<DomainRow> = self.rows.row(Family::Directory, key)?;
        let main = row.unwrap_or_default().alias_of;
        let is_hidden = |it: &str| !it.is_empty() && self.view.side_of_domain(it) == Side::Other;
        Ok(is_hidden(domain) || is_hidden(&main))
    }

    fn is_alive(&mut self, target: &str) -> Result<bool, DbError> {
        let (mut open, mut seen) = (vec![target.to_owned()], HashSet::new());
        let mut first = None;
        while let Some(next) = open.pop() {
            let Ok(address) = next.parse::<EmailAddress>() else {
                continue;
            };
            let folded = address.folded();
            let first = first.get_or_insert_with(|| folded.clone());
            let hop = match self.known.get(&folded) {
                Some(true) => Hop::Arrives,
                Some(false) => continue,
                None if seen.insert(folded) => self.hop(&address)?,
                None => continue,
            };
            match hop {
                Hop::Targets(targets) => open.extend(targets),
                Hop::Arrives => {
                    self.known.insert(first.clone(), true);
                    return Ok(true);
                }
            }
        }
        self.known
            .extend(seen.into_iter().map(|dead| (dead, false)));
        Ok(false)
    }

    fn hop(&self, address: &EmailAddress) -> Result<Hop, DbError> {
        let (domain, local_part) = (address.domain().as_str(), address.local().folded());
        let is_hidden = |domain: &str| self.view.side_of_domain(domain) == Side::Other;
        let key = directory::domain(self.space, domain);
        let row: Option<DomainRow> = self.rows.row(Family::Directory, key)?;
        let untagged = address.without_tag().map(|it| it.local().folded());
        // RFC 5321 section 4.5.1: routing always finds a postmaster.
        let is_postmaster = untagged.as_ref().unwrap_or(&local_part) == "postmaster";
        let Some(row) = row.filter(|_| !is_postmaster && !is_hidden(domain)) else {
            return Ok(Hop::Arrives);
        };
        let catch_all = String::new();
        for local_part in [local_part].into_iter().chain(untagged).chain([catch_all]) {
            let mut found = self.find(domain, &local_part)?;
            if found.is_none() && !row.alias_of.is_empty() {
                if is_hidden(&row.alias_of) {
                    return Ok(Hop::Arrives);
                }
                found = self.find(&row.alias_of, &local_part)?;
            }
            match found {
                Some(alias) if alias.account == 0 => return Ok(Hop::Targets(alias.targets)),
                Some(_) => return Ok(Hop::Arrives),
                None => {}
            }
        }
        Ok(Hop::Targets(Vec::new()))
    }

    /// The row of an alias, or of an account that is not being removed.
    fn find(&self, domain: &str, local_part: &str) -> Result<Option<AddressRow>, DbError> {
        let Some(row) = directory::find_address(self.rows, self.space, domain, local_part)? else {
            return Ok(None);
        };
        let account = directory::find_account(self.rows, self.space, row.account)?;
        let is_removed = account.is_some_and(|it| it.state == i32::from(AccountState::Removing));
        Ok((!is_removed).then_some(row))
    }
}
