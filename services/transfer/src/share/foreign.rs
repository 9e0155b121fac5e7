//! Translates another server's ACL. There, an entry can take rights away; here, rights only add up.

use std::collections::BTreeMap;

use postino_proto::sharing::{ANYONE_NAME, MAX_ENTRIES, Rights};
use postino_types::EmailAddress;

/// Letters of rights, by grantee.
pub(crate) type Grants = BTreeMap<String, String>;

/// Dovecot's names for the rights, in the order of their bits.
const NAMES: &str =
    "lookup read write-seen write insert post create delete write-deleted expunge admin";

/// In Dovecot, an entry of a later kind replaces the rights from earlier kinds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Anyone,
    Group,
    User,
    OverridingGroup,
}

const PREFIXES: [(&str, Kind); 6] = [
    ("user=", Kind::User),
    ("group=", Kind::Group),
    ("group:", Kind::Group),
    ("$", Kind::Group),
    ("group-override=", Kind::OverridingGroup),
    ("!$", Kind::OverridingGroup),
];

/// One entry, from Dovecot's file or from GETACL.
pub(crate) struct Entry {
    kind: Kind,
    name: String,
    is_negative: bool,
    rights: Rights,
}

impl Entry {
    /// `None` for the owner and for Dovecot's global entries. Unknown letters are ignored.
    pub(crate) fn new(identifier: &str, letters: &str) -> Option<Self> {
        let name = identifier.strip_prefix('-').unwrap_or(identifier);
        let prefixed = PREFIXES
            .iter()
            .find_map(|(prefix, kind)| Some((*kind, name.strip_prefix(prefix)?)));
        let (kind, name) = match name {
            _ if name == "owner" || name.starts_with('#') => return None,
            "anyone" | "anonymous" | "authenticated" => (Kind::Anyone, ANYONE_NAME),
            _ => prefixed.unwrap_or((Kind::User, name)),
        };
        // RFC 4314 section 2.1.1: beside the newer letters, "c" and "d" only summarise them.
        let is_obsolete = !letters.contains(['k', 'x', 't', 'e']);
        let known = letters.matches(|letter: char| is_obsolete || !"cd".contains(letter));
        let each = known.filter_map(|letter| Rights::from_letters(letter).ok());
        Some(Self {
            kind,
            name: name.to_owned(),
            is_negative: identifier.starts_with('-'),
            rights: each.fold(Rights::NONE, |all, one| all | one),
        })
    }

    /// A line of `dovecot-acl`: `IDENTIFIER LETTERS [:NAMES]`.
    pub(crate) fn of_line(line: &str) -> Option<Self> {
        let line = Some(line.trim()).filter(|line| !line.is_empty())?;
        let split = match line.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"'),
            None => line.split_once([' ', '\t']),
        };
        let (identifier, rest) = split.unwrap_or((line, ""));
        let (letters, names) = rest.split_once(':').unwrap_or((rest, ""));
        let mut entry = Self::new(identifier, letters)?;
        for name in names.split([' ', ',']) {
            let bit = NAMES.split(' ').position(|known| known == name);
            entry.rights |= Rights::from_bits(bit.map_or(0, |bit| 1 << bit));
        }
        Some(entry)
    }

    /// A name without a domain gets the owner's.
    fn grantee(&self, owner: &EmailAddress) -> String {
        match self.kind == Kind::Anyone || self.name.contains('@') {
            true => self.name.to_lowercase(),
            false => format!("{}@{}", self.name.to_lowercase(), owner.domain()),
        }
    }

    /// The rights of this entry that `other` denies to some of its users, or may.
    fn denied_by(&self, other: &Self) -> Rights {
        let are_two_users =
            (self.kind, other.kind) == (Kind::User, Kind::User) && self.name != other.name;
        match other.is_negative {
            true if !are_two_users => self.rights & other.rights,
            false if other.kind > self.kind => self.rights - other.rights,
            _ => Rights::NONE,
        }
    }
}

/// The grants for an ACL, and notes on the entries that differ from the source.
pub(crate) fn translate(owner: &EmailAddress, mut entries: Vec<Entry>) -> (Grants, Vec<String>) {
    let (mut grants, mut notes) = (Grants::new(), Vec::new());
    entries.retain(|entry| entry.grantee(owner) != owner.folded());
    if entries.len() > MAX_ENTRIES {
        return (
            grants,
            vec![format!(
                "the ACL is not copied: it has more than {MAX_ENTRIES} entries"
            )],
        );
    }
    for entry in entries.iter().filter(|entry| !entry.is_negative) {
        let (grantee, mut rights) = (entry.grantee(owner), entry.rights);
        for other in entries.iter().filter(|it| !entry.denied_by(it).is_empty()) {
            let (denied, name) = (entry.denied_by(other), &other.name);
            if other.is_negative || other.rights.is_empty() || entry.kind == Kind::Anyone {
                rights = rights - denied;
                notes.push(format!(
                    "{grantee} does not get the rights {denied}, which the source denies to {name}"
                ));
            } else {
                notes.push(format!(
                    "a user who matches both {grantee} and {name} gains the rights {denied}"
                ));
            }
        }
        if !rights.is_empty() {
            grants.insert(grantee, rights.to_string());
        }
    }
    (grants, notes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exception_narrows_the_wider_entry_or_is_reported() {
        let owner = "ann@a.test".parse().unwrap();
        for (file, expected, notes) in [
            (
                "# a\n\nowner lrw\nuser=Ann lr\nuser=bob akxeilprwts",
                "bob@a.test lrswipkxtea",
                0,
            ),
            ("\"group=g@b.test\" l :read, admin", "g@b.test lra", 0),
            ("$g lrtcd0\nbob lrcd", "bob@a.test lrkxte, g@a.test lrt", 0),
            (
                "authenticated lrw\nuser=bob lr",
                "anyone lr, bob@a.test lr",
                1,
            ),
            (
                "group=g lrw\nuser=cy lrw\n-user=bob w",
                "cy@a.test lrw, g@a.test lr",
                1,
            ),
            ("group=g lrw\nuser=bob lr", "bob@a.test lr, g@a.test lrw", 1),
            ("user=bob lr\ngroup-override=locked", "", 1),
        ] {
            let (grants, found) =
                translate(&owner, file.lines().filter_map(Entry::of_line).collect());
            let grants = Vec::from_iter(grants.iter().map(|(to, rights)| format!("{to} {rights}")));
            assert_eq!(
                (grants.join(", ").as_str(), found.len()),
                (expected, notes),
                "{file}"
            );
        }
    }
}
