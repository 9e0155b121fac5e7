//! Writes a vacation reply (RFC 5230 section 5, RFC 3834 section 3).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_message::text::HtmlText;
use postino_message::{date_field, fields, first_field, message_id_field, message_ids};
use postino_types::{Domain, EmailAddress};

use crate::{ReplyBody, Vacation};

/// The facts of one reply that do not come from the script.
#[derive(Debug, Clone, Copy)]
pub struct Reply<'a> {
    /// The author: [`Vacation::from`] if the account may use it, otherwise its own address.
    pub from: &'a EmailAddress,
    /// The envelope sender of the original message.
    pub to: &'a EmailAddress,
    /// The header of the original message.
    pub original: &'a [u8],
    /// Unix seconds, for `Date`.
    pub now: i64,
    /// Letters and digits that make the `Message-ID` unique.
    pub unique: &'a str,
    /// The domain of the `Message-ID`.
    pub host: &'a Domain,
}

/// Characters of a subject or display name that are kept.
const MAX_PHRASE: usize = 256;
/// Bytes of a line without its end (RFC 5322 section 2.1.1).
pub(crate) const MAX_LINE: usize = 998;
/// No encoded part contains this: it is not base64, and text that has it is encoded.
const BOUNDARY: &str = "=_alternative";

impl Vacation {
    /// Writes the reply with CRLF line ends. It is 7-bit unless an address is not ASCII. Text
    /// from the script or the original message cannot add a header field.
    pub fn compose(&self, reply: &Reply<'_>) -> Vec<u8> {
        let mut out = date_field(reply.now);
        out += &message_id_field(reply.unique, reply.host);
        out += &author_field(reply.from, self.from_name.as_deref());
        out += &format!("To: <{}>\r\n", reply.to);
        out += &text_field("Subject", &one_line(&self.subject_for(reply.original)));
        write_references(reply.original, &mut out);
        out += "Auto-Submitted: auto-replied\r\nX-Auto-Response-Suppress: All\r\n";
        out += "MIME-Version: 1.0\r\n";
        match &self.body {
            ReplyBody::Text(text) => write_text("plain", text, &mut out),
            ReplyBody::Html { text, html } => write_alternative(text.as_deref(), html, &mut out),
            ReplyBody::Mime(entity) => return write_entity(entity, out),
        }
        out.into_bytes()
    }

    /// RFC 5230 section 5.3.
    fn subject_for(&self, original: &[u8]) -> String {
        if let Some(subject) = self.subject.as_ref().filter(|s| !s.trim().is_empty()) {
            return subject.clone();
        }
        let subject = first_field(original, "Subject").map(|field| field.decoded());
        match subject.filter(|subject| !subject.is_empty()) {
            Some(subject) => format!("Auto: {subject}"),
            None => "Automated reply".to_owned(),
        }
    }
}

pub(crate) fn author_field(address: &EmailAddress, name: Option<&str>) -> String {
    match name.map(one_line).filter(|name| !name.is_empty()) {
        Some(name) if is_plain(&name) => format!("From: {} <{address}>\r\n", crate::quote(&name)),
        Some(name) => format!("From: {}\r\n <{address}>\r\n", encoded_words(&name)),
        None => format!("From: <{address}>\r\n"),
    }
}

/// A field whose value is the result of [`one_line`].
pub(crate) fn text_field(name: &str, line: &str) -> String {
    match is_plain(line) {
        true => format!("{name}: {line}\r\n"),
        false => format!("{name}: {}\r\n", encoded_words(line)),
    }
}

pub(crate) fn one_line(text: &str) -> String {
    let words = text.split(char::is_control).filter(|word| !word.is_empty());
    let line = words.collect::<Vec<_>>().join(" ");
    line.trim().chars().take(MAX_PHRASE).collect()
}

/// Whether a reader would take the text literally in a header field.
fn is_plain(text: &str) -> bool {
    text.is_ascii() && !text.contains("=?")
}

