//! The aliases and forwarding around an account, as a backup has them.

use std::collections::{BTreeMap, BTreeSet};

use postino_store_cluster::backup::{BackupError, Source};
use postino_store_db::Family;
use postino_store_state::model::aliases;
use postino_store_state::model::directory::{self, AddressRow, DomainRow};
use postino_store_state::model::last_u64;
use postino_types::EmailAddress;

use super::scan::{SPACE, parsed, visit};
use super::{SavedAccount, blocking};

/// The most aliases that are followed from a forwarding target.
const MAX_ALIASES: usize = 8;

/// What leads to an account, and where its forwarding leads.
#[derive(Default)]
#[doc(hidden)]
pub struct SavedTargets {
    /// The aliases that have it as a target.
    pub aliases: Vec<String>,
    /// Those of them that its renames have left.
    pub former_addresses: Vec<String>,
    /// The accounts that forward to it, each with its `no_copy`.
    pub forwarders: Vec<(String, bool)>,
    /// The account or group behind each of its forwarding targets that has one; 0 for any other alias.
    pub holders: BTreeMap<String, u64>,
}

impl SavedTargets {
    /// A target without its tag, folded.
    pub fn base(target: &str) -> Option<String> {
        let target: EmailAddress = target.parse().ok()?;
        Some(target.without_tag().unwrap_or(target).folded())
    }
}

impl SavedAccount {
    /// Reads them from the backup's directory.
    #[doc(hidden)]
    #[postino_boxed::boxed]
    pub async fn targets(&self, source: &Source) -> Result<SavedTargets, BackupError> {
        let (source, id, own) = (source.clone(), self.id, SavedTargets::base(&self.address));
        let forward = self.forward.clone().unwrap_or_default().targets;
        let read = blocking(move || {
            let skip = SPACE.key().as_slice().len();
            let tag = directory::addresses(SPACE).start[skip];
            let is_own = |target: &String| SavedTargets::base(target) == own;
            let (mut found, mut by_name) = (SavedTargets::default(), BTreeMap::new());
            // Addresses come before the owners of former ones.
            visit(&source, 0, &mut |family, key, value| {
                match (family, key) {
                    (Family::Directory, [first, name @ ..]) if *first == tag => {
                        let row: AddressRow = parsed(value)?;
                        if let Some(forward) =
                            row.forward.filter(|it| it.targets.iter().any(is_own))
                        {
                            found.forwarders.push((row.address, forward.no_copy));
                        } else if row.targets.iter().any(is_own) {
                            by_name.insert(name.to_vec(), row.address.clone());
                            found.aliases.push(row.address);
                        }
                    }
                    (Family::Directory, [aliases::FORMER, name @ ..]) if last_u64(value)? == id => {
                        found.former_addresses.extend(by_name.remove(name));
                    }
                    _ => {}
                }
                Ok(())
            })?;
            found.holders = holders(&source, &forward)?;
            Ok(found)
        });
        read.await
    }
}

/// Follows targets through aliases and domain aliases, with one pass over the directory for each step.
fn holders(source: &Source, targets: &[String]) -> Result<BTreeMap<String, u64>, BackupError> {
    let mut found = BTreeMap::new();
    if targets.is_empty() {
        return Ok(found);
    }
    let skip = SPACE.key().as_slice().len();
    let domain_tag = directory::domains(SPACE).start[skip];
    let address_tag = directory::addresses(SPACE).start[skip];
    let mut mains: BTreeMap<String, String> = BTreeMap::new();
    visit(source, 0, &mut |family, key, value| {
        if let (Family::Directory, [first, name @ .., _]) = (family, key)
            && *first == domain_tag
        {
            let row: DomainRow = parsed(value)?;
            mains.insert(String::from_utf8_lossy(name).into_owned(), row.alias_of);
        }
        Ok(())
    })?;
    let mut open = Vec::from_iter(targets.iter().map(|it| (it, candidates(it, &mains))));
    for _ in 0..=MAX_ALIASES {
        let wanted = BTreeSet::from_iter(open.iter().flat_map(|it| it.1.clone()));
        if wanted.is_empty() {
            break;
        }
        let mut rows: BTreeMap<String, AddressRow> = BTreeMap::new();
        visit(source, 0, &mut |family, key, value| {
            if matches!(family, Family::Directory) && key.first() == Some(&address_tag) {
                let row: AddressRow = parsed(value)?;
                let address = row.address.parse::<EmailAddress>().ok();
                if let Some(name) = address.map(|it| it.folded())
                    && wanted.contains(&name)
                {
                    rows.insert(name, row);
                }
            }
            Ok(())
        })?;
        for (target, names) in std::mem::take(&mut open) {
            let Some(row) = names.iter().find_map(|it| rows.get(it)) else {
                continue;
            };
            found.insert(target.clone(), row.account);
            if let [only] = &row.targets[..] {
                open.push((target, candidates(only, &mains)));
            }
        }
    }
    Ok(found)
}

/// The folded addresses that may take a target's mail, in the order of routing; none for an outside address.
/// `mains` has all hosted domains, each with the domain that it is an alias of.
fn candidates(target: &str, mains: &BTreeMap<String, String>) -> Vec<String> {
    let exact = target.parse::<EmailAddress>().ok().map(|it| it.folded());
    let mut all = Vec::new();
    for address in exact.into_iter().chain(SavedTargets::base(target)) {
        if let Some((local_part, domain)) = address.rsplit_once('@')
            && let Some(main) = mains.get(domain)
        {
            all.push(address.clone());
            all.extend((!main.is_empty()).then(|| format!("{local_part}@{main}")));
        }
    }
    all
}
