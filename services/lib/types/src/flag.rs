//! Message flags (RFC 9051 section 2.3.2).

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

/// Longest keyword that is taken, in octets.
const MAX_KEYWORD: usize = 100;

/// A text that is no flag that can be stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a flag that can be set: a keyword is an atom of at most {MAX_KEYWORD} octets")]
pub struct FlagError;

/// A flag of a message. `\Recent` is not one of them: it belongs to a session, not to a message.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Flag {
    /// `\Seen`
    Seen,
    /// `\Answered`
    Answered,
    /// `\Flagged`
    Flagged,
    /// `\Deleted`
    Deleted,
    /// `\Draft`
    Draft,
    /// A keyword: an atom such as `$Forwarded`.
    Keyword(Keyword),
}

/// The name of a keyword; see [`Flag::Keyword`]. Its case is kept, but does not count: `$Junk` and
/// `$JUNK` are one flag.
#[derive(Debug, Clone)]
pub struct Keyword(Box<str>);

impl Keyword {
    fn folded(&self) -> impl Iterator<Item = u8> + '_ {
        self.0.bytes().map(|octet| octet.to_ascii_lowercase())
    }
}

impl PartialEq for Keyword {
    fn eq(&self, other: &Self) -> bool {
        self.0.eq_ignore_ascii_case(&other.0)
    }
}

impl Eq for Keyword {}

impl PartialOrd for Keyword {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Keyword {
    fn cmp(&self, other: &Self) -> Ordering {
        self.folded().cmp(other.folded())
    }
}

impl Hash for Keyword {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.folded().for_each(|octet| octet.hash(state));
        // So that the end of one name and the start of another cannot be taken for each other.
        u8::MAX.hash(state);
    }
}

impl Flag {
    /// The five system flags, in the order of their bits in storage.
    pub const SYSTEM: [Self; 5] = [
        Self::Seen,
        Self::Answered,
        Self::Flagged,
        Self::Deleted,
        Self::Draft,
    ];

    /// The flag as written on the wire.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Seen => "\\Seen",
            Self::Answered => "\\Answered",
            Self::Flagged => "\\Flagged",
            Self::Deleted => "\\Deleted",
            Self::Draft => "\\Draft",
            Self::Keyword(keyword) => &keyword.0,
        }
    }
}

impl FromStr for Flag {
    type Err = FlagError;

    fn from_str(text: &str) -> Result<Self, FlagError> {
        let system = Self::SYSTEM
            .into_iter()
            .find(|f| f.as_str().eq_ignore_ascii_case(text));
        if let Some(flag) = system {
            return Ok(flag);
        }
        // flag-keyword is an atom (RFC 9051 section 9).
        let atom = |b: u8| b.is_ascii_graphic() && !b"(){%*\"\\]".contains(&b);
        match (1..=MAX_KEYWORD).contains(&text.len()) && text.bytes().all(atom) {
            true => Ok(Self::Keyword(Keyword(text.into()))),
            false => Err(FlagError),
        }
    }
}

impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// A set of flags.
pub type FlagSet = BTreeSet<Flag>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_compare_without_case() {
        assert_eq!("\\SEEN".parse(), Ok(Flag::Seen));
        let flag = |text: &str| text.parse::<Flag>().expect("a flag");
        assert_eq!(flag("$Forwarded"), flag("$FORWARDED"));
        assert_eq!(flag("$Forwarded").as_str(), "$Forwarded");
        assert!(flag("a") < flag("B") && flag("A") < flag("b"));
        // The first spelling stays.
        let mut set = FlagSet::new();
        set.extend(["Work", "WORK", "a"].map(flag));
        let names: Vec<&str> = set.iter().map(Flag::as_str).collect();
        assert_eq!(names, ["a", "Work"]);
        let hashed: std::collections::HashSet<Flag> = ["Work", "WORK"].map(flag).into();
        assert_eq!(hashed.len(), 1);
        for bad in ["", "\\Recent", "\\Foo", "a b", "a]", "ü"] {
            assert_eq!(bad.parse::<Flag>(), Err(FlagError), "{bad:?}");
        }
    }
}
