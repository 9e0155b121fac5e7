//! Accounts in a CSV file: spreadsheets, and the exports of Microsoft 365 and Google Workspace.

use postino_types::Secret;

use super::limits::Limits;
use super::password::is_missing;
use super::unlabelled::{first_unknown, second_column};
use super::{AccountKind, AccountOptions, Layout, Row, profile};
use crate::exchange::{self, Identity, Kind};
use crate::quota::{self, Quota};
use crate::status;
use crate::table::{Record, STRAY_QUOTE, Table, Vocabulary, normalised, optional};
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
pub(crate) const HEADINGS: [(Field, &str); 12] = [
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
    (Field::Name, profile::NAME),
    (Field::Type, exchange::TYPE),
];
pub(crate) const SWALLOWED: &str =
    "a quoted field that starts on this line seems to hold further rows; close the quote";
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

/// A table whose columns are understood.
pub(super) struct Sheet {
    pub(super) table: Table,
    columns: Columns,
    limits: Limits,
}

impl Sheet {
    pub(super) fn read(
        text: &str,
        delimiter: u8,
        options: &AccountOptions,
        notes: &mut Notes,
    ) -> Result<Self, Problem> {
        let table = Table::read(text, delimiter, &vocabulary(options), notes)?;
        let columns = Columns::of(&table, options, notes)?;
        let mut read = columns.read(&table);
        let limits = Limits::of(&table, &table.unread(&read));
        limits.check(&table)?;
        read.extend(limits.columns());
        let unread = table.unread(&read);
        if !exchange::is_whole(&table) {
            status::check_unread(&table, &unread)?;
        }
        let is_user = |row: &Record| columns.identity.kind(&table, row) == Ok(Kind::User);
        if columns.password.is_none()
            && !options.generate_passwords
            && table.rows.iter().any(is_user)
        {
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
        read.extend(warn_of_export(&table, &columns, &unread, notes));
        read.extend(table.headed(exchange::LEGACY_DN));
        table.warn_of_unread(&read, notes);
        Ok(Self {
            table,
            columns,
            limits,
        })
    }

    /// `None` if the record is left out.
    pub(super) fn row(&self, record: &Record, notes: &mut Notes) -> Option<Row> {
        let row = self.columns.row(&self.table, record, &self.limits, notes);
        let row = row.unwrap_or_else(|problem| {
            notes.skipped.push(problem);
            None
        })?;
        let password = self.columns.password;
        if password.is_some_and(|it| record.partly_quoted(it).is_some()) {
            notes.warn(row.line, STRAY_QUOTE);
        }
        Some(row)
    }
}

/// Says what an export of Exchange lacks. Returns its columns that the import of aliases reads.
fn warn_of_export(
    table: &Table,
    columns: &Columns,
    unread: &[usize],
    notes: &mut Notes,
) -> Vec<usize> {
    let is_coarse = |column: usize| table.heading(column) == "RecipientType";
    if exchange::is_export(table) && columns.identity.kind.is_none_or(is_coarse) {
        let why = "without RecipientTypeDetails, shared mailboxes and rooms become users";
        notes.warn(table.line(), why);
    }
    let headings = [exchange::PROXIES, exchange::FORWARDING, exchange::COPY];
    let later = headings.into_iter().flat_map(|it| table.headed(it));
    let later: Vec<usize> = later.filter(|it| unread.contains(it)).collect();
    if !later.is_empty() {
        let names = Vec::from_iter(later.iter().map(|it| table.name(*it))).join(", ");
        let why = format!("left for postino alias import: {names}");
        notes.warn(table.line(), why);
    }
    later
}

/// The position of each field.
struct Columns {
    layout: Layout,
    identity: Identity,
    name: Option<profile::NameColumn>,
    password: Option<usize>,
    scheme: Option<usize>,
    domain: Option<usize>,
    /// With the unit that its heading names.
    quota: Option<(usize, Option<u64>)>,
    /// With "yes" in this column, Exchange does not apply the mailbox's own quota.
    default_quota: Option<usize>,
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
            None => {
                let column = second_column(table, address, options, notes)?;
                (Layout::Unlabelled(column.unwrap_or(address + 1)), column)
            }
        };
        let known = table.columns.iter().map(|it| it.index).chain(password);
        let headed = table.header.iter().flat_map(Record::filled);
        Ok(Self {
            layout,
            identity: Identity::of(table, address),
            name: profile::NameColumn::of(table),
            password,
            scheme: first(Field::Scheme),
            domain: first(Field::Domain),
            quota: first(Field::Quota).map(|column| (column, unit_of(table.heading(column)))),
            default_quota: table.headed("usedatabasequotadefaults").next(),
            last: known.chain(headed).fold(address, usize::max),
        })
    }

    fn read(&self, table: &Table) -> Vec<usize> {
        let quota = self.quota.map(|(column, _)| column);
        let optional = [
            self.name.map(|it| it.index),
            self.default_quota,
            self.password,
            self.scheme,
            self.domain,
            quota,
        ];
        let statuses = status::columns(table).map(|(column, _)| column);
        let others = optional.into_iter().flatten().chain(statuses);
        others.chain(self.identity.columns()).collect()
    }

    fn row(
        &self,
        table: &Table,
        record: &Record,
        limits: &Limits,
        notes: &mut Notes,
    ) -> Result<Option<Row>, Problem> {
        let problem = |reason: &str| Problem::new(record.line, reason);
        let password = self.password.map_or("", |column| record.cell(column));
        if password.contains('\n') || record.cell(self.identity.address).trim().contains('\n') {
            return Err(problem(
                "a quote is not closed on this line; the lines up to the next quote are skipped too",
            ));
        }
        if record
            .filled()
            .any(|column| table.swallows_rows(record.cell(column)))
        {
            return Err(problem(SWALLOWED));
        }
        let has_lines = || record.cells().any(|(_, cell)| cell.trim().contains('\n'));
        if record.has_open_quote && (record.width() <= self.last || has_lines()) {
            return Err(problem(
                "a quote is not closed on this line; the rest of the file is skipped too",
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
        let optional = |column: Option<usize>| optional(record, column?);
        let Some(kind) = profile::kind(&self.identity, table, record, notes)? else {
            return Ok(None);
        };
        let name = self.identity.address(record);
        if exchange::is_guest(&name) {
            return Err(problem("the user is a guest from another organisation"));
        }
        let name = match optional(self.domain) {
            Some(domain) if !name.contains('@') && !name.is_empty() => format!("{name}@{domain}"),
            _ => name,
        };
        let is_default =
            optional(self.default_quota).and_then(|it| status::yes_or_no(&normalised(it)));
        let (quota, unit) = self.quota.filter(|_| is_default != Some(true)).unzip();
        let bytes = optional(quota).map(|value| quota::size(value, unit.flatten()));
        let bytes = bytes.transpose().map_err(problem)?;
        let display_name = self.name.map(|it| it.read(record, notes));
        let limit = limits.find(table, record, !is_missing(password.trim()));
        Ok(Some(Row {
            line: record.line,
            layout: self.layout,
            name,
            password: Secret::new(password),
            scheme: optional(self.scheme).map(|name| name.replace("SHA-", "SHA")),
            quota: bytes.map(|bytes| Quota { bytes, messages: 0 }),
            // Exchange disables the user behind every shared mailbox and room.
            disabled: kind == AccountKind::User && status::is_disabled(table, record)?,
            limit: limit.filter(|_| kind == AccountKind::User),
            display_name: display_name.transpose()?.unwrap_or_default(),
            kind,
        }))
    }
}

/// The mapped column; else the preferred one that has addresses, since "Address" may be a street.
pub(crate) fn address_column(table: &Table) -> Result<usize, Problem> {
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
