//! Sections of bodies, streamed from the store.

use std::num::NonZeroU32;

use postino_imap::command::{self, FetchItem, Partial};
use postino_imap::response::FetchWriter;
use postino_imap::{LiteralKind, put_literal_head};
use postino_message::{ByteRange, Email, FieldFilter, Located, Section, SectionText, locate};
use postino_message::{FieldSelection, append_fields};
use postino_types::Uid;

use super::Message;
use crate::imap::failure::Failure;
use crate::imap::link::Closed;
use crate::imap::session::Session;
use crate::store_error::StoreError;

/// How often a broken stream is taken up again in the midst of a literal.
pub(super) const RESUMES: u32 = 5;

/// Whether the item is the whole message, or octets of it counted from its start.
pub(super) fn is_whole(item: &FetchItem) -> bool {
    match item {
        FetchItem::Rfc822 => true,
        FetchItem::BodySection { section, .. } => section.part.is_empty() && section.text.is_none(),
        _ => false,
    }
}

/// Whether the item is of the message's own header.
pub(super) fn is_of_header(item: &FetchItem) -> bool {
    use command::SectionText::{Header, HeaderFields, HeaderFieldsNot};
    match item {
        FetchItem::Rfc822Header => true,
        FetchItem::BodySection { section, .. } => {
            let text = section.text.as_ref();
            section.part.is_empty()
                && matches!(text, Some(Header | HeaderFields(_) | HeaderFieldsNot(_)))
        }
        _ => false,
    }
}

/// The octets that an item asks for.
pub(super) struct Wanted {
    section: Section,
    partial: Option<Partial>,
}

impl Wanted {
    pub(super) fn of(item: &FetchItem) -> Self {
        let (section, partial) = section_of(item);
        Self { section, partial }
    }

    /// What is read for them; `None` if there is no such part.
    pub(super) fn range(&self, email: &Email) -> Option<ByteRange> {
        Some(match locate(email, &self.section)? {
            Located::Octets(range) => cut(range, self.partial),
            Located::Filtered(header, _) => header,
        })
    }
}

/// What a partial leaves of a range.
fn cut(range: ByteRange, partial: Option<Partial>) -> ByteRange {
    match partial {
        Some(partial) => range.partial(partial.offset.into(), partial.length.get().into()),
        None => range,
    }
}

/// Writes an item whose value is a part of the message. If its first octets cannot be read, nothing of
/// it is written.
pub(super) async fn put(
    session: &mut Session,
    fetch: &mut FetchWriter,
    label: &[u8],
    wanted: &Wanted,
    message: &Message<'_>,
) -> Result<(), Failure> {
    let Wanted { section, partial } = wanted;
    let email = message.record.map(|record| &record.email);
    let located = match (section.path.is_empty(), &section.text, email) {
        // Lists of messages ask for this, and `locate` would copy the names each time.
        (true, SectionText::HeaderFields(selection), Some(email)) => {
            let header = ByteRange::new(0, email.header_size.min(email.size));
            return put_fields(session, fetch, label, *partial, message, header, selection).await;
        }
        (.., Some(email)) => locate(email, section),
        // Only the whole message is read without its record.
        (.., None) => Some(Located::Octets(ByteRange::new(0, message.row.size))),
    };
    match located {
        None => {
            fetch.label(session.link.out(), label);
            session.link.out().extend_from_slice(b"NIL");
            Ok(())
        }
        Some(Located::Filtered(header, selection)) => {
            put_fields(session, fetch, label, *partial, message, header, &selection).await
        }
        Some(Located::Octets(range)) => {
            let range = cut(range, *partial);
            match held(message, range) {
                Some(octets) => put_octets(session, fetch, label, octets).await,
                None => Box::pin(stream(session, fetch, label, message.row.uid, range)).await,
            }
        }
    }
}

/// A range of a message, if it is in memory.
pub(super) fn held<'a>(message: &Message<'a>, range: ByteRange) -> Option<&'a [u8]> {
    if range.is_empty() {
        return Some(&[]);
    }
    let start = usize::try_from(range.start).ok()?;
    let end = usize::try_from(range.end).ok()?;
    let header = message.record.and_then(|record| record.header.as_ref());
    let first = message.body.or(header).and_then(|it| it.get(start..end));
    first.or_else(|| message.ahead?.get(range))
}

/// The section that an item asks for (RFC 3501 section 6.4.5).
fn section_of(item: &FetchItem) -> (Section, Option<Partial>) {
    let whole = |text| Section {
        path: Vec::new(),
        text,
    };
    match item {
        FetchItem::Rfc822Header => (whole(SectionText::Header), None),
        FetchItem::Rfc822Text => (whole(SectionText::Text), None),
        FetchItem::BodySection {
            section: asked,
            partial,
            ..
        } => (section(asked), *partial),
        _ => (whole(SectionText::All), None),
    }
}

