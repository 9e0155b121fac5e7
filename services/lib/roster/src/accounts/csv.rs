//! Accounts in a CSV file: spreadsheets, and the exports of Microsoft 365 and Google Workspace.

use postino_types::Secret;

use super::{AccountOptions, Layout, Row};
use crate::quota::{self, Quota};
use crate::status;
use crate::table::{
    Record, STRAY_QUOTE, Table, Vocabulary, bare_address, looks_hashed, normalised,
};
use crate::{Field, Notes, Problem, Remedy};

/// Headings of the address column that all kinds of file share.
pub(crate) const ADDRESS: &str = "email emailaddress primaryemail primaryemailaddress \
    primarysmtpaddress mail mailaddress emailadresse mailadresse emailadres adresseemail adressemail \
    courriel correo correoelectronico direcciondecorreoelectronico indirizzoemail enderecodeemail \
    userprincipalname upn benutzerprinzipalname nomdutilisateurprincipal nombreprincipaldeusuario \
    username user login loginname account mailbox address benutzername benutzer nomdutilisateur \
    utilisateur usuario nombredeusuario nomeutente utente gebruikersnaam";
pub(crate) const PASSWORD: &str = "password passwd pass pwd pw newpassword initialpassword \
    temporarypassword userpassword passwort kennwort motdepasse contrasena senha wachtwoord";
const HEADINGS: [(Field, &str); 10] = [
    (Field::Address, ADDRESS),
    (Field::Password, PASSWORD),
    (Field::Hash, "passwordhash hashedpassword hash"),
    (Field::Scheme, "passwordhashfunction passwordscheme"),
    (Field::Domain, "domain domane domaine dominio domein"),
    (
        Field::Quota,
        "quota mailboxquota mailquota storagequota quotasize storagelimit prohibitsendreceivequota \
         kontingent cuota",
    ),
    (Field::Active, status::ACTIVE),
    (Field::Disabled, status::DISABLED),
    (Field::Status, status::STATUS),
    (Field::Deleted, status::DELETED),
];
/// Values that a spreadsheet shows for a cell that it took for a broken formula.
const CELL_ERRORS: [&str; 7] = [
    "#NAME?", "#N/A", "#VALUE!", "#REF!", "#DIV/0!", "#NUM!", "#ERROR!",
];

pub(super) fn vocabulary(options: &AccountOptions) -> Vocabulary<'_> {
    Vocabulary {
        headings: &HEADINGS,
        mappings: &options.columns,
        essential: &[Field::Address, Field::Password],
    }
}

/// The accounts of the file.
pub(super) fn rows(
    text: &str,
    delimiter: u8,
    options: &AccountOptions,
    notes: &mut Notes,
) -> Result<Vec<Row>, Problem> {
    let table = Table::read(text, delimiter, &vocabulary(options), notes)?;
    let columns = Columns::of(&table, options, notes)?;
    let unread = table.unread(&columns.read(&table));
    status::check_unread(&table, &unread)?;
    if columns.password.is_none() && !options.generate_passwords && !table.rows.is_empty() {
        let names: Vec<String> = unread.iter().map(|it| table.name(*it)).collect();
        let why = match names.is_empty() {
            true => "the file has no password column".to_owned(),
            false => format!(
                "the file has no password column (if it is among {}, map it to password)",
                names.join(", ")
            ),
        };
        return Err(Problem::new(table.line(), why).with(Remedy::GeneratePasswords));
    }
    table.warn_of_unread(&columns.read(&table), notes);
    let mut rows = Vec::new();
    for record in &table.rows {
        match columns.row(&table, record) {
            Ok(row) => {
                if columns
                    .password
                    .is_some_and(|it| record.is_partly_quoted(it))
                {
                    notes.warn(row.line, STRAY_QUOTE);
                }
                rows.push(row);
            }
            Err(problem) => notes.skipped.push(problem),
        }
    }
    Ok(rows)
}

/// The position of each field.
struct Columns {
    layout: Layout,
    address: usize,
    /// Microsoft's exports leave `mail` empty for some users, who have only a principal name.
    principal: Option<usize>,
    password: Option<usize>,
    scheme: Option<usize>,
    domain: Option<usize>,
    /// With the unit that its heading names.
    quota: Option<(usize, Option<u64>)>,
    /// A value to the right of this column means that the row was split wrongly.
    last: usize,
}

impl Columns {
    fn of(table: &Table, options: &AccountOptions, notes: &mut Notes) -> Result<Self, Problem> {
        let first = |field: Field| table.all(field).next();
        let address = address_column(table)?;
        let is_secret = |field: Field| matches!(field, Field::Password | Field::Hash);
        let secrets = || table.columns.iter().filter(|it| is_secret(it.field));
        let secret = secrets().find(|it| it.rank == 0 || table.values(it.index).next().is_some());
        let (layout, password) = match secret.or(secrets().next()) {
            Some(column) if column.field == Field::Hash => (Layout::Hashes, Some(column.index)),
            Some(column) => (Layout::Labelled, Some(column.index)),
            None if table.header.is_some() => (Layout::Labelled, None),
            None => (
                Layout::Unlabelled,
                second_column(table, address, options, notes)?,
            ),
        };
        let known = table.columns.iter().map(|it| it.index).chain(password);
        let headed = table.header.iter().flat_map(Record::filled);
        let is_principal =
            |column: &usize| normalised(table.heading(*column)) == "userprincipalname";
        Ok(Self {
            layout,
            address,
            principal: table.all(Field::Address).find(is_principal),
            password,
            scheme: first(Field::Scheme),
            domain: first(Field::Domain),
            quota: first(Field::Quota).map(|column| (column, unit_of(table.heading(column)))),
            last: known.chain(headed).fold(address, usize::max),
        })
    }

