//! The header block of an incoming message, held back until the end of data so that checks can
//! change it.

use bytes::Bytes;
use postino_message::{ByteRange, Kind, Limits, Scanner, Structure};
use postino_types::{EnhancedStatus, Reply};

/// Largest header block, in bytes. The scanner reads no further, so a field beyond it would escape
/// every check.
const MAX_HEADER: usize = 1 << 20;

/// Splits the header block from the rest of a message.
pub(super) enum Header {
    /// The empty line has not arrived yet.
    Open(Vec<u8>),
    /// The block, without the empty line.
    Whole(Bytes),
}

/// The part of a chunk that follows the header block.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Rest {
    /// The empty line, if this chunk completed it.
    pub(super) separator: Option<Bytes>,
    pub(super) body: Bytes,
}

impl Header {
    /// Takes the next chunk of the message. Fails if the header is too large.
    pub(super) fn feed(&mut self, chunk: Bytes) -> Result<Rest, Reply> {
        let Self::Open(block) = self else {
            return Ok(Rest {
                separator: None,
                body: chunk,
            });
        };
        let mut used = 0;
        for line in chunk.split_inclusive(|byte| *byte == b'\n') {
            used += line.len();
            block.extend_from_slice(line);
            let separator = match block.as_slice() {
                [b'\n'] | [.., b'\n', b'\n'] => 1,
                [b'\r', b'\n'] | [.., b'\n', b'\r', b'\n'] => 2,
                // A final CR may start the empty line.
                [counted @ .., b'\r'] if counted.len() <= MAX_HEADER => continue,
                counted if counted.len() > MAX_HEADER => return Err(too_large()),
                _ => continue,
            };
            let mut whole = Bytes::from(std::mem::take(block));
            let separator = whole.split_off(whole.len() - separator);
            *self = Self::Whole(whole);
            return Ok(Rest {
                separator: Some(separator),
                body: chunk.slice(used..),
            });
        }
        Ok(Rest::default())
    }

    /// Ends the header at the end of data. Returns the block if no empty line had ended it.
    pub(super) fn close(&mut self) -> Option<Bytes> {
        let Self::Open(block) = self else {
            return None;
        };
        let whole = Bytes::from(std::mem::take(block));
        *self = Self::Whole(whole.clone());
        Some(whole)
    }

    /// The block; empty until it is whole.
    pub(super) fn block(&self) -> Bytes {
        match self {
            Self::Open(_) => Bytes::new(),
            Self::Whole(block) => block.clone(),
        }
    }

    /// Bytes held.
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Open(block) => block.len(),
            Self::Whole(block) => block.len(),
        }
    }
}

fn too_large() -> Reply {
    let text = "The message header is larger than 1 MiB";
    Reply::new(550, EnhancedStatus::permanent(7, 1), text)
}

/// Turns the scan of a message with the header block `old` into that of the same message with `new`.
///
/// The body has gone to the store and cannot be scanned again. If the new header gives it another
/// MIME structure, it is described as a single part.
pub(super) fn replace_header(structure: &mut Structure, old: &[u8], new: &[u8]) {
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(new);
    let scan = scanner.finish();
    let moved = |offset: u64| (offset + new.len() as u64).saturating_sub(old.len() as u64);
    for part in &mut structure.parts {
        part.header = ByteRange::new(moved(part.header.start), moved(part.header.end));
        part.body = ByteRange::new(moved(part.body.start), moved(part.body.end));
    }
    let old_lines = old.iter().filter(|byte| **byte == b'\n').count() as u64;
    structure.size = moved(structure.size);
    structure.lines = structure.lines - old_lines + scan.lines;

    let (root, scanned) = (&mut structure.parts[0], scan.root());
    let (before, after) = (&root.fields.content_type, &scanned.fields.content_type);
    let same_parts = root.kind == scanned.kind
        && before.parameter("boundary") == after.parameter("boundary")
        && before.is("multipart", "digest") == after.is("multipart", "digest");
    root.header.start = 0;
    root.fields = scanned.fields.clone();
    root.envelope.clone_from(&scanned.envelope);
    if !same_parts {
        root.kind = match scanned.kind {
            Kind::Leaf => Kind::Leaf,
            Kind::Multipart | Kind::Message | Kind::Opaque => Kind::Opaque,
        };
        root.children.clear();
        structure.parts.truncate(1);
    }
    structure.received = scan.received;
    structure.return_paths = scan.return_paths;
    structure.return_path_lines = scan.return_path_lines;
    structure.header = scan.header;
}