/// A section of a command, as a message is searched for it.
pub(in crate::imap::command) fn section(section: &command::Section) -> Section {
    let names = |names: &[Box<str>]| names.iter().map(|name| name.as_bytes().to_vec()).collect();
    let text = match &section.text {
        None => SectionText::All,
        Some(command::SectionText::Header) => SectionText::Header,
        Some(command::SectionText::HeaderFields(fields)) => {
            SectionText::HeaderFields(FieldSelection::Only(names(fields)))
        }
        Some(command::SectionText::HeaderFieldsNot(fields)) => {
            SectionText::HeaderFields(FieldSelection::Except(names(fields)))
        }
        Some(command::SectionText::Text) => SectionText::Text,
        Some(command::SectionText::Mime) => SectionText::Mime,
    };
    let path = section.part.iter().copied().map(NonZeroU32::get).collect();
    Section { path, text }
}

/// Writes the selected fields of a header.
async fn put_fields(
    session: &mut Session,
    fetch: &mut FetchWriter,
    label: &[u8],
    partial: Option<Partial>,
    message: &Message<'_>,
    header: ByteRange,
    selection: &FieldSelection,
) -> Result<(), Failure> {
    let header = header.partial(0, session.server.config.max_header.get());
    let fields = match held(message, header) {
        Some(octets) => {
            let mut fields = Vec::with_capacity(octets.len().min(1000));
            append_fields(octets, selection, &mut fields);
            fields
        }
        None => Box::pin(read_fields(session, message.row.uid, header, selection)).await?,
    };
    let range = cut(ByteRange::at(0, fields.len() as u64), partial);
    // The range lies within the slice, so both ends fit a usize.
    let (start, end) = (range.start as usize, range.end as usize);
    put_octets(session, fetch, label, &fields[start..end]).await
}

async fn read_fields(
    session: &mut Session,
    uid: Uid,
    header: ByteRange,
    selection: &FieldSelection,
) -> Result<Vec<u8>, Failure> {
    let (store, mailbox) = (session.selected_store()?, session.selected()?.mailbox);
    let mut filter = FieldFilter::new(selection.clone());
    let mut fields = Vec::new();
    let mut chunks = store.read_message(mailbox, uid, header).await?;
    while let Some(chunk) = chunks.message().await? {
        filter.feed(&chunk.data, &mut fields);
    }
    filter.finish(&mut fields);
    Ok(fields)
}

async fn put_octets(
    session: &mut Session,
    fetch: &mut FetchWriter,
    label: &[u8],
    octets: &[u8],
) -> Result<(), Failure> {
    announce(session.link.out(), fetch, label, octets.len() as u64);
    Ok(session.link.put_content(octets).await?)
}

fn announce(out: &mut Vec<u8>, fetch: &mut FetchWriter, label: &[u8], octets: u64) {
    fetch.label(out, label);
    put_literal_head(out, octets, LiteralKind::Synchronizing);
}

/// Announces a range and passes it on as it is read. A stream that breaks is taken up where it
/// broke; if that does not help, nothing but closing the connection tells the client.
async fn stream(
    session: &mut Session,
    fetch: &mut FetchWriter,
    label: &[u8],
    uid: Uid,
    range: ByteRange,
) -> Result<(), Failure> {
    let store = session.selected_store()?;
    let mailbox = session.selected()?.mailbox;
    let mut chunks = store.read_message(mailbox, uid, range).await?;
    let mut next = chunks.message().await?;
    if next.is_none() {
        let text = "a message is shorter than its stored size";
        return Err(StoreError::Broken(text.to_owned()).into());
    }
    announce(session.link.out(), fetch, label, range.len());
    let mut at = range.start;
    let mut resumes = 0;
    loop {
        if let Some(chunk) = next.take() {
            at += chunk.data.len() as u64;
            if at > range.end {
                return Err(Failure::Closed(Closed::CutOff));
            }
            session.link.put_content(&chunk.data).await?;
        }
        if at == range.end {
            return Ok(());
        }
        match chunks.message().await {
            Ok(Some(chunk)) => next = Some(chunk),
            Ok(None) | Err(_) if resumes == RESUMES => {
                tracing::warn!(%uid, "a message could not be read completely");
                return Err(Failure::Closed(Closed::CutOff));
            }
            Ok(None) | Err(_) => {
                resumes += 1;
                let rest = ByteRange::new(at, range.end);
                match store.read_message(mailbox, uid, rest).await {
                    Ok(again) => chunks = again,
                    Err(error) => {
                        tracing::warn!(%uid, %error, "a message could not be read completely");
                        return Err(Failure::Closed(Closed::CutOff));
                    }
                }
            }
        }
    }
}
