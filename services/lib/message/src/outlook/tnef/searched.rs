//! Keeps what a search needs of a stream, in bounded memory.

use super::{BODY, Contents, FILE_DATA, MESSAGE_PROPERTIES, SIGNATURE};
use crate::outlook::Reader;

/// The signature and the key.
const STREAM_HEAD: usize = 6;
/// An attribute's level, id, type and length.
const ATTRIBUTE_HEAD: usize = 9;
const CHECKSUM: usize = 2;
/// An attribute that would exceed this is skipped.
const MAX_KEPT: usize = 2 << 20;

/// A stream without its files' data. It takes chunks of any size.
#[derive(Default)]
pub(crate) struct Searched {
    kept: Vec<u8>,
    /// The length of `kept` after its last whole attribute.
    whole: usize,
    /// The bytes left of the current attribute, after its head.
    remaining: usize,
    is_skipping: bool,
    skips_body: bool,
}

impl Searched {
    /// Keeps only what [`Self::file_names`] needs.
    pub(crate) fn without_body() -> Self {
        Self {
            skips_body: true,
            ..Self::default()
        }
    }

    pub(crate) fn feed(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let in_head = self.remaining == 0;
            let head = self.whole.max(STREAM_HEAD);
            let wanted = match in_head {
                true => head + ATTRIBUTE_HEAD - self.kept.len(),
                false => self.remaining,
            };
            let (taken, rest) = bytes.split_at(wanted.min(bytes.len()));
            bytes = rest;
            if in_head || !self.is_skipping {
                self.kept.extend_from_slice(taken);
            }
            if !in_head {
                self.remaining -= taken.len();
                if self.remaining == 0 {
                    self.whole = self.kept.len();
                }
            } else if taken.len() == wanted {
                self.start_attribute(head);
            }
        }
    }

    fn start_attribute(&mut self, head: usize) {
        let mut reader = Reader(&self.kept[head + 1..]);
        let (id, _type, length) = (reader.u16(), reader.u16(), reader.u32());
        self.remaining = (length.unwrap_or_default() as usize).saturating_add(CHECKSUM);
        let is_body = matches!(id, Some(BODY | MESSAGE_PROPERTIES));
        self.is_skipping = id == Some(FILE_DATA)
            || (is_body && self.skips_body)
            || head.saturating_add(self.remaining) > MAX_KEPT;
        if self.is_skipping {
            self.kept.truncate(head);
        }
    }

    /// `None` if the stream has too many files. A stream that is not TNEF has none.
    pub(crate) fn file_names(&self) -> Option<Vec<String>> {
        let stream = &self.kept[..self.whole];
        if !stream.starts_with(&SIGNATURE.to_le_bytes()) {
            return Some(Vec::new());
        }
        let files = Contents::read(stream)?.files;
        Some(files.into_iter().map(|file| file.name).collect())
    }

    /// The bytes that it keeps.
    pub(crate) fn memory(&self) -> usize {
        self.kept.len()
    }

    /// The contents of the whole attributes.
    pub(crate) fn contents(&self) -> Contents<'_> {
        Contents::read(&self.kept[..self.whole]).unwrap_or_default()
    }
}
