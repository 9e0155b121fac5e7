//! Reads account and alias files: bytes to checked rows and named problems, without I/O.
//!
//! [`read_accounts`] takes a Dovecot passwd-file, `postfix-accounts.cf` or CSV, and [`read_aliases`] a
//! Postfix `virtual` table, an `aliases` file or CSV. A problem of the whole file is an error. A problem
//! of one row goes into [`Notes`], and the other rows are still read. The caller compares the rows with
//! the directory.
//!
//! Any field may be a misplaced password. A problem therefore quotes only headings, and addresses in
//! hosted domains.

mod accounts;
mod aliases;
mod exchange;
mod generated;
mod list;
mod logins;
mod problem;
mod quota;
mod status;
mod suppressions;
mod table;
mod text;

pub use accounts::file::{AccountFile, read_accounts};
pub use accounts::profile::display_name;
pub use accounts::{Account, AccountKind, AccountOptions};
pub use aliases::AliasContext;
pub use aliases::{
    AliasEntry, AliasFile, AliasKind, alias_address, read_aliases, unsupported_target,
};
pub use exchange::is_internal_domain;
pub use exchange::x500::read_x500_addresses;
pub use generated::{generate_password, password_list};
pub use list::read_addresses;
pub use logins::{Login, read_logins};
pub use problem::{Notes, Problem, Remedy};
pub use quota::Quota;
pub use suppressions::{SuppressionReason, read_suppressions};
pub use table::{Field, Mapping};
pub use text::decode;
pub use text::{check_line_end, names_in};

use postino_types::EmailAddress;

/// Parses the address of an account. The error does not quote the text.
pub fn account_address(text: &str) -> Result<EmailAddress, String> {
    let address = text
        .parse::<EmailAddress>()
        .map_err(|error| format!("invalid address: {error}"))?;
    match address.without_tag() {
        Some(_) => Err("the address of an account cannot have a +tag".to_owned()),
        None => Ok(address),
    }
}

/// The bytes of a size with a unit, such as `2G`, `500 MB` or `1.5GiB`.
pub fn read_size(text: &str) -> Option<u64> {
    quota::size(text, None).ok()
}

/// The warning for accounts that are imported into a split domain. `until` says how to end their wait.
pub fn waiting_warning(domain: &str, until: &str) -> String {
    format!(
        "{domain} is split, so its new accounts wait: their mail goes to the old server until {until}"
    )
}
