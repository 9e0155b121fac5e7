//! Reads replies as leniently as Postfix does. A client that gives up on an odd reply to the final dot
//! sends the message again, although the server has it.

use bytes::BytesMut;
use memchr::memchr;
use postino_types::Reply;

use crate::{ReplyError, ReplyLimits, ReplyParser};

/// Octets of one reply after which the server counts as broken.
const MAX_REPLY: usize = 1024 * 1024;

/// Cuts long lines, and skips surplus lines and those without a code, before they reach the parser.
#[derive(Debug)]
pub(super) struct Replies {
    parser: ReplyParser,
    limits: ReplyLimits,
    /// The start of the current line.
    line: BytesMut,
    /// Lines of this reply that the parser got.
    lines: usize,
    /// Octets of this reply, also those that were skipped.
    octets: usize,
}

impl Replies {
    pub(super) fn new(limits: ReplyLimits) -> Self {
        Self {
            parser: ReplyParser::new(limits),
            limits,
            line: BytesMut::new(),
            lines: 0,
            octets: 0,
        }
    }

    /// The next whole reply, or `None` if more input is needed.
    pub(super) fn next_reply(&mut self, input: &mut BytesMut) -> Option<Result<Reply, ReplyError>> {
        loop {
            let end = memchr(b'\n', input);
            let piece = input.split_to(end.map_or(input.len(), |end| end + 1));
            self.octets += piece.len();
            if self.octets > MAX_REPLY {
                return Some(Err(match end {
                    Some(_) => ReplyError::TooManyLines,
                    None => ReplyError::LineTooLong,
                }));
            }
            let free = self.limits.line - self.line.len();
            let text = &piece[..end.unwrap_or(piece.len()).min(free)];
            self.line.extend_from_slice(text);
            end?;
            if let Some(reply) = self.end_line() {
                (self.lines, self.octets) = (0, 0);
                return Some(reply);
            }
        }
    }

    fn end_line(&mut self) -> Option<Result<Reply, ReplyError>> {
        let mut line = self.line.split();
        line.truncate(line.trim_ascii_end().len());
        let is_wanted = match &line[..] {
            [b'2'..=b'5', b'0'..=b'9', b'0'..=b'9', b'-', ..] => self.lines + 1 < self.limits.lines,
            [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', rest @ ..] => matches!(rest, [] | [b' ', ..]),
            _ => false,
        };
        if !is_wanted {
            return None;
        }
        self.lines += 1;
        line.extend_from_slice(b"\n");
        self.parser.next_reply(&mut line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn codes(wire: &str, size: usize) -> Vec<Result<u16, ReplyError>> {
        let mut replies = Replies::new(ReplyLimits::default());
        let mut codes = Vec::new();
        for chunk in wire.as_bytes().chunks(size) {
            let mut input = BytesMut::from(chunk);
            while let Some(reply) = replies.next_reply(&mut input) {
                codes.push(reply.map(|reply| reply.code()));
                if codes.last().is_some_and(Result::is_err) {
                    return codes;
                }
            }
        }
        codes
    }

    #[test]
    fn an_odd_reply_is_one_reply() {
        for wire in [
            "250-ok\r\nid 1\r\n250 ok\r\n".to_owned(),
            "\r\n250\r\r\n".to_owned(),
            "queued\n5500 bytes\n451x\n250 ok\n".to_owned(),
            "550-no\r\n100-wait\r\n250 ok\r\n".to_owned(),
            format!("250 {}\r\n", "é".repeat(10_000)),
            "250-a\r\n".repeat(1000) + "250 ok\r\n",
        ] {
            for size in [1, 5, usize::MAX] {
                let codes = codes(&format!("{wire}221 bye\r\n"), size);
                assert_eq!(codes, [Ok(250), Ok(221)], "{wire:.40?}");
            }
        }
    }

    #[test]
    fn an_endless_reply_and_an_unknown_code_are_errors() {
        for (wire, error) in [
            ("x".repeat(MAX_REPLY + 1), ReplyError::LineTooLong),
            ("xxx\n".repeat(MAX_REPLY / 4 + 1), ReplyError::TooManyLines),
            ("650 what\r\n".to_owned(), ReplyError::NoCode),
        ] {
            assert_eq!(codes(&wire, 4096), [Err(error)]);
        }
    }
}
