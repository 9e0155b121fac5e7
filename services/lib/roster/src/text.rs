//! Decodes a text file as editors and spreadsheets save it.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::{Notes, Problem};

/// The text of a file in UTF-8, UTF-16 or Windows-1252, with LF line ends and without byte order
/// marks. Fails for a binary file.
pub fn decode(bytes: &[u8], notes: &mut Notes) -> Result<String, Problem> {
    let refused = |reason: &str| Err(Problem::new(0, reason));
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
        return refused("this is a workbook or an archive; save it as CSV");
    }
    let encoding = match (Encoding::for_bom(bytes), bytes) {
        (Some((encoding, _)), _) => encoding,
        (None, [1..=255, 0, _, 0, ..]) => UTF_16LE,
        (None, [0, 1..=255, 0, _, ..]) => UTF_16BE,
        (None, _) => UTF_8,
    };
    let utf16 = (encoding != UTF_8).then(|| encoding.decode_with_bom_removal(bytes));
    let bytes = match &utf16 {
        Some((_, true)) => return refused("this is not valid UTF-16 text"),
        Some((text, false)) => text.as_bytes(),
        None => bytes,
    };
    if bytes.contains(&0) {
        return refused(
            "this is not a text file; of a Postfix table, give the source and not the .db file",
        );
    }
    let lines = bytes.split(|byte| *byte == b'\n');
    let lines = lines.map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    let lines = lines.flat_map(|line| line.split(|byte| *byte == b'\r'));
    let mut text = String::new();
    // Line by line: a file that several tools have edited can mix encodings.
    for (number, line) in (1..).zip(lines) {
        let line = line.strip_prefix(b"\xef\xbb\xbf").unwrap_or(line);
        match std::str::from_utf8(line) {
            Ok(line) => text += line,
            Err(_) => {
                notes.warn(number, "not UTF-8; read as Windows-1252");
                text += &WINDOWS_1252.decode_without_bom_handling(line).0;
            }
        }
        text.push('\n');
    }
    Ok(text)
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
    fn binary_files_are_refused() {
        let refusal = |bytes: &[u8]| decode(bytes, &mut Notes::default()).unwrap_err().reason;
        assert!(refusal(b"PK\x03\x04").contains("save it as CSV"));
        assert!(refusal(b"\0\0\0\0\x01").contains("not a text file"));
    }
}
