//! Eight-bit letters made fit for a server that does not offer 8BITMIME (RFC 6152 section 3): parts
//! with eight-bit content get the transfer encoding `quoted-printable` or `base64`.
//!
//! A letter is read three times, in chunks, and never kept: the [`Scanner`](crate::Scanner) finds its
//! parts, a [`Survey`] those with eight-bit content, and a [`Converter`] writes it anew. Of a message
//! inside the letter, its parts are converted, since it can have no such encoding itself (RFC 2046
//! section 5.2.1). What is signed or encrypted must not be touched (RFC 1847 section 2.1), and is
//! copied; if that has eight-bit content, the letter is [`NotConvertible`].
//!
//! Eight-bit octets in headers stay. They are against the rules even where 8BITMIME is offered, but
//! servers pass them on, and nothing tells their charset.

mod body;
mod converter;
mod header;
mod long_lines;

pub use converter::Converter;
pub use long_lines::LongLines;

use std::sync::Arc;

use crate::decode::Encoding;
use crate::{ByteRange, Kind, ScannedPart, Structure};

/// Eight-bit octets are where no transfer encoding can take them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotConvertible;

/// Finds the parts of a letter that have eight-bit content.
pub struct Survey {
    parts: Vec<Part>,
    /// The first of them whose end was not seen.
    current: usize,
    offset: u64,
}

struct Part {
    header: ByteRange,
    /// The content that may be encoded; empty if there is none.
    body: ByteRange,
    role: Role,
    mime: Mime,
    has_eight_bit: bool,
    /// Set if overlong lines are a reason to encode, too.
    lines: Option<LongLines>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    /// A part whose content can be given this encoding.
    Leaf(NewEncoding),
    /// A multipart or a message that says of itself that it has eight-bit content.
    Container,
    /// A part that stays as it is.
    Kept,
}

/// The encoding that a part gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NewEncoding {
    QuotedPrintable,
    Base64,
}

/// How a letter is converted; clones share it.
#[derive(Debug, Clone)]
pub struct Conversion(Arc<[Segment]>);

/// Neighbouring octets of the letter to which the same is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Segment {
    range: ByteRange,
    action: Action,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    /// Copies what has to be seven-bit.
    Copy,
    /// Copies a header, whatever is in it.
    CopyHeader,
    /// Copies a header but for its `Content-Transfer-Encoding`, which is set if one is given.
    Header(Option<NewEncoding>, Mime),
    /// Encodes.
    Body(NewEncoding),
}

/// Whether a header must have `MIME-Version`: that of the letter must, and those of messages in it
/// (RFC 2045 section 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mime {
    Version,
    Part,
}

impl Survey {
    /// A survey of a letter at its first octet.
    pub fn new(structure: &Structure) -> Self {
        let parts = structure.parts.iter();
        Self {
            parts: parts.map(|part| Part::new(structure, part)).collect(),
            current: 0,
            offset: 0,
        }
    }

    /// Also encodes the parts that have a line of more than 998 bytes.
    pub fn with_long_lines(mut self) -> Self {
        for part in &mut self.parts {
            part.lines = Some(LongLines::default());
        }
        self
    }

    /// Takes the next octets of the letter.
    pub fn feed(&mut self, chunk: &[u8]) {
        let (start, end) = (self.offset, self.offset + chunk.len() as u64);
        self.offset = end;
        while let Some(part) = self.parts.get_mut(self.current) {
            let seen = within(part.body, start, chunk);
            part.has_eight_bit |= !seen.is_ascii();
            if let Some(lines) = &mut part.lines {
                lines.feed(seen);
            }
            if part.body.end > end {
                return;
            }
            self.current += 1;
        }
    }

    /// What is to be done, once the whole letter was seen.
    pub fn finish(self) -> Conversion {
        let mut segments = Segments::default();
        for part in &self.parts {
            let has_long_line = part.lines.is_some_and(|lines| lines.found());
            match part.role {
                Role::Container => segments.push(part.header, Action::Header(None, part.mime)),
                Role::Leaf(encoding) if part.has_eight_bit || has_long_line => {
                    segments.push(part.header, Action::Header(Some(encoding), part.mime));
                    segments.push(part.body, Action::Body(encoding));
                }
                Role::Leaf(_) | Role::Kept => segments.push(part.header, Action::CopyHeader),
            }
        }
        segments.push(ByteRange::new(u64::MAX, u64::MAX), Action::Copy);
        Conversion(segments.0.into())
    }
}

/// The segments so far, without gaps.
#[derive(Default)]
struct Segments(Vec<Segment>);

impl Segments {
    fn push(&mut self, range: ByteRange, action: Action) {
        let end = self.0.last().map_or(0, |last| last.range.end);
        if end < range.start {
            let gap = ByteRange::new(end, range.start);
            self.0.push(Segment {
                range: gap,
                action: Action::Copy,
            });
        }
        if !range.is_empty() {
            self.0.push(Segment { range, action });
        }
    }
}

impl Part {
    fn new(structure: &Structure, part: &ScannedPart) -> Self {
        let role = role(structure, part);
        let body = match role {
            Role::Leaf(_) => part.body,
            Role::Container | Role::Kept => ByteRange::at(part.header.end, 0),
        };
        let parent = part.parent.and_then(|parent| structure.parts.get(parent));
        let mime = match parent.is_none_or(|parent| parent.kind == Kind::Message) {
            true => Mime::Version,
            false => Mime::Part,
        };
        Self {
            header: part.header,
            body,
            role,
            mime,
            has_eight_bit: false,
            lines: None,
        }
    }
}

fn role(structure: &Structure, part: &ScannedPart) -> Role {
    let mut ancestors = std::iter::successors(Some(part), |part| {
        part.parent.and_then(|parent| structure.parts.get(parent))
    });
    if ancestors.any(is_sealed) {
        return Role::Kept;
    }
    match part.kind {
        Kind::Multipart | Kind::Message
            if matches!(part.fields.encoding.as_str(), "8bit" | "binary") =>
        {
            Role::Container
        }
        Kind::Leaf if Encoding::of(&part.fields.encoding) == Encoding::Identity => {
            Role::Leaf(match part.fields.content_type.media.as_str() {
                "text" => NewEncoding::QuotedPrintable,
                _ => NewEncoding::Base64,
            })
        }
        _ => Role::Kept,
    }
}

/// Whether neither a part nor what is in it may be touched: what is signed or encrypted, what the
/// scanner did not look into, and other types of `message`, which may have no such encoding
/// (RFC 2045 section 6.4).
fn is_sealed(part: &ScannedPart) -> bool {
    let content_type = &part.fields.content_type;
    match part.kind {
        Kind::Leaf => content_type.media == "message",
        Kind::Multipart => matches!(content_type.subtype.as_str(), "signed" | "encrypted"),
        Kind::Message => false,
        Kind::Opaque => true,
    }
}

/// The octets of a chunk, which begins at `start`, that lie in a range.
fn within(range: ByteRange, start: u64, chunk: &[u8]) -> &[u8] {
    let place = |offset: u64| {
        let distance = offset.saturating_sub(start).min(chunk.len() as u64);
        usize::try_from(distance).unwrap_or(chunk.len())
    };
    &chunk[place(range.start)..place(range.end)]
}

impl NewEncoding {
    fn name(self) -> &'static str {
        match self {
            Self::QuotedPrintable => "quoted-printable",
            Self::Base64 => "base64",
        }
    }
}

#[cfg(test)]
mod tests;
