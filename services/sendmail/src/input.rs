//! Reads the text of a message. Refusing a larger one takes no more memory than the size limit.

use std::io::{BufRead, Read as _};

use crate::arguments::End;
use crate::error::Error;

/// The message is held in memory. The server's own limit is usually lower.
pub(crate) const MAX_SIZE: usize = 256 << 20;
/// The text grows by blocks of this size. One vector would double its capacity.
const BLOCK: usize = 1 << 20;
/// A longer line is read in pieces.
const PIECE: u64 = 64 << 10;

/// The input, without the line of a final dot.
pub(crate) struct Input {
    text: Vec<u8>,
    pub(crate) has_final_dot: bool,
}

impl Input {
    pub(crate) fn read(mut input: impl BufRead, end: End) -> Result<Self, Error> {
        let (mut blocks, mut block, mut piece) = (Vec::new(), Vec::new(), Vec::new());
        let (mut size, mut starts_line) = (0, true);
        let has_final_dot = loop {
            piece.clear();
            size += (&mut input).take(PIECE).read_until(b'\n', &mut piece)?;
            if piece.is_empty() || (end == End::Dot && starts_line && without_end(&piece) == b".") {
                break !piece.is_empty();
            }
            if size > MAX_SIZE {
                let text = format!("the message is larger than {} MiB", MAX_SIZE >> 20);
                return Err(Error::Data(text));
            }
            if block.len() + piece.len() > BLOCK {
                blocks.push(std::mem::replace(&mut block, Vec::with_capacity(BLOCK)));
            }
            block.extend_from_slice(&piece);
            starts_line = piece.ends_with(b"\n");
        };
        blocks.push(block);
        Ok(Self {
            text: blocks.concat(),
            has_final_dot,
        })
    }

    /// The lines, without their ends.
    pub(crate) fn lines(&self) -> impl Iterator<Item = &[u8]> + Clone {
        let lines = self.text.split_inclusive(|byte| *byte == b'\n');
        lines.map(without_end)
    }
}

/// A program that adds CR to lines that have one already leaves two.
pub(crate) fn without_end(line: &[u8]) -> &[u8] {
    let mut line = line.strip_suffix(b"\n").unwrap_or(line);
    while let Some(rest) = line.strip_suffix(b"\r") {
        line = rest;
    }
    line
}

#[cfg(test)]
mod tests {
    use std::io::{self, BufReader};

    use super::*;

    #[test]
    fn endless_input_is_refused_at_the_limit() {
        let read = Input::read(BufReader::new(io::repeat(b'x')), End::Input);
        assert!(matches!(read, Err(Error::Data(text)) if text.ends_with("larger than 256 MiB")));
    }

    #[test]
    fn a_dot_at_the_end_of_a_long_line_is_text() -> Result<(), Error> {
        let long = "x".repeat(2 * BLOCK) + ".";
        let input = Input::read(format!("{long}\nb\n.\r\nc\n").as_bytes(), End::Dot)?;
        assert!(input.has_final_dot);
        assert!(input.lines().eq([long.as_bytes(), b"b"]));
        Ok(())
    }
}
