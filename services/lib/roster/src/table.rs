//! CSV as spreadsheets and other systems save it: delimiters, titles and the header row.

mod heading;

use postino_credential::GivenPassword;

use crate::{Notes, Problem, Remedy};
pub use heading::{Field, Mapping};
pub(crate) use heading::{Vocabulary, normalised};

/// Rows in which a header is looked for; those above it are titles.
const HEADER_ROWS: usize = 20;
/// Of equally good delimiters, the last one is taken.
const DELIMITERS: [u8; 4] = *b"|\t;,";

/// A row that is not empty.
pub(crate) struct Record {
    pub(crate) line: u64,
    cells: Vec<String>,
}

impl Record {
    pub(crate) fn cell(&self, column: usize) -> &str {
        self.cells.get(column).map_or("", String::as_str)
    }

    /// The cell without the spaces and invisible marks around it.
    pub(crate) fn value(&self, column: usize) -> &str {
        trimmed(self.cell(column))
    }

    /// The columns that are not blank.
    pub(crate) fn filled(&self) -> impl Iterator<Item = usize> {
        (0..self.cells.len()).filter(|column| !self.value(*column).is_empty())
    }

    fn has_address(&self) -> bool {
        self.cells.iter().any(|cell| cell.contains('@'))
    }

    fn is_comment(&self) -> bool {
        self.cell(0).starts_with('#')
    }

    fn may_be_header(&self) -> bool {
        !self.has_address() && !self.cells.iter().any(|cell| looks_hashed(cell.trim()))
    }

    /// Whether a space follows each delimiter.
    fn is_padded(&self) -> bool {
        let mut later = self.filled().filter(|column| *column > 0).peekable();
        later.peek().is_some() && later.all(|column| self.cell(column).starts_with(' '))
    }
}

/// The text without the spaces and invisible marks that copying from a page leaves around it.
pub(crate) fn trimmed(text: &str) -> &str {
    let is_invisible = |one: char| matches!(one, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}');
    text.trim_matches(|one: char| one.is_whitespace() || is_invisible(one))
}

/// The address in `Name <address>` or `mailto:address`, or else the text.
pub(crate) fn bare_address(text: &str) -> &str {
    let angled = text.strip_suffix('>').and_then(|it| it.rsplit_once('<'));
    let inner = angled.filter(|(_, inner)| inner.contains('@'));
    let text = inner.map_or(text, |(_, inner)| inner);
    text.strip_prefix("mailto:").unwrap_or(text)
}

/// Whether the text has a `{SCHEME}` prefix or the form of a crypt(3) hash.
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
    let rated = DELIMITERS.into_iter().filter_map(|delimiter| {
        let first: Vec<Record> = records(text, delimiter).take(HEADER_ROWS).collect();
        let header = &first[find_header(&first, words)?];
        let rating = (words.columns(header).len(), header.cells.len());
        Some((rating, delimiter))
    });
    let best = || rated.max_by_key(|(rating, _)| *rating);
    sep_line(text).or_else(|| best().map(|(_, delimiter)| delimiter))
}

fn sep_line(text: &str) -> Option<u8> {
    let first = text.lines().next()?.trim_matches('"');
    let delimiter = first.strip_prefix("sep=")?.bytes().next();
    delimiter.filter(u8::is_ascii)
}

/// The first of the rows with the most known headings.
fn find_header(records: &[Record], words: &Vocabulary<'_>) -> Option<usize> {
    let first = records.iter().take(HEADER_ROWS).enumerate();
    let candidates = first.filter(|(_, row)| row.may_be_header() && words.is_header(row));
    let best = candidates
        .rev()
        .max_by_key(|(_, row)| words.columns(row).len());
    let (index, header) = best?;
    // Below an address, a single known word is more likely a user's name or password.
    let is_late = records[..index].iter().any(Record::has_address);
    (!is_late || words.columns(header).len() > 1).then_some(index)
}

/// A row without addresses directly above the first row with one, and that address's column.
fn find_unknown_header(records: &[Record]) -> Option<(usize, usize)> {
    let is_data = |row: &Record| row.has_address() && !row.is_comment();
    let below = records.iter().take(HEADER_ROWS).position(is_data)?;
    let (header, data) = (&records[below.checked_sub(1)?], &records[below]);
    let column = data.cells.iter().position(|cell| cell.contains('@'))?;
    let is_wide = header.filled().count() >= data.filled().count().min(2);
    let is_header = header.may_be_header() && !header.is_comment() && is_wide;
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
        if is_padded(&rows, find_header(&rows, words)) {
            rows = records(&unpadded(text, delimiter), delimiter).collect();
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
        for title in above {
            match title.has_address() && title.filled().count() > 1 && !title.is_comment() {
                true => notes.skip(title.line, "the row is above the header"),
                false => notes.warn(title.line, "the row is above the header and is ignored"),
            }
        }
        let columns = words.checked_columns(header.as_ref(), &rows)?;
        // A password in the first column may start with "#".
        let is_password = |it: &Column| it.index == 0 && it.field == Field::Password;
        let has_comments = !columns.iter().any(is_password);
        rows.retain(|row| {
            let is_comment = row.is_comment() && (has_comments || row.filled().count() == 1);
            if is_comment && row.has_address() {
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

/// Whether a row is the header again, as in files that were joined.
fn is_repetition(header: &Record, row: &Record) -> bool {
    let is_same = |column: usize| header.value(column).eq_ignore_ascii_case(row.value(column));
    header.filled().all(is_same)
}

/// Whether the file's style is a space after each delimiter. One row alone below a header without
/// spaces does not show that: its password may start with a space.
fn is_padded(records: &[Record], header: Option<usize>) -> bool {
    let rows = &records[header.map_or(0, |index| index + 1)..];
    let wide = || {
        rows.iter()
            .filter(|row| row.filled().count() > 1 && !row.is_comment())
    };
    header.is_some_and(|index| records[index].is_padded())
        || wide().count() > usize::from(header.is_some()) && wide().all(Record::is_padded)
}

/// The text without the spaces around delimiters, outside quoted fields.
fn unpadded(text: &str, delimiter: u8) -> String {
    let mut clean = String::with_capacity(text.len());
    let (mut at_start, mut is_quoted, mut is_open) = (true, false, false);
    for one in text.chars() {
        if !is_open && (one == char::from(delimiter) || one == '\n') {
            clean.truncate(clean.trim_end_matches(' ').len());
            (at_start, is_quoted) = (true, false);
        } else if at_start && one == ' ' {
            continue;
        } else {
            is_quoted |= at_start && one == '"';
            is_open ^= is_quoted && one == '"';
            at_start = false;
        }
        clean.push(one);
    }
    clean
}

fn records(text: &str, delimiter: u8) -> impl Iterator<Item = Record> {
    let mut reader = csv::ReaderBuilder::new();
    reader
        .has_headers(false)
        .flexible(true)
        .delimiter(delimiter);
    // Valid UTF-8 in memory, with rows of any length, gives no errors.
    let records = reader.from_reader(text.as_bytes()).into_records().flatten();
    let records = records.map(move |record| {
        // The position is that before the blank lines which the reader has passed over.
        let (line, start) = record
            .position()
            .map_or((1, 0), |at| (at.line(), at.byte()));
        let rest = text.get(start as usize..).unwrap_or_default();
        let blank = rest.bytes().take_while(|byte| *byte == b'\n').count();
        Record {
            line: line + blank as u64,
            cells: record.iter().map(str::to_owned).collect(),
        }
    });
    let records = records.skip(usize::from(sep_line(text).is_some()));
    records.filter(|record| record.filled().next().is_some())
}
