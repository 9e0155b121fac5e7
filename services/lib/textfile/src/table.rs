//! CSV (RFC 4180) as spreadsheets and other systems save it. The text must have LF line ends.
//!
//! The csv crate splits the text. It accepts any quotes, so each cell is compared with its source to find stray ones.

use std::io::{Chain, Read, Take};

/// Rows in which a header is looked for; those above it are titles.
pub const HEADER_ROWS: usize = 20;
/// Of equally good delimiters, the last one is taken.
const DELIMITERS: [u8; 4] = *b"|\t;,";
/// Follows the text. Only a row with an open quote takes both line ends.
const END: &[u8] = b"\n\n";

/// A row that is not blank.
#[derive(Debug)]
pub struct Record {
    /// The number of its first line, from 1.
    pub line: u64,
    /// Whether a cell starts with a quote that is not closed.
    pub has_open_quote: bool,
    /// The cells that are not empty, in order of their columns.
    cells: Vec<Cell>,
    width: usize,
}

#[derive(Debug)]
struct Cell {
    column: usize,
    text: String,
    quotes: Quotes,
}

#[derive(Debug)]
enum Quotes {
    None,
    Whole,
    /// Text follows the closing quote. Holds the cell's source.
    Part(String),
}

impl Quotes {
    fn of(text: &str, source: &str) -> Self {
        match source.strip_prefix('"') {
            None => Self::None,
            Some(rest) if rest.strip_suffix('"') == Some(&text.replace('"', "\"\"")) => Self::Whole,
            Some(_) => Self::Part(source.to_owned()),
        }
    }
}

impl Record {
    /// The number of cells, including empty ones.
    pub fn width(&self) -> usize {
        self.width
    }

    /// The cells that are not empty, with their columns.
    pub fn cells(&self) -> impl Iterator<Item = (usize, &str)> {
        self.cells.iter().map(|it| (it.column, it.text.as_str()))
    }

    /// The cell in a column, from 0; empty if the row is shorter.
    pub fn cell(&self, column: usize) -> &str {
        self.find(column).map_or("", |it| &it.text)
    }

    /// The cell without the spaces and invisible marks around it.
    pub fn value(&self, column: usize) -> &str {
        trimmed(self.cell(column))
    }

    /// The columns that are not blank.
    pub fn filled(&self) -> impl Iterator<Item = usize> {
        let filled = self.cells().filter(|(_, text)| !trimmed(text).is_empty());
        filled.map(|(column, _)| column)
    }

    /// The source of a cell in which text follows the closing quote, as in `"a"b`. The cell has lost these quotes.
    pub fn partly_quoted(&self, column: usize) -> Option<&str> {
        match &self.find(column)?.quotes {
            Quotes::Part(source) => Some(source),
            Quotes::None | Quotes::Whole => None,
        }
    }

    /// The row without the spaces around its cells. Spaces within quotes stay.
    pub fn unpadded(mut self) -> Self {
        for cell in &mut self.cells {
            match &cell.quotes {
                Quotes::None => cell.text = cell.text.trim_matches(' ').to_owned(),
                Quotes::Whole => {}
                Quotes::Part(padded) => {
                    let source = padded.trim_end_matches(' ');
                    let padding = &padded[source.len()..];
                    let text = cell.text.strip_suffix(padding).unwrap_or(&cell.text);
                    (cell.quotes, cell.text) = (Quotes::of(text, source), text.to_owned());
                }
            }
        }
        self.cells.retain(|cell| !cell.text.is_empty());
        self
    }

    fn find(&self, column: usize) -> Option<&Cell> {
        let index = self.cells.binary_search_by_key(&column, |it| it.column);
        self.cells.get(index.ok()?)
    }

    fn has_values(&self) -> bool {
        self.filled().next().is_some()
    }
}

/// The text without the spaces and invisible marks that copying from a page leaves around it.
pub fn trimmed(text: &str) -> &str {
    let is_direction = |one: char| matches!(one, '\u{202a}'..='\u{202e}');
    let is_invisible = |one: char| {
        matches!(
            one,
            '\u{1a}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}'
        )
    };
    text.trim_matches(|one: char| one.is_whitespace() || is_invisible(one) || is_direction(one))
}

/// The delimiter that a first line such as `sep=;` names.
pub fn declared_delimiter(text: &str) -> Option<u8> {
    let first = text.lines().next()?.trim_matches('"');
    let delimiter = first.strip_prefix("sep=")?.bytes().next();
    delimiter.filter(|it| it.is_ascii() && *it != b'"')
}