    fn read(&self, table: &Table) -> Vec<usize> {
        let quota = self.quota.map(|(column, _)| column);
        let optional = [
            self.principal,
            self.password,
            self.scheme,
            self.domain,
            quota,
        ];
        let statuses = status::columns(table).map(|(column, _)| column);
        let others = optional.into_iter().flatten().chain(statuses);
        others.chain([self.address]).collect()
    }

    fn row(&self, table: &Table, record: &Record) -> Result<Row, Problem> {
        let problem = |reason: &str| Problem::new(record.line, reason);
        let password = self.password.map_or("", |column| record.cell(column));
        if password.contains('\n') || record.cell(self.address).trim().contains('\n') {
            return Err(problem(
                "a quote is not closed on this line; the lines up to the next quote are skipped too",
            ));
        }
        if record
            .filled()
            .any(|column| swallows_rows(record.cell(column), table))
        {
            return Err(problem(
                "a quoted field that starts on this line seems to hold further rows; close the quote",
            ));
        }
        if record.filled().any(|column| column > self.last) {
            return Err(problem(
                "too many fields; quote a password that has the delimiter, and name further columns in a header row",
            ));
        }
        if CELL_ERRORS.contains(&password.trim()) || is_rounded_number(password.trim()) {
            return Err(problem(
                "the password is a spreadsheet error; format the column as text",
            ));
        }
        let optional = |column: Option<usize>| {
            let value = column.map(|column| record.value(column));
            value.filter(|value| !matches!(*value, "" | "-" | "NULL" | "\\N"))
        };
        let name = optional(Some(self.address)).or_else(|| optional(self.principal));
        let name = bare_address(name.unwrap_or_default());
        if name.contains("#EXT#@") {
            return Err(problem("the user is a guest from another organisation"));
        }
        let name = match optional(self.domain) {
            Some(domain) if !name.contains('@') && !name.is_empty() => format!("{name}@{domain}"),
            _ => name.to_owned(),
        };
        let (quota, unit) = self.quota.unzip();
        let bytes = optional(quota).map(|value| quota::size(value, unit.flatten()));
        let bytes = bytes.transpose().map_err(problem)?;
        Ok(Row {
            line: record.line,
            layout: self.layout,
            name,
            password: Secret::new(password),
            scheme: optional(self.scheme).map(|name| name.replace("SHA-", "SHA")),
            quota: bytes.map(|bytes| Quota { bytes, messages: 0 }),
            disabled: status::is_disabled(table, record)?,
        })
    }
}

/// The mapped column; else the preferred one that has addresses, since "Address" may be a street.
fn address_column(table: &Table) -> Result<usize, Problem> {
    let has_addresses = |column: usize| table.values(column).any(|value| value.contains('@'));
    let candidates = || table.columns.iter().filter(|it| it.field == Field::Address);
    let best = candidates().find(|it| it.rank == 0 || has_addresses(it.index));
    let used = || candidates().find(|it| table.values(it.index).next().is_some());
    if let Some(column) = best.or_else(used).or(candidates().next()) {
        return Ok(column.index);
    }
    if table.header.is_none() {
        return Ok(first_unknown(table, 0).unwrap_or(0));
    }
    let known: Vec<usize> = table.columns.iter().map(|it| it.index).collect();
    let unknown: Vec<String> = table
        .unread(&known)
        .iter()
        .map(|it| table.name(*it))
        .collect();
    let why = format!(
        "no heading names the address column; unknown headings: {}",
        unknown.join(", ")
    );
    Err(Problem::new(table.line(), why).with(Remedy::MapColumn))
}

/// The first column from `start` on that is in use and is not mapped.
fn first_unknown(table: &Table, start: usize) -> Option<usize> {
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
fn second_column(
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
        let why = format!(
            "no heading says that column {number} holds passwords; add a header row, or map the \
             column to password or ignore"
        );
        return Err(Problem::new(line, why).with(Remedy::MapColumn));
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

/// Whether a cell's further lines have the form of rows. A street address may have several lines.
fn swallows_rows(cell: &str, table: &Table) -> bool {
    let is_row = |line: &str| line.contains('@') && line.contains([',', ';', '\t', '|']);
    table.header.is_some() && cell.lines().skip(1).any(is_row)
}

/// Whether a spreadsheet has turned a long number into one such as `1.23457E+11`.
fn is_rounded_number(text: &str) -> bool {
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|one| one.is_ascii_digit());
    let parts = text.split_once(['.', ',']).and_then(|(whole, rest)| {
        let (fraction, exponent) = rest.split_once("E+")?;
        Some([whole, fraction, exponent])
    });
    parts.is_some_and(|parts| parts.into_iter().all(digits))
}

/// The unit in a heading such as `Quota (MB)` or `quotaMB`.
fn unit_of(heading: &str) -> Option<u64> {
    let heading = heading.to_lowercase();
    let words = heading.split(|one: char| !one.is_alphanumeric());
    let joined = heading
        .rsplit_once("quota")
        .map(|(_, rest)| rest.trim_start_matches("in"));
    words.chain(joined).find_map(quota::unit)
}
