//! Reads a message with any line ends, and completes its header.

use std::io::BufRead;

use postino_message::{
    AddressItem, Field, Mailbox, addresses, date_field, fields, message_id_field,
};

use crate::arguments::End;
use crate::error::Error;
use crate::input::Input;
use crate::names::{Names, mailboxes};

const RECIPIENTS: [&str; 3] = ["To", "Cc", "Bcc"];
const RESENT_RECIPIENTS: [&str; 3] = ["Resent-To", "Resent-Cc", "Resent-Bcc"];
const AUTHORS: [&str; 4] = ["From", "Sender", "Resent-From", "Resent-Sender"];
const OTHER_ADDRESSES: [&str; 5] = ["To", "Cc", "Reply-To", "Resent-To", "Resent-Cc"];
const REMOVED: [&str; 3] = ["Bcc", "Resent-Bcc", "Return-Path"];

/// Both parts have CRLF line ends.
#[derive(Debug, Default)]
pub(crate) struct Message {
    header: Vec<u8>,
    /// `None` until the header has ended.
    body: Option<Vec<u8>>,
}

/// The values for missing fields.
pub(crate) struct Defaults<'a> {
    pub(crate) full_name: &'a str,
    pub(crate) author: &'a str,
    pub(crate) unix_seconds: i64,
    pub(crate) id: &'a str,
}

impl Message {
    pub(crate) fn read(input: impl BufRead, end: End) -> Result<Self, Error> {
        Ok(Self::of_lines(Input::read(input, end)?.lines()))
    }

    /// Takes lines without their ends.
    pub(crate) fn of_lines<'a>(mut lines: impl Iterator<Item = &'a [u8]> + Clone) -> Self {
        let mut message = Self::default();
        while message.body.is_none()
            && let Some(line) = lines.next()
        {
            message.push(line);
        }
        if let Some(body) = &mut message.body {
            body.reserve_exact(lines.clone().map(|line| line.len() + 2).sum());
        }
        lines.for_each(|line| message.push(line));
        message
    }

    /// Adds a line, given without its end. The first line that is no field starts the body.
    fn push(&mut self, mut line: &[u8]) {
        if self.body.is_none() && self.header.is_empty() {
            line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
            if line.starts_with(b"From ") {
                self.header.extend(b"X-Mailbox-Line: ");
                return append(&mut self.header, line);
            }
        }
        let is_continued = !self.header.is_empty() && matches!(line.first(), Some(b' ' | b'\t'));
        match &mut self.body {
            Some(body) => append(body, line),
            None if line.is_empty() => self.body = Some(Vec::new()),
            None if is_continued || is_field(line) => append(&mut self.header, line),
            None => append(self.body.insert(Vec::new()), line),
        }
    }

    /// The recipients that the header names. Those of a resent message are in its Resent- fields.
    pub(crate) fn recipients(&self) -> Vec<Mailbox> {
        let is_resent = fields(&self.header).any(|field| is_any(&field, &RESENT_RECIPIENTS));
        let names = match is_resent {
            true => RESENT_RECIPIENTS,
            false => RECIPIENTS,
        };
        let lists = fields(&self.header).filter(|field| is_any(field, &names));
        lists.flat_map(|list| mailboxes(&list.unfolded())).collect()
    }

    /// The message to submit: without Bcc, with full addresses, and with From, Date and Message-ID.
    pub(crate) fn complete(self, names: &Names, defaults: &Defaults<'_>) -> Vec<u8> {
        let mut text = Vec::new();
        for field in fields(&self.header).filter(|field| !is_any(field, &REMOVED)) {
            let qualified = qualified(&field, names);
            let value = qualified.as_deref().unwrap_or(field.raw);
            append(&mut text, &[field.name, b":", value].concat());
        }
        let lacks = |name| !fields(&self.header).any(|field| field.is(name));
        if lacks("From") {
            let from = mailbox(defaults.full_name.as_bytes(), defaults.author);
            append(&mut text, &[b"From: ", from.as_slice()].concat());
        }
        if lacks("Date") {
            text.extend(date_field(defaults.unix_seconds).bytes());
        }
        if lacks("Message-ID") {
            text.extend(message_id_field(defaults.id, &names.domain).bytes());
        }
        text.extend(b"\r\n");
        text.extend(self.body.unwrap_or_default());
        text
    }
}

/// A bare CR becomes a space, as it does at the server.
fn append(text: &mut Vec<u8>, line: &[u8]) {
    let is_bare = |at: usize| line[at] == b'\r' && line.get(at + 1) != Some(&b'\n');
    text.reserve(line.len() + 2);
    text.extend((0..line.len()).map(|at| if is_bare(at) { b' ' } else { line[at] }));
    text.extend(b"\r\n");
}

/// RFC 5322 sections 2.2 and 4.5
fn is_field(line: &[u8]) -> bool {
    let colon = line.iter().position(|byte| *byte == b':');
    let name = line[..colon.unwrap_or(0)].trim_ascii_end();
    !name.is_empty() && name.iter().all(u8::is_ascii_graphic)
}

fn is_any(field: &Field<'_>, names: &[&str]) -> bool {
    names.iter().any(|name| field.is(name))
}