/// The usual or declared delimiter with the highest rating. `rate` gives `None` for one that does not fit.
pub fn best_delimiter<R: Ord>(text: &str, rate: impl Fn(u8) -> Option<R>) -> Option<u8> {
    let candidates = declared_delimiter(text).into_iter().chain(DELIMITERS);
    let rated = candidates.filter_map(|delimiter| Some((rate(delimiter)?, delimiter)));
    let best = rated.max_by(|one, other| one.0.cmp(&other.0));
    best.map(|(_, delimiter)| delimiter)
}

/// The text without the spaces before quoted cells, as in `a, "b"`. After a space, a quote would be text.
pub fn without_spaces_before_quotes(text: &str, delimiter: u8) -> String {
    let mut result = String::with_capacity(text.len());
    let (mut is_quoted, mut follows_quoted) = (false, false);
    for piece in text.split_inclusive('"') {
        let before = piece.strip_suffix('"').filter(|_| !is_quoted);
        let bare = before.map(|it| it.trim_end_matches(' ')).filter(|bare| {
            bare.ends_with([char::from(delimiter), '\n']) || (bare.is_empty() && result.is_empty())
        });
        match bare {
            Some(bare) => result.extend([bare, "\""]),
            None => result += piece,
        }
        // Within a quoted cell, quotes come in pairs.
        let is_doubled = follows_quoted && before == Some("");
        (is_quoted, follows_quoted) = (bare.is_some() || is_doubled, is_quoted);
    }
    result
}

/// The rows of the text, without a `sep=` line. The delimiter must be ASCII.
pub fn records(text: &str, delimiter: u8) -> Records<'_> {
    // The csv crate skips a byte order mark, which would shift the sources of the cells.
    let text = text.trim_start_matches('\u{feff}');
    let reader = csv::ReaderBuilder::new()
        .delimiter(delimiter)
        .terminator(csv::Terminator::Any(b'\n'))
        .has_headers(false)
        .flexible(true)
        .from_reader(text.as_bytes().chain(END).take(u64::MAX));
    Records {
        text,
        delimiter,
        reader,
        fields: csv::ByteRecord::new(),
        row_limit: u64::MAX,
    }
}

/// The rows of a text that are not blank.
#[derive(Debug)]
pub struct Records<'a> {
    text: &'a str,
    delimiter: u8,
    reader: csv::Reader<Take<Chain<&'a [u8], &'static [u8]>>>,
    fields: csv::ByteRecord,
    row_limit: u64,
}

impl Records<'_> {
    /// Limits the memory for a row, of which each cell takes eight bytes. A row of more than about
    /// `bytes` is the last one, and counts as having an open quote.
    pub fn with_row_limit(mut self, bytes: u64) -> Self {
        self.row_limit = bytes;
        self
    }

    fn is_cut(&self) -> bool {
        self.reader.get_ref().limit() == 0
    }

    fn read(&mut self) -> Option<Record> {
        if self.is_cut() {
            return None;
        }
        let start = self.reader.position().clone();
        self.reader.get_mut().set_limit(self.row_limit);
        // Reading from memory cannot fail, and rows may have any width.
        if !self.reader.read_byte_record(&mut self.fields).ok()? {
            return None;
        }
        let end = self.reader.position().byte() as usize;
        let has_open_quote = self.is_cut() || end == self.text.len() + END.len();
        let consumed = &self.text[start.byte() as usize..self.text.floor_char_boundary(end)];
        let source = consumed.trim_start_matches('\n');
        let line = start.line() + (consumed.len() - source.len()) as u64;
        let mut source = source.strip_suffix('\n').unwrap_or(source);
        let (delimiter, width) = (char::from(self.delimiter), self.fields.len());
        let mut cells = Vec::new();
        for (column, field) in self.fields.iter().enumerate() {
            let text = String::from_utf8_lossy(field);
            // The source of a cell has as many delimiters as the cell.
            let mut ends = source.match_indices(delimiter).map(|(at, _)| at);
            let end = ends.nth(text.matches(delimiter).count());
            let (own, rest) = source.split_at(end.unwrap_or(source.len()));
            source = rest.strip_prefix(delimiter).unwrap_or(rest);
            let (text, quotes) = match has_open_quote && column + 1 == width {
                true => (text.strip_suffix("\n\n").unwrap_or(&text), Quotes::Whole),
                false => (&*text, Quotes::of(&text, own)),
            };
            if !text.is_empty() {
                let text = text.to_owned();
                cells.push(Cell {
                    column,
                    text,
                    quotes,
                });
            }
        }
        Some(Record {
            line,
            has_open_quote,
            cells,
            width,
        })
    }
}

impl Iterator for Records<'_> {
    type Item = Record;

    fn next(&mut self) -> Option<Record> {
        loop {
            let record = self.read()?;
            let is_declaration = record.line == 1 && declared_delimiter(self.text).is_some();
            if (record.has_values() || self.is_cut()) && !is_declaration {
                return Some(record);
            }
        }
    }
}

#[cfg(test)]
mod tests;
