//! Reads messages of a replica into a segment.

use std::ops::RangeInclusive;

use postino_message::text::{Passage, Scope, passages, push_field_text};
use postino_message::{ByteRange, Email, ReadAhead, fields};
use postino_store_db::{DbError, Family, Snapshot, Space};
use postino_store_request::{body, convert};
use postino_store_state::model::account::{self, Standing};
use postino_store_state::model::message::{self, MessageRow};
use postino_store_state::model::{Flow, Rows, email, last_u32, mailbox};
use tokio_util::sync::CancellationToken;

use super::files::{Name, Source};
use super::segment::{BODY, HEADER, SegmentWriter, field_section};

/// A segment ends when it reaches one of these limits, which bound the indexer's memory.
const MAX_MESSAGES: u32 = 4096;
const MAX_TEXT: u64 = 32 << 20;
const MAX_WORDS: usize = 300_000;

/// A message with more octets in its passages is not indexed; every search scans it.
const MAX_MESSAGE_TEXT: u64 = 4 << 20;

/// The UIDNEXT of the source, if this replica has all of it. That of a pool is above all mailbox ids.
pub(super) fn uid_next(
    snapshot: &Snapshot<'_>,
    space: Space,
    source: Source,
) -> Result<Option<u32>, DbError> {
    if space != source.space
        || !matches!(
            account::standing(snapshot, space, source.account)?,
            Standing::Here(_)
        )
    {
        return Ok(None);
    }
    if source.is_pool() {
        return Ok(Some(u32::MAX));
    }
    let row = mailbox::find(snapshot, space, source.account, source.mailbox)?;
    let row = row.filter(|row| row.uid_validity == source.uid_validity);
    Ok(row.map(|row| row.uid_next))
}

/// A segment for the start of a non-empty range of UIDs below UIDNEXT.
pub(super) fn segment(
    snapshot: &Snapshot<'_>,
    source: Source,
    uids: RangeInclusive<u32>,
    stop: &CancellationToken,
) -> Result<(Name, SegmentWriter), DbError> {
    let (first, mut last) = uids.into_inner();
    let mut writer = SegmentWriter::default();
    let mut text = String::new();
    let range = message::between(source.space, source.account, source.mailbox, first, last);
    snapshot.visit(Family::Mailbox, &range, &mut |key, value| {
        let (uid, id) = (last_u32(key)?, MessageRow::decode(value)?.email);
        if add_email(snapshot, source.space, id, &mut writer, &mut text)?.is_none() {
            writer.add_unknown_text();
        }
        writer.end_message(uid);
        if is_full(&writer) || stop.is_cancelled() {
            last = uid;
            return Ok(Flow::Break(()));
        }
        Ok(Flow::Continue(()))
    })?;
    let name = Name {
        first,
        last,
        messages: writer.messages(),
        text: writer.text,
    };
    Ok((name, writer))
}

pub(super) fn is_full(writer: &SegmentWriter) -> bool {
    writer.messages() >= MAX_MESSAGES || writer.text >= MAX_TEXT || writer.words() >= MAX_WORDS
}

/// `None` if some of the text was not added.
pub(super) fn add_email(
    snapshot: &Snapshot<'_>,
    space: Space,
    id: u64,
    writer: &mut SegmentWriter,
    text: &mut String,
) -> Result<Option<()>, DbError> {
    let Some(row) = email::find(snapshot, space, id)? else {
        return Ok(None);
    };
    let Some(mut content) = convert::email_content(&row.content)? else {
        return Ok(None);
    };
    let segments = std::mem::take(&mut content.segments);
    let read = |range: ByteRange| {
        let octets = body::delivered(&segments, &row.body, range.start, range.len())?;
        body::copy(snapshot, space, space.shard(), octets)
    };
    let email = Email::from(content);
    let passages = passages(&email);
    let lengths = passages.iter().map(Passage::text_size);
    if lengths.fold(0, u64::saturating_add) > MAX_MESSAGE_TEXT {
        return Ok(None);
    }
    let mut ahead = ReadAhead::new(passages.iter().map(|it| it.range).collect());
    for passage in &passages {
        if let Some(window) = ahead.missing(passage.range) {
            ahead.fill(window, read(window)?.unwrap_or_default());
        }
        if let Some(octets) = ahead.get(passage.range) {
            add_passage(passage, octets, writer, text);
        } else if let Some(octets) = read(passage.range)? {
            add_passage(passage, &octets, writer, text);
        } else {
            return Ok(None);
        }
    }
    Ok(Some(()))
}

/// `text` is a buffer.
pub(super) fn add_passage(
    passage: &Passage<'_>,
    octets: &[u8],
    writer: &mut SegmentWriter,
    text: &mut String,
) {
    text.clear();
    let mut reader = passage.reader();
    reader.feed(octets, text);
    reader.finish(text);
    if passage.scope == Scope::Body {
        return writer.add(BODY, text);
    }
    writer.add(HEADER, text);
    if passage.range.start > 0 {
        return;
    }
    for field in fields(octets) {
        if let Some(section) = field_section(field.name) {
            text.clear();
            push_field_text(&field, text);
            writer.add(section, text);
        }
    }
}
