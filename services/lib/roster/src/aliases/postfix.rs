//! The syntax of Postfix's virtual(5) and aliases(5) files.

use super::AliasEntry;
use crate::text::significant_lines;
use crate::{Notes, Problem};

/// The entries of either format; a colon after the name marks that of aliases(5), and adds the line to
/// `local_lines`.
pub(super) fn entries(
    text: &str,
    notes: &mut Notes,
    local_lines: &mut Vec<u64>,
) -> Vec<AliasEntry> {
    let mut logical: Vec<(u64, String)> = Vec::new();
    for (line, text) in significant_lines(text) {
        let text = without_comment(text);
        match logical.last_mut() {
            Some((_, before)) if text.starts_with(char::is_whitespace) => *before += text,
            None if text.starts_with(char::is_whitespace) => {
                notes.skip(line, "the line starts with a space, but continues no entry");
            }
            _ => logical.push((line, text.to_owned())),
        }
    }
    logical
        .iter()
        .map(|(line, text)| entry(*line, text, local_lines))
        .collect()
}

/// The problem of a file whose last entry announces another target.
pub(super) fn open_end(text: &str) -> Option<Problem> {
    let (line, last) = significant_lines(text).last()?;
    let why = "the last entry ends with a comma, so the file may be truncated";
    let is_open = without_comment(last).trim_end().ends_with(',');
    is_open.then(|| Problem::new(line, why))
}

/// Postfix has no trailing comments, but people write them; their words must not become targets.
fn without_comment(text: &str) -> &str {
    let after_space = |at: &usize| text[..*at].ends_with(char::is_whitespace);
    let start = unquoted(text, |one| one == '#').find(after_space);
    &text[..start.unwrap_or(text.len())]
}

fn entry(line: u64, text: &str, local_lines: &mut Vec<u64>) -> AliasEntry {
    let end = unquoted(text, |one| one == ':' || one.is_whitespace()).next();
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    let rest = rest.trim_start();
    let colon = rest
        .strip_prefix(':')
        .filter(|_| !rest.starts_with(":include:"));
    local_lines.extend((colon.is_some() && !name.contains('@')).then_some(line));
    AliasEntry {
        line,
        name: unquote(name).to_owned(),
        targets: targets(colon.unwrap_or(rest)),
        kind: super::AliasKind::Any,
    }
}

/// The targets of a list with commas or spaces.
pub(super) fn targets(text: &str) -> Vec<String> {
    let parts = split(text, |one| one == ',');
    let targets = parts.into_iter().flat_map(|part| {
        let angled = part
            .strip_suffix('>')
            .and_then(|part| part.rsplit_once('<'));
        match angled {
            _ if unsupported_target(part).is_some() => vec![part],
            Some((phrase, address)) if !phrase.contains('@') => vec![address],
            _ => split(part, char::is_whitespace),
        }
    });
    targets
        .map(|target| unquote(target).trim_start_matches('\\').to_owned())
        .collect()
}

/// The kind of a target that is not an address.
pub fn unsupported_target(target: &str) -> Option<&'static str> {
    match target.trim_start_matches('"') {
        target if target.starts_with('|') => Some("delivery to a command"),
        target if target.starts_with('/') => Some("delivery to a file"),
        target if target.to_ascii_lowercase().starts_with(":include:") => Some("an :include: list"),
        _ => None,
    }
}

fn unquote(text: &str) -> &str {
    let inner = text
        .strip_prefix('"')
        .and_then(|text| text.strip_suffix('"'));
    inner.unwrap_or(text)
}

/// The offsets of the matching characters outside double quotes.
fn unquoted(text: &str, matches: fn(char) -> bool) -> impl Iterator<Item = usize> {
    let mut quoted = false;
    text.char_indices().filter_map(move |(at, one)| {
        quoted ^= one == '"';
        (!quoted && matches(one)).then_some(at)
    })
}

/// The non-empty parts between separators outside double quotes.
fn split(text: &str, is_separator: fn(char) -> bool) -> Vec<&str> {
    let mut start = 0;
    let parts = unquoted(text, is_separator).chain([text.len()]).map(|end| {
        let part = &text[start..end];
        start = end;
        part.trim_start_matches(is_separator).trim()
    });
    parts.filter(|part| !part.is_empty()).collect()
}
