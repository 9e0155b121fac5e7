//! Tag lists (RFC 6376 section 3.2).

use std::collections::BTreeSet;

/// The tags of a signature or key record, without the whitespace around names and values.
pub(crate) struct Tags<'a>(Vec<(&'a str, &'a str)>);

impl<'a> Tags<'a> {
    /// Parses a whole list, which may end with a semicolon.
    pub(crate) fn parse(text: &'a str) -> Option<Self> {
        let text = text.trim_ascii();
        Self::from_specs(text.strip_suffix(';').unwrap_or(text).split(';'))
    }

    /// `None` if a tag is malformed or repeated. Names that differ only in case count as repeated,
    /// because verifiers disagree on which of the two applies.
    pub(crate) fn from_specs(specs: impl Iterator<Item = &'a str>) -> Option<Self> {
        let mut names = BTreeSet::new();
        let tags = specs.map(|spec| {
            let (name, value) = spec.split_once('=')?;
            let name = name.trim_ascii();
            // The hyphen is not in the grammar, but signers use it in tags of their own.
            let in_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
            let is_valid = name.starts_with(|c: char| c.is_ascii_alphabetic())
                && name.chars().all(in_name)
                && !value.contains(|c: char| c.is_ascii_control() && !c.is_ascii_whitespace())
                && names.insert(name.to_ascii_lowercase());
            is_valid.then_some((name, value.trim_ascii()))
        });
        tags.collect::<Option<_>>().map(Self)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&'a str> {
        let tag = self.0.iter().find(|(found, _)| *found == name);
        tag.map(|(_, value)| *value)
    }

    /// Whether a colon-separated value has this item. `None` if the tag is absent.
    pub(crate) fn lists(&self, name: &str, item: &str) -> Option<bool> {
        let mut items = self.get(name)?.split(':');
        Some(items.any(|found| found.trim_ascii().eq_ignore_ascii_case(item)))
    }
}
