//! Identifies a file by its first octets.

use postino_message::fields;

use crate::metadata::{BOM, is_field};

/// A file with one of these fields in its header is a message.
const MESSAGE_FIELDS: [&str; 9] = [
    "From",
    "To",
    "Date",
    "Subject",
    "Message-ID",
    "Received",
    "Return-Path",
    "Delivered-To",
    "MIME-Version",
];

pub(super) const DBOX: &str = "Dovecot's sdbox and mdbox formats are not supported; convert the account \
    with `doveadm backup -u USER maildir:DIRECTORY` and import that directory";
const ENCRYPTED: &str = "encrypted by Dovecot's mail_crypt plugin; on the old server, write a decrypted \
    copy with `doveadm -o plugin/mail_crypt_save_version=0 backup -u USER maildir:DIRECTORY` and import \
    that directory";
pub(super) const PST: &str = "an Outlook data file; give a PST file to `postino import` by itself, and \
    convert an OST file with `readpst -r`";
pub(super) const MSG: &str = "Outlook's .msg format is read only by `postino import`";
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1";
pub(super) const CYRUS: &str = "a Cyrus mail spool; Cyrus keeps folder names and flags in its own \
    databases, so copy the accounts from the running server with `postino migrate imap`";
const UTF_16: &str =
    "the file is UTF-16 text; if it is mail, convert it with `iconv -f UTF-16 -t UTF-8`";
const BARE_CR: &str = "its lines end with CR alone; convert it with `tr '\\r' '\\n'`";

/// What a file contains, after decompression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Empty,
    Mbox,
    Message,
    Emlx,
    Zip,
    Tar,
    /// vCard or iCalendar.
    Groupware,
    /// Mail that cannot be read, with advice.
    Unsupported(&'static str),
    Unknown,
}

pub(super) fn identify(head: &[u8]) -> Content {
    let text = text_start(head);
    let (first, rest) = split_line(text);
    let is_mail = text.starts_with(b"From ") || is_field(text);
    let is_count = |line: &[u8]| line.trim_ascii().iter().all(u8::is_ascii_digit);
    match head {
        _ if text.is_empty() => Content::Empty,
        [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Content::Zip,
        _ if matches!(head.get(257..263), Some(b"ustar\0" | b"ustar "))
            && head[..257].contains(&0) =>
        {
            Content::Tar
        }
        _ if head.starts_with(b"CRYPTED\x03\x07") => Content::Unsupported(ENCRYPTED),
        _ if head.starts_with(b"2 M1e C") => Content::Unsupported(DBOX),
        _ if head.starts_with(b"!BDN") => Content::Unsupported(PST),
        _ if head.starts_with(COMPOUND_FILE) => Content::Unsupported(MSG),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => Content::Unsupported(UTF_16),
        _ if is_mail && has_bare_cr_lines(first) => Content::Unsupported(BARE_CR),
        // RFC 5322 section 4.5 allows a space before the colon of a From field.
        _ if text.starts_with(b"From ") && !is_field(text) => Content::Mbox,
        _ if matches!(
            first.trim_ascii(),
            b"BEGIN:VCARD" | b"BEGIN:VCALENDAR" | b"BEGIN:VJOURNAL"
        ) =>
        {
            Content::Groupware
        }
        _ if is_message(text) => Content::Message,
        // A message that was saved from an mbox file with its quoted separator.
        _ if text.starts_with(b">From ") && is_message(rest) => Content::Message,
        _ if is_count(first) && is_message(rest) => Content::Emlx,
        _ => Content::Unknown,
    }
}

/// The text after a byte order mark and blank lines.
pub(super) fn text_start(head: &[u8]) -> &[u8] {
    let text = head.strip_prefix(BOM).unwrap_or(head);
    let space = &text[..text.len() - text.trim_ascii_start().len()];
    match space.iter().rposition(|c| matches!(c, b'\r' | b'\n')) {
        _ if space.len() == text.len() => &[],
        Some(end) => &text[end + 1..],
        None => text,
    }
}

/// The first line with its end, and the rest.
pub(super) fn split_line(text: &[u8]) -> (&[u8], &[u8]) {
    let end = text.iter().position(|octet| *octet == b'\n');
    text.split_at(end.map_or(text.len(), |end| end + 1))
}

/// Whether the first line has control characters that no header has.
pub(super) fn is_binary(head: &[u8]) -> bool {
    let is_control = |octet: &u8| *octet < 0x20 && !b"\t\r\n\x1b".contains(octet);
    !is_field(head) && split_line(head).0.iter().any(is_control)
}

fn has_bare_cr_lines(first_line: &[u8]) -> bool {
    let mut lines = first_line.split(|octet| *octet == b'\r').skip(1);
    lines.any(is_field)
}

fn is_message(text: &[u8]) -> bool {
    is_field(text) && fields(text).any(|field| MESSAGE_FIELDS.iter().any(|name| field.is(name)))
}
