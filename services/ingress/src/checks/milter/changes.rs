//! Turns a milter's changes into edits.
//!
//! A milter's positions count the header after its earlier changes. Edits count the original header.

use postino_message::fields;
use postino_milter::{Change, HeaderField};
use postino_net::LetterShare;

use super::link::MilterError;
use crate::checks::{Edit, NewField};

/// The most header changes of one milter, and the most bytes in them.
const MAX_CHANGES: usize = 1000;
const MAX_BYTES: usize = 256 << 10;

/// A field of the header as the milter has changed it.
enum Slot<'a> {
    /// The name and number of a field that the client sent.
    Original(&'a [u8], usize),
    /// A field that was inserted at position 0.
    Top(String, NewField),
    New(String, NewField),
}

impl Slot<'_> {
    fn is(&self, wanted: &str) -> bool {
        match self {
            Self::Original(name, _) => name.eq_ignore_ascii_case(wanted.as_bytes()),
            Self::Top(name, _) | Self::New(name, _) => name.eq_ignore_ascii_case(wanted),
        }
    }
}

/// The changes of one milter to one message.
pub(super) struct Changes<'a> {
    header: &'a [u8],
    /// Built at the first header change.
    slots: Option<Vec<Slot<'a>>>,
    removed: Vec<usize>,
    count: usize,
    bytes: usize,
    body: Option<Body>,
    max_body: usize,
    memory: &'a mut LetterShare,
    is_quarantined: bool,
}

impl<'a> Changes<'a> {
    pub(super) fn new(header: &'a [u8], max_body: usize, memory: &'a mut LetterShare) -> Self {
        Self {
            header,
            slots: None,
            removed: Vec::new(),
            count: 0,
            bytes: 0,
            body: None,
            max_body,
            memory,
            is_quarantined: false,
        }
    }

    pub(super) fn is_quarantined(&self) -> bool {
        self.is_quarantined
    }

    pub(super) fn add(&mut self, change: Change) -> Result<(), MilterError> {
        match change {
            Change::Quarantine => self.is_quarantined = true,
            Change::Body(chunk) => {
                let body = self.body.get_or_insert_default();
                body.extend(&chunk);
                if body.bytes.len() > self.max_body {
                    return Err(MilterError::Change("the body exceeds ingress.max_size"));
                }
                if !self.memory.grow_to(body.bytes.len()) {
                    return Err(MilterError::Change("no memory is left for the body"));
                }
            }
            Change::Append(field) => {
                let new = self.admit(&field)?;
                self.slots().push(Slot::New(field.name, new));
            }
            Change::Insert(position, field) => {
                let new = self.admit(&field)?;
                let slots = self.slots();
                match position {
                    0 => slots.insert(0, Slot::Top(field.name, new)),
                    _ => slots.insert(position.min(slots.len()), Slot::New(field.name, new)),
                }
            }
            Change::Replace(occurrence, field) => {
                let new = self.admit(&field)?;
                self.replace(occurrence, field, new);
            }
        }
        Ok(())
    }

    fn admit(&mut self, field: &HeaderField) -> Result<NewField, MilterError> {
        self.count += 1;
        self.bytes += field.name.len() + field.value.len();
        if self.count > MAX_CHANGES || self.bytes > MAX_BYTES {
            return Err(MilterError::Change("too many header changes"));
        }
        NewField::new(&field.name, &field.value).ok_or(MilterError::Change("invalid field name"))
    }

