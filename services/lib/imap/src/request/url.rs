//! IMAP URLs (RFC 5092) that name a message, or a part of one, on this server.

use std::num::NonZeroU32;

use postino_types::hex_escape;

use crate::command::{FetchItem, Mailbox, Section};
use crate::cursor::Cursor;
use crate::limits::Limits;

/// A relative URL, as CATENATE takes it (RFC 4469 section 3).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageUrl {
    /// `None` is the selected mailbox.
    pub mailbox: Option<Mailbox>,
    /// The UIDVALIDITY that the mailbox must have.
    pub uid_validity: Option<NonZeroU32>,
    /// The message.
    pub uid: NonZeroU32,
    /// The part of it.
    pub section: Section,
    /// The first octet of the section, from 0.
    pub offset: u64,
    /// The most octets; `u64::MAX` reaches to the end.
    pub length: u64,
}

impl MessageUrl {
    /// Reads `[/mailbox[;UIDVALIDITY=n]/];UID=n[/;SECTION=s][/;PARTIAL=offset[.length]]`. `None` for
    /// anything else, which includes URLs with a server or URLAUTH.
    pub fn parse(url: &[u8]) -> Option<Self> {
        let url = std::str::from_utf8(url).ok()?;
        let first_segment = url.split(['/', ';']).next()?;
        if url.starts_with("//") || first_segment.contains(':') {
            return None;
        }
        let mut pieces = url.split(';').map(|p| p.strip_suffix('/').unwrap_or(p));
        let path = pieces.next()?;
        let mailbox = match path.strip_prefix('/').unwrap_or(path) {
            "" | "." => None,
            name => Some(Mailbox::new(String::from_utf8(unescape(name)?).ok()?)),
        };
        let mut pieces = pieces.peekable();
        let mut value = |name: &str| {
            let (key, value) = pieces.peek().copied()?.split_once('=')?;
            pieces.next_if(|_| key.eq_ignore_ascii_case(name))?;
            Some(value)
        };
        let uid_validity = value("UIDVALIDITY").map(str::parse).transpose().ok()?;
        let uid = value("UID")?.parse().ok()?;
        let section = match value("SECTION") {
            Some(text) => section(&unescape(text)?)?,
            None => Section::default(),
        };
        let partial = value("PARTIAL").unwrap_or("0");
        let (offset, length) = match partial.split_once('.') {
            Some((offset, length)) => (offset, length.parse::<u64>().ok().filter(|n| *n > 0)?),
            None => (partial, u64::MAX),
        };
        let offset = offset.parse().ok()?;
        pieces.next().is_none().then_some(Self {
            mailbox,
            uid_validity,
            uid,
            section,
            offset,
            length,
        })
    }
}

fn section(text: &[u8]) -> Option<Section> {
    let item = [&b"BODY["[..], text, b"]"].concat();
    let limits = Limits::default();
    let mut cursor = Cursor::new(&item, &limits);
    match FetchItem::parse(&mut cursor) {
        Ok(FetchItem::BodySection { section, .. }) if cursor.is_at_end() => Some(section),
        _ => None,
    }
}

fn unescape(text: &str) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(text.len());
    let mut octets = text.bytes();
    while let Some(octet) = octets.next() {
        decoded.push(match octet {
            b'%' => hex_escape(&[octets.next()?, octets.next()?])?,
            octet => octet,
        });
    }
    Some(decoded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SectionText;

    #[test]
    fn every_component_is_read() {
        let url = b"/a/Entw%C3%BCrfe;UIDVALIDITY=7/;uid=20/;section=1.2.MIME/;PARTIAL=3.10";
        let url = MessageUrl::parse(url).expect("valid");
        assert_eq!(url.mailbox, Some(Mailbox::new("a/Entwürfe")));
        assert_eq!((url.uid_validity, url.uid.get()), (NonZeroU32::new(7), 20));
        assert_eq!(url.section.part.len(), 2);
        assert_eq!(url.section.text, Some(SectionText::Mime));
        assert_eq!((url.offset, url.length), (3, 10));
        let url = MessageUrl::parse(b";UID=1").expect("valid");
        assert_eq!((url.mailbox, url.offset, url.length), (None, 0, u64::MAX));
    }

    #[test]
    fn other_urls_are_refused() {
        for url in [
            "",
            "/INBOX",
            "/INBOX/;UID=0",
            "/IN%4/;UID=1",
            "/INBOX/;UID=1/;SECTION=X",
            "/INBOX/;UID=1/;PARTIAL=1.0",
            "/INBOX/;UID=1;URLAUTH=anonymous",
            "//example.org/INBOX/;UID=1",
            "imap://bob@example.org/INBOX/;UID=1",
        ] {
            assert_eq!(MessageUrl::parse(url.as_bytes()), None, "{url}");
        }
    }
}
