//! Outlook's `winmail.dat` (MS-OXTNEF) as a MIME message.

mod properties;
mod rtf;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use bytes::Bytes;
use postino_message::decode::CharsetDecoder;
use serde_json::{Value, json};

use self::properties::{Property, Reader};
use crate::{Defaults, Draft};

const SIGNATURE: u32 = 0x223e_9f78;
const MAX_FILES: usize = 500;

// The low words of attribute ids.
const SUBJECT: u16 = 0x8004;
const BODY: u16 = 0x800c;
const FILE_DATA: u16 = 0x800f;
const FILE_TITLE: u16 = 0x8010;
const FILE_START: u16 = 0x9002;
const MESSAGE_PROPERTIES: u16 = 0x9003;
const FILE_PROPERTIES: u16 = 0x9005;
const CODE_PAGE: u16 = 0x9007;

// Property ids (MS-OXPROPS).
const TAG_SUBJECT: u16 = 0x0037;
const TAG_BODY: u16 = 0x1000;
const TAG_RTF: u16 = 0x1009;
const TAG_HTML: u16 = 0x1013;
const TAG_DATA: u16 = 0x3701;
const TAG_LONG_NAME: u16 = 0x3707;
const TAG_CONTENT_ID: u16 = 0x3712;
const TAG_HTML_CODE_PAGE: u16 = 0x3fde;

#[derive(Default)]
struct File<'a> {
    name: String,
    cid: String,
    data: &'a [u8],
}

#[derive(Default)]
struct Contents<'a> {
    /// Of 8-bit strings.
    charset: String,
    subject: String,
    text: String,
    html: String,
    rtf: &'a [u8],
    files: Vec<File<'a>>,
}

/// The body and the files of a TNEF stream as a message. A body in RTF becomes the file `message.rtf`.
///
/// `None` if the stream is not TNEF, is cut short or has over 500 files.
pub fn to_message(stream: &[u8]) -> Option<Vec<u8>> {
    let contents = Contents::read(stream)?;
    let rtf = rtf::decompress(contents.rtf).filter(|_| contents.html.is_empty());
    let rtf = rtf.as_deref().map(|data| File {
        name: "message.rtf".to_owned(),
        data,
        ..File::default()
    });
    let (mut blobs, mut attachments) = (HashMap::new(), Vec::new());
    for (number, file) in contents.files.iter().chain(&rtf).enumerate() {
        blobs.insert(number.to_string(), Bytes::copy_from_slice(file.data));
        attachments.push(file.part(number));
    }
    let mut email = json!({"subject": one_line(&contents.subject), "attachments": attachments});
    let (list, body) = match contents.html.is_empty() {
        true => ("textBody", contents.text),
        false => ("htmlBody", contents.html),
    };
    email[list] = json!([{"partId": "body"}]);
    email["bodyValues"] = json!({"body": {"value": body}});
    // A body that contains the boundary adds only parts that its sender could have attached.
    let defaults = Defaults {
        now: 0,
        unique: "tnef",
        domain: "invalid",
    };
    Some(
        Draft::parse(email.as_object()?)
            .ok()?
            .write(&blobs, defaults),
    )
}

impl File<'_> {
    fn part(&self, number: usize) -> Value {
        let mut part = json!({"blobId": number.to_string()});
        if !self.name.is_empty() {
            part["name"] = one_line(&self.name).into();
        }
        // An attached Outlook item.
        if self.data.starts_with(&SIGNATURE.to_le_bytes()) {
            part["type"] = "application/ms-tnef".into();
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "@.-_$".contains(c);
        if (1..200).contains(&self.cid.len()) && self.cid.chars().all(is_plain) {
            part["cid"] = self.cid.as_str().into();
        }
        part
    }
}

impl<'a> Contents<'a> {
    fn read(stream: &'a [u8]) -> Option<Self> {
        let mut reader = Reader(stream);
        reader.u32().filter(|signature| *signature == SIGNATURE)?;
        let _key = reader.u16()?;
        let mut contents = Self::default();
        // Each attribute starts with its level. Some senders add a line end after the last one.
        while let Some([1 | 2]) = reader.take(1) {
            let (id, _type, length) = (reader.u16()?, reader.u16()?, reader.u32()?);
            contents.attribute(id, reader.take(length as usize)?);
            let _checksum = reader.u16();
            if contents.files.len() > MAX_FILES {
                return None;
            }
        }
        Some(contents)
    }

    fn attribute(&mut self, id: u16, data: &'a [u8]) {
        match (id, self.files.last_mut()) {
            (CODE_PAGE, _) => self.charset = charset(data),
            (SUBJECT, _) => self.subject = decode(data, &self.charset),
            (BODY, _) => self.text = decode(data, &self.charset),
            (MESSAGE_PROPERTIES, _) => self.message_properties(data),
            (FILE_START, _) => self.files.push(File::default()),
            (FILE_DATA, Some(file)) => file.data = data,
            (FILE_TITLE, Some(file)) if file.name.is_empty() => {
                file.name = decode(data, &self.charset);
            }
            (FILE_PROPERTIES, Some(file)) => {
                for property in properties::list(data) {
                    match property.id {
                        TAG_DATA => file.data = property.value,
                        TAG_LONG_NAME => file.name = text(&property, &self.charset),
                        TAG_CONTENT_ID => file.cid = text(&property, &self.charset),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn message_properties(&mut self, data: &'a [u8]) {
        let page = properties::list(data).find(|property| property.id == TAG_HTML_CODE_PAGE);
        let html_charset = page.map(|page| charset(page.value)).unwrap_or_default();
        for property in properties::list(data) {
            match property.id {
                TAG_SUBJECT => self.subject = text(&property, &self.charset),
                TAG_BODY => self.text = text(&property, &self.charset),
                TAG_HTML => self.html = text(&property, &html_charset),
                TAG_RTF => self.rtf = property.value,
                _ => {}
            }
        }
    }
}

/// The charset label of a Windows code page.
fn charset(code_page: &[u8]) -> String {
    let label = match Reader(code_page).u32().unwrap_or_default() {
        page @ (874 | 1250..=1258) => return format!("windows-{page}"),
        page @ 28591..=28606 => return format!("iso-8859-{}", page - 28590),
        932 => "shift_jis",
        936 | 54936 => "gb18030",
        949 | 51949 => "euc-kr",
        950 => "big5",
        20866 => "koi8-r",
        21866 => "koi8-u",
        50220..=50222 => "iso-2022-jp",
        51932 => "euc-jp",
        _ => "",
    };
    label.to_owned()
}

fn text(property: &Property<'_>, charset: &str) -> String {
    match property.is_unicode {
        true => decode(property.value, "utf-16le"),
        false => decode(property.value, charset),
    }
}

fn decode(bytes: &[u8], charset: &str) -> String {
    let (mut decoder, mut text) = (CharsetDecoder::new(charset), String::new());
    decoder.feed(bytes, &mut text);
    decoder.finish(&mut text);
    text.replace('\0', "")
}

fn one_line(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(255).collect()
}
