//! JMAP keywords and the IMAP flags that store them (RFC 8621 section 4.1.1).

use std::sync::Arc;

use postino_jmap::SetError;
use postino_proto::keywords::{LIMIT, is_well_known};
use postino_proto::store::v1::EmailFlags;
use postino_types::Flag;
use serde_json::Value;

const SEEN: u32 = 1;
const FLAGGED: u32 = 4;
const DRAFT: u32 = 16;

/// The keywords that are system flags, with their bits.
const SYSTEM: [(&str, u32); 4] = [
    ("$seen", SEEN),
    ("$answered", 2),
    ("$flagged", FLAGGED),
    ("$draft", DRAFT),
];

/// The registered spellings, for IMAP clients that compare with case.
const SPELLINGS: [&str; 5] = ["$Forwarded", "$Junk", "$NotJunk", "$Phishing", "$MDNSent"];

/// One valid keyword.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Keyword {
    /// The bit of a system flag.
    System(u32),
    /// In lower case.
    Other(String),
}

impl Keyword {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let name = text.to_ascii_lowercase();
        match SYSTEM.iter().find(|(known, _)| *known == name) {
            Some((_, bit)) => Some(Self::System(*bit)),
            None => matches!(name.parse(), Ok(Flag::Keyword(_))).then_some(Self::Other(name)),
        }
    }
}

/// The keywords of an email.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Keywords {
    system: u32,
    /// In lower case, sorted.
    others: Option<Arc<Vec<String>>>,
}

impl Keywords {
    /// Shares its list with `previous` if they are equal, as those of neighbours often are.
    pub(super) fn new(flags: &EmailFlags, previous: &Self) -> Self {
        // An IMAP keyword with the name of a system keyword is not shown: JMAP could not remove it.
        let other = |name: &String| match Keyword::parse(name)? {
            Keyword::Other(name) => Some(name),
            Keyword::System(_) => None,
        };
        let mut others: Vec<String> = flags.keywords.iter().filter_map(other).collect();
        others.sort_unstable();
        others.dedup();
        Self {
            system: flags.system_flags,
            others: match others == previous.others() {
                true => previous.others.clone(),
                false => (!others.is_empty()).then(|| Arc::new(others)),
            },
        }
    }

    fn others(&self) -> &[String] {
        self.others.as_deref().map_or(&[], Vec::as_slice)
    }

    pub(crate) fn has(&self, keyword: &Keyword) -> bool {
        match keyword {
            Keyword::System(bit) => self.system & bit != 0,
            Keyword::Other(name) => self.others().contains(name),
        }
    }

    /// Whether the email counts as unread (RFC 8621 section 2).
    pub(crate) fn is_unread(&self) -> bool {
        self.system & (SEEN | DRAFT) == 0
    }

    pub(crate) fn is_seen(&self) -> bool {
        self.system & SEEN != 0
    }

    pub(crate) fn is_flagged(&self) -> bool {
        self.system & FLAGGED != 0
    }

    pub(crate) fn is_draft(&self) -> bool {
        self.system & DRAFT != 0
    }

    /// The bits of the flags that a list of conversations shows: seen, flagged and draft.
    pub(crate) fn listed_flags(&self) -> u32 {
        self.system & (SEEN | FLAGGED | DRAFT)
    }

    /// An upper bound of the memory of its list.
    pub(super) fn octets(&self) -> usize {
        let name = |name: &String| size_of::<String>() + name.len() + super::ALLOCATION;
        // The counters of the `Arc`, the `Vec` with its least capacity, and two allocations.
        let list = 16 + 4 * size_of::<String>() + 2 * super::ALLOCATION;
        let others = self.others.iter();
        others
            .map(|it| list + it.iter().map(name).sum::<usize>())
            .sum()
    }

    /// The `keywords` property.
    pub(crate) fn to_json(&self) -> Value {
        let system = SYSTEM.iter().filter(|(_, bit)| self.system & bit != 0);
        let others = self.others().iter().map(String::as_str);
        let names = system.map(|(name, _)| *name).chain(others);
        names.map(|name| (name, true)).collect()
    }
}

/// The flags of a `keywords` object. Null is empty.
pub(crate) fn parse(value: &Value) -> Result<EmailFlags, SetError> {
    let mut flags = EmailFlags::default();
    match value {
        Value::Null => {}
        Value::Object(names) if names.values().all(|value| *value == true) => {
            for name in names.keys() {
                add(&mut flags, name)?;
            }
        }
        _ => return Err(SetError::invalid("keywords", "each value must be true")),
    }
    Ok(flags)
}

/// The keywords that count towards the limit.
fn counted(flags: &EmailFlags) -> usize {
    flags
        .keywords
        .iter()
        .filter(|it| !is_well_known(it))
        .count()
}

/// Adds the flag of a keyword.
pub(crate) fn add(flags: &mut EmailFlags, name: &str) -> Result<(), SetError> {
    match Keyword::parse(name) {
        Some(Keyword::System(bit)) => flags.system_flags |= bit,
        Some(Keyword::Other(name)) if !is_well_known(&name) && counted(flags) >= LIMIT => {
            let text = format!("too many keywords: the limit is {LIMIT} per mailbox");
            return Err(SetError::described("tooManyKeywords", text));
        }
        Some(Keyword::Other(name)) => {
            let known = SPELLINGS.iter().find(|is| is.eq_ignore_ascii_case(&name));
            let name = known.map_or(name, |is| (*is).to_owned());
            // Well-known keywords do not count, so their spellings must not add up.
            if !flags.keywords.contains(&name) {
                flags.keywords.push(name);
            }
        }
        None => return Err(SetError::invalid("keywords", "a keyword is not valid")),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn keywords_are_flags_and_back() {
        let mut flags = parse(&json!({"$Seen": true, "$forwarded": true})).expect("valid");
        assert_eq!(flags.system_flags, 1);
        add(&mut flags, "$FORWARDED").expect("valid");
        assert_eq!(flags.keywords, ["$Forwarded"]);
        flags
            .keywords
            .extend(["$FORWARDED".into(), "$draft".into()]);
        let shown = Keywords::new(&flags, &Keywords::default()).to_json();
        assert_eq!(shown, json!({"$seen": true, "$forwarded": true}));
        for bad in [
            json!({"\\Deleted": true}),
            json!({"a b": true}),
            json!({"a": false}),
            json!(["a"]),
        ] {
            assert!(parse(&bad).is_err(), "{bad}");
        }
    }
}
