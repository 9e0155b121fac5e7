//! The content of a message on the wire: after `DATA`, or in `BDAT` chunks (RFC 3030).

use bytes::{BufMut, BytesMut};

use crate::DotStuffer;

/// Octets that are collected for one chunk.
const CHUNK: usize = 128 << 10;

/// Writes the content of one message. The server cannot accept it before [`finish`](Self::finish).
#[derive(Debug)]
pub(super) struct ContentWriter {
    lines: DotStuffer,
    /// The next chunk; `None` after `DATA`.
    chunk: Option<BytesMut>,
}

impl ContentWriter {
    pub(super) fn after_data() -> Self {
        Self {
            lines: DotStuffer::new(),
            chunk: None,
        }
    }

    pub(super) fn in_chunks() -> Self {
        Self {
            lines: DotStuffer::without_dots(),
            chunk: Some(BytesMut::new()),
        }
    }

    /// Takes the next piece. True if it wrote a chunk, which the server answers.
    pub(super) fn write(&mut self, piece: &[u8], output: &mut BytesMut) -> bool {
        let Some(chunk) = &mut self.chunk else {
            self.lines.stuff(piece, output);
            return false;
        };
        self.lines.stuff(piece, chunk);
        let is_full = chunk.len() >= CHUNK;
        if is_full {
            bdat(chunk, "", output);
            chunk.clear();
        }
        is_full
    }

    /// Writes the final dot, or the last chunk.
    pub(super) fn finish(self, output: &mut BytesMut) {
        let Some(mut chunk) = self.chunk else {
            return self.lines.finish(output);
        };
        self.lines.finish(&mut chunk);
        bdat(&chunk, " LAST", output);
    }
}

fn bdat(chunk: &[u8], marker: &str, output: &mut BytesMut) {
    output.put_slice(format!("BDAT {}{marker}\r\n", chunk.len()).as_bytes());
    output.put_slice(chunk);
}
