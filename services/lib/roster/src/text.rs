//! Decodes a text file as editors and spreadsheets save it.

use postino_textfile::{DecodeError, with_lf};

use crate::{Notes, Problem};

/// The text of a file in UTF-8, UTF-16 or Windows-1252, with LF line ends and without byte order
/// marks. Fails for a binary file.
pub fn decode(bytes: &[u8], notes: &mut Notes) -> Result<String, Problem> {
    let decoded = postino_textfile::decode(bytes).map_err(refusal)?;
    if decoded.text.ends_with('\0') {
        return Err(refusal(DecodeError::Binary));
    }
    for line in decoded.guessed_lines {
        notes.warn(line, "not UTF-8; read as Windows-1252");
    }
    // Files that were joined have a byte order mark for each part.
    let text = with_lf(&decoded.text).replace("\n\u{feff}", "\n");
    Ok(format!("{}\n", text.trim_start_matches('\u{feff}')))
}

/// Fails if the last line has no line end, as in a truncated file.
pub fn check_line_end(bytes: &[u8]) -> Result<(), Problem> {
    let text = decode(bytes, &mut Notes::default())?;
    // `decode` adds a line end, so a complete file ends with an empty line. DOS marks the end with SUB.
    match text.lines().next_back() {
        None | Some("" | "\u{1a}") => Ok(()),
        Some(_) => Err(Problem::new(
            text.lines().count() as u64,
            "the line has no line end, so the file may be truncated; if it is complete, add one",
        )),
    }
}

/// The words of a text that may be names, in lower case.
pub fn names_in(text: &str) -> impl Iterator<Item = String> {
    let is_separator = |one: char| !one.is_alphanumeric() && !"@._+-=&".contains(one);
    let words = text.split(is_separator).filter(|word| !word.is_empty());
    words.map(str::to_lowercase)
}

fn refusal(error: DecodeError) -> Problem {
    let reason = match error {
        DecodeError::Archive | DecodeError::Document => {
            "this is a workbook or an archive; save it as CSV"
        }
        DecodeError::Binary => {
            "this is not a text file; of a Postfix table, give the source and not the .db file"
        }
        other => return Problem::new(0, other.to_string()),
    };
    Problem::new(0, reason)
}

/// The lines that are neither blank nor comments, with their numbers.
pub(crate) fn significant_lines(text: &str) -> impl Iterator<Item = (u64, &str)> {
    let is_significant = |line: &str| !line.is_empty() && !line.starts_with('#');
    (1..)
        .zip(text.lines())
        .filter(move |(_, line)| is_significant(line.trim()))
}

/// The candidate that comes first in most lines; in a tie, the later one. No name contains any.
pub(crate) fn separator(text: &str, candidates: &[u8]) -> u8 {
    let first = |(_, line): (u64, &str)| line.trim().bytes().find(|one| candidates.contains(one));
    // An indented line continues the one above in a Postfix table.
    let is_indented = |(_, line): &(u64, &str)| line.starts_with([' ', '\t']);
    let has_margin = significant_lines(text).any(|line| !is_indented(&line));
    let lines = significant_lines(text).filter(|line| !has_margin || !is_indented(line));
    let firsts: Vec<u8> = lines.filter_map(first).collect();
    let votes = |candidate: &u8| firsts.iter().filter(|first| *first == candidate).count();
    candidates.iter().copied().max_by_key(votes).unwrap_or(b',')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_and_line_ends_give_the_same_text() {
        let utf16 = |text: &str, unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
            text.encode_utf16().flat_map(unit).collect()
        };
        for (bytes, warnings) in [
            ("a,b\nc,€".as_bytes().to_vec(), 0),
            ("\u{feff}a,b\r\nc,€".as_bytes().to_vec(), 0),
            (b"a,b\rc,\x80".to_vec(), 1),
            (utf16("\u{feff}a,b\r\nc,€", u16::to_le_bytes), 0),
            (utf16("\u{feff}a,b\r\nc,€", u16::to_be_bytes), 0),
            (utf16("a,b\nc,€", u16::to_le_bytes), 0),
        ] {
            let mut notes = Notes::default();
            assert_eq!(decode(&bytes, &mut notes).unwrap(), "a,b\nc,€\n");
            assert_eq!(notes.warnings.len(), warnings);
        }
    }

    #[test]
    fn a_file_that_ends_inside_a_line_may_be_truncated() {
        for text in ["", "a b\n", "a b\r\n", "a b\r", "\u{feff}"] {
            assert_eq!(check_line_end(text.as_bytes()), Ok(()), "{text:?}");
        }
        for text in ["a b\nc", "a b\r\n# no", "a b,\n "] {
            assert_eq!(check_line_end(text.as_bytes()).unwrap_err().line, 2);
        }
    }

    #[test]
    fn binary_files_are_refused() {
        let refusal = |bytes: &[u8]| decode(bytes, &mut Notes::default()).unwrap_err().reason;
        assert!(refusal(b"PK\x03\x04").contains("save it as CSV"));
        assert!(refusal(b"\0\0\0\0\x01").contains("not a text file"));
    }
}
