//! Lists of proxy addresses, such as `SMTP:a@x smtp:b@x X500:/o=x/cn=a`.

use std::ops::Range;

/// The content of one cell.
#[derive(Debug, Default)]
pub(crate) struct Proxies {
    /// All SMTP addresses.
    pub(crate) addresses: Vec<String>,
    /// The one with `SMTP:` in capitals.
    pub(crate) primary: Option<String>,
    /// Whether there are addresses of other protocols.
    pub(crate) has_others: bool,
    /// Where the X.500 addresses are in the cell.
    pub(crate) x500: Vec<Range<usize>>,
}

/// The protocol before an address. `mailto:` is none.
fn protocol(text: &str) -> Option<&str> {
    let end = text.find(|one: char| !one.is_ascii_alphanumeric())?;
    let is_prefix = end > 1 && text[end..].starts_with(':');
    Some(&text[..end]).filter(|name| is_prefix && !name.eq_ignore_ascii_case("mailto"))
}

/// The text without `smtp:`.
pub(crate) fn without_prefix(text: &str) -> &str {
    match protocol(text) {
        Some(name) if name.eq_ignore_ascii_case("smtp") => text[name.len() + 1..].trim_start(),
        _ => text,
    }
}

/// Whether the cell is such a list.
pub(crate) fn is_list(cell: &str) -> bool {
    let start = cell.trim_start_matches(['{', '[', '"']);
    let is_other = |name: &str| {
        let known = ["x500", "x400", "sip", "spo", "eum"];
        known.iter().any(|it| it.eq_ignore_ascii_case(name))
    };
    protocol(start).is_some_and(is_other) || cell.to_ascii_lowercase().contains("smtp:")
}

/// Whether `Export-Csv` has written the name of the list's type in place of its values.
pub(crate) fn is_unjoined(cell: &str) -> bool {
    let name = cell.trim_start_matches("Deserialized.");
    let is_type = name.starts_with("System.") || name.starts_with("Microsoft.");
    is_type && !name.contains('@')
}

/// Whether PowerShell's formatting has dropped the end of the list.
pub(crate) fn is_cut(cell: &str) -> bool {
    let cell = cell.trim_end_matches('}');
    cell.ends_with("...") || cell.ends_with('…')
}

/// Reads a list with any of the usual separators. An X.500 address has spaces, and may have an `@`.
pub(crate) fn read(cell: &str) -> Proxies {
    // The Microsoft 365 admin center separates with "+", which also starts a tag.
    let is_separator = |(at, one): &(usize, char)| match one {
        '+' => protocol(&cell[at + 1..]).is_some(),
        _ => one.is_whitespace() || ",;|{}[]\"".contains(*one),
    };
    let ends = cell.char_indices().filter(is_separator);
    let (mut found, mut start, mut current) = (Proxies::default(), 0, "smtp");
    for (end, separator) in ends.chain([(cell.len(), ' ')]) {
        let mut word = &cell[start..end];
        start = end + separator.len_utf8();
        let prefix = protocol(word);
        if let Some(name) = prefix {
            (current, word) = (name, &word[name.len() + 1..]);
        }
        if current.eq_ignore_ascii_case("x500") {
            if prefix.is_some() {
                found.x500.push(end - word.len()..end);
            } else if let Some(last) = found.x500.last_mut().filter(|_| !word.is_empty()) {
                last.end = end;
            }
        }
        if !current.eq_ignore_ascii_case("smtp") {
            found.has_others = true;
        } else if word.contains('@') || prefix.is_some() && !word.is_empty() {
            if current == "SMTP" {
                found.primary.get_or_insert_with(|| word.to_owned());
            }
            found.addresses.push(word.to_owned());
        }
    }
    found
}
