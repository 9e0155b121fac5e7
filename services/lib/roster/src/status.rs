//! The columns that disable a row.

use crate::table::{Record, Table, normalised};
use crate::{Field, Problem, Remedy, exchange};

// Headings and values in normalised form.
pub(crate) const ACTIVE: &str = "active enabled isactive isenabled accountenabled accountactive \
    loginenabled aktiv aktiviert actif activo habilitado attivo abilitato ativo actief";
pub(crate) const DISABLED: &str = "disabled suspended blocked locked inactive deactivated archived \
    expired isdisabled issuspended isblocked islocked accountdisabled accountlocked lockedout nologin \
    blockcredential blocksignin signinblocked gesperrt deaktiviert inaktiv desactive bloque suspendu \
    inactif bloqueado suspendido suspenso inactivo inativo bloccato sospeso disabilitato geblokkeerd";
pub(crate) const STATUS: &str = "status accountstatus userstatus signinstatus loginstatus \
    accountstate newstatus kontostatus statut";
pub(crate) const DELETED: &str = "deleted isdeleted deletedat deleteddatetime softdeletiontimestamp \
    disabledat suspendedat lockedat whensoftdeleted isinactivemailbox";
const YES: &str = "1 true t yes y on x ja wahr oui vrai si verdadero vero sim verdadeiro waar \
    prawda pravda sant sand sann tosi igaz doğru истина";
const NO: &str = "0 false f no n off nein falsch non faux falso nao nee onwaar \
    fałsz nepravda falskt falsk usann epatosi hamis yanliş ложь";
const ALLOWED: &str = "allowed ok normal unlocked";
const BLOCKED: &str = "deleted closed terminated banned denied";
/// Parts of a heading that suggest a blocked user.
const SUSPECT: &str = "disab suspen block lock deactiv inactiv expir delet terminat sperr bloq";
/// Parts of a heading that suggest a blocked user if the value is "no".
const PERMITTING: &str = "enabl allow permit access activ aktiv canlog approved";
/// Parts of the headings of yes/no columns that are known not to block a user.
const HARMLESS: &str = "sync licen 2sv mfa protection gemini migrat newsletter recovery hidden \
    forward vacation moderator location country language";
/// The same, unless the heading also has a part of [`LOCKING`], as "Blocked by admin" does.
const MOSTLY_HARMLESS: &str = "password admin";
const LOCKING: &str = "disab suspen lock deactiv expired sperr bloq";
/// The same for the properties of Exchange.
const HARMLESS_IN_EXCHANGE: &str = "holdenabled quotadefaults policyenabled auditenabled isshared \
    isresource islinked ismailboxenabled imapenabled popenabled owaenabled mapienabled messagecopy \
    requiresender";

pub(crate) fn is_among(words: &str, word: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

pub(crate) fn yes_or_no(word: &str) -> Option<bool> {
    (is_among(YES, word) || is_among(NO, word)).then(|| is_among(YES, word))
}

/// Whether a word such as "suspended" blocks the user; `None` for other words.
fn blocks(word: &str) -> Option<bool> {
    let is_blocked = is_among(DISABLED, word) || is_among(BLOCKED, word);
    (is_blocked || is_among(ACTIVE, word) || is_among(ALLOWED, word)).then_some(is_blocked)
}

/// Whether the value says that a user is active or blocked.
pub(crate) fn is_status(value: &str) -> bool {
    let word = normalised(value);
    blocks(&word).is_some() || word.len() > 1 && yes_or_no(&word).is_some()
}

/// The columns that [`is_disabled`] reads.
pub(crate) fn columns(table: &Table) -> impl Iterator<Item = (usize, Field)> {
    let fields = [
        Field::Active,
        Field::Disabled,
        Field::Status,
        Field::Deleted,
    ];
    let columns = table.columns.iter().map(|it| (it.index, it.field));
    columns.filter(move |(_, field)| fields.contains(field))
}

/// Whether a column says that the row's user was deleted.
pub(crate) fn is_deleted(table: &Table, row: &Record) -> bool {
    let values = table
        .all(Field::Deleted)
        .filter_map(|it| crate::table::optional(row, it));
    values
        .map(normalised)
        .any(|word| yes_or_no(&word).unwrap_or(!word.is_empty()))
}

/// Whether any column disables the row. Fails for a value that is not understood.
pub(crate) fn is_disabled(table: &Table, row: &Record) -> Result<bool, Problem> {
    let mut disabled = false;
    for (column, field) in columns(table) {
        let (value, name) = (row.value(column), || table.name(column));
        if matches!(value, "" | "NULL" | "null" | "\\N") {
            continue;
        }
        let word = normalised(value);
        let verdict = match field {
            Field::Deleted => Some(yes_or_no(&word).unwrap_or(!word.is_empty())),
            Field::Disabled => yes_or_no(&word).or_else(|| blocks(&word)),
            Field::Active => yes_or_no(&word).map(|yes| !yes).or_else(|| blocks(&word)),
            _ => blocks(&word),
        };
        disabled |= verdict.ok_or_else(|| match field {
            Field::Status => {
                let why = format!("the column {} must be active or disabled", name());
                Problem::new(row.line, why).with(Remedy::MapColumn)
            }
            _ => Problem::new(row.line, format!("the column {} must be yes or no", name())),
        })?;
    }
    Ok(disabled)
}

/// Fails if one of the `unread` columns may say that a user is blocked.
pub(crate) fn check_unread(table: &Table, unread: &[usize]) -> Result<(), Problem> {
    let Some(column) = unread.iter().find(|column| may_block(table, **column)) else {
        return Ok(());
    };
    let why = format!(
        "the column {} may say who is blocked, and must be mapped to active, disabled, status, \
         deleted or ignore",
        table.name(*column)
    );
    Err(Problem::new(table.line(), why).with(Remedy::MapColumn))
}

fn may_block(table: &Table, column: usize) -> bool {
    let heading = normalised(table.heading(column));
    let has_part = |parts: &str| parts.split(' ').any(|part| heading.contains(part));
    // "NO" is also Norway.
    let is_harmless = has_part(HARMLESS) || has_part(MOSTLY_HARMLESS) && !has_part(LOCKING);
    if is_harmless || has_part(HARMLESS_IN_EXCHANGE) && exchange::is_export(table) {
        return false;
    }
    let words: Vec<String> = table.values(column).map(normalised).collect();
    let is_flag = |word: &String| yes_or_no(word).is_some();
    // A constant number or letter is as likely an id.
    let is_telling = words.iter().any(|word| word.len() > 1 || *word != words[0])
        || has_part(PERMITTING) && words.iter().any(|word| yes_or_no(word) == Some(false));
    // One user called "Locked" or a department "Archived" does not make a status column.
    let statuses = words.iter().filter(|word| blocks(word).is_some()).count();
    let is_blocked = |word: &String| blocks(word) == Some(true);
    has_part(SUSPECT) && words.iter().any(|word| yes_or_no(word) != Some(false))
        || statuses * 2 >= words.len() && words.iter().any(is_blocked)
        || words.iter().all(is_flag) && is_telling
}
