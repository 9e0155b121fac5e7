//! Breaks outgoing lines that are longer than SMTP allows (RFC 5321 section 4.5.3.1.6).
//!
//! Every continuation starts with white space. It therefore continues a header field, and can never be
//! a new field, a MIME boundary or the final dot.

/// Octets of a line without its CRLF.
const LIMIT: usize = 998;

/// Folds a message that is fed in chunks. The result does not depend on where the chunks end.
#[derive(Debug, Default)]
pub(super) struct Folder {
    /// The part of the current line that is not written yet.
    line: Vec<u8>,
    in_body: bool,
    broke_body: bool,
}

impl Folder {
    /// Appends the lines that `chunk` completes.
    pub(super) fn feed(&mut self, mut chunk: &[u8], out: &mut Vec<u8>) {
        while !chunk.is_empty() {
            // Two more than the limit hold the CRLF, or prove that the line is too long.
            let window = &chunk[..chunk.len().min(LIMIT + 2 - self.line.len())];
            let end = memchr::memchr(b'\n', window);
            let (piece, rest) = chunk.split_at(end.map_or(window.len(), |end| end + 1));
            chunk = rest;
            self.line.extend_from_slice(piece);
            while text(&self.line).len() > LIMIT {
                self.fold(out);
            }
            if end.is_some() {
                self.in_body |= text(&self.line).is_empty();
                out.append(&mut self.line);
            }
        }
    }

    /// Appends the last line, if it has no end.
    pub(super) fn finish(mut self, out: &mut Vec<u8>) {
        out.append(&mut self.line);
    }

    /// Whether a line of the body was broken so far.
    pub(super) fn broke_body(&self) -> bool {
        self.broke_body
    }

    fn fold(&mut self, out: &mut Vec<u8>) {
        let line = &self.line[..=LIMIT];
        let gap = match self.in_body {
            true => None,
            false => header_gap(line),
        };
        let at = gap.unwrap_or_else(|| character_start(line));
        out.extend(self.line.drain(..at));
        out.extend_from_slice(b"\r\n");
        if self.in_body || !is_blank(self.line[0]) {
            self.line.insert(0, b' ');
        }
        self.broke_body |= self.in_body;
    }
}

/// A line without its end, or without the CR that may start it.
fn text(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

fn is_blank(octet: u8) -> bool {
    matches!(octet, b' ' | b'\t')
}

/// The last place where a field can be folded without a change of meaning: before white space
/// (RFC 5322 section 2.2.3), or else after the comma of a list.
fn header_gap(line: &[u8]) -> Option<usize> {
    let last = |is_gap: fn(&[u8]) -> bool| line.windows(2).rposition(is_gap).map(|at| at + 1);
    last(|pair| !is_blank(pair[0]) && is_blank(pair[1])).or_else(|| last(|pair| pair[0] == b','))
}

/// The last place up to the limit that is not inside a UTF-8 character.
fn character_start(line: &[u8]) -> usize {
    let is_start = |at: &usize| line[*at] & 0xc0 != 0x80;
    (LIMIT - 3..=LIMIT).rev().find(is_start).unwrap_or(LIMIT)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folded(message: &str, size: usize) -> String {
        let (mut folder, mut out) = (Folder::default(), Vec::new());
        for chunk in message.as_bytes().chunks(size) {
            folder.feed(chunk, &mut out);
        }
        folder.finish(&mut out);
        String::from_utf8(out).expect("no character is cut")
    }

    #[test]
    fn long_lines_are_broken_at_the_best_place() {
        let x = |count| "x".repeat(count);
        let (a, b, full) = (x(600), x(997), x(998));
        for (message, expected) in [
            (format!("\r\n{full}\r\n"), format!("\r\n{full}\r\n")),
            (format!("\r\n{full}.\r\n"), format!("\r\n{full}\r\n .\r\n")),
            (format!("\r\n{b}é"), format!("\r\n{b}\r\n é")),
            (
                format!("A: 1\r\n\r\n{}\r\n", x(2000)),
                format!("A: 1\r\n\r\n{full}\r\n {b}\r\n xxxxx\r\n"),
            ),
            (
                format!("Subject: {a}\t {a}\r\n\r\n"),
                format!("Subject: {a}\r\n\t {a}\r\n\r\n"),
            ),
            (
                format!("To: {a},{a}\r\n\r\n"),
                format!("To:\r\n {a},\r\n {a}\r\n\r\n"),
            ),
            (
                format!("A:{full}\r\n\r\n"),
                format!("A:{}\r\n xx\r\n\r\n", x(996)),
            ),
        ] {
            for size in [1, 7, 999, 1000, 100_000] {
                assert_eq!(folded(&message, size), expected, "chunks of {size}");
            }
        }
    }

    #[test]
    fn folding_adds_only_white_space_and_no_empty_line() {
        let mut rng = fastrand::Rng::with_seed(998);
        let visible = |text: &str| text.replace([' ', '\t', '\r', '\n'], "");
        let empty = |text: &str| text.lines().filter(|line| line.is_empty()).count();
        for _ in 0..200 {
            let mut message = String::new();
            for _ in 0..12 {
                let piece = ["x", " ", "\t", ",", "€", "a b", "."][rng.usize(..7)];
                message += &piece.repeat(rng.usize(..1100));
                message += ["", "", "", "\r\n", "\r\n\r\n"][rng.usize(..5)];
            }
            let out = folded(&message, rng.usize(1..3000));
            assert_eq!(out, folded(&message, usize::MAX));
            assert!(out.lines().all(|line| line.len() <= LIMIT));
            assert_eq!(visible(&out), visible(&message));
            assert_eq!(empty(&out), empty(&message));
        }
    }
}
