//! The host's aliases file, in the format of aliases(5).

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use crate::error::Error;

/// Names in lower case, each with its list of targets as written.
#[derive(Debug, Default)]
pub(crate) struct Aliases {
    targets: BTreeMap<String, String>,
    /// The numbers of the lines that are no entry.
    pub(crate) malformed: Vec<usize>,
}

impl Aliases {
    /// A missing file has no aliases.
    pub(crate) fn read(path: &Path) -> Result<Self, Error> {
        match std::fs::read(path) {
            Ok(octets) => Ok(Self::parse(&String::from_utf8_lossy(&octets))),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(Error::Settings(format!("{}: {error}", path.display()))),
        }
    }

    pub(crate) fn parse(text: &str) -> Self {
        let mut entries: Vec<(usize, String)> = Vec::new();
        for (index, line) in text.trim_start_matches('\u{feff}').lines().enumerate() {
            let content = without_comment(line).trim();
            match entries.last_mut() {
                _ if content.is_empty() => {}
                Some((_, entry)) if line.starts_with([' ', '\t']) => {
                    entry.push(' ');
                    entry.push_str(content);
                }
                _ => entries.push((index + 1, content.to_owned())),
            }
        }
        let mut aliases = Self::default();
        for (number, entry) in entries {
            match entry.split_once(':') {
                Some((name, targets)) if !targets.trim().is_empty() => {
                    let name = name.trim().trim_matches('"').to_lowercase();
                    // As in Postfix, the first entry of a name counts.
                    let entry = aliases.targets.entry(name);
                    entry.or_insert_with(|| targets.trim().to_owned());
                }
                _ => aliases.malformed.push(number),
            }
        }
        aliases
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.targets.keys().map(String::as_str)
    }

    /// The targets of a name, which are separated by commas or white space.
    pub(crate) fn targets(&self, name: &str) -> Option<Vec<&str>> {
        let mut is_quoted = false;
        let targets = self.targets.get(name)?.split(move |c: char| {
            is_quoted ^= c == '"';
            !is_quoted && (c == ',' || c.is_whitespace())
        });
        Some(targets.filter(|target| !target.is_empty()).collect())
    }
}

/// A comment starts at a `#` that begins the line or follows white space.
fn without_comment(line: &str) -> &str {
    let starts_word = |at: &usize| line[..*at].chars().last().is_none_or(char::is_whitespace);
    let start = line.match_indices('#').map(|(at, _)| at).find(starts_word);
    &line[..start.unwrap_or(line.len())]
}
