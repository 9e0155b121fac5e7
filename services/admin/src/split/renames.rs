//! What the old server needs for a renamed account. A switch forgets the address that the account had there.

use std::collections::HashSet;

use postino_proto::store::v1::lookup_response::Entry;
use postino_proto::store::v1::{AccountEntry, AliasEntry};
use postino_types::EmailAddress;

use super::{is_on, waits};
use crate::target::Target;
use crate::{details, output};

fn is_renamed(entry: &AccountEntry) -> bool {
    waits(entry) && !entry.old_address.eq_ignore_ascii_case(&entry.address)
}

/// Warns after a rename in a split domain. The rename is done, so a failed lookup is no error.
pub(crate) async fn note_rename(target: &Target, new: &str) {
    let Ok(address) = new.parse::<EmailAddress>() else {
        return;
    };
    let Ok(found) = details::lookup(target, address.folded()).await else {
        return;
    };
    let warning = match &found.entry {
        Some(Entry::Account(entry)) if is_renamed(entry) => format!(
            "{new} waits, and its mail still goes to {} at the old server. Give that mailbox the address \
             {new} too: invitations name it, and so does postino account switch --back",
            entry.old_address
        ),
        Some(Entry::Account(entry))
            if !waits(entry) && is_on(&found, address.domain().as_str()) =>
        {
            format!(
                "the old server may not know {new}. Give the account's mailbox there that address too, and \
                 forward it here"
            )
        }
        _ => return,
    };
    output::warnings(&[warning]);
}

/// The warning for the switch of an account that was renamed while it waited.
pub(super) fn at_switch(entry: &AccountEntry) -> Option<String> {
    let (new, old) = (&entry.address, &entry.old_address);
    is_renamed(entry).then(|| {
        format!(
            "{new} is {old} at the old server. Forward both addresses there; after --back, its mail goes to {new}"
        )
    })
}

/// The warning for `--back`. A rename leaves an alias with one target, which looks like any other such alias.
pub(super) fn at_switch_back(
    domain: &str,
    accounts: &[AccountEntry],
    aliases: &[AliasEntry],
) -> Option<String> {
    let switched = accounts.iter().filter(|it| !waits(it));
    let switched: HashSet<String> = switched.map(|it| it.address.to_ascii_lowercase()).collect();
    let mut pairs = Vec::new();
    for alias in aliases {
        let address = alias.address.parse::<EmailAddress>();
        if let [only] = alias.targets.as_slice()
            && switched.contains(&only.to_ascii_lowercase())
            && address.is_ok_and(|it| it.domain().as_str() == domain)
        {
            pairs.push(format!("{} (now {only})", alias.address));
        }
    }
    (!pairs.is_empty()).then(|| {
        format!(
            "these aliases may be former addresses: {}. If the old server has a mailbox under one of them, \
             remove its forwarding too, and give it the present address. Otherwise its mail is still delivered here",
            pairs.join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(address: &str, old_address: &str) -> AccountEntry {
        AccountEntry {
            address: address.to_owned(),
            old_address: old_address.to_owned(),
            ..AccountEntry::default()
        }
    }

    #[test]
    fn a_switch_warns_only_of_a_renamed_account() {
        assert_eq!(at_switch(&account("Karl@a.test", "karl@a.test")), None);
        assert_eq!(at_switch(&account("karl@a.test", "")), None);
        let warning = at_switch(&account("karl@a.test", "carl@a.test")).unwrap();
        assert!(warning.starts_with("karl@a.test is carl@a.test at"));
    }

    #[test]
    fn a_switch_back_names_the_aliases_that_a_rename_may_have_left() {
        let alias = |address: &str, targets: &str| AliasEntry {
            address: address.to_owned(),
            targets: targets.split(' ').map(str::to_owned).collect(),
            ..AliasEntry::default()
        };
        let aliases = [
            alias("@a.test", "karl@a.test"),
            alias("carl@a.test", "karl@a.test"),
            alias("carl@b.test", "karl@a.test"),
            alias("team@a.test", "karl@a.test ann@a.test"),
        ];
        let warning = |entry: AccountEntry| at_switch_back("a.test", &[entry], &aliases);
        let text = warning(account("karl@a.test", "")).unwrap();
        assert!(text.contains(": carl@a.test (now karl@a.test). "), "{text}");
        assert_eq!(warning(account("karl@a.test", "carl@a.test")), None);
        assert_eq!(warning(account("ann@a.test", "")), None);
    }
}