/// RFC 2047, one word per line.
pub(crate) fn encoded_words(mut text: &str) -> String {
    let mut words = Vec::new();
    while !text.is_empty() {
        let (word, rest) = text.split_at(text.floor_char_boundary(39));
        words.push(format!("=?utf-8?B?{}?=", STANDARD.encode(word)));
        text = rest;
    }
    words.join("\r\n ")
}

/// RFC 5322 section 3.6.4.
fn write_references(original: &[u8], out: &mut String) {
    let ids = |name: &str, limit: usize| {
        let field = first_field(original, name);
        let mut ids = field.map_or_else(Vec::new, |field| message_ids(&field.unfolded(), limit));
        ids.retain(|id| id.len() < 900 && id.bytes().all(|byte| byte.is_ascii_graphic()));
        ids
    };
    let Some(parent) = ids("Message-ID", 1).pop() else {
        return;
    };
    let mut references = ids("References", 20);
    if references.is_empty() {
        references = ids("In-Reply-To", 1);
    }
    *out += &format!("In-Reply-To: {parent}\r\n");
    references.push(parent);
    *out += &format!("References: {}\r\n", references.join("\r\n "));
}

/// The text with CRLF after every line.
fn with_crlf(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    text.lines().flat_map(|line| [line, "\r\n"]).collect()
}

fn is_seven_bit(text: &str) -> bool {
    text.is_ascii() && !text.contains('\0') && text.lines().all(|line| line.len() <= MAX_LINE)
}

pub(crate) fn write_text(subtype: &str, text: &str, out: &mut String) {
    *out += &format!("Content-Type: text/{subtype}; charset=utf-8\r\n");
    let text = with_crlf(text);
    if is_seven_bit(&text) && !text.contains(BOUNDARY) {
        *out += "\r\n";
        *out += &text;
        return;
    }
    *out += "Content-Transfer-Encoding: base64\r\n\r\n";
    for line in text.as_bytes().chunks(57) {
        STANDARD.encode_string(line, out);
        *out += "\r\n";
    }
}

fn write_alternative(text: Option<&str>, html: &str, out: &mut String) {
    let text = text.map_or_else(|| html_text(html), str::to_owned);
    *out += &format!("Content-Type: multipart/alternative; boundary=\"{BOUNDARY}\"\r\n");
    for (subtype, content) in [("plain", text.as_str()), ("html", html)] {
        *out += &format!("\r\n--{BOUNDARY}\r\n");
        write_text(subtype, content, out);
    }
    *out += &format!("\r\n--{BOUNDARY}--\r\n");
}

/// The text of an HTML document without its markup.
pub(crate) fn html_text(html: &str) -> String {
    let (mut reader, mut text) = (HtmlText::new(), String::new());
    reader.feed(html, &mut text);
    reader.finish(&mut text);
    text
}

/// Appends the entity's `Content-*` fields and its body. An entity without a header is text.
fn write_entity(entity: &str, mut out: String) -> Vec<u8> {
    let entity = with_crlf(&entity.replace('\0', ""));
    let (header, body) = match entity.strip_prefix("\r\n") {
        Some(body) => ("", body),
        None => entity.split_once("\r\n\r\n").unwrap_or(("", &entity)),
    };
    let content: String = fields(header.as_bytes())
        .filter(|field| field.name.iter().all(u8::is_ascii_graphic))
        .filter(|field| field.name.to_ascii_lowercase().starts_with(b"content-"))
        .map(|field| {
            let (name, value) = (field.name, field.raw);
            format!(
                "{}:{}\r\n",
                String::from_utf8_lossy(name),
                String::from_utf8_lossy(value)
            )
        })
        .collect();
    if content.is_empty() || !is_seven_bit(&content) {
        let has_header = fields(header.as_bytes()).any(|field| !field.name.contains(&b' '));
        let text = if has_header || header.is_empty() {
            body
        } else {
            &entity
        };
        write_text("plain", text, &mut out);
        return out.into_bytes();
    }
    out += &content;
    out += "\r\n";
    out += body;
    out.into_bytes()
}
