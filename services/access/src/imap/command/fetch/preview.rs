//! `PREVIEW` (RFC 8970): the first words of a message's text.

use std::sync::Arc;

use postino_imap::request::Preview;
use postino_imap::response::FetchWriter;
use postino_imap::{LiteralKind, put_nstring};
use postino_message::decode::TextDecoder;
use postino_message::text::HtmlText;
use postino_message::{Email, Part, PartKind, first_field};

use super::Message;
use super::reader::read;
use crate::imap::failure::Failure;
use crate::imap::session::Session;

/// Characters of a preview (RFC 8970 section 3.3).
const LENGTH: usize = 200;
/// Octets of a part that are read first, and the most that are read: styles or quotes may come first.
const READS: [u64; 2] = [4 << 10, 128 << 10];
/// Text parts that are tried, if the first ones show nothing.
const PARTS: usize = 3;

/// A preview in the cache.
struct Cached(String);

pub(super) async fn put(
    session: &mut Session,
    fetch: &mut FetchWriter,
    when: Preview,
    message: &Message<'_>,
) -> Result<(), Failure> {
    let mailbox = session.mailbox()?;
    let mut preview = mailbox.of_email::<Cached>(message.row.email);
    if let (None, Preview::Always, Some(record)) = (&preview, when, message.record) {
        let text = generate(session, message, &record.email).await?;
        let (size, cached) = (text.capacity(), Arc::new(Cached(text)));
        mailbox.keep_of_email(message.row.email, Arc::clone(&cached), size);
        preview = Some(cached);
    }
    let out = session.link.out();
    fetch.label(out, b"PREVIEW");
    let text = preview.as_ref().map(|cached| cached.0.as_bytes());
    put_nstring(out, text, LiteralKind::Synchronizing);
    Ok(())
}

async fn generate(
    session: &mut Session,
    message: &Message<'_>,
    email: &Email,
) -> Result<String, Failure> {
    for part in text_parts(email) {
        if email.has_attachment {
            let header = read(session, message, part.header.partial(0, READS[0])).await?;
            if is_attachment(&header) {
                continue;
            }
        }
        let (mut octets, mut preview) = (Vec::new(), String::new());
        for most in READS {
            let range = part
                .body
                .partial(0, most)
                .partial(octets.len() as u64, most);
            octets.extend(read(session, message, range).await?);
            let is_whole = part.body.len() <= most;
            let text = decode(part, &octets, is_whole);
            let has_quotes = part.content_type == "text/plain";
            preview = words(
                text.lines()
                    .filter(|line| !(has_quotes && line.starts_with('>'))),
            );
            if is_whole || preview.chars().count() + 1 >= LENGTH {
                if preview.is_empty() {
                    preview = words(text.lines());
                }
                break;
            }
        }
        if !preview.is_empty() {
            return Ok(preview);
        }
    }
    Ok(String::new())
}

fn text_parts(email: &Email) -> Vec<&Part> {
    let parts = email.parts.iter().filter(|part| {
        let is_text = matches!(part.content_type.as_str(), "text/plain" | "text/html");
        is_text && part.kind == PartKind::Leaf && !part.is_enclosed_message()
    });
    parts.take(PARTS).collect()
}

fn is_attachment(header: &[u8]) -> bool {
    first_field(header, "Content-Disposition").is_some_and(|field| {
        field
            .unfolded()
            .to_ascii_lowercase()
            .starts_with(b"attachment")
    })
}

/// The text that the start of a part shows.
fn decode(part: &Part, octets: &[u8], is_whole: bool) -> String {
    let mut decoder = TextDecoder::new(part.transfer_encoding(), &part.charset);
    let mut text = String::new();
    decoder.feed(octets, &mut text);
    // Otherwise the last character may be incomplete.
    if is_whole {
        decoder.finish(&mut text);
    }
    if part.content_type != "text/html" {
        return text;
    }
    let (mut html, mut visible) = (HtmlText::new(), String::new());
    html.feed(&text, &mut visible);
    html.finish(&mut visible);
    visible
}

/// The first words of some lines, with one space between them.
fn words<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    let is_space = |c: char| c.is_whitespace() || c.is_control();
    // Newsletters pad their first line with invisible characters.
    let is_invisible = |c: char| {
        matches!(
            c,
            '\u{ad}' | '\u{34f}' | '\u{200b}'..='\u{200d}' | '\u{feff}'
        )
    };
    let words = lines.flat_map(|line| line.split(is_space));
    let words = words.filter(|word| !word.chars().all(is_invisible));
    let spaced = words.flat_map(|word| std::iter::once(' ').chain(word.chars()));
    let mut preview: String = spaced.skip(1).take(LENGTH).collect();
    preview.truncate(preview.trim_end().len());
    preview
}
