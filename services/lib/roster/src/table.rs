//! Finds the header row of an account or alias table, and the titles above it.

mod heading;

use postino_credential::GivenPassword;
use postino_textfile::table::{self, HEADER_ROWS, records, without_spaces_before_quotes};
pub(crate) use postino_textfile::table::{Record, trimmed};

use crate::status::is_among;
use crate::{Notes, Problem, Remedy};
pub use heading::{Field, Mapping};
pub(crate) use heading::{Vocabulary, normalised};

/// The warning for a password whose quotes break RFC 4180.
pub(crate) const STRAY_QUOTE: &str =
    "a stray quote is dropped; if it belongs to the password, quote the field and double it";

pub(crate) fn has_address(row: &Record) -> bool {
    row.cells().any(|(_, cell)| cell.contains('@'))
}

fn is_comment(row: &Record) -> bool {
    row.cell(0).starts_with('#')
}

fn may_be_header(row: &Record) -> bool {
    !has_address(row) && !row.cells().any(|(_, cell)| looks_hashed(cell.trim()))
}

/// Whether a space follows each delimiter.
fn has_padding(row: &Record) -> bool {
    let mut later = row.filled().filter(|column| *column > 0).peekable();
    later.peek().is_some() && later.all(|column| row.cell(column).starts_with(' '))
}

/// The address in `Name <address>` or `mailto:address`, or else the text.
pub(crate) fn bare_address(text: &str) -> &str {
    let angled = text.strip_suffix('>').and_then(|it| it.rsplit_once('<'));
    let inner = angled.filter(|(_, inner)| inner.contains('@'));
    let text = inner.map_or(text, |(_, inner)| inner);
    text.strip_prefix("mailto:").unwrap_or(text)
}

/// The value of a cell, unless it is blank or stands for no value.
pub(crate) fn optional(row: &Record, column: usize) -> Option<&str> {
    Some(row.value(column)).filter(|value| !matches!(*value, "" | "-" | "NULL" | "\\N"))
}

/// Whether the text has a `{SCHEME}` prefix or the form of a hash.
pub(crate) fn looks_hashed(text: &str) -> bool {
    !matches!(GivenPassword::parse(text), Ok(GivenPassword::Plain(plain)) if plain.expose() == text)
}

/// A column whose content is known.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Column {
    pub(crate) index: usize,
    pub(crate) field: Field,
    /// Of several columns for one field, the lowest rank is preferred. A mapping has rank 0.
    pub(crate) rank: usize,
}

/// A CSV file.
pub(crate) struct Table {
    pub(crate) header: Option<Record>,
    /// In order of rank.
    pub(crate) columns: Vec<Column>,
    /// The rows below the header, without comments.
    pub(crate) rows: Vec<Record>,
}

/// The delimiter that a `sep=` line or a header row shows.
pub(crate) fn declared_delimiter(text: &str, words: &Vocabulary<'_>) -> Option<u8> {
    let rate = |delimiter| {
        let first = Vec::from_iter(records(text, delimiter).take(HEADER_ROWS));
        let header = &first[find_header(&first, words)?];
        Some((words.columns(header).len(), header.width()))
    };
    table::declared_delimiter(text).or_else(|| table::best_delimiter(text, rate))
}

/// The first of the rows with the most known headings.
pub(crate) fn find_header(records: &[Record], words: &Vocabulary<'_>) -> Option<usize> {
    let first = records.iter().take(HEADER_ROWS).enumerate();
    let candidates = first.filter(|(_, row)| may_be_header(row) && words.is_header(row));
    let best = candidates
        .rev()
        .max_by_key(|(_, row)| words.columns(row).len());
    let (index, header) = best?;
    // Below an address, a single known word is more likely a user's name or password.
    let is_late = records[..index].iter().any(has_address);
    (!is_late || words.columns(header).len() > 1).then_some(index)
}

