//! Keeps what a search needs of a stream, in bounded memory.

use super::{CODE_PAGE, Contents, FILE_DATA, FILE_PROPERTIES, FILE_START, FILE_TITLE, SIGNATURE};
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
    is_names_only: bool,
    /// The start or the title of a file did not fit.
    has_lost_files: bool,
}

impl Searched {
    /// Keeps only what [`Self::file_names`] needs.
    pub(crate) fn names_only() -> Self {
        Self {
            is_names_only: true,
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
        let is_wanted = match id {
            Some(CODE_PAGE | FILE_START | FILE_TITLE | FILE_PROPERTIES) => true,
            Some(FILE_DATA) => false,
            _ => !self.is_names_only,
        };
        let fits = head.saturating_add(self.remaining) <= MAX_KEPT;
        self.has_lost_files |= !fits && matches!(id, Some(FILE_START | FILE_TITLE));
        self.is_skipping = !is_wanted || !fits;
        if self.is_skipping {
            self.kept.truncate(head);
        }
    }

    /// `None` if the stream has too many files, or more than fit. A stream that is not TNEF has none.
    pub(crate) fn file_names(&self) -> Option<Vec<String>> {
        let stream = &self.kept[..self.whole];
        if !stream.starts_with(&SIGNATURE.to_le_bytes()) {
            return Some(Vec::new());
        }
        if self.has_lost_files {
            return None;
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The names in a stream whose only file follows an attribute that fills the memory limit.
    fn names_after(filler: u16) -> Option<Vec<String>> {
        let mut stream = Searched::names_only();
        stream.feed(b"\x78\x9f\x3e\x22\x01\x00");
        let size = MAX_KEPT - STREAM_HEAD - ATTRIBUTE_HEAD - CHECKSUM;
        for (id, data) in [
            (filler, vec![0; size]),
            (FILE_START, Vec::new()),
            (FILE_TITLE, b"a.exe\0".to_vec()),
        ] {
            let [low, high] = id.to_le_bytes();
            stream.feed(&[2, low, high, 6, 0]);
            stream.feed(&u32::try_from(data.len()).unwrap().to_le_bytes());
            stream.feed(&data);
            stream.feed(&[0; CHECKSUM]);
        }
        stream.file_names()
    }

    #[test]
    fn a_large_attribute_hides_no_file() {
        assert_eq!(names_after(0x8011).unwrap(), ["a.exe"]);
        assert_eq!(names_after(FILE_PROPERTIES), None);
    }
}
