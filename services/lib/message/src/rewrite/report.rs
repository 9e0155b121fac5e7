//! The journal report: the envelope as text, and the original as an attachment. The format is that of
//! Exchange's envelope journaling, which archives read.

use std::collections::HashSet;

use super::append::encode;
use super::field::{self, one_line};
use super::header_edits::is_settable;
use super::wrap::boundary;
use crate::decode::Encoding;
use crate::seven_bit::LongLines;
use crate::{AddressItem, ByteRange, Segment, addresses, date_field, fields, first_field};

/// Characters that are repeated of the original's subject and message id.
const MAX_REPEATED: usize = 900;

/// What a journal report says besides the original.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The report's own author.
    pub from: String,
    /// The archive's address.
    pub to: String,
    /// For the report's `Message-ID` and boundary. The original's sender must not know it.
    pub unique: String,
    /// For the report's `Message-ID`.
    pub host: String,
    /// The report's date.
    pub unix_seconds: i64,
    /// Further header fields of the report.
    pub fields: Vec<(String, String)>,
    /// The original's sender; empty for the null reverse-path.
    pub sender: String,
    /// The owner for whom a delegate has sent it, or empty.
    pub on_behalf_of: String,
    /// The original's recipients.
    pub recipients: Vec<ReportRecipient>,
    /// Whether the original has bytes above 127.
    pub is_eight_bit: bool,
}

/// A final recipient of a journalled message.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReportRecipient {
    /// The address that gets the message.
    pub address: String,
    /// The address that the sender named, if it is another.
    pub original: String,
    /// Whether forwarding led from there to `address`, and not an alias or group.
    pub is_forwarded: bool,
}

impl Report {
    /// The report about a message of `size` bytes with this header.
    pub fn around(&self, header: &[u8], size: u64) -> Vec<Segment> {
        let value = |name: &str| -> String {
            let text = first_field(header, name).map(|field| field.decoded());
            let text = one_line(&text.unwrap_or_default());
            text.chars().take(MAX_REPEATED).collect()
        };
        let (subject, boundary) = (value("Subject"), boundary(&self.unique, 0));
        let text = self.text(header, &subject, &value("Message-ID"));
        let mut lines = LongLines::default();
        lines.feed(text.as_bytes());
        let (encoding, text) = match text.is_ascii() && !lines.found() && !text.contains("--=_") {
            true => ("7bit", text.into_bytes()),
            false => (
                "quoted-printable",
                encode(Encoding::QuotedPrintable, text.as_bytes()),
            ),
        };
        let width = if self.is_eight_bit { "8bit" } else { "7bit" };
        let start = format!(
            "{}Content-Type: multipart/mixed;\r\n boundary=\"{boundary}\"\r\n\
             Content-Transfer-Encoding: {width}\r\n\r\n\
             --{boundary}\r\nContent-Type: text/plain; charset=utf-8\r\n\
             Content-Transfer-Encoding: {encoding}\r\n\r\n{}\r\n\
             --{boundary}\r\nContent-Type: message/rfc822\r\n\
             Content-Transfer-Encoding: {width}\r\n\r\n",
            self.header(&subject),
            String::from_utf8_lossy(&text)
        );
        let mut segments = vec![Segment::Literal(start.into())];
        if size > 0 {
            segments.push(Segment::Range(ByteRange::new(0, size)));
        }
        segments.push(Segment::Literal(format!("\r\n--{boundary}--\r\n").into()));
        segments
    }

    fn header(&self, subject: &str) -> String {
        let id = one_line(&format!("{}@{}", self.unique, self.host));
        let (from, to) = (one_line(&self.from), one_line(&self.to));
        let mut header = format!("From: <{from}>\r\nTo: <{to}>\r\nMessage-ID: <{id}>\r\n");
        header += &date_field(self.unix_seconds);
        header += &field::write("Subject", subject);
        for (name, value) in self.fields.iter().filter(|it| is_settable(&it.0)) {
            header += &field::write(name, value);
        }
        header + "Auto-Submitted: auto-generated\r\nX-MS-Journal-Report:\r\nMIME-Version: 1.0\r\n"
    }

    fn text(&self, header: &[u8], subject: &str, message_id: &str) -> String {
        let mut text = String::new();
        let mut line = |name: &str, value: &str| {
            text.push_str(&format!("{name}: {}\r\n", one_line(value)));
        };
        match self.sender.as_str() {
            "" => line("Sender", "<>"),
            sender => line("Sender", sender),
        }
        if !self.on_behalf_of.is_empty() {
            line("On-Behalf-Of", &self.on_behalf_of);
        }
        line("Subject", subject);
        line("Message-Id", message_id);
        let (to, cc) = (named(header, "To"), named(header, "Cc"));
        for recipient in &self.recipients {
            let (address, original) = (&recipient.address, &recipient.original);
            let is_direct = original.is_empty() || original.eq_ignore_ascii_case(address);
            let used = if is_direct { address } else { original };
            // Another server may have rewritten the envelope, so the header can name only the target.
            let naming = |address: &String| match address.to_lowercase() {
                address if to.contains(&address) => Some("To"),
                address if cc.contains(&address) => Some("Cc"),
                _ => None,
            };
            let name = naming(used).or_else(|| naming(address)).unwrap_or("Bcc");
            match (is_direct, recipient.is_forwarded) {
                (true, _) => line(name, address),
                (false, true) => line(name, &format!("{address}, Forwarded: {original}")),
                (false, false) => line(name, &format!("{address}, Expanded: {original}")),
            }
        }
        text
    }
}

/// The addresses in the fields of that name, in lower case.
fn named(header: &[u8], name: &str) -> HashSet<String> {
    let lists = fields(header).filter(|field| field.is(name));
    lists
        .flat_map(|field| addresses(&field.unfolded()))
        .filter_map(|item| match item {
            AddressItem::Mailbox(it) => Some([it.local, it.domain?].join(&b'@')),
            _ => None,
        })
        .map(|address| String::from_utf8_lossy(&address).to_lowercase())
        .collect()
}
