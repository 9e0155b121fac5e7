//! Detects the format of an account file, and checks its rows.

pub(crate) mod csv;
mod digests;
mod limits;
mod passwd;
mod password;
pub(crate) mod profile;
mod unlabelled;

use std::collections::HashMap;

use postino_credential::GivenPassword;
use postino_types::{Domain, EmailAddress, Secret};

use crate::table::{self, looks_hashed, trimmed};
use crate::text::{decode, separator};
use crate::{Mapping, Notes, Problem, Quota, Remedy, account_address};

/// How to read an account file.
#[derive(Debug, Clone, Default)]
pub struct AccountOptions {
    /// The domain of user names that have none.
    pub domain: Option<Domain>,
    /// The scheme of passwords without a `{SCHEME}` prefix.
    pub scheme: Option<String>,
    /// What columns hold, in place of what their headings say.
    pub columns: Vec<Mapping>,
    /// Accepts rows without a password. The caller generates one for each.
    pub generate_passwords: bool,
    /// Accepts the format `address,password` without a header row, with a warning, unless its second
    /// column looks like names, addresses or weak passwords. Hashes are accepted in any case.
    pub unlabelled_passwords: bool,
    /// Accepts a row with a locked password, as a disabled account that no password opens.
    pub locked_accounts: bool,
}

/// What an account is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountKind {
    /// A person, who logs in.
    User,
    /// A shared mailbox, which has no login.
    Shared,
    /// A room or equipment: a shared mailbox that accepts invitations.
    Room,
}

/// An account in a hosted domain. No two of a file have the same address.
#[derive(Debug, Clone)]
pub struct Account {
    /// The line of the file, from 1.
    pub line: u64,
    /// The address, which has no tag.
    pub address: EmailAddress,
    /// `None` if it is not a user, or with [`AccountOptions::generate_passwords`].
    pub password: Option<GivenPassword>,
    /// `None`: the system's default.
    pub quota: Option<Quota>,
    /// Whether the account must not log in.
    pub disabled: bool,
    /// The display name; may be empty.
    pub name: String,
    /// A user, unless a column says otherwise.
    pub kind: AccountKind,
}

/// The content of an account file.
#[derive(Debug, Clone)]
pub struct AccountFile {
    /// The valid rows, in the file's order.
    pub accounts: Vec<Account>,
    /// The other rows, and warnings.
    pub notes: Notes,
}

/// How a row's fields were identified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// By the format, or by a header that says "hash": a password is a hash.
    Hashes,
    /// By a header: a password is plaintext unless it has the form of a hash.
    Labelled,
    /// The same by position alone, so the columns may be swapped. With the password's column.
    Unlabelled(usize),
}

/// An account as the file gives it.
#[derive(Debug)]
struct Row {
    line: u64,
    layout: Layout,
    name: String,
    password: Secret,
    scheme: Option<String>,
    quota: Option<Quota>,
    disabled: bool,
    /// A limit on the login that Postino cannot apply. It disables the account.
    limit: Option<Problem>,
    display_name: String,
    kind: AccountKind,
}

