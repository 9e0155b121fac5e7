//! Gives a scanned message its footers and header edits.

use super::append::{append, is_outdated};
use super::body_parts::{self, Body};
use super::footer::{Footer, Rendered};
use super::header_edits::HeaderEdits;
use super::patch::{self, Header, Patch};
use super::text_part::TextPart;
use super::wrap;
use crate::{ByteRange, Segment, Structure};

/// Reads the parts that get a footer, in bounded memory. The result does not depend on the chunks.
pub struct Rewriter<'a> {
    structure: &'a Structure,
    /// With its empty line.
    header: Vec<u8>,
    parts: Vec<TextPart<'a>>,
    is_protected: bool,
}

impl<'a> Rewriter<'a> {
    /// `structure` comes from [`scanner`](super::scanner).
    pub fn new(structure: &'a Structure) -> Self {
        let mut header = structure.header.to_vec();
        match structure.root().header.len() - header.len() as u64 {
            0 => {}
            1 => header.push(b'\n'),
            _ => header.extend_from_slice(b"\r\n"),
        }
        let (indexes, is_protected) = match body_parts::find(structure, 0) {
            Body::Text(indexes) => (indexes, false),
            Body::Protected => (Vec::new(), true),
            Body::Missing => (Vec::new(), false),
        };
        let part = |index: usize| TextPart::new(index, &structure.parts[index], &header);
        let parts = indexes.into_iter().map(part).collect();
        Self {
            structure,
            header,
            parts,
            is_protected,
        }
    }

    /// The ranges of the message that it must be fed, ascending. None is empty.
    pub fn wanted(&self) -> Vec<ByteRange> {
        let ranges = self.parts.iter().map(TextPart::wanted);
        ranges.filter(|range| !range.is_empty()).collect()
    }

    /// Takes the bytes at `offset` of the message: in order, and each at most once.
    pub fn feed(&mut self, offset: u64, chunk: &[u8]) {
        for part in &mut self.parts {
            part.feed(offset, chunk);
        }
    }

    /// The changed message; `None` if nothing changes. New MIME boundaries are made of `unique`, which
    /// the sender must not know.
    pub fn finish(
        mut self,
        edits: &HeaderEdits,
        footers: &[Footer],
        unique: &str,
    ) -> Option<Vec<Segment>> {
        self.parts.iter_mut().for_each(TextPart::finish);
        let mut patches = edits.patches(&self.header);
        if let Some(footer) = Rendered::new(footers, &self.header)
            && !self.is_protected
            && !self.has_inline_pgp()
        {
            patches.extend(self.footer_patches(&footer, unique));
        }
        patch::spliced(patches, &self.header, self.structure.size)
    }

    /// Only plain text shows reliably what is quoted.
    fn has_inline_pgp(&self) -> bool {
        let is_all_html = self.parts.iter().all(TextPart::is_html);
        let mut deciding = self.parts.iter().filter(|it| is_all_html || !it.is_html());
        deciding.any(TextPart::has_inline_pgp)
    }

    fn footer_patches(&self, footer: &Rendered, unique: &str) -> Vec<Patch> {
        let top = Header {
            start: 0,
            bytes: &self.header,
        };
        let Some(first) = self.parts.first() else {
            return wrap::as_body(self.structure, top, footer, unique);
        };
        let mut patches = Vec::new();
        for part in &self.parts {
            let own = append(self.structure, part, footer);
            let own = own.unwrap_or_else(|| wrap::after(part, footer, unique));
            patches.extend(match part.header() {
                Some(header) if part.index > 0 => header.bounded(own),
                _ => own,
            });
        }
        if first.index > 0 && !patches.is_empty() {
            patches.extend(top.replace(is_outdated, ""));
        }
        patches
    }
}
