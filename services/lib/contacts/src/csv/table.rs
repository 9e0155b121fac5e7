//! Finds the delimiter and the header of a CSV file, and splits it into rows.

use super::heading::{Column, Part};
use super::is_formula;

/// Rows in which the header is looked for; those above it are titles.
const HEADER_ROWS: usize = 20;
const MAX_COLUMNS: usize = 2000;
/// Of equally good delimiters, the last one is taken.
const DELIMITERS: [char; 4] = ['|', '\t', ';', ','];
const NO_HEADER: &str = "this is neither a vCard file nor a CSV file with headings such as \"First Name\" and \"E-mail Address\"";

/// A row that is not empty.
pub(super) struct Row {
    pub(super) line: usize,
    /// The cells that are not blank, with their positions.
    cells: Vec<(usize, String)>,
    has_open_quote: bool,
}

pub(super) struct Table {
    columns: Vec<Column>,
    pub(super) rows: Vec<Row>,
}

impl Table {
    pub(super) fn read(text: &str) -> Result<Self, String> {
        let text = text
            .replace("\r\r\n", "\n")
            .replace("\r\n", "\n")
            .replace('\r', "\n");
        let rated = DELIMITERS.into_iter().filter_map(|delimiter| {
            let first = Vec::from_iter(rows(&text, delimiter).take(HEADER_ROWS));
            let header = first.into_iter().rev().max_by_key(known_headings)?;
            Some((known_headings(&header), delimiter, header))
        });
        let best = rated.max_by_key(|it| it.0).filter(|it| it.0 > 0);
        let (_, delimiter, header) = best.ok_or(NO_HEADER)?;
        let mut columns = Vec::new();
        for (position, heading) in &header.cells {
            if *position >= MAX_COLUMNS {
                return Err(format!("the file has more than {MAX_COLUMNS} columns"));
            }
            columns.resize_with(*position, || Column::of(""));
            columns.push(Column::of(heading));
        }
        if !columns.iter().any(Column::identifies) {
            return Err(NO_HEADER.to_owned());
        }
        Column::separate_repeated(&mut columns);
        let is_comment = |row: &Row| matches!(&row.cells[..], [(0, text)] if text.starts_with("# ") || text == "```");
        let is_data =
            |row: &Row| row.line > header.line && row.cells != header.cells && !is_comment(row);
        let rows = rows(&text, delimiter).filter(is_data).collect();
        Ok(Self { columns, rows })
    }

    /// The cells of a row with their columns, unless the row does not fit the header.
    pub(super) fn cells<'a>(&'a self, row: &'a Row) -> Result<Vec<(&'a Column, &'a str)>, String> {
        if row.has_open_quote {
            return Err("a quotation mark is not closed".to_owned());
        }
        let cells = row
            .cells
            .iter()
            .map(|(at, text)| Some((self.columns.get(*at)?, text.as_str())));
        let why =
            "the row has more cells than the header; quote a cell that contains the delimiter";
        cells.collect::<Option<_>>().ok_or_else(|| why.to_owned())
    }

    pub(super) fn dates(&self) -> impl Iterator<Item = &str> {
        let cells = self.rows.iter().flat_map(|row| self.cells(row)).flatten();
        cells
            .filter(|(column, _)| matches!(column.property, "BDAY" | "X-ABDATE"))
            .map(|(_, text)| text)
    }
}

fn known_headings(row: &Row) -> usize {
    let columns = row
        .cells
        .iter()
        .take(MAX_COLUMNS)
        .map(|(_, text)| Column::of(text));
    columns.filter(|it| it.part != Part::Unknown).count()
}

/// RFC 4180. The csv crate would let one stray quotation mark swallow the rows after it without an error, and
/// takes no space before a quoted cell.
fn rows(mut rest: &str, delimiter: char) -> impl Iterator<Item = Row> {
    let mut line = 1;
    let all = std::iter::from_fn(move || {
        let start = Some(rest).filter(|it| !it.is_empty())?;
        let mut row = Row {
            line,
            cells: Vec::new(),
            has_open_quote: false,
        };
        for position in 0.. {
            rest = rest.trim_start_matches(' ');
            let (text, after) = quoted(rest, delimiter).unwrap_or_else(|| {
                let (text, after) =
                    rest.split_at(rest.find([delimiter, '\n']).unwrap_or(rest.len()));
                row.has_open_quote |= text.rfind('"') == Some(0);
                (text.to_owned(), after)
            });
            let text = Some(plain(&text)).filter(|it| !it.is_empty());
            row.cells.extend(text.map(|it| (position, it.to_owned())));
            rest = after.get(1..).unwrap_or("");
            if !after.starts_with(delimiter) {
                break;
            }
        }
        line += start[..start.len() - rest.len()].matches('\n').count();
        Some(row)
    });
    all.filter(|row| !row.cells.is_empty())
}

/// The quoted cell at the start of the text, and what follows it.
fn quoted(text: &str, delimiter: char) -> Option<(String, &str)> {
    // Spreadsheets keep ="007" as text.
    let inner = text
        .strip_prefix('"')
        .or_else(|| text.strip_prefix("=\""))?;
    let mut end = inner.find('"')?;
    while inner[end..].starts_with("\"\"") {
        end += 2 + inner[end + 2..].find('"')?;
    }
    let after = inner[end + 1..].trim_start_matches(' ');
    (after.is_empty() || after.starts_with([delimiter, '\n']))
        .then(|| (inner[..end].replace("\"\"", "\""), after))
}

/// A cell without the spaces and invisible marks around it, and without the apostrophe that guards a formula.
fn plain(text: &str) -> &str {
    let is_invisible = |it: char| matches!(it, '\u{1a}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{feff}');
    let text = text.trim_matches(|it: char| it.is_whitespace() || is_invisible(it));
    text.strip_prefix('\'')
        .filter(|it| is_formula(it))
        .unwrap_or(text)
}
