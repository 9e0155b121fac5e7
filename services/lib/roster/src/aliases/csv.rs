//! Aliases in a CSV file: a row for each alias, for each member of a group, or for each user.

use std::collections::HashMap;

use super::{AliasEntry, postfix};
use crate::accounts::csv::ADDRESS;
use crate::status;
use crate::table::{self, Record, Table, Vocabulary, bare_address, trimmed};
use crate::{Field, Mapping, Notes, Problem, Remedy};

const HEADINGS: [(Field, &str); 8] = [
    (
        Field::Alias,
        "alias aliases aliasaddress aliasemail emailalias emailaliases groupemail groupaddress \
         proxyaddresses emailaddresses source from group list aliase aliasadresse",
    ),
    (
        Field::Target,
        "target targets targetaddress destination destinations goto forward forwardto forwarding \
         forwardingaddress memberemail memberaddress member members recipient recipients to ziel \
         ziele empfanger weiterleitung mitglieder destinataire destinataires destino destinazione",
    ),
    (Field::Address, ADDRESS),
    (Field::Domain, "domain"),
    (Field::Active, status::ACTIVE),
    (Field::Disabled, status::DISABLED),
    (Field::Status, status::STATUS),
    (Field::Deleted, status::DELETED),
];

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
) -> Result<Vec<AliasEntry>, Problem> {
    let table = Table::read(text, delimiter, &vocabulary(mappings), notes)?;
    let columns = Columns::of(&table)?;
    let statuses = status::columns(&table).map(|(column, _)| column);
    let mut read: Vec<usize> = statuses.chain(columns.domain).collect();
    read.extend(columns.targets.iter().chain([&columns.name]));
    // A suspended member must not stay on a list. A blocked user keeps their own aliases.
    if !columns.is_by_user {
        status::check_unread(&table, &table.unread(&read))?;
    }
    table.warn_of_unread(&read, notes);
    let (mut entries, mut positions) = (Vec::<AliasEntry>::new(), HashMap::new());
    for row in &table.rows {
        let (names, targets) = match columns.row(&table, row, notes) {
            Ok(found) => found,
            Err(problem) => {
                notes.skipped.push(problem);
                continue;
            }
        };
        for name in names {
            let position = *positions
                .entry(name.to_lowercase())
                .or_insert(entries.len());
            if position == entries.len() {
                let (line, targets) = (row.line, Vec::new());
                entries.push(AliasEntry {
                    line,
                    name,
                    targets,
                });
            }
            entries[position].targets.extend_from_slice(&targets);
        }
    }
    Ok(entries)
}

struct Columns {
    name: usize,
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
            let heading = table::normalised(table.heading(*column));
            let name = heading.trim_end_matches(|one: char| one.is_ascii_digit());
            name != heading && HEADINGS[1].1.split(' ').any(|known| known == name)
        };
        let mut targets: Vec<usize> = table.all(Field::Target).collect();
        targets.extend(table.unread(&targets).into_iter().filter(is_numbered));
        let alias = table.all(Field::Alias).next();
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
        Ok(Self {
            name,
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
    ) -> Result<(Vec<String>, Vec<String>), Problem> {
        let width = table.header.iter().flat_map(Record::filled).last();
        if self.further.is_none() && width.is_some() && row.filled().last() > width {
            let why = "too many fields; quote a list of addresses that has the delimiter";
            return Err(Problem::new(row.line, why));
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
        let names = addresses(row.value(self.name)).into_iter();
        let mut names: Vec<String> = names.map(qualified).collect();
        if self.is_by_user {
            // A disabled account still receives mail, so the user's status does not matter.
            names.retain(|name| !targets.iter().any(|own| own.eq_ignore_ascii_case(name)));
        } else if names.is_empty() {
            return Err(Problem::new(row.line, "the alias is missing"));
        } else if status::is_disabled(table, row)? {
            notes.warn(row.line, "the row is not active and is ignored");
            names.clear();
        }
        Ok((names, targets))
    }
}

/// The addresses of a cell. Exchange writes `SMTP:a@x+smtp:b@x`, among addresses of other protocols.
fn addresses(cell: &str) -> Vec<String> {
    let lower = cell.to_ascii_lowercase();
    if lower.contains("smtp:") {
        let address = |(at, prefix): (usize, &str)| {
            let rest = &cell[at + prefix.len()..];
            let domain = rest.find('@').unwrap_or(0);
            let end = rest[domain..].find(['+', ';', ',', ' ', '|', '\n', '}']);
            rest[..end.map_or(rest.len(), |end| domain + end)].to_owned()
        };
        return lower.match_indices("smtp:").map(address).collect();
    }
    let listed = postfix::targets(&cell.replace([';', '\n'], ","));
    let bare = listed.iter().map(|text| trimmed(bare_address(text)));
    bare.filter(|text| !text.is_empty())
        .map(str::to_owned)
        .collect()
}
