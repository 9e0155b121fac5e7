//! An entry of another server's ACL, from GETACL or from Dovecot's file.

use std::fmt;

use postino_proto::sharing::{ANYONE_NAME, Rights};
use postino_types::EmailAddress;

/// Dovecot's letters and names for the rights, in the order of their bits.
const LETTERS: &str = "lrswipkxtea";
const NAMES: &str =
    "lookup read write-seen write insert post create delete write-deleted expunge admin";

// The ranks. Of the entries that match a user, Dovecot adds up only those of the highest rank.
const ANYONE: u8 = 0;
const AUTHENTICATED: u8 = 1;
const GROUP: u8 = 2;
pub(super) const OWNER: u8 = 3;
const USER: u8 = 4;
const OVERRIDING_GROUP: u8 = 5;
/// Added for an entry of the global ACL file.
const GLOBAL: u8 = 6;

/// Whom an entry is about. Addresses are in lower case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Subject {
    Anyone,
    Owner,
    User(String),
    Group(String),
    /// Postino writes both as a bare address.
    UserOrGroup(String),
}

impl Subject {
    /// A name without a domain gets the owner's.
    fn user(name: &str, owner: &EmailAddress) -> Self {
        match qualified(name, owner) {
            address if address == owner.folded() => Self::Owner,
            address => Self::User(address),
        }
    }

    fn group(name: &str, owner: &EmailAddress) -> Self {
        Self::Group(qualified(name, owner))
    }

    /// The subject and rank of an identifier that is a keyword.
    fn special(name: &str) -> Option<(Self, u8)> {
        match name {
            "anyone" => Some((Self::Anyone, ANYONE)),
            "authenticated" => Some((Self::Anyone, AUTHENTICATED)),
            "owner" => Some((Self::Owner, OWNER)),
            _ => None,
        }
    }

    pub(super) fn address(&self) -> Option<&str> {
        match self {
            Self::Anyone | Self::Owner => None,
            Self::User(it) | Self::Group(it) | Self::UserOrGroup(it) => Some(it),
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Anyone => ANYONE_NAME,
            other => other.address().unwrap_or("the owner"),
        })
    }
}

fn qualified(name: &str, owner: &EmailAddress) -> String {
    match name.contains('@') {
        true => name.to_lowercase(),
        false => format!("{}@{}", name.to_lowercase(), owner.domain()),
    }
}

/// One entry.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(super) subject: Subject,
    pub(super) rank: u8,
    pub(super) is_negative: bool,
    pub(super) rights: Rights,
}

impl Entry {
    /// An entry from GETACL. `login` is the owner's name on the source. Unknown letters are ignored.
    pub(crate) fn of_imap(
        identifier: &str,
        letters: &str,
        owner: &EmailAddress,
        login: &str,
    ) -> Self {
        let signless = identifier.strip_prefix('-').unwrap_or(identifier);
        let name = signless.strip_prefix('#').unwrap_or(signless);
        // Cyrus adds the rights of a user's groups to the user's own.
        let prefixes = [("$", GROUP), ("!$", OVERRIDING_GROUP), ("group:", USER)];
        let group = prefixes.into_iter().find_map(|(prefix, rank)| {
            Some((Subject::group(name.strip_prefix(prefix)?, owner), rank))
        });
        let (subject, rank) = match group.or_else(|| Subject::special(name)) {
            Some(found) => found,
            None if name.eq_ignore_ascii_case(login) => (Subject::Owner, USER),
            None => (Subject::user(name, owner), USER),
        };
        // RFC 4314 section 2.1.1: beside the newer letters, "c" and "d" only summarise them.
        let is_obsolete = !letters.contains(['k', 'x', 't', 'e']);
        let known = letters.matches(|letter: char| is_obsolete || !"cd".contains(letter));
        let each = known.filter_map(|letter| Rights::from_letters(letter).ok());
        Self {
            subject,
            rank: if name == signless {
                rank
            } else {
                rank + GLOBAL
            },
            is_negative: signless != identifier,
            rights: each.fold(Rights::NONE, |all, one| all | one),
        }
    }

    /// The entry as another Postino means it, where all rights add up.
    pub(crate) fn additive(mut self) -> Self {
        if let Subject::User(address) = self.subject {
            self.subject = Subject::UserOrGroup(address);
        }
        self.rank = ANYONE;
        self
    }

    /// The entries of a `dovecot-acl` file. Fails for an invalid line, with which Dovecot lets nobody in.
    pub(crate) fn of_file(text: &str, owner: &EmailAddress) -> Result<Vec<Self>, String> {
        let lines = (1..).zip(text.lines());
        lines
            .filter(|(_, line)| !line.trim().is_empty() && !line.starts_with('#'))
            .map(|(number, line): (u64, &str)| {
                Self::of_line(line, owner).ok_or_else(|| format!("line {number} is invalid"))
            })
            .collect()
    }

    /// `IDENTIFIER LETTERS [:NAMES]`.
    fn of_line(line: &str, owner: &EmailAddress) -> Option<Self> {
        let (identifier, rest) = match line.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None => line.split_once(' ').unwrap_or((line, "")),
        };
        let name = identifier.strip_prefix('-').unwrap_or(identifier);
        let (subject, rank) = match name.split_once('=') {
            _ if name.contains('\t') => return None,
            Some(("user", name)) => (Subject::user(name, owner), USER),
            Some(("group", name)) => (Subject::group(name, owner), GROUP),
            Some(("group-override", name)) => (Subject::group(name, owner), OVERRIDING_GROUP),
            _ if name == "anonymous" => (Subject::Anyone, ANYONE),
            _ => Subject::special(name)?,
        };
        let (letters, names) = rest.split_once(':').unwrap_or((rest, ""));
        let mut bits = 0_u32;
        for letter in letters.trim().chars() {
            bits |= 1_u32 << LETTERS.find(letter)?;
        }
        for name in names.split([' ', ',', '\t']) {
            let bit = NAMES.split(' ').position(|known| known == name);
            bits |= bit.map_or(0, |bit| 1_u32 << bit);
        }
        Some(Self {
            subject,
            rank,
            is_negative: name != identifier,
            rights: Rights::from_bits(bits),
        })
    }

    /// The rights of this entry that a user loses who also matches `other`.
    pub(super) fn denied_by(&self, other: &Self) -> Rights {
        let denied = match (&self.subject, &other.subject) {
            (_, Subject::Owner) => Rights::NONE,
            (Subject::User(one), Subject::User(two)) if one != two => Rights::NONE,
            _ if other.is_negative => self.rights & other.rights,
            _ if other.rank > self.rank => self.rights - other.rights,
            _ => Rights::NONE,
        };
        // That right has no effect here.
        match denied == Rights::POST {
            true => Rights::NONE,
            false => denied,
        }
    }
}
