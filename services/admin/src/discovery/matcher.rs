//! Tests a message against a query. Text matches as in IMAP's SEARCH, but whatever its spacing.

use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::ops::RangeInclusive;

use postino_message::text::{MAX_HEADER, Needle, TextScanner, passages};
use postino_message::{AddressItem, Delivery, Limits, Scanner, addresses, fields, keep};
use postino_types::EmailAddress;

/// The fields that `--from` and `--from-address` search.
pub(super) const SENDER_FIELDS: &[&str] = &["From", "Sender", "Return-Path"];
/// The fields that `--to` searches.
pub(super) const RECIPIENT_FIELDS: &[&str] = &["To", "Cc", "Bcc", "Delivered-To", "X-Envelope-To"];

/// The conditions of a query.
pub(super) struct Matcher {
    /// In Unix milliseconds.
    pub(super) dates: RangeInclusive<i64>,
    /// The folded address of `--from-address`.
    pub(super) sender: Option<String>,
    pub(super) needles: Vec<Needle>,
}

impl Matcher {
    /// Whether a message with this header matches; `None` if that depends on the rest.
    pub(super) fn header(&self, header: &[u8]) -> Option<bool> {
        if let Some(sender) = &self.sender
            && !senders(header).contains(sender)
        {
            return Some(false);
        }
        let mut scanner = text_scanner(self.needles.iter());
        scanner.header(header);
        match scanner.found().contains(&Some(false)) {
            true => Some(false),
            false => (!scanner.found().contains(&None)).then_some(true),
        }
    }

    /// Whether a whole message has the texts that [`Self::header`] does not decide.
    pub(super) fn text(&self, message: &mut (impl Read + Seek)) -> io::Result<bool> {
        let email = structure(message)?.email;
        let needles = self.needles.iter().filter(|it| !it.is_in_fields());
        let mut scanner = text_scanner(needles);
        for passage in passages(&email) {
            if scanner.wants_passage(&passage) {
                message.seek(SeekFrom::Start(passage.range.start))?;
                let mut scan = scanner.stream(&passage);
                each_chunk(message.by_ref().take(passage.range.len()), |chunk| {
                    scan.feed(chunk)
                })?;
                scan.finish();
            }
        }
        Ok(!scanner.found().contains(&None))
    }
}

/// The folded addresses in [`SENDER_FIELDS`], in that order.
pub(super) fn senders(header: &[u8]) -> Vec<String> {
    let mut all = Vec::new();
    for name in SENDER_FIELDS {
        let named = fields(header).filter(|it| it.is(name));
        for item in named.flat_map(|it| addresses(&it.unfolded())) {
            if let AddressItem::Mailbox(mailbox) = item
                && let Some(domain) = mailbox.domain
            {
                let bytes = [mailbox.local, domain].join(&b'@');
                let text = String::from_utf8_lossy(&bytes);
                all.push(match text.parse::<EmailAddress>() {
                    Ok(address) => address.folded(),
                    Err(_) => text.to_ascii_lowercase(),
                });
            }
        }
    }
    all
}

fn text_scanner<'a>(needles: impl Iterator<Item = &'a Needle>) -> TextScanner<'a> {
    TextScanner::from_iter(needles.map(|it| (it, None))).ignoring_spacing()
}

/// The MIME structure of a whole message.
pub(super) fn structure(message: &mut (impl Read + Seek)) -> io::Result<Delivery> {
    let mut scanner = Scanner::new(Limits::default());
    message.rewind()?;
    each_chunk(&mut *message, |chunk| scanner.feed(chunk))?;
    Ok(keep(scanner.finish()))
}

/// The header of a message, and whether its end was found.
pub(super) fn read_header(message: &mut (impl Read + Seek)) -> io::Result<(Vec<u8>, bool)> {
    message.rewind()?;
    let (mut lines, mut header) = (BufReader::new(message.take(MAX_HEADER)), Vec::new());
    loop {
        let start = header.len();
        lines.read_until(b'\n', &mut header)?;
        match &header[start..] {
            b"" => return Ok((header, false)),
            b"\r\n" | b"\n" => return Ok((header, true)),
            _ => {}
        }
    }
}

/// Calls `each` with all bytes of `input`, a part at a time.
pub(super) fn each_chunk(mut input: impl Read, mut each: impl FnMut(&[u8])) -> io::Result<()> {
    let mut buffer = [0; 16 << 10];
    loop {
        match input.read(&mut buffer)? {
            0 => return Ok(()),
            length => each(&buffer[..length]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_address_matches_only_as_a_whole() {
        let matcher = Matcher {
            dates: 0..=0,
            sender: Some("it@evil.test".to_owned()),
            needles: Vec::new(),
        };
        for (header, matches) in [
            ("From: Help\r\n <IT@Evil.test>", true),
            ("Return-Path: <it@evil.test>\r\nFrom: a@b.test", true),
            ("From: credit@evil.test", false),
            ("From: it@evil.test.example", false),
            ("From: \"it@evil.test\" <a@b.test>", false),
            ("To: it@evil.test", false),
        ] {
            let header = format!("{header}\r\n\r\n");
            assert_eq!(matcher.header(header.as_bytes()), Some(matches), "{header}");
        }
    }
}
