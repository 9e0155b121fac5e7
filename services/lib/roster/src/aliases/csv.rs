//! Aliases in a CSV file: a row for each alias, for each member of a group, or for each user.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::{AliasContext, AliasEntry, AliasKind, postfix, recipients};
use crate::accounts::csv::{ADDRESS, SWALLOWED};
use crate::exchange::{self, proxies};
use crate::status::{self, is_among};
use crate::table::{self, Record, Table, Vocabulary, bare_address, trimmed};
use crate::text::names_in;
use crate::{Field, Mapping, Notes, Problem, Remedy};

const HEADINGS: [(Field, &str); 10] = [
    (
        Field::Alias,
        "alias aliases aliasaddress aliasemail emailalias emailaliases groupemail groupaddress \
         proxyaddresses emailaddresses proxyadressen source from group list aliase aliasadresse",
    ),
    (
        Field::Target,
        "target targets targetaddress destination destinations goto forward forwardto forwarding \
         forwardingaddress forwardingsmtpaddress \
         memberemail memberaddress member members recipient recipients to ziel \
         ziele empfanger weiterleitung mitglieder destinataire destinataires destino destinazione",
    ),
    (Field::Address, ADDRESS),
    (Field::Domain, "domain"),
    (Field::Active, status::ACTIVE),
    (Field::Disabled, status::DISABLED),
    (Field::Status, status::STATUS),
    (Field::Deleted, status::DELETED),
    (Field::Type, exchange::TYPE),
    (Field::Copy, exchange::COPY),
];
pub(super) const TOO_WIDE: &str =
    "too many fields; quote a list of addresses that has the delimiter";

fn vocabulary(mappings: &[Mapping]) -> Vocabulary<'_> {
    Vocabulary {
        headings: &HEADINGS,
        mappings,
        essential: &[Field::Alias, Field::Target, Field::Address],
    }
}

/// The delimiter that a header row shows. In a Postfix table, `mail<TAB>root` is an entry.
pub(super) fn declared_delimiter(text: &str, mappings: &[Mapping]) -> Option<u8> {
    let words = vocabulary(mappings);
    let is_table = |delimiter: &u8| {
        let table = Table::read(text, *delimiter, &words, &mut Notes::default());
        text.starts_with("sep=") || table.is_ok_and(|table| table.columns.len() > 1)
    };
    table::declared_delimiter(text, &words).filter(is_table)
}

pub(super) fn entries(
    text: &str,
    delimiter: u8,
    mappings: &[Mapping],
    notes: &mut Notes,
    context: &mut AliasContext,
) -> Result<Vec<AliasEntry>, Problem> {
    let table = Table::read(text, delimiter, &vocabulary(mappings), notes)?;
    // A cell may list addresses on several lines, but those have no delimiter between two values.
    let is_row = |line: &str| {
        let delimiter = char::from(delimiter);
        line.contains('@') && line.trim().trim_matches(delimiter).contains(delimiter)
    };
    let swallows = |row: &&Record| {
        row.has_open_quote
            || row
                .cells()
                .any(|(_, cell)| cell.lines().skip(1).any(is_row))
    };
    for row in table.rows.iter().filter(swallows) {
        let doubt = || Problem::new(row.line, SWALLOWED);
        context.doubt.get_or_insert_with(doubt);
        let names = row.cells().flat_map(|(_, cell)| names_in(cell));
        context.skipped_names.extend(names);
    }
    context.is_csv = true;
    if let Some(columns) = recipients::Columns::of(&table)? {
        return Ok(joined(columns.entries(&table, notes)));
    }
    let columns = Columns::of(&table)?;
    let statuses = status::columns(&table).map(|(column, _)| column);
    let mut read: Vec<usize> = statuses.chain(columns.domain).collect();
    read.extend(columns.targets.iter().chain(&columns.names));
    // A suspended member must not stay on a list. A blocked user keeps their own aliases.
    if !columns.is_by_user {
        status::check_unread(&table, &table.unread(&read))?;
    }
    table.warn_of_unread(&read, notes);
    let mut entries = Vec::new();
    for row in &table.rows {
        match columns.row(&table, row, notes, &mut context.inactive) {
            Ok((names, targets)) => entries.extend(names.into_iter().map(|name| AliasEntry {
                line: row.line,
                name,
                targets: targets.clone(),
                kind: AliasKind::Any,
            })),
            Err(problem) => notes.skipped.push(problem),
        }
    }
    Ok(joined(entries))
}

/// One entry for each name, with the targets of all its rows.
fn joined(rows: Vec<AliasEntry>) -> Vec<AliasEntry> {
    let (mut entries, mut positions) = (Vec::<AliasEntry>::new(), HashMap::new());
    for row in rows {
        let key = (row.name.to_lowercase(), row.kind);
        let position = *positions.entry(key).or_insert(entries.len());
        match entries.get_mut(position) {
            Some(entry) => entry.targets.extend(row.targets),
            None => entries.push(row),
        }
    }
    entries
}

/// A column's normalised heading without the number at its end.
fn stem(table: &Table, column: usize) -> String {
    let heading = table::normalised(table.heading(column));
    heading
        .trim_end_matches(|one: char| one.is_ascii_digit())
        .to_owned()
}

