//! Decides what a list of accounts, aliases and groups changes, without I/O.
//!
//! A [`Source`] loads the names of its entries into the [`Inventory`], and passes each entry to the [`Planner`].
//! [`Planner::decide`] compares an account or a group with the stored one, and every new address passes the same
//! guards. The source then carries the result out with its own rights and audit records, unless it is a dry run.
//!
//! | Source                          | Loads, and carries out                     | Takes         |
//! |---------------------------------|--------------------------------------------|---------------|
//! | imported files, `postino apply` | `admin/src/provision/`                     | [`Step`]s     |
//! | the console's import            | `store/admin/console/src/people/import.rs` | [`Step`]s     |
//! | LDAP, SCIM, single sign-on      | `store/admin/external/src/{plan,put}.rs`   | [`Decision`]s |

mod accounts;
mod aliases;
mod gone_targets;
mod groups;
mod guards;
mod inventory;
mod principal;
mod report;
mod step;

use std::collections::HashSet;

pub use aliases::{ALIAS_DEPTH, AliasTable, Named};
pub use groups::Memberships;
pub use guards::{Reason, Refusal, Tolerance};
pub use inventory::{HOPS, Inventory, Names, domain_of, key};
pub use principal::{Decision, Existing, Found, Kind, MAX_ALIASES, Origin, Password, Wanted};
pub use report::{Item, Note, Outcome, Report, first_few, some_of};
pub use step::{Change, NewAccount, Step, Update};

/// Where a list comes from. That decides what it may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// An imported file. An existing account only gains a missing display name.
    Import,
    /// The same with `--mirror`, which replaces what an import has set.
    Mirror,
    /// A file in the console. It changes no existing account, and sets no weak password.
    Console,
    /// `postino apply`, which sets what its file declares. An invalid entry stops all of it.
    Manifest,
    /// LDAP or SCIM. It also renames, and takes over the addresses that nobody uses.
    Directory,
    /// A login through OpenID Connect, which is no decision about who owns an address.
    SignOn,
}

/// Plans the entries of one list, each with knowledge of those before it.
#[derive(Debug)]
pub struct Planner {
    /// Must have an entry's names before the entry is planned.
    pub inventory: Inventory,
    /// A new plaintext password with fewer characters is weak.
    pub shortest_password: usize,
    /// The operator vouches that a mirrored list is complete, so a removed alias's mail is not deferred.
    pub is_confirmed: bool,
    source: Source,
    /// The domains and the address keys of the entries so far.
    declared: HashSet<String>,
    /// The split domains whose new accounts have been warned of.
    warned: HashSet<String>,
    kept_quotas: accounts::KeptQuotas,
}

impl Planner {
    /// A planner that has seen no entry.
    pub fn new(source: Source, inventory: Inventory) -> Self {
        Self {
            inventory,
            shortest_password: postino_config::AuthConfig::default().shortest_password as usize,
            is_confirmed: false,
            source,
            declared: HashSet::new(),
            warned: HashSet::new(),
            kept_quotas: accounts::KeptQuotas::default(),
        }
    }

    /// The domains and the address keys of the entries so far.
    pub fn declared(&self) -> &HashSet<String> {
        &self.declared
    }

    /// Frees the memory of a batch of accounts. No later batch may name their addresses.
    pub fn end_batch(&mut self) {
        self.declared.clear();
        self.inventory.forget_addresses();
    }
}
