//! Entries of the sender allow and deny lists.

use postino_types::{Domain, EmailAddress};
use serde::{Deserialize, Serialize};

/// `USER@DOMAIN`, `DOMAIN`, or `.DOMAIN` for its subdomains. Case is ignored, and an address also
/// matches with any `+tag`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SenderPattern(String);

impl SenderPattern {
    pub(crate) fn matches(&self, sender: &EmailAddress) -> bool {
        let domain = sender.domain().as_str();
        if self.0.contains('@') {
            let is_it = |address: &EmailAddress| address.folded() == self.0;
            is_it(sender) || sender.without_tag().as_ref().is_some_and(is_it)
        } else if self.0.starts_with('.') {
            domain.ends_with(&self.0)
        } else {
            domain == self.0
        }
    }
}

impl TryFrom<String> for SenderPattern {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let normalized = match text.strip_prefix('.') {
            // A wildcard would be read as a literal and never match.
            _ if text.contains('*') => None,
            _ if text.contains('@') => text.parse().ok().map(|a: EmailAddress| a.folded()),
            Some(parent) => parent.parse().ok().map(|d: Domain| format!(".{d}")),
            None => text.parse().ok().map(|d: Domain| d.to_string()),
        };
        let error = || format!("{text:?} is not a sender: write USER@DOMAIN, DOMAIN or .DOMAIN");
        normalized.map(Self).ok_or_else(error)
    }
}

impl From<SenderPattern> for String {
    fn from(pattern: SenderPattern) -> Self {
        pattern.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_labels_in_any_case() {
        for (pattern, sender, matches) in [
            ("Ann@A.test", "aNN@a.TEST", true),
            ("ann@a.test", "ann+news@a.test", true),
            ("ann+news@a.test", "ann@a.test", false),
            ("ann@a.test", "joann@a.test", false),
            ("A.test", "ann@a.test", true),
            ("a.test", "ann@mail.a.test", false),
            (".a.test", "ann@mail.a.test", true),
            (".a.test", "ann@a.test", false),
            (".a.test", "ann@aa.test", false),
            ("bücher.test", "ann@xn--bcher-kva.test", true),
        ] {
            let parsed = SenderPattern::try_from(pattern.to_owned()).expect("a pattern");
            let address = sender.parse().expect("an address");
            assert_eq!(parsed.matches(&address), matches, "{pattern} {sender}");
        }
    }
}
