//! Whether the second column of a file without a header row holds passwords.

use postino_config::AuthConfig;
use postino_credential::{GivenPassword, check_strength};
use postino_types::EmailAddress;

use super::{Account, AccountOptions};
use crate::table::{Record, Table, bare_address, looks_hashed};
use crate::{Notes, Problem, Remedy, quota, status};

/// Words that are used as initial passwords, and are no names.
const PLACEHOLDERS: [&str; 12] = [
    "changeit", "changeme", "geheim", "letmein", "pass", "passwd", "password", "passwort", "pw",
    "qwerty", "secret", "welcome",
];

/// The first column from `start` on that is in use and is not mapped.
pub(super) fn first_unknown(table: &Table, start: usize) -> Option<usize> {
    let is_free =
        |column: &usize| *column >= start && table.columns.iter().all(|it| it.index != *column);
    let is_wide = |row: &&Record| row.filled().count() > 1;
    let has_wide = table.rows.iter().any(|row| is_wide(&row));
    let rows = table.rows.iter().filter(|row| !has_wide || is_wide(row));
    rows.filter_map(|row| row.filled().find(is_free)).min()
}

/// Whether a value is a telephone number or a date.
fn is_phone_or_date(value: &str) -> bool {
    let is_separator = |one: char| "+-/.:() ".contains(one);
    let is_number = value
        .chars()
        .all(|one| one.is_ascii_digit() || is_separator(one));
    is_number && value.contains(is_separator)
}

/// The password column of the format `address,password`, which has no header.
pub(super) fn second_column(
    table: &Table,
    address: usize,
    options: &AccountOptions,
    notes: &mut Notes,
) -> Result<Option<usize>, Problem> {
    let Some(column) = first_unknown(table, address + 1) else {
        // "address," is a row of this format without its password.
        let is_open = table.columns.is_empty() && options.unlabelled_passwords;
        return Ok(is_open.then_some(address + 1));
    };
    let plain: Vec<&str> = table
        .values(column)
        .filter(|it| !looks_hashed(it))
        .collect();
    if plain.is_empty() {
        return Ok(Some(column));
    }
    let descriptions = plain
        .iter()
        .filter(|value| is_description(value) || is_phone_or_date(value))
        .count();
    let (line, number) = (table.line(), column + 1);
    if !options.unlabelled_passwords || descriptions * 2 >= table.values(column).count() {
        return Err(refusal(line, column));
    }
    notes.warn(
        line,
        format!("the file has no header row; column {number} is read as the password"),
    );
    Ok(Some(column))
}

/// Whether the value looks like a name, a department, a status or a size.
fn is_description(value: &str) -> bool {
    let is_name = value.starts_with(|one: char| one.is_alphabetic() && !one.is_lowercase())
        && !value.contains(|one: char| !one.is_alphabetic() && !" .,-'’".contains(one))
        && (value.contains(' ') || value.chars().skip(1).all(|one| !one.is_uppercase()));
    let is_size = value.ends_with(char::is_alphabetic) && quota::size(value, None).is_ok();
    is_name && value != "NULL" || is_size || status::is_status(value)
}

fn refusal(line: u64, column: usize) -> Problem {
    let why = format!(
        "no heading says that column {} holds passwords; add a header row, or map the column to \
         password or ignore",
        column + 1
    );
    Problem::new(line, why).with(Remedy::MapColumn)
}

/// Counts the passwords that only their position identifies, and that are plainly something else.
#[derive(Default)]
pub(super) struct Doubts {
    count: usize,
    /// The line and column of the first.
    first: Option<(u64, usize)>,
}

impl Doubts {
    /// Notes an account whose password is `field`, in `column`.
    pub(super) fn add(&mut self, account: &Account, field: &str, column: usize) {
        let Some(GivenPassword::Plain(plain)) = &account.password else {
            return;
        };
        let shortest = AuthConfig::default().shortest_password as usize;
        let is_weak = || check_strength(plain, &account.address.to_string(), shortest).is_err();
        if !looks_hashed(field) && (is_address(field.trim()) || (is_word(field) && is_weak())) {
            self.count += 1;
            self.first.get_or_insert((account.line, column));
        }
    }

    /// Fails if at least half of the accounts are in doubt. Any real list has some words as passwords.
    pub(super) fn check(&self, accounts: usize) -> Result<(), Problem> {
        match self.first.filter(|_| self.count * 2 >= accounts) {
            Some((line, column)) => {
                let mut problem = refusal(line, column);
                problem.reason += " (its values look like names, departments or addresses)";
                Err(problem)
            }
            None => Ok(()),
        }
    }
}

/// Whether a value reads like a department or a user name: `HR`, `sales`, `R&D`, `j.doe`.
fn is_word(value: &str) -> bool {
    let (value, lower) = (value.trim(), value.trim().to_lowercase());
    let is_plain = |one: char| one.is_alphabetic() || " &.".contains(one);
    value.chars().all(is_plain)
        && (value == lower || value == value.to_uppercase())
        && !PLACEHOLDERS.contains(&lower.as_str())
}

/// Many a password has an `@`, but few end in a top-level domain.
fn is_address(value: &str) -> bool {
    let value = bare_address(value);
    let top = value.rsplit_once('.').map_or("", |(_, top)| top);
    top.len() > 1 && top.chars().all(char::is_alphabetic) && value.parse::<EmailAddress>().is_ok()
}
