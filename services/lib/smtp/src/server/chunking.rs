//! `BDAT` (RFC 3030). Chunks are turned into the wire form of `DATA` and given to the same receiver, so
//! a message passes the same limits and line-end rules either way.

use bytes::{BufMut, BytesMut};
use postino_types::{EnhancedStatus, Reply};

use super::action::Action;
use super::body::Body;
use super::replies;
use super::session::{Session, State};
use crate::{DataEvent, Syntax};

/// A message that comes in chunks.
#[derive(Debug, Default)]
pub(super) struct Chunks {
    /// Octets of the current chunk, and how many of them are still to come.
    size: u64,
    pub(super) remaining: u64,
    /// The message ends with this chunk: it is marked `LAST`, or the message is refused.
    last: bool,
    /// The message between two chunks.
    parked: Option<Body>,
    wire: DataForm,
}

/// The chunks with doubled dots and the final dot.
#[derive(Debug)]
struct DataForm {
    unread: BytesMut,
    /// The last two octets that were written.
    tail: [u8; 2],
    ended: bool,
}

impl Default for DataForm {
    fn default() -> Self {
        Self {
            unread: BytesMut::new(),
            tail: *b"\r\n",
            ended: false,
        }
    }
}

impl DataForm {
    fn push(&mut self, piece: &[u8], syntax: Syntax) {
        self.unread.reserve(piece.len());
        let mut rest = piece;
        while !rest.is_empty() {
            let end = memchr::memchr(b'\n', rest);
            let text = &rest[..end.unwrap_or(rest.len())];
            if self.tail[1] == b'\n' && text.starts_with(b".") {
                self.unread.put_u8(b'.');
            }
            self.write(text);
            let Some(end) = end else { return };
            // The receiver would do so too, but the final dot needs a CRLF before it.
            match syntax == Syntax::Lenient && self.tail[1] != b'\r' {
                true => self.write(b"\r\n"),
                false => self.write(b"\n"),
            }
            rest = &rest[end + 1..];
        }
    }

    fn write(&mut self, octets: &[u8]) {
        self.unread.put_slice(octets);
        self.tail = match *octets {
            [] => self.tail,
            [only] => [self.tail[1], only],
            [.., before, last] => [before, last],
        };
    }

    fn end(&mut self) {
        if std::mem::replace(&mut self.ended, true) {
            return;
        }
        if self.tail != *b"\r\n" {
            self.write(b"\r\n");
        }
        self.write(b".\r\n");
    }
}

impl Session {
    /// Whether a line is a `BDAT` command that this session takes.
    pub(super) fn is_bdat(&self, line: &[u8]) -> bool {
        let verb = line.split(u8::is_ascii_whitespace).next();
        self.offered.chunking && verb.is_some_and(|verb| verb.eq_ignore_ascii_case(b"BDAT"))
    }

    pub(super) fn on_bdat(&mut self, line: &[u8]) {
        // Without a size, the octets that follow would be taken for commands.
        let Some((size, last)) = parse(line) else {
            let status = EnhancedStatus::permanent(5, 4);
            return self.close_with(Reply::new(521, status, "Syntax: BDAT size [LAST]"));
        };
        let limits = self.settings.limits;
        if size > limits.data.size.saturating_add(limits.discard) {
            return self.close_with(replies::too_large(limits.data.size));
        }
        let refusal = match self.transaction {
            None => Some(replies::need_mail()),
            Some(transaction) if transaction.asked == 0 => Some(replies::need_rcpt()),
            Some(transaction) if transaction.accepted == 0 => Some(replies::no_valid_recipients()),
            Some(_) => None,
        };
        if let Some(reply) = refusal {
            // RFC 3030 section 2: the chunk is read before it is refused.
            self.state = State::Discarding(size, reply);
            return;
        }
        let chunks = self.chunks.get_or_insert_default();
        (chunks.size, chunks.remaining, chunks.last) = (size, size, last);
        self.state = match chunks.parked.take() {
            Some(body) => State::Body(body),
            None => {
                self.actions.push_back(Action::OpenBody);
                State::Opening
            }
        };
    }

    /// Reads on in the current chunk; false if more input is needed.
    pub(super) fn read_chunk(&mut self) -> bool {
        let piece = self.take_input(self.chunks.as_ref().map_or(0, |chunks| chunks.remaining));
        let (State::Body(body), Some(chunks)) = (&mut self.state, &mut self.chunks) else {
            return false;
        };
        chunks.remaining -= piece.len() as u64;
        chunks.wire.push(&piece, self.syntax);
        chunks.last |= body.refusal.is_some();
        if chunks.remaining == 0 && chunks.last {
            chunks.wire.end();
        }
        let event = body.receiver.receive(&mut chunks.wire.unread);
        chunks.last |= matches!(event, DataEvent::Fault(_));
        let is_whole = chunks.remaining == 0;
        if self.on_data(event) {
            return true;
        }
        if is_whole {
            self.await_next_chunk();
        }
        is_whole
    }

    fn await_next_chunk(&mut self) {
        let state = std::mem::replace(&mut self.state, State::Commands);
        let (State::Body(body), Some(chunks)) = (state, &mut self.chunks) else {
            return;
        };
        chunks.parked = Some(body);
        let size = chunks.size;
        let text = format!("{size} octets received");
        let reply = Reply::new(250, EnhancedStatus::success(0, 0), text);
        match size {
            0 => self.idle(reply),
            _ => self.reply(reply),
        }
    }

    /// Skips the octets of a refused chunk, then sends the refusal; false if more input is needed.
    pub(super) fn discard_chunk(&mut self) -> bool {
        let State::Discarding(size, reply) = std::mem::replace(&mut self.state, State::Commands)
        else {
            return false;
        };
        let remaining = size - self.take_input(size).len() as u64;
        match remaining {
            0 => self.error(reply),
            _ => self.state = State::Discarding(remaining, reply),
        }
        remaining == 0
    }

    fn take_input(&mut self, most: u64) -> BytesMut {
        let input = self.input();
        input.split_to(input.len().min(usize::try_from(most).unwrap_or(usize::MAX)))
    }
}

/// The reply to `RCPT` or `DATA` between two chunks.
pub(super) fn only_bdat() -> Reply {
    let text = "Continue the message with BDAT, or send RSET";
    Reply::new(503, EnhancedStatus::permanent(5, 1), text)
}

/// The size of the chunk, and whether it is the last.
fn parse(line: &[u8]) -> Option<(u64, bool)> {
    let words: Vec<&str> = str::from_utf8(line)
        .ok()?
        .split_ascii_whitespace()
        .collect();
    let (size, last) = match words[..] {
        [_, size] => (size, false),
        [_, size, last] if last.eq_ignore_ascii_case("LAST") => (size, true),
        _ => return None,
    };
    let is_number = size.bytes().all(|b| b.is_ascii_digit());
    is_number.then(|| (size.parse().unwrap_or(u64::MAX), last))
}
