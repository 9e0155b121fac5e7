//! Decodes a text file as editors and spreadsheets save it.

use postino_textfile::{decode_exact, with_lf};

use crate::Problem;

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark. It has LF line ends and no such marks.
pub fn decode(bytes: &[u8]) -> Result<String, Problem> {
    let text = decode_exact(bytes).map_err(|error| Problem::new(0, error.to_string()))?;
    // Line by line, so that there is only one copy of a large file.
    let mut result = String::with_capacity(text.len() + 1);
    for line in text.split_inclusive('\n') {
        match line.contains('\r') {
            true => result += &with_lf(line),
            false => result += line,
        }
    }
    // Files that were joined have a byte order mark for each part.
    if result.contains("\n\u{feff}") {
        result = result.replace("\n\u{feff}", "\n");
    }
    let marks = result.len() - result.trim_start_matches('\u{feff}').len();
    result.replace_range(..marks, "");
    result.push('\n');
    Ok(result)
}

/// Fails if the last line has no line end, as in a truncated file.
pub fn check_line_end(bytes: &[u8]) -> Result<(), Problem> {
    let text = decode(bytes)?;
    // `decode` adds a line end, so a complete file ends with an empty line. DOS marks the end with SUB.
    match text.lines().next_back() {
        None | Some("" | "\u{1a}") => Ok(()),
        Some(_) => Err(Problem::new(
            text.lines().count() as u64,
            "the line has no line end, so the file may be truncated",
        )),
    }
}

/// The words of a text that may be names, in lower case.
pub fn names_in(text: &str) -> impl Iterator<Item = String> {
    let is_separator = |one: char| !one.is_alphanumeric() && !"@._+-=&".contains(one);
    let words = text.split(is_separator).filter(|word| !word.is_empty());
    words.map(str::to_lowercase)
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
        for bytes in [
            "a,b\nc,€".into(),
            "\u{feff}a,b\r\nc,€".into(),
            "a,b\rc,€".into(),
            utf16("\u{feff}a,b\r\nc,€", u16::to_le_bytes),
            utf16("\u{feff}a,b\r\nc,€", u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).unwrap(), "a,b\nc,€\n");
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
    fn other_files_are_refused_with_the_cause() {
        let refusal = |bytes: &[u8]| decode(bytes).unwrap_err().reason;
        assert!(refusal(b"PK\x03\x04\x14\0\x06").contains("workbook"));
        assert!(refusal(b"\0\0\0\0\x01").contains("binary"));
        assert!(refusal(b"a,b\n\0\0").contains("binary"));
        assert_eq!(
            refusal(b"a,b\rc,\x80"),
            "line 2 is not UTF-8; save as UTF-8"
        );
    }
}
