//! Replacements of ranges of a message, and the segments that they amount to.

use bytes::Bytes;

use crate::{ByteRange, Field, Segment, fields};

/// More patches in one header become one, so that a sender cannot choose the number of segments.
const MAX_HEADER_PATCHES: usize = 32;

/// Replaces a range. Patches never overlap; insertions at one offset keep their order.
pub(super) struct Patch {
    pub(super) range: ByteRange,
    pub(super) text: Vec<u8>,
}

impl Patch {
    pub(super) fn insert(at: u64, text: impl Into<Vec<u8>>) -> Self {
        Self {
            range: ByteRange::new(at, at),
            text: text.into(),
        }
    }

    pub(super) fn remove(range: ByteRange) -> Self {
        let text = Vec::new();
        Self { range, text }
    }
}

/// The header of a message or part, and its offset in the message.
#[derive(Clone, Copy)]
pub(super) struct Header<'a> {
    pub(super) start: u64,
    pub(super) bytes: &'a [u8],
}

impl Header<'_> {
    /// Removes the chosen fields. `new` takes the place of the first, or else goes on top.
    pub(super) fn replace(self, is_chosen: impl Fn(&Field<'_>) -> bool, new: &str) -> Vec<Patch> {
        let place = |it: Field<'_>| ByteRange::at(self.start + it.range.start, it.range.len());
        let chosen = fields(self.bytes).filter(is_chosen);
        let mut patches: Vec<Patch> = chosen.map(place).map(Patch::remove).collect();
        match patches.first_mut() {
            Some(first) => first.text = new.into(),
            None if new.is_empty() => {}
            None => patches.push(Patch::insert(self.start, new)),
        }
        patches
    }

    /// The line ends that it lacks before a body can follow.
    pub(super) fn missing_end(self) -> &'static str {
        match self.bytes {
            [b'\n'] | [b'\r', b'\n'] | [.., b'\n', b'\n'] | [.., b'\n', b'\r', b'\n'] => "",
            [] | [.., b'\n'] => "\r\n",
            _ => "\r\n\r\n",
        }
    }

    /// The same change, with a bounded number of patches inside this header.
    pub(super) fn bounded(self, patches: Vec<Patch>) -> Vec<Patch> {
        if patches.len() <= MAX_HEADER_PATCHES {
            return patches;
        }
        let whole = ByteRange::at(self.start, self.bytes.len() as u64);
        let is_inside = |it: &Patch| (whole.start..whole.end).contains(&it.range.start);
        let (mut inside, mut others): (Vec<_>, Vec<_>) = patches.into_iter().partition(is_inside);
        for patch in &mut inside {
            patch.range = ByteRange::at(patch.range.start - self.start, patch.range.len());
        }
        let text = assemble(&segments(inside, whole.len()), self.bytes);
        others.insert(0, Patch { range: whole, text });
        others
    }
}

/// The patched form of `size` bytes.
pub(super) fn segments(mut patches: Vec<Patch>, size: u64) -> Vec<Segment> {
    patches.sort_by_key(|patch| (patch.range.start, patch.range.end));
    patches.push(Patch::insert(size, ""));
    let (mut segments, mut literal, mut at) = (Vec::new(), Vec::new(), 0);
    for patch in patches {
        if patch.range.start > at {
            if !literal.is_empty() {
                segments.push(Segment::Literal(std::mem::take(&mut literal).into()));
            }
            segments.push(Segment::Range(ByteRange::new(at, patch.range.start)));
        }
        literal.extend(patch.text);
        at = at.max(patch.range.end);
    }
    if !literal.is_empty() {
        segments.push(Segment::Literal(literal.into()));
    }
    segments
}

/// The patched message, starting with a literal; `None` without patches.
pub(super) fn spliced(patches: Vec<Patch>, header: &[u8], size: u64) -> Option<Vec<Segment>> {
    if patches.is_empty() {
        return None;
    }
    let top = Header {
        start: 0,
        bytes: header,
    };
    let mut segments = segments(top.bounded(patches), size);
    start_with_literal(&mut segments, header)?;
    Some(segments)
}

/// Turns the first line into a literal. `None` if the header does not have that line.
pub(super) fn start_with_literal(segments: &mut Vec<Segment>, header: &[u8]) -> Option<()> {
    if let Some(&Segment::Range(first)) = segments.first() {
        let known = clip(header, first);
        let line = known.split_inclusive(|byte| *byte == b'\n').next()?;
        let rest = ByteRange::new(first.start + line.len() as u64, first.end);
        segments[0] = Segment::Literal(Bytes::copy_from_slice(line));
        if !rest.is_empty() {
            segments.insert(1, Segment::Range(rest));
        }
    }
    Some(())
}

/// The bytes of the segments. Ranges end where `original` does, so its header gives the new header.
pub fn assemble(segments: &[Segment], original: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(original.len());
    for segment in segments {
        bytes.extend_from_slice(match segment {
            Segment::Literal(literal) => &literal[..],
            Segment::Range(range) => clip(original, *range),
        });
    }
    bytes
}

/// The part of a range that lies in `bytes`.
pub(super) fn clip(bytes: &[u8], range: ByteRange) -> &[u8] {
    let index = |offset: u64| usize::try_from(offset).map_or(bytes.len(), |it| it.min(bytes.len()));
    &bytes[index(range.start)..index(range.end)]
}
