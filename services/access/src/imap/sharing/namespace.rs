//! The names of shared mailboxes: `NAMESPACE/ADDRESS/NAME`. The first two levels are the owner's root.

use postino_proto::store::v1::ShareOwner;
use postino_types::SEPARATOR;

/// The top level of other people's mailboxes.
pub(in crate::imap) const OTHER_USERS: &str = "Other Users";
/// The top level of the accounts without a login.
pub(in crate::imap) const SHARED: &str = "Shared";

/// The name above all mailboxes of an owner. A colon stands for a separator in the address.
pub(in crate::imap) fn root(owner: &ShareOwner) -> String {
    let top = if owner.shared { SHARED } else { OTHER_USERS };
    format!("{top}{SEPARATOR}{}", owner.address.replace(SEPARATOR, ":"))
}

/// The owner's address in a root.
pub(in crate::imap) fn address(root: &str) -> String {
    let (_, address) = root.split_once(SEPARATOR).unwrap_or_default();
    address.replace(':', &SEPARATOR.to_string())
}

/// Splits a name into a root and the rest. `None` if it can only be a personal name.
pub(in crate::imap) fn split(name: &str) -> Option<(&str, &str)> {
    let (top, below) = name.split_once(SEPARATOR)?;
    let (address, rest) = below.split_once(SEPARATOR).unwrap_or((below, ""));
    let is_root = [OTHER_USERS, SHARED].contains(&top) && address.contains('@');
    is_root.then(|| (&name[..top.len() + 1 + address.len()], rest))
}

/// Whether a LIST pattern can match a name above, at or below `root`.
pub(in crate::imap) fn may_match(pattern: &str, root: &str) -> bool {
    let fixed = pattern.split(['*', '%']).next().unwrap_or_default();
    root.starts_with(fixed) || fixed.starts_with(root)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_below_a_namespace_is_a_root() {
        let owner = ShareOwner {
            address: "a/b@c".into(),
            ..ShareOwner::default()
        };
        let name = format!("{}/x/y", root(&owner));
        assert_eq!(split(&name), Some(("Other Users/a:b@c", "x/y")));
        assert_eq!(split("Shared/a@b"), Some(("Shared/a@b", "")));
        for personal in ["Shared", "Shared/Photos/a@b", "shared/a@b/x", "Work/a@b"] {
            assert_eq!(split(personal), None, "{personal}");
        }
    }

    #[test]
    fn a_pattern_excludes_roots_by_its_fixed_start() {
        for pattern in ["*", "%/x", "Shared", "Sh%/c@d", "Shared/a@b/x"] {
            assert!(may_match(pattern, "Shared/a@b"), "{pattern}");
        }
        for pattern in ["INBOX", "Work/*", "Shared/c@d/%"] {
            assert!(!may_match(pattern, "Shared/a@b"), "{pattern}");
        }
    }
}
