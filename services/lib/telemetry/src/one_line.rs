//! Keeps each log event on one line, so that no text in it can pass for another event.

use std::io::{self, Write};

/// Escapes the line breaks before the end of each write. The log writes an event at once.
pub(crate) struct OneLine<W>(pub(crate) W);

impl<W: Write> Write for OneLine<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let text = event.strip_suffix(b"\n").unwrap_or(event);
        if !text.contains(&b'\n') && !text.contains(&b'\r') {
            return self.0.write_all(event).map(|()| event.len());
        }
        let text = String::from_utf8_lossy(text);
        let line = text.replace('\n', "\\n").replace('\r', "\\r") + "\n";
        self.0.write_all(line.as_bytes()).map(|()| event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line() {
        let mut log = OneLine(Vec::new());
        log.write_all(b"INFO a\n").unwrap();
        log.write_all(b"WARN error=x\r\nINFO b\n\n").unwrap();
        assert_eq!(log.0, b"INFO a\nWARN error=x\\r\\nINFO b\\n\n");
    }
}
