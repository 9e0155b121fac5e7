//! The body and the files of `winmail.dat` (MS-OXTNEF).

mod properties;
mod searched;

pub(crate) use searched::Searched;

use self::properties::Property;
use super::rtf::{self, Format};
use super::{Reader, decode};

/// The first four bytes of a stream.
pub const SIGNATURE: u32 = 0x223e_9f78;
pub(crate) const TNEF_TYPES: [&str; 2] = ["application/ms-tnef", "application/vnd.ms-tnef"];
pub(crate) const TNEF_NAMES: [&str; 2] = ["winmail.dat", "win.dat"];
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

/// An attachment.
#[derive(Default)]
pub struct File<'a> {
    /// May be empty.
    pub name: String,
    /// The Content-ID, without brackets. May be empty.
    pub cid: String,
    /// An attached Outlook item is another TNEF stream.
    pub data: &'a [u8],
}

/// What a stream holds.
#[derive(Default)]
pub struct Contents<'a> {
    /// Of 8-bit strings.
    code_page: Option<u32>,
    compressed_rtf: &'a [u8],
    /// May be empty.
    pub subject: String,
    /// The body, if `html` is empty.
    pub text: String,
    /// The body in HTML.
    pub html: String,
    /// The original of `text`, if it was written in RTF.
    pub rtf: Option<Vec<u8>>,
    /// In the order of the stream.
    pub files: Vec<File<'a>>,
}

impl<'a> Contents<'a> {
    /// `None` if the stream is not TNEF, is cut short or has over 500 files.
    pub fn read(stream: &'a [u8]) -> Option<Self> {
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
        contents.unwrap_rtf();
        Some(contents)
    }

    fn unwrap_rtf(&mut self) {
        let wanted = self.html.is_empty().then_some(self.compressed_rtf);
        let Some(document) = wanted.and_then(rtf::decompress) else {
            return;
        };
        let body = rtf::read(&document);
        match body.format {
            Format::Html => self.html = body.text,
            _ if body.text.trim().is_empty() => {}
            _ => self.text = body.text,
        }
        self.rtf = (body.format == Format::Rtf).then_some(document);
    }

    fn attribute(&mut self, id: u16, data: &'a [u8]) {
        match (id, self.files.last_mut()) {
            (CODE_PAGE, _) => self.code_page = Reader(data).u32(),
            (SUBJECT, _) => self.subject = decode(data, self.code_page),
            (BODY, _) => self.text = decode(data, self.code_page),
            (MESSAGE_PROPERTIES, _) => self.message_properties(data),
            (FILE_START, _) => self.files.push(File::default()),
            (FILE_DATA, Some(file)) => file.data = data,
            (FILE_TITLE, Some(file)) if file.name.is_empty() => {
                file.name = decode(data, self.code_page);
            }
            (FILE_PROPERTIES, Some(file)) => {
                for property in properties::list(data) {
                    match property.id {
                        TAG_DATA => file.data = property.value,
                        TAG_LONG_NAME => file.name = text(&property, self.code_page),
                        TAG_CONTENT_ID => file.cid = text(&property, self.code_page),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn message_properties(&mut self, data: &'a [u8]) {
        let page = properties::list(data).find(|property| property.id == TAG_HTML_CODE_PAGE);
        let html_page = page.and_then(|page| Reader(page.value).u32());
        for property in properties::list(data) {
            match property.id {
                TAG_SUBJECT => self.subject = text(&property, self.code_page),
                TAG_BODY => self.text = text(&property, self.code_page),
                TAG_HTML => self.html = text(&property, html_page),
                TAG_RTF => self.compressed_rtf = property.value,
                _ => {}
            }
        }
    }
}

fn text(property: &Property<'_>, code_page: Option<u32>) -> String {
    match property.is_unicode {
        true => decode(property.value, Some(super::UTF_16)),
        false => decode(property.value, code_page),
    }
}