/// The other columns that are mapped to aliases, or repeat the heading of `first`, with or without a number.
fn further_aliases(table: &Table, first: usize) -> Vec<usize> {
    let name = stem(table, first);
    let is_alias = |column: &usize| {
        let is_repeated = !name.is_empty() && stem(table, *column) == name;
        match table.columns.iter().find(|it| it.index == *column) {
            Some(known) => known.field == Field::Alias && (known.rank == 0 || is_repeated),
            None => is_repeated,
        }
    };
    let headed = table.header.iter().flat_map(Record::filled);
    let all = BTreeSet::from_iter(headed.chain(table.all(Field::Alias)));
    all.into_iter()
        .filter(|it| *it != first && is_alias(it))
        .collect()
}

struct Columns {
    names: Vec<usize>,
    targets: Vec<usize>,
    /// The columns from this one on have no heading, and hold further targets.
    further: Option<usize>,
    domain: Option<usize>,
    /// Each row is a user with any number of aliases.
    is_by_user: bool,
}

impl Columns {
    fn of(table: &Table) -> Result<Self, Problem> {
        let address = || {
            let has_addresses = |it: &usize| table.values(*it).any(|value| value.contains('@'));
            let all = || table.all(Field::Address);
            all().find(has_addresses).or(all().next())
        };
        let headed = table.header.iter().flat_map(Record::filled);
        let last = headed.chain(table.columns.iter().map(|it| it.index)).max();
        // "Member 1", "Member 2".
        let is_numbered = |column: &usize| {
            let name = stem(table, *column);
            name != table::normalised(table.heading(*column)) && is_among(HEADINGS[1].1, &name)
        };
        let mut targets: Vec<usize> = table.all(Field::Target).collect();
        targets.extend(table.unread(&targets).into_iter().filter(is_numbered));
        let is_nickname =
            |it: usize| exchange::is_export(table) && exchange::is_nickname(table, it);
        let alias = table.all(Field::Alias).find(|it| !is_nickname(*it));
        // "Alias 1", "Alias 2".
        let numbered = || {
            let known = Vec::from_iter(table.columns.iter().map(|it| it.index));
            let mut unknown = table.unread(&known).into_iter();
            unknown.find(|it| targets.is_empty() && stem(table, *it) == "alias")
        };
        let alias = alias.or_else(numbered);
        let is_by_user = targets.is_empty() && alias.is_some() && address().is_some();
        if is_by_user {
            targets.extend(address());
        }
        let first = || {
            table
                .rows
                .iter()
                .filter_map(|row| row.filled().next())
                .min()
        };
        let name = match (alias.or_else(address), &table.header) {
            (Some(name), Some(_)) if !targets.is_empty() => name,
            (name, None) => name.or_else(first).unwrap_or(0),
            (_, Some(header)) => {
                let names: Vec<String> = header.filled().map(|it| table.name(it)).collect();
                let why = format!(
                    "the headings {} do not name both an alias and a target column",
                    names.join(", ")
                );
                return Err(Problem::new(header.line, why).with(Remedy::MapColumn));
            }
        };
        let is_open = targets.is_empty() || !is_by_user && targets.iter().max() == last.as_ref();
        let mut names = vec![name];
        if alias.is_some() {
            names.extend(further_aliases(table, name));
        }
        Ok(Self {
            names,
            targets,
            further: is_open.then(|| last.unwrap_or(0).max(name) + 1),
            domain: table.all(Field::Domain).next(),
            is_by_user,
        })
    }

    /// The names of a row and their targets. No names if the row is to be left out.
    fn row(
        &self,
        table: &Table,
        row: &Record,
        notes: &mut Notes,
        inactive: &mut Vec<String>,
    ) -> Result<(Vec<String>, Vec<String>), Problem> {
        if self.further.is_none() && table.is_too_wide(row) {
            return Err(Problem::new(row.line, TOO_WIDE));
        }
        let domain = self.domain.map_or("", |column| row.value(column));
        let qualified = |name: String| match name.contains('@') || domain.is_empty() {
            true => name,
            false => format!("{name}@{domain}"),
        };
        let further = row
            .filled()
            .filter(|it| self.further.is_some_and(|from| *it >= from));
        let cells = self.targets.iter().copied().chain(further);
        let targets = cells.flat_map(|column| addresses(row.value(column)));
        let targets: Vec<String> = targets.map(qualified).collect();
        let names = self.names.iter().flat_map(|it| addresses(row.value(*it)));
        // iRedMail writes a catch-all as the domain's name.
        let names = names.map(|name| match name.eq_ignore_ascii_case(domain) {
            true => format!("@{name}"),
            false => qualified(name),
        });
        let mut names: Vec<String> = names.collect();
        let mut seen = HashSet::new();
        names.retain(|name| seen.insert(name.to_lowercase()));
        if self.is_by_user {
            // A disabled account still receives mail, so the user's status does not matter.
            names.retain(|name| !targets.iter().any(|own| own.eq_ignore_ascii_case(name)));
        } else if names.is_empty() {
            return Err(Problem::new(row.line, "the alias is missing"));
        } else if status::is_disabled(table, row)? {
            notes.warn(row.line, "the row is not active and is ignored");
            inactive.append(&mut names);
        }
        Ok((names, targets))
    }
}

/// The addresses of a cell. Exchange writes `SMTP:a@x+smtp:b@x`, among addresses of other protocols.
pub(super) fn addresses(cell: &str) -> Vec<String> {
    if proxies::is_list(cell) {
        return proxies::read(cell).addresses;
    }
    let listed = postfix::targets(&cell.replace([';', '\n'], ","));
    let bare = listed.iter().map(|text| trimmed(bare_address(text)));
    bare.filter(|text| !text.is_empty())
        .map(str::to_owned)
        .collect()
}