#[cfg(test)]
mod tests {
    use postino_message::deliver;

    use super::*;

    const MIXED: &str = "Content-Type: multipart/mixed; boundary=b\r\n";
    const PARTS: &str = "\r\n--b\r\n\r\none\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n\
                         Subject: inner\r\n\r\ntwo\r\n--b--\r\n";

    fn scan(header: &str, rest: &str) -> Structure {
        let mut scanner = Scanner::new(Limits::default());
        scanner.feed(header.as_bytes());
        scanner.feed(rest.as_bytes());
        scanner.finish()
    }

    #[test]
    fn the_split_does_not_depend_on_chunks() {
        for (block, separator, body) in [
            ("A: 1\r\n \r\nB: 2\r\n", "\r\n", "\r\nC: 3\r\n\r\n"),
            ("", "\r\n", "text\r\n"),
            ("A: 1\r\n", "\r\n", ""),
            ("A: 1\r\n", "", ""),
        ] {
            let message = [block, separator, body].concat();
            for size in 1..=message.len() {
                let mut header = Header::Open(Vec::new());
                let (mut separators, mut bodies) = (Vec::new(), Vec::new());
                for chunk in message.as_bytes().chunks(size) {
                    let rest = header.feed(Bytes::copy_from_slice(chunk)).expect("small");
                    separators.extend(rest.separator.unwrap_or_default());
                    bodies.extend(rest.body);
                }
                assert_eq!(header.close().is_some(), separator.is_empty());
                assert_eq!(header.block(), block);
                assert_eq!(separators, separator.as_bytes());
                assert_eq!(bodies, body.as_bytes());
            }
        }
    }

    #[test]
    fn the_limit_is_exact() {
        for (size, accepted) in [(MAX_HEADER, true), (MAX_HEADER + 1, false)] {
            let mut header = Header::Open(Vec::new());
            let block = format!("A: {}\r\n\r", "x".repeat(size - 5));
            let fed = header.feed(block.into());
            let fed = fed.and_then(|_| header.feed("\nbody".into()));
            assert_eq!(fed.is_ok(), accepted, "{size}");
        }
    }

    #[test]
    fn a_replaced_header_is_stored_as_if_it_had_been_sent() {
        let headers = [
            "",
            "Subject: a\r\n",
            "Return-Path: <a@example.com>\r\nX: 1\r\n 2\r\nReturn-Path: <>\r\nSubject: b\r\n",
        ];
        let message = "Content-Type: message/rfc822\r\n";
        for (kind, rest) in [(MIXED, PARTS), (message, PARTS), ("", PARTS), ("", "")] {
            for (old, new) in headers.iter().flat_map(|old| headers.map(|new| (old, new))) {
                let (old, new) = (format!("{old}{kind}"), format!("{new}{kind}"));
                let mut structure = scan(&old, rest);
                replace_header(&mut structure, old.as_bytes(), new.as_bytes());
                let stored = |scan| deliver(scan, b"Received: x\r\n", b"Return-Path: <>\r\n");
                let expected = scan(&new, rest);
                assert_eq!(stored(&structure), stored(&expected), "{old:?} {new:?}");
            }
        }
    }

    #[test]
    fn a_header_that_changes_the_mime_structure_leaves_one_part() {
        let mut structure = scan(MIXED, PARTS);
        replace_header(&mut structure, MIXED.as_bytes(), b"A: 1\r\n");
        assert_eq!(structure.parts, scan("A: 1\r\n", PARTS).parts);
        replace_header(&mut structure, b"A: 1\r\n", MIXED.as_bytes());
        assert_eq!(structure.root().kind, Kind::Opaque);
        assert_eq!(structure.root().body, scan(MIXED, PARTS).root().body);
    }
}
