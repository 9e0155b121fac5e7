//! Detects the format of an alias file.

mod csv;
mod postfix;
mod recipients;

use std::collections::HashSet;

use postino_types::{Domain, EmailAddress};

use crate::text::{decode, names_in, separator};
use crate::{Mapping, Notes, Problem};
pub use postfix::unsupported_target;

/// A name with its targets, as the file spells them. Either may lack a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AliasEntry {
    /// The number of its first line.
    pub line: u64,
    /// An address, a user name, `@DOMAIN`, or a domain that a `virtual` table declares.
    pub name: String,
    /// May be empty. [`unsupported_target`] tells commands and files from addresses.
    pub targets: Vec<String>,
    /// What the file says that the name is.
    pub kind: AliasKind,
}

/// What the name of an entry is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AliasKind {
    /// An alias, or an account that forwards: the file does not say.
    Any,
    /// A further address of its target, so not an account.
    Address,
    /// An account that forwards. It is among its own targets if it keeps a copy.
    Forwarding,
}

/// The content of an alias file.
#[derive(Debug, Clone)]
pub struct AliasFile {
    /// In the file's order. The CSV rows for one name are joined; a Postfix table may repeat a name.
    pub entries: Vec<AliasEntry>,
    /// The other rows, and warnings.
    pub notes: Notes,
    /// What the file has besides its entries.
    pub context: AliasContext,
}

/// What a caller needs to know before it concludes that a file lacks a name.
#[derive(Debug, Clone, Default)]
pub struct AliasContext {
    /// In CSV, a domain's name stands for its catch-all.
    pub is_csv: bool,
    /// The lines of the entries in the format of aliases(5).
    pub local_lines: Vec<u64>,
    /// The number of lines.
    pub lines: u64,
    /// The names of the rows that are turned off.
    pub inactive: Vec<String>,
    /// The words of the skipped lines, and of rows that a quote may hide, in lower case.
    pub skipped_names: Vec<String>,
    /// Why entries may be missing although no line is skipped.
    pub doubt: Option<Problem>,
}

/// Reads a Postfix `virtual` table, an `aliases` file or CSV. `columns` says what CSV columns hold.
///
/// Fails if the file is not text, or if a column's meaning is missing or in doubt.
pub fn read_aliases(bytes: &[u8], columns: &[Mapping]) -> Result<AliasFile, Problem> {
    let mut notes = Notes::default();
    let text = decode(bytes)?;
    let mut context = AliasContext::default();
    let entries = match (
        csv::declared_delimiter(&text, columns),
        separator(&text, b",;\t: "),
    ) {
        (Some(delimiter), _) | (None, delimiter @ (b',' | b';')) => {
            csv::entries(&text, delimiter, columns, &mut notes, &mut context)?
        }
        (None, delimiter) if !columns.is_empty() => {
            csv::entries(&text, delimiter, columns, &mut notes, &mut context)?
        }
        (None, _) => {
            context.doubt = postfix::open_end(&text);
            postfix::entries(&text, &mut notes, &mut context.local_lines)
        }
    };
    if entries.is_empty() && notes.skipped.is_empty() {
        notes.warn(1, "the file has no aliases");
    }
    let skipped: HashSet<u64> = notes.skipped.iter().map(|it| it.line).collect();
    for (line, text) in (1..).zip(text.lines()) {
        context.lines = line;
        if skipped.contains(&line) {
            context.skipped_names.extend(names_in(text));
        }
    }
    Ok(AliasFile {
        entries,
        notes,
        context,
    })
}

/// The address of an alias or `@DOMAIN`, as it is stored, with its domain.
pub fn alias_address(text: &str) -> Result<(String, Domain), String> {
    if let Some(domain) = text.strip_prefix('@') {
        let domain = domain
            .parse::<Domain>()
            .map_err(|error| error.to_string())?;
        return Ok((format!("@{domain}"), domain));
    }
    let address = text.parse::<EmailAddress>();
    let address = address.map_err(|error| format!("invalid address: {error}"))?;
    Ok((address.to_string(), address.domain().clone()))
}

#[cfg(test)]
mod tests;