/// A row without addresses directly above the first row with one, and that address's column.
fn find_unknown_header(records: &[Record]) -> Option<(usize, usize)> {
    let is_data = |row: &Record| has_address(row) && !is_comment(row);
    let below = records.iter().take(HEADER_ROWS).position(is_data)?;
    let (header, data) = (&records[below.checked_sub(1)?], &records[below]);
    let column = data.cells().find(|(_, cell)| cell.contains('@'))?.0;
    let is_wide = header.filled().count() >= data.filled().count().min(2);
    let is_header = may_be_header(header) && !is_comment(header) && is_wide;
    is_header.then_some((below - 1, column))
}

impl Table {
    pub(crate) fn read(
        text: &str,
        delimiter: u8,
        words: &Vocabulary<'_>,
        notes: &mut Notes,
    ) -> Result<Self, Problem> {
        let mut rows: Vec<Record> = records(text, delimiter).collect();
        let escaped = (delimiter == b'\t' && is_unquoted(text, &rows)).then(|| escape_quotes(text));
        let text = escaped.as_deref().unwrap_or(text);
        if escaped.is_some() {
            rows.clear();
            rows.extend(records(text, delimiter));
        }
        if is_padded(&rows, find_header(&rows, words)) {
            let text = without_spaces_before_quotes(text, delimiter);
            rows.clear();
            rows.extend(records(&text, delimiter).map(Record::unpadded));
        }
        let position = match (find_header(&rows, words), find_unknown_header(&rows)) {
            (Some(index), _) => Some(index),
            (None, Some((index, _))) if words.has_numbers() => Some(index),
            (None, Some((index, column))) => {
                // Only this cell: if the row is no header, another one may be a password.
                let (line, name) = (rows[index].line, rows[index].value(column));
                let why = format!("the heading {name:?} of column {} is unknown", column + 1);
                return Err(Problem::new(line, why).with(Remedy::MapColumn));
            }
            (None, None) => None,
        };
        let mut above: Vec<Record> = rows.drain(..position.map_or(0, |at| at + 1)).collect();
        let header = above.pop();
        // Windows PowerShell's Export-Csv begins with the name of the objects' type.
        above.retain(|title| !title.cells().any(|(_, it)| it.starts_with("#TYPE ")));
        for title in above {
            match has_address(&title) && title.filled().count() > 1 && !is_comment(&title) {
                true => notes.skip(title.line, "the row is above the header"),
                false => notes.warn(title.line, "the row is above the header and is ignored"),
            }
        }
        let columns = words.checked_columns(header.as_ref(), &rows)?;
        // A password in the first column may start with "#".
        let is_password = |it: &Column| it.index == 0 && it.field == Field::Password;
        let has_comments = !columns.iter().any(is_password);
        rows.retain(|row| {
            let is_comment = is_comment(row) && (has_comments || row.filled().count() == 1);
            if is_comment && has_address(row) {
                notes.warn(row.line, "the row starts with # and is ignored");
            }
            !is_comment && !header.as_ref().is_some_and(|it| is_repetition(it, row))
        });
        Ok(Self {
            header,
            columns,
            rows,
        })
    }

    /// The columns of a field, the preferred one first.
    pub(crate) fn all(&self, field: Field) -> impl Iterator<Item = usize> {
        let columns = self.columns.iter().filter(move |it| it.field == field);
        columns.map(|it| it.index)
    }

    /// The columns with one of these normalised headings, unless the operator has mapped them.
    pub(crate) fn headed(&self, names: &str) -> impl Iterator<Item = usize> {
        let is_mapped = |at: usize| self.columns.iter().any(|it| it.index == at && it.rank == 0);
        let all = self.header.iter().flat_map(Record::filled);
        all.filter(move |at| is_among(names, &normalised(self.heading(*at))) && !is_mapped(*at))
    }

    /// Whether the row has a value to the right of the last heading.
    pub(crate) fn is_too_wide(&self, row: &Record) -> bool {
        let width = self.header.iter().flat_map(Record::filled).last();
        width.is_some() && row.filled().last() > width
    }