/// Reads a Dovecot passwd-file, `postfix-accounts.cf` or CSV. `hosts` tells whether a domain is hosted.
///
/// Fails if the file is not text, or if a column's meaning is missing or in doubt.
pub fn read_accounts(
    bytes: &[u8],
    options: &AccountOptions,
    hosts: &dyn Fn(&Domain) -> bool,
) -> Result<AccountFile, Problem> {
    let mut notes = Notes::default();
    let text = decode(bytes)?;
    let (mut accounts, mut first_lines) = (Vec::new(), HashMap::new());
    let mut doubts = unlabelled::Doubts::default();
    let mut census = digests::Census::default();
    for row in rows(&text, options, &mut notes)? {
        if password::is_bare(&row, options) {
            census.add(row.line, row.password.expose());
        }
        let account = match check(&row, options, hosts) {
            Ok(account) => account,
            Err(problem) => {
                notes.skipped.push(problem);
                continue;
            }
        };
        let (line, address) = (account.line, &account.address);
        let first = *first_lines.entry(address.folded()).or_insert(line);
        if first != line {
            notes.skip(line, format!("{address} is already in line {first}"));
            continue;
        }
        if matches!(&account.password, Some(GivenPassword::Plain(plain)) if plain.expose().trim() != plain.expose())
        {
            let why = "the password starts or ends with a space, which is kept";
            notes.warn(line, why);
        }
        let field = row.password.expose();
        if matches!(&account.password, Some(GivenPassword::Plain(plain)) if plain.expose() == field)
            && looks_hashed(field)
        {
            let why = "the password looks like a hash, but the given scheme makes it plaintext";
            notes.warn(line, why);
        }
        if account.kind != AccountKind::User && !row.password.expose().trim().is_empty() {
            notes.warn(
                line,
                "a shared mailbox or room has no login; its password is ignored",
            );
        }
        if let (Layout::Unlabelled(column), None) = (row.layout, &options.scheme) {
            doubts.add(&account, row.password.expose(), column);
        }
        notes.skipped.extend(row.limit.filter(|_| !row.disabled));
        accounts.push(account);
    }
    census.check()?;
    doubts.check(accounts.len())?;
    if accounts.is_empty() && notes.skipped.is_empty() {
        notes.warn(1, "the file has no accounts");
    }
    notes.skipped.sort_by_key(|problem| problem.line);
    Ok(AccountFile { accounts, notes })
}

fn rows(text: &str, options: &AccountOptions, notes: &mut Notes) -> Result<Vec<Row>, Problem> {
    let declared = table::declared_delimiter(text, &csv::vocabulary(options));
    match (declared, separator(text, b":|\t;,")) {
        (Some(delimiter), _) => csv::rows(text, delimiter, options, notes),
        (None, b':') if options.columns.is_empty() => Ok(passwd::dovecot(text, notes)),
        (None, b'|') if options.columns.is_empty() => Ok(passwd::docker_mailserver(text, notes)),
        (None, delimiter) => csv::rows(text, delimiter, options, notes),
    }
}

fn check(
    row: &Row,
    options: &AccountOptions,
    hosts: &dyn Fn(&Domain) -> bool,
) -> Result<Account, Problem> {
    let problem = |reason: &str| Problem::new(row.line, reason);
    let (name, field) = (trimmed(&row.name), row.password.expose().trim());
    let is_hosted = field
        .parse::<EmailAddress>()
        .is_ok_and(|other| hosts(other.domain()));
    if looks_hashed(name) || (is_hosted && !field.eq_ignore_ascii_case(name)) {
        return Err(problem(
            "the columns seem to be swapped; put the address first, or name the columns in a header row",
        ));
    }
    if name.is_empty() {
        return Err(problem("the address is missing"));
    }
    let is_locked =
        options.locked_accounts && row.kind == AccountKind::User && password::locks(row, options);
    let password = match row.kind {
        AccountKind::User if is_locked => Some(GivenPassword::unmatchable()),
        AccountKind::User => password::of(row, options)?,
        AccountKind::Shared | AccountKind::Room => None,
    };
    let is_hashed = matches!(password, Some(GivenPassword::Hashed(_)));
    let address = match &options.domain {
        _ if name.contains('@') => account_address(name),
        None => return Err(problem("the name has no domain").with(Remedy::Domain)),
        Some(_) if matches!(row.layout, Layout::Unlabelled(_)) && !is_hashed => {
            return Err(problem(
                "a name without a domain cannot be told from a password; add the header row user,password",
            ));
        }
        Some(domain) => account_address(&format!("{name}@{domain}")),
    };
    let address = address.map_err(|why| problem(&why))?;
    if !hosts(address.domain()) {
        return Err(problem("the domain is not hosted").with(Remedy::AddDomain));
    }
    Ok(Account {
        line: row.line,
        address,
        password,
        quota: row.quota,
        disabled: row.disabled || row.limit.is_some() || is_locked,
        name: row.display_name.clone(),
        kind: row.kind,
    })
}

#[cfg(test)]
mod export_tests;
#[cfg(test)]
mod login_tests;
#[cfg(test)]
mod tests;
