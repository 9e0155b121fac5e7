//! Lines that are too long for SMTP.

/// 998 bytes and the CR (RFC 5321 section 4.5.3.1.6).
const LIMIT: usize = 999;

/// Finds out whether a text, fed in chunks, has a line that a relay would fold or refuse.
#[derive(Debug, Clone, Copy, Default)]
pub struct LongLines {
    current: usize,
    found: bool,
}

impl LongLines {
    /// Takes the next bytes.
    pub fn feed(&mut self, chunk: &[u8]) {
        let mut start = 0;
        for end in memchr::memchr_iter(b'\n', chunk) {
            self.found |= self.current + (end - start) > LIMIT;
            (self.current, start) = (0, end + 1);
        }
        self.current += chunk.len() - start;
    }

    /// Whether the text has such a line, if it ends here.
    pub const fn found(&self) -> bool {
        // The last line of a MIME part has no CR: that belongs to the boundary.
        self.found || self.current >= LIMIT
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_may_have_998_bytes() {
        for (length, expected) in [(998, false), (999, true)] {
            for (end, chunk) in [("", 1), ("\r\n", 7), ("\r\nb\r\n", 5000)] {
                let text = format!("a\r\n{}{end}", "x".repeat(length));
                let mut lines = LongLines::default();
                text.as_bytes().chunks(chunk).for_each(|c| lines.feed(c));
                assert_eq!(lines.found(), expected, "{length} {end:?}");
            }
        }
    }
}
