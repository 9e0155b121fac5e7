//! The display name and the type of an account in a CSV file.

use super::AccountKind;
use crate::exchange::{self, Identity, Kind};
use crate::table::{Record, Table, optional};
use crate::{Field, Notes, Problem};

pub(super) const NAME: &str = "displayname fullname anzeigename nomcomplet nomdaffichage \
    nombreparamostrar nomevisualizzato nomedeexibicao weergavenaam";
/// Beside one of these headings, "Name" may be the other half of a name.
const NAME_PART: &str = "firstname givenname forename vorname lastname surname familyname nachname";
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

/// The column with the display names.
#[derive(Clone, Copy)]
pub(super) struct NameColumn {
    pub(super) index: usize,
    /// Its heading is only "Name".
    is_inferred: bool,
}

impl NameColumn {
    pub(super) fn of(table: &Table) -> Option<Self> {
        let stated = table.all(Field::Name).next();
        let inferred = || {
            table
                .headed("name")
                .find(|it| has_display_names(table, *it))
        };
        Some(Self {
            index: stated.or_else(inferred)?,
            is_inferred: stated.is_none(),
        })
    }

    /// Earlier releases ignored an inferred column, so its damage does not cost the account.
    pub(super) fn read(self, row: &Record, notes: &mut Notes) -> Result<String, Problem> {
        match name(row, self.index, notes) {
            Err(problem) if self.is_inferred => {
                notes.warn(
                    row.line,
                    format!("no display name is set: {}", problem.reason),
                );
                Ok(String::new())
            }
            read => read,
        }
    }
}

/// Whether a column "Name" holds neither logins, nor halves of names, nor Exchange's object names.
fn has_display_names(table: &Table, column: usize) -> bool {
    let is_login = |value: &str| {
        let is_usual = |one: char| one.is_ascii_graphic() && !one.is_ascii_uppercase();
        value.contains(['@', '\\']) || value.chars().all(is_usual)
    };
    let mut values = table.rows.iter().filter_map(|row| optional(row, column));
    !exchange::is_export(table) && table.headed(NAME_PART).count() != 1 && !values.all(is_login)
}

/// A display name with single spaces, if the store accepts it.
pub fn display_name(given: &str) -> Result<String, String> {
    let name = Vec::from_iter(given.split_whitespace()).join(" ");
    match name.chars().count() > NAME_LIMIT || name.contains(char::is_control) {
        true => Err(format!(
            "a name has at most {NAME_LIMIT} characters, and no control characters"
        )),
        false => Ok(name),
    }
}

/// Fails for a damaged name: a later import would not correct the account.
fn name(row: &Record, column: usize, notes: &mut Notes) -> Result<String, Problem> {
    const REMEDY: &str = "export with -Encoding UTF8, or save as CSV UTF-8";
    let given = optional(row, column).unwrap_or_default();
    let name = display_name(given).map_err(|why| Problem::new(row.line, why))?;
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
