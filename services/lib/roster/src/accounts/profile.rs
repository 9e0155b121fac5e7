//! The display name and the type of an account in a CSV file.

use super::AccountKind;
use crate::exchange::{Identity, Kind};
use crate::table::{Record, Table, optional};
use crate::{Notes, Problem};

pub(super) const NAME: &str = "displayname fullname anzeigename nomcomplet nomdaffichage \
    nombreparamostrar nomevisualizzato nomedeexibicao weergavenaam";
/// The store's limit, in characters.
const NAME_LIMIT: usize = 256;

/// `None` for a row that needs no account.
pub(super) fn kind(
    identity: &Identity,
    table: &Table,
    row: &Record,
    notes: &mut Notes,
) -> Result<Option<AccountKind>, Problem> {
    Ok(match identity.kind(table, row)? {
        Kind::User => Some(AccountKind::User),
        Kind::Shared => Some(AccountKind::Shared),
        Kind::Room => Some(AccountKind::Room),
        kind @ (Kind::System | Kind::Contact) => {
            notes.warn(row.line, kind.omission());
            None
        }
        kind @ Kind::Group => return Err(Problem::new(row.line, kind.omission())),
    })
}

/// Fails for a damaged name: a later import would not correct the account.
pub(super) fn name(row: &Record, column: usize, notes: &mut Notes) -> Result<String, Problem> {
    const REMEDY: &str = "export with -Encoding UTF8, or save as CSV UTF-8";
    let given = optional(row, column).unwrap_or_default();
    let name = Vec::from_iter(given.split_whitespace()).join(" ");
    if name.chars().count() > NAME_LIMIT || name.contains(char::is_control) {
        let why = format!("a name has at most {NAME_LIMIT} characters, and no control characters");
        return Err(Problem::new(row.line, why));
    }
    // Windows PowerShell writes ASCII by default, with "?" for every other letter.
    let inner = name.strip_suffix('?').unwrap_or(&name);
    if inner.contains(['?', char::REPLACEMENT_CHARACTER]) {
        let why = format!("the name has \"?\" in place of a letter; {REMEDY}");
        return Err(Problem::new(row.line, why));
    }
    if inner != name {
        let why = format!("the name ends in \"?\"; if that was a letter, {REMEDY}");
        notes.warn(row.line, why);
    }
    Ok(name)
}
