//! Tells plaintext, hashes, lock markers and missing passwords apart.

use postino_credential::GivenPassword;

use super::digests::Form;
use super::{AccountKind, AccountOptions, Layout, Row};
use crate::status::is_among;
use crate::table::looks_hashed;
use crate::{Problem, Remedy};

/// Words that administrators write in place of a hash to lock an account.
const LOCKS: &str =
    "blocked deactivated deleted disabled expired inactive locked nologin suspended";

/// Whether an export has left the password out. SQL writes `NULL` or `\N`, and Google `****`.
pub(super) fn is_missing(field: &str) -> bool {
    let is_mask = field.chars().count() > 2 && field.chars().all(|one| "*•●".contains(one));
    let markers = ["", "null", "\\n", "-", "n/a"];
    // A remark such as "(not set)" or "<hidden>".
    let is_word = |one: char| one.is_alphabetic() || one == ' ';
    let is_remark = [('(', ')'), ('<', '>'), ('[', ']')]
        .iter()
        .any(|(open, close)| {
            let inner = field
                .strip_prefix(*open)
                .and_then(|rest| rest.strip_suffix(*close));
            inner.is_some_and(|inner| inner.chars().all(is_word))
        });
    is_mask || is_remark || markers.iter().any(|it| it.eq_ignore_ascii_case(field))
}

/// Whether the field is a lock marker, alone or before a hash. As plaintext, anyone could guess it.
fn is_locked(field: &str) -> bool {
    let rest = field.trim_start_matches(['!', '*']);
    let is_word = ["LK*", "NP*", "LOCKED*"]
        .iter()
        .any(|word| rest.starts_with(word));
    // Django marks an unusable password with `!` and 40 random characters.
    let is_unusable = field.starts_with('!')
        && rest.len() == 40
        && rest.bytes().all(|it| it.is_ascii_alphanumeric());
    let is_hash = looks_hashed(rest) || field.starts_with('!') && Form::of(rest).is_some();
    // Any text before the scheme, as in `off{SSHA}…`, makes a hash match no password.
    let behind = field.find('{').filter(|at| *at > 0).map(|at| &field[at..]);
    let is_marked = |it: &str| matches!(GivenPassword::parse(it), Ok(GivenPassword::Hashed(_)));
    let is_quoted = field.starts_with(|first: char| !first.is_ascii() || "\"'`".contains(first));
    rest != field && (rest.is_empty() || is_word || is_unusable || is_hash)
        || !is_quoted && behind.is_some_and(is_marked)
        || is_among(LOCKS, &rest.trim_end_matches(['!', '*']).to_lowercase())
}

/// Whether the row's password is locked, also behind its `{SCHEME}`.
pub(super) fn locks(row: &Row, options: &AccountOptions) -> bool {
    let field = row.password.expose().trim();
    let behind = field.strip_prefix('{').and_then(|it| it.split_once('}'));
    let is_marked = behind.is_some_and(|(_, value)| is_locked(value));
    let is_mask = field.len() > 2 && field.bytes().all(|it| it == b'*');
    let is_hash = row.layout == Layout::Hashes && row.scheme.is_none() && options.scheme.is_none();
    !is_mask
        && (is_locked(field)
            || is_hash && field.starts_with('!')
            || is_marked && GivenPassword::parse(field).is_err())
}

/// Whether the row has a password, and only its form tells whether that is plaintext.
pub(super) fn is_bare(row: &Row, options: &AccountOptions) -> bool {
    let field = row.password.expose().trim();
    let has_scheme = row.scheme.is_some() || options.scheme.is_some();
    let is_other = is_missing(field) || is_locked(field) || looks_hashed(field);
    row.kind == AccountKind::User && row.layout != Layout::Hashes && !has_scheme && !is_other
}

/// The password of a row; `None` if it is to be generated.
pub(super) fn of(row: &Row, options: &AccountOptions) -> Result<Option<GivenPassword>, Problem> {
    let problem = |reason: &str| Problem::new(row.line, reason);
    let field = row.password.expose();
    if is_missing(field.trim()) {
        return match options.generate_passwords {
            true => Ok(None),
            false => Err(problem("the password is missing").with(Remedy::GeneratePasswords)),
        };
    }
    if is_locked(field.trim()) {
        return Err(problem("the password is locked"));
    }
    let has_prefix = field.trim_start().starts_with('{');
    let parsed = match row.scheme.as_ref().or(options.scheme.as_ref()) {
        Some(scheme) if !has_prefix => GivenPassword::parse(&format!("{{{scheme}}}{field}")),
        _ if Form::of(field).is_some_and(Form::is_distinct) => {
            let why = "the password looks like a hash without a scheme ({PLAIN} marks plaintext)";
            return Err(problem(why).with(Remedy::Scheme));
        }
        _ if has_prefix || row.layout != Layout::Hashes => GivenPassword::parse(field),
        _ if field.starts_with(['!', '*']) => return Err(problem("the password is locked")),
        _ if !field.trim_start().starts_with('$') => {
            let why = "the password has no {SCHEME} prefix (DES-CRYPT is not supported)";
            return Err(problem(why).with(Remedy::Scheme));
        }
        _ => GivenPassword::parse_hash(field.trim()),
    };
    let password = parsed.map_err(|error| problem(&error.to_string()))?;
    let checked = password.check();
    checked.map_err(|error| problem(&error.to_string()))?;
    Ok(Some(password))
}