    /// Whether a cell's further lines have the form of rows. A street address may have several lines.
    pub(crate) fn swallows_rows(&self, cell: &str) -> bool {
        let is_row = |line: &str| line.contains('@') && line.contains([',', ';', '\t', '|']);
        self.header.is_some() && cell.lines().skip(1).any(is_row)
    }

    /// The values of a column that are not blank.
    pub(crate) fn values(&self, column: usize) -> impl Iterator<Item = &str> {
        let values = self.rows.iter().map(move |row| row.value(column));
        values.filter(|value| !value.is_empty())
    }

    pub(crate) fn heading(&self, column: usize) -> &str {
        self.header.as_ref().map_or("", |row| row.value(column))
    }

    /// A column as a message names it.
    pub(crate) fn name(&self, column: usize) -> String {
        match self.heading(column) {
            "" => format!("{}", column + 1),
            heading => format!("{heading:?}"),
        }
    }

    /// The line of the header, or else of the first row.
    pub(crate) fn line(&self) -> u64 {
        let first = self.header.as_ref().or(self.rows.first());
        first.map_or(1, |row| row.line)
    }

    /// The columns under a heading that have values, and are neither in `read` nor mapped to `ignore`.
    pub(crate) fn unread(&self, read: &[usize]) -> Vec<usize> {
        let width = self.header.iter().flat_map(Record::filled).last();
        let is_unread = |column: &usize| {
            !read.contains(column)
                && !self.all(Field::Ignore).any(|other| other == *column)
                && self.values(*column).next().is_some()
        };
        (0..width.map_or(0, |last| last + 1))
            .filter(is_unread)
            .collect()
    }

    pub(crate) fn warn_of_unread(&self, read: &[usize], notes: &mut Notes) {
        let names: Vec<String> = self.unread(read).iter().map(|it| self.name(*it)).collect();
        if !names.is_empty() {
            notes.warn(
                self.line(),
                format!("ignored columns: {}", names.join(", ")),
            );
        }
    }
}

/// Whether quotes are text in a tab-separated file, as `mysql --batch` writes it: all lines have equally many
/// fields, and reading the quotes as CSV breaks a row.
fn is_unquoted(text: &str, rows: &[Record]) -> bool {
    let is_broken = |row: &Record| {
        row.has_open_quote
            || row
                .cells()
                .any(|(at, cell)| row.partly_quoted(at).is_some() || cell.contains('\t'))
    };
    let lines = text.lines().filter(|line| !line.is_empty());
    let mut tabs = lines.map(|line| line.matches('\t').count());
    let first = tabs.next();
    !text.starts_with('"') && rows.iter().any(is_broken) && tabs.all(|it| Some(it) == first)
}

/// Quotes the tab-separated fields that start with a quote.
fn escape_quotes(text: &str) -> String {
    let field = |field: &str| match field.starts_with('"') {
        true => format!("\"{}\"", field.replace('"', "\"\"")),
        false => field.to_owned(),
    };
    let line = |line: &str| Vec::from_iter(line.split('\t').map(field)).join("\t") + "\n";
    text.lines().map(line).collect()
}

/// Whether a row is the header again, as in files that were joined.
pub(crate) fn is_repetition(header: &Record, row: &Record) -> bool {
    let is_same = |column: usize| header.value(column).eq_ignore_ascii_case(row.value(column));
    header.filled().all(is_same)
}

/// Whether the file's style is a space after each delimiter. One row alone below a header without
/// spaces does not show that: its password may start with a space.
fn is_padded(records: &[Record], header: Option<usize>) -> bool {
    let rows = &records[header.map_or(0, |index| index + 1)..];
    let wide = || {
        rows.iter()
            .filter(|row| row.filled().count() > 1 && !is_comment(row))
    };
    header.is_some_and(|index| has_padding(&records[index]))
        || wide().count() > usize::from(header.is_some()) && wide().all(has_padding)
}