    fn slots(&mut self) -> &mut Vec<Slot<'a>> {
        let originals = fields(self.header).enumerate();
        let originals = originals.map(|(number, field)| Slot::Original(field.name, number));
        self.slots.get_or_insert_with(|| originals.collect())
    }

    fn replace(&mut self, occurrence: usize, field: HeaderField, new: NewField) {
        let slots = self.slots();
        let mut named = (0..slots.len()).filter(|&position| slots[position].is(&field.name));
        let found = named.nth(occurrence.saturating_sub(1));
        let old = found.map(|position| slots.remove(position));
        if !field.value.is_empty() {
            slots.insert(found.unwrap_or(slots.len()), Slot::New(field.name, new));
        }
        if let Some(Slot::Original(_, number)) = old {
            self.removed.push(number);
        }
    }

    pub(super) fn into_edits(self) -> Vec<Edit> {
        let mut edits: Vec<Edit> = self.removed.into_iter().map(Edit::Remove).collect();
        let mut waiting = Vec::new();
        for slot in self.slots.unwrap_or_default() {
            match slot {
                Slot::Top(_, field) => edits.push(Edit::Prepend(field)),
                Slot::New(_, field) => waiting.push(field),
                Slot::Original(_, number) => {
                    edits.extend(waiting.drain(..).map(|field| Edit::Insert(number, field)));
                }
            }
        }
        edits.extend(waiting.into_iter().map(Edit::Append));
        edits.extend(
            self.body
                .map(|body| Edit::ReplaceBody(body.finish().into())),
        );
        edits
    }
}

/// A replacement body. Bare CR and LF become CRLF, as SMTP requires (RFC 5321 section 2.3.8).
#[derive(Default)]
struct Body {
    bytes: Vec<u8>,
    after_cr: bool,
}

impl Body {
    fn extend(&mut self, chunk: &[u8]) {
        for &byte in chunk {
            match byte {
                b'\n' if self.after_cr => {}
                b'\r' | b'\n' => self.bytes.extend_from_slice(b"\r\n"),
                _ => self.bytes.push(byte),
            }
            self.after_cr = byte == b'\r';
        }
    }

    fn finish(mut self) -> Vec<u8> {
        if !self.bytes.is_empty() && !self.bytes.ends_with(b"\n") {
            self.bytes.extend_from_slice(b"\r\n");
        }
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use postino_net::LetterMemory;

    use super::*;
    use crate::checks::edited;

    const HEADER: &[u8] = b"A: 1\r\nB: 1\r\na: 2\r\n";

    fn apply(list: Vec<Change>) -> Result<Vec<Edit>, MilterError> {
        let mut memory = LetterMemory::new(LetterMemory::LEAST, &[]).share([192, 0, 2, 1].into());
        let mut changes = Changes::new(HEADER, 20, &mut memory);
        list.into_iter()
            .try_for_each(|change| changes.add(change))?;
        Ok(changes.into_edits())
    }

    fn field(name: &str, value: &'static str) -> HeaderField {
        let (name, value) = (name.into(), value.into());
        HeaderField { name, value }
    }

    #[test]
    fn positions_count_the_changed_header() {
        let edits = apply(vec![
            Change::Replace(2, field("A", "changed")),
            Change::Replace(1, field("b", "")),
            Change::Replace(1, field("Absent", "")),
            Change::Replace(3, field("A", "added")),
            Change::Insert(0, field("T", "1")),
            Change::Insert(0, field("T", "2")),
            Change::Insert(2, field("First", "x")),
            Change::Insert(99, field("Last", "x")),
        ]);
        let result = edited(HEADER, &edits.expect("valid"));
        assert_eq!(result.top, b"T: 2\r\nT: 1\r\n");
        let expected = b"First: x\r\nA: 1\r\nA: changed\r\nA: added\r\nLast: x\r\n";
        assert_eq!(result.header.as_deref(), Some(&expected[..]));
    }

    #[test]
    fn a_body_gets_crlf_line_ends() {
        let chunks = ["a\nb\r", "\nc\r.", "d"].map(|chunk| Change::Body(chunk.into()));
        let expected = Edit::ReplaceBody("a\r\nb\r\nc\r\n.d\r\n".into());
        assert_eq!(apply(chunks.into()).expect("valid"), [expected]);
    }

    #[test]
    fn invalid_and_oversized_changes_are_errors() {
        assert!(apply(vec![Change::Append(field("A:", "x"))]).is_err());
        assert!(apply(vec![Change::Append(field("A", "x")); MAX_CHANGES + 1]).is_err());
        assert!(apply(vec![Change::Body("0123456789".into()); 3]).is_err());
    }
}
