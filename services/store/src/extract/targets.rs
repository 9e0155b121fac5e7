//! The aliases and forwarding around an account, as a backup has them.

use std::collections::BTreeMap;

use postino_store_cluster::backup::{BackupError, Source};
use postino_store_db::Family;
use postino_store_state::model::aliases;
use postino_store_state::model::directory::{self, AddressRow};
use postino_store_state::model::last_u64;
use postino_types::EmailAddress;

use super::scan::{SPACE, parsed, visit};
use super::{SavedAccount, blocking};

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
    /// The account or group behind each of its forwarding targets that has one.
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
            let wanted = Vec::from_iter(forward.iter().map(|it| (SavedTargets::base(it), it)));
            let is_own = |target: &String| SavedTargets::base(target) == own;
            let (mut found, mut by_name) = (SavedTargets::default(), BTreeMap::new());
            // Addresses come before the owners of former ones.
            visit(&source, 0, &mut |family, key, value| {
                match (family, key) {
                    (Family::Directory, [first, name @ ..]) if *first == tag => {
                        let row: AddressRow = parsed(value)?;
                        let base = SavedTargets::base(&row.address).filter(|_| row.account != 0);
                        for (_, target) in wanted.iter().filter(|it| base.is_some() && it.0 == base)
                        {
                            found.holders.insert((*target).clone(), row.account);
                        }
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
            Ok(found)
        });
        read.await
    }
}