/// The value of an address field that names a user of the host, with full addresses. `None` for any other
/// field, and for one with an invalid address.
fn qualified(field: &Field<'_>, names: &Names) -> Option<Vec<u8>> {
    let is_author = is_any(field, &AUTHORS);
    if !is_author && !is_any(field, &OTHER_ADDRESSES) {
        return None;
    }
    let items = addresses(&field.unfolded());
    let is_local = |item: &_| matches!(item, AddressItem::Mailbox(one) if names.is_local(one));
    if !items.iter().any(is_local) {
        return None;
    }
    let (mut value, mut separator) = (Vec::new(), &b" "[..]);
    for item in &items {
        match item {
            AddressItem::GroupStart(name) => {
                value.extend([separator, &phrase(name), b":"].concat());
                separator = b" ";
                continue;
            }
            AddressItem::GroupEnd => value.push(b';'),
            AddressItem::Mailbox(one) => {
                let address = match is_author {
                    true => names.author(one),
                    false => names.qualify(one),
                };
                let name = one.name.as_deref().unwrap_or_default();
                value.extend([separator, &mailbox(name, &address.ok()?.to_string())].concat());
            }
        }
        separator = b",\r\n ";
    }
    Some(value)
}

fn mailbox(name: &[u8], address: &str) -> Vec<u8> {
    match name.trim_ascii() {
        [] => address.into(),
        name => [&phrase(name), &b" <"[..], address.as_bytes(), b">"].concat(),
    }
}

/// A display name (RFC 5322 section 3.2.5). Control characters become spaces.
fn phrase(name: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    for &byte in name {
        text.extend(matches!(byte, b'"' | b'\\').then_some(b'\\'));
        text.push(if byte.is_ascii_control() { b' ' } else { byte });
    }
    match name.iter().any(|byte| b"()<>[]:;@,.\"\\".contains(byte)) {
        true => [b"\"", text.as_slice(), b"\""].concat(),
        false => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDED: &str = "Date: Thu, 01 Jan 1970 00:00:00 +0000\nMessage-ID: <1@example.org>\n";

    fn completed(input: &str, end: End, full_name: &str) -> String {
        let message = Message::read(input.as_bytes(), end).expect("a small message");
        let defaults = Defaults {
            full_name,
            author: "ann@example.org",
            unix_seconds: 0,
            id: "1",
        };
        let text = message.complete(&Names::sample("", None), &defaults);
        let text = String::from_utf8(text).expect("UTF-8");
        assert_eq!(text.matches('\n').count(), text.matches("\r\n").count());
        text.replace("\r\n", "\n").replace(ADDED, "+")
    }

    #[test]
    fn the_header_is_completed() {
        let from = "From: ann@example.org\n";
        for (input, expected) in [
            ("hello", format!("{from}+\nhello\n")),
            ("", format!("{from}+\n")),
            (" indented\n", format!("{from}+\n indented\n")),
            (
                "\u{feff}Subject: a\r\n\tb\r\r\nno field\n\n.\n50%\r100%\n",
                format!("Subject: a\n\tb\n{from}+\nno field\n\n.\n50% 100%\n"),
            ),
            (
                "From ann Mon Jan 1 10:00:00 2024\nBcc: a,\n b\n\n",
                format!("X-Mailbox-Line: From ann Mon Jan 1 10:00:00 2024\n{from}+\n"),
            ),
            (
                "From: root (Cron Daemon)\nTo: root\nCc: x@example.net (X)\n\nout\n",
                "From: Cron Daemon <root@example.org>\nTo: root@example.org\n\
                 Cc: x@example.net (X)\n+\nout\n"
                    .to_owned(),
            ),
            (
                "To: ops: a@web1, \"B, C\" <b@example.net>;, c\n",
                format!(
                    "To: ops: a@example.org,\n \"B, C\" <b@example.net>;,\n c@example.org\n{from}+\n"
                ),
            ),
        ] {
            assert_eq!(completed(input, End::Input, ""), expected, "{input:?}");
        }
    }

    #[test]
    fn a_dot_ends_the_message_unless_told_otherwise() {
        assert!(completed("\na\n..\n.\nb\n", End::Dot, "").ends_with("+\na\n..\n"));
    }

    #[test]
    fn a_full_name_cannot_add_a_field() {
        let text = completed("", End::Input, "A \"B\"\r\nBcc: x@example.net");
        let from = "From: \"A \\\"B\\\"  Bcc: x@example.net\" <ann@example.org>\n";
        assert_eq!(text, format!("{from}+\n"));
    }

    #[test]
    fn a_resent_message_goes_to_its_new_recipients_only() -> Result<(), Error> {
        let locals = |header: &str| -> Result<Vec<Vec<u8>>, Error> {
            let found = Message::read(header.as_bytes(), End::Dot)?.recipients();
            Ok(found.into_iter().map(|mailbox| mailbox.local).collect())
        };
        let header = "To: a\ncc: b,\n c\nBcc: d\n\nTo: e\n";
        assert_eq!(locals(header)?, [b"a", b"b", b"c", b"d"]);
        assert_eq!(locals(&format!("Resent-To: f\n{header}"))?, [b"f"]);
        Ok(())
    }
}
