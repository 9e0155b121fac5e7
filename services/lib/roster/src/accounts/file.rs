//! An account file in memory. Each pass parses the rows again, because accounts take more memory than their text.

use std::collections::HashMap;

use postino_credential::GivenPassword;
use postino_types::Domain;

use super::{Account, AccountKind, AccountOptions, Layout, Row, account, check};
use super::{csv, digests, passwd, password, unlabelled};
use crate::table::{self, looks_hashed};
use crate::text::{decode, separator, significant_lines};
use crate::{Notes, Problem};

/// The content of an account file. It has no accounts until [`check`](Self::check) has accepted it.
pub struct AccountFile {
    content: Content,
    options: AccountOptions,
    /// The notes on the header and the columns.
    notes: Notes,
    /// For each row, whether it is an account.
    valid: Vec<bool>,
}

enum Content {
    Passwd(String, passwd::Format),
    Csv(Box<csv::Sheet>),
}

/// Reads a Dovecot passwd-file, `postfix-accounts.cf` or CSV. Owned bytes are freed as soon as they are decoded.
///
/// Fails if the file is not text, or if a column's meaning is missing or in doubt.
pub fn read_accounts(
    bytes: impl AsRef<[u8]>,
    options: &AccountOptions,
) -> Result<AccountFile, Problem> {
    let (text, mut notes) = (decode(bytes.as_ref())?, Notes::default());
    drop(bytes);
    let declared = table::declared_delimiter(&text, &csv::vocabulary(options));
    let content = match (declared, separator(&text, b":|\t;,")) {
        (None, b':') if options.columns.is_empty() => Content::Passwd(text, passwd::DOVECOT),
        (None, b'|') if options.columns.is_empty() => {
            Content::Passwd(text, passwd::DOCKER_MAILSERVER)
        }
        (Some(delimiter), _) | (None, delimiter) => Content::Csv(Box::new(csv::Sheet::read(
            &text, delimiter, options, &mut notes,
        )?)),
    };
    Ok(AccountFile {
        content,
        options: options.clone(),
        notes,
        valid: Vec::new(),
    })
}

impl AccountFile {
    /// Finds the valid rows, and returns the problems of the others and the warnings. `hosts` tells whether a
    /// domain is hosted. A later call replaces the result.
    ///
    /// Fails if the passwords as a whole look like something else.
    pub fn check(&mut self, hosts: &dyn Fn(&Domain) -> bool) -> Result<Notes, Problem> {
        self.valid.clear();
        let (options, mut notes, mut checked) =
            (&self.options, self.notes.clone(), Notes::default());
        let (mut valid, mut first_lines) = (Vec::new(), HashMap::new());
        let mut doubts = unlabelled::Doubts::default();
        let mut census = digests::Census::default();
        for (index, (row, parsed)) in self.rows().enumerate() {
            valid.push(false);
            notes.append(parsed);
            let Some(row) = row else { continue };
            if password::is_bare(&row, options) {
                census.add(row.line, row.password.expose());
            }
            let account = match check(&row, options, hosts) {
                Ok(account) => account,
                Err(problem) => {
                    checked.skipped.push(problem);
                    continue;
                }
            };
            let (line, address) = (account.line, &account.address);
            let first = *first_lines
                .entry(address.folded().into_boxed_str())
                .or_insert(line);
            if first != line {
                checked.skip(line, format!("{address} is already in line {first}"));
                continue;
            }
            warn_of_password(&row, &account, &mut checked);
            if let (Layout::Unlabelled(column), None) = (row.layout, &options.scheme) {
                doubts.add(&account, row.password.expose(), column);
            }
            checked.skipped.extend(row.limit.filter(|_| !row.disabled));
            valid[index] = true;
        }
        census.check()?;
        doubts.check(first_lines.len())?;
        notes.append(checked);
        if first_lines.is_empty() && notes.skipped.is_empty() {
            notes.warn(1, "the file has no accounts");
        }
        notes.skipped.sort_by_key(|problem| problem.line);
        self.valid = valid;
        Ok(notes)
    }

    /// The number of valid rows.
    pub fn count(&self) -> usize {
        self.valid.iter().filter(|it| **it).count()
    }

    /// The valid rows, in the file's order.
    pub fn accounts(&self) -> impl Iterator<Item = Account> + Send {
        let rows = self.rows().zip(&self.valid);
        rows.filter_map(move |((row, _), is_valid)| {
            account(&row.filter(|_| *is_valid)?, &self.options).ok()
        })
    }

    /// Each line or record, with the notes from parsing it.
    fn rows(&self) -> Box<dyn Iterator<Item = (Option<Row>, Notes)> + Send + '_> {
        match &self.content {
            Content::Passwd(text, format) => {
                Box::new(significant_lines(text).map(move |(line, text)| {
                    let mut notes = Notes::default();
                    (format.row(line, text, &mut notes), notes)
                }))
            }
            Content::Csv(sheet) => Box::new(sheet.table.rows.iter().map(move |record| {
                let mut notes = Notes::default();
                (sheet.row(record, &mut notes), notes)
            })),
        }
    }
}

fn warn_of_password(row: &Row, account: &Account, notes: &mut Notes) {
    let line = row.line;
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
}

/// A checked file with all its accounts.
#[cfg(test)]
#[derive(Debug)]
pub(crate) struct Collected {
    pub(crate) accounts: Vec<Account>,
    pub(crate) notes: Notes,
}

#[cfg(test)]
pub(crate) fn read_all(
    bytes: &[u8],
    options: &AccountOptions,
    hosts: &dyn Fn(&Domain) -> bool,
) -> Result<Collected, Problem> {
    let mut file = read_accounts(bytes, options)?;
    let notes = file.check(hosts)?;
    let accounts = Vec::from_iter(file.accounts());
    assert_eq!(accounts.len(), file.count());
    Ok(Collected { accounts, notes })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pass_yields_the_accounts_that_the_last_check_accepted() {
        let rows = "a@one.test:{PLAIN}x\nbroken\nb@two.test:{PLAIN}x\nA@one.test:{PLAIN}x\n";
        for text in [
            format!("# users\n{rows}"),
            format!("email,password\n{}", rows.replace(':', ",")),
        ] {
            let mut file = read_accounts(text, &AccountOptions::default()).unwrap();
            let lines = |file: &AccountFile| Vec::from_iter(file.accounts().map(|it| it.line));
            assert!(lines(&file).is_empty());
            assert_eq!(file.check(&|_| true).unwrap().skipped.len(), 2);
            assert_eq!([lines(&file), lines(&file)], [[2, 4]; 2]);
            let notes = file.check(&|it| it.as_str() == "two.test").unwrap();
            assert_eq!((lines(&file), notes.skipped.len()), (vec![4], 3));
        }
    }
}
