//! Accounts, and the checks of a single row of an account file.

pub(crate) mod csv;
mod digests;
pub(crate) mod file;
mod limits;
mod passwd;
mod password;
pub(crate) mod profile;
mod unlabelled;

use postino_credential::GivenPassword;
use postino_types::{Domain, EmailAddress, Secret};

use crate::table::{looks_hashed, trimmed};
use crate::{Mapping, Problem, Quota, Remedy, account_address};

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
    let account = account(row, options)?;
    match hosts(account.address.domain()) {
        true => Ok(account),
        false => Err(problem("the domain is not hosted").with(Remedy::AddDomain)),
    }
}

fn account(row: &Row, options: &AccountOptions) -> Result<Account, Problem> {
    let problem = |reason: &str| Problem::new(row.line, reason);
    let name = trimmed(&row.name);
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
