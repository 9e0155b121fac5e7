//! The text and the HTML of a footer, with its placeholders filled in.

use super::field::one_line;
use crate::decode::decode_text;
use crate::text::HtmlText;
use crate::{AddressItem, addresses, first_field};

/// Characters of a placeholder's value.
const MAX_VALUE: usize = 320;

/// A footer, and the sender whom its placeholders name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Footer {
    /// For plain text. Empty: made from `html`.
    pub text: String,
    /// For HTML. Empty: made from `text`.
    pub html: String,
    /// Replaces `{name}`. Empty: the display name in the message's From field.
    pub name: String,
    /// Replaces `{address}`.
    pub address: String,
}

/// All footers of one message. Each line ends with CRLF.
#[derive(Default)]
pub(super) struct Rendered {
    pub(super) text: String,
    /// ASCII only, so that it fits any charset that extends ASCII.
    pub(super) html: String,
}

impl Rendered {
    /// `None` if the footers are blank. `header` is the message's.
    pub(super) fn new(footers: &[Footer], header: &[u8]) -> Option<Self> {
        let mut all = Self::default();
        for footer in footers {
            let name = match footer.name.is_empty() {
                true => author_name(header).unwrap_or_default(),
                false => footer.name.clone(),
            };
            let mut html = footer.fill(&footer.html, &name, escape);
            let mut text = footer.fill(&footer.text, &name, str::to_owned);
            if text.trim().is_empty() {
                let mut reader = HtmlText::new();
                reader.feed(&html, &mut text);
                reader.finish(&mut text);
                text = text.trim().to_owned();
            }
            let text = with_crlf(&text);
            if html.trim().is_empty() {
                html = escape(&text).replace("\r\n", "<br>\r\n");
            }
            if html.trim().is_empty() {
                continue;
            }
            if !all.text.is_empty() {
                all.text.push_str("\r\n");
            }
            all.text.push_str(&text);
            all.html += &format!("<div><br>\r\n{}</div>\r\n", to_ascii(&with_crlf(&html)));
        }
        (!all.html.is_empty()).then_some(all)
    }

    /// The text as fixed lines of `format=flowed` (RFC 3676 sections 4.2 to 4.4).
    pub(super) fn flowed(&self) -> String {
        let mut flowed = String::new();
        for line in self.text.lines() {
            let line = match line {
                "-- " => line,
                _ => line.trim_end_matches(' '),
            };
            if line.starts_with([' ', '>']) || line.starts_with("From ") {
                flowed.push(' ');
            }
            flowed.push_str(line);
            flowed.push_str("\r\n");
        }
        flowed
    }
}

impl Footer {
    /// One pass, so that a value is never read as a placeholder.
    fn fill(&self, template: &str, name: &str, quote: fn(&str) -> String) -> String {
        let value = |text: &str| quote(&one_line(text).chars().take(MAX_VALUE).collect::<String>());
        let (name, address) = (value(name), value(&self.address));
        let pieces = template.split("{name}");
        let pieces: Vec<String> = pieces.map(|it| it.replace("{address}", &address)).collect();
        pieces.join(&name)
    }
}

/// The display name of the first address in From.
fn author_name(header: &[u8]) -> Option<String> {
    let authors = addresses(&first_field(header, "From")?.unfolded());
    match authors.first()? {
        AddressItem::Mailbox(author) => author.name.as_deref().map(decode_text),
        _ => None,
    }
}

/// The lines without control characters other than tabs, and without empty lines at the end.
fn with_crlf(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = String::new();
    for line in text.trim_end().lines() {
        lines.extend(line.chars().filter(|c| *c == '\t' || !c.is_control()));
        lines.push_str("\r\n");
    }
    lines
}

fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    let text = text.replace('>', "&gt;").replace('"', "&quot;");
    text.replace('\'', "&#39;")
}

fn to_ascii(html: &str) -> String {
    let mut ascii = String::with_capacity(html.len());
    for c in html.chars() {
        match c.is_ascii() {
            true => ascii.push(c),
            false => ascii += &format!("&#{};", u32::from(c)),
        }
    }
    ascii
}
