//! An address in the form of the directory's keys.

use std::fmt;

use postino_types::EmailAddress;

/// A folded address. It prints as a lookup takes it: without quotes, and a catch-all as `@domain`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    /// In lower case.
    pub domain: String,
    /// In lower case and unquoted; empty for the catch-all.
    pub local_part: String,
}

impl Name {
    /// From parts that are already folded.
    pub fn new(domain: &str, local_part: &str) -> Self {
        Self {
            domain: domain.to_owned(),
            local_part: local_part.to_owned(),
        }
    }

    /// Folds an address that was validated before it was stored. The result depends on no IDNA tables, so the
    /// state machine may use it.
    pub fn of_stored(address: &str) -> Option<Self> {
        let (local_part, domain) = address.rsplit_once('@')?;
        let quoted = local_part
            .strip_prefix('"')
            .and_then(|it| it.strip_suffix('"'));
        let mut folded = quoted.unwrap_or(local_part).to_ascii_lowercase();
        let mut is_escaped = false;
        folded.retain(|character| {
            is_escaped = !is_escaped && character == '\\';
            !is_escaped
        });
        Some(Self {
            domain: domain.to_ascii_lowercase(),
            local_part: folded,
        })
    }

    /// Whether the local part has a `+tag`.
    pub fn has_tag(&self) -> bool {
        untagged(&self.local_part) != self.local_part
    }

    /// Whether it is `postmaster`, with or without a tag.
    pub fn is_postmaster(&self) -> bool {
        untagged(&self.local_part) == "postmaster"
    }

    /// Whether it may go to a split domain's old server. That server trusts this one, and could read other
    /// addresses as a route to another domain.
    pub fn is_plain(&self) -> bool {
        !self.local_part.contains(['%', '!', '@'])
    }
}

impl From<&EmailAddress> for Name {
    fn from(address: &EmailAddress) -> Self {
        Self {
            domain: address.domain().as_str().to_owned(),
            local_part: address.local().folded(),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.local_part, self.domain)
    }
}

/// A local part without its `+tag`.
pub fn untagged(local_part: &str) -> &str {
    match local_part.split_once('+') {
        Some((base, _)) if !base.is_empty() => base,
        _ => local_part,
    }
}
