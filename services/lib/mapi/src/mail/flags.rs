//! A message's state as IMAP flags.

use std::collections::HashSet;

use crate::keys;
use crate::source::Source;

/// The longest keyword that the store takes.
const MAX_KEYWORD: usize = 100;

pub(super) fn read(source: &Source<'_>) -> Vec<String> {
    let verb = source.integer(keys::LAST_VERB);
    let is_never_sent = source.is("IPM.StickyNote") || source.is("IPM.Post");
    let states = [
        ("\\Seen", source.has_bit(keys::FLAGS, 0x1)),
        (
            "\\Answered",
            matches!(verb, Some(102 | 103)) || source.has_bit(keys::STATUS, 0x200),
        ),
        ("\\Flagged", source.integer(keys::FLAG_STATUS) == Some(2)),
        (
            "\\Draft",
            source.has_bit(keys::FLAGS, 0x8) && !is_never_sent,
        ),
        ("$Forwarded", verb == Some(104)),
    ];
    let states = states
        .into_iter()
        .filter(|it| it.1)
        .map(|it| it.0.to_owned());
    let mut seen = HashSet::new();
    states
        .chain(source.categories().iter().map(|it| keyword(it)))
        .filter(|it| !it.is_empty() && seen.insert(it.to_ascii_lowercase()))
        .collect()
}

/// A category as an atom. Other bytes are written as `=xx`. So is `$`, which starts keywords with a meaning.
fn keyword(category: &str) -> String {
    let mut keyword = String::new();
    for character in category.chars() {
        let piece = match character {
            ' ' => "_".to_owned(),
            c if c.is_ascii_graphic() && !"(){%*\"\\]=$".contains(c) => c.to_string(),
            c => c
                .to_string()
                .bytes()
                .map(|byte| format!("={byte:02x}"))
                .collect(),
        };
        if keyword.len() + piece.len() > MAX_KEYWORD {
            break;
        }
        keyword.push_str(&piece);
    }
    keyword
}
