//! Pages of messages with their email records, headers and bodies.

use std::time::{Duration, Instant};

use bytes::Bytes;
use postino_proto::mail::v1::segment::Piece;
use postino_proto::mail::v1::{EmailContent, Segment};
use postino_proto::store::v1::{FetchPage, FetchRequest, FetchedEmail};
use postino_store_db::{DbError, Family, Read};
use postino_store_request::{body, convert};
use postino_store_state::model::email::{self, EmailRow};
use postino_store_state::model::message::MessageRow;
use postino_store_state::model::{Flow, decode};
use prost::Message;
use roaring::RoaringBitmap;

use super::rows::{Mailbox, PAGE_OCTETS, RowPage};

/// The largest header or body that is sent inline, so that a page fits into a gRPC message.
const MAX_INLINE: u64 = 1 << 20;

/// Email rows that are read together.
const BATCH: usize = 32;

/// Messages in a page of sent dates.
const DATES: usize = 2048;

/// A page takes no further batch after this time. Each batch can wait for object storage, and the client
/// takes a node for silent if the first page is late.
const PAGE_TIME: Duration = Duration::from_millis(500);

/// What is sent of each email.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Parts {
    content: bool,
    max_header: u64,
    max_body: u64,
    max_start: u64,
}

impl Parts {
    pub(super) fn of(request: &FetchRequest) -> Self {
        Self {
            content: request.content,
            max_header: request.max_header.min(MAX_INLINE),
            max_body: request.max_body.min(MAX_INLINE),
            max_start: if request.content {
                request.max_start.min(MAX_INLINE)
            } else {
                0
            },
        }
    }

    /// Whether the octets of each message are read on their own.
    fn reads_each(self) -> bool {
        self.max_header > 0 || self.max_start > 0 || (self.content && self.max_body > 0)
    }

    pub(super) fn is_empty(self) -> bool {
        self == Self::default()
    }
}

/// One page from a UID on, and the UID at which the next starts.
pub(super) fn page(
    mailbox: &Mailbox<'_>,
    wanted: Option<&RoaringBitmap>,
    from: u32,
    parts: Parts,
) -> Result<(FetchPage, Option<u32>), DbError> {
    let mut rows = RowPage::new(&mailbox.row);
    let (mut emails, mut octets, mut next) = (Vec::<FetchedEmail>::new(), 0_usize, Some(from));
    let mut batch: Vec<(u32, MessageRow)> = Vec::new();
    let began = Instant::now();
    while let Some(from) = next {
        if octets + rows.octets() >= PAGE_OCTETS {
            break;
        }
        batch.clear();
        let mut planned = (octets + rows.octets()) as u64;
        next = mailbox.visit(wanted, from, |uid, row| {
            if batch.len() == BATCH || planned >= PAGE_OCTETS as u64 {
                return Flow::Break(());
            }
            if row.size <= parts.max_body {
                planned += row.size;
            }
            batch.push((uid, row));
            Flow::Continue(())
        })?;
        let mut later = Later::default();
        let mut is_full = false;
        let found = email_rows(mailbox, &batch)?;
        let is_apart =
            |(_, row): &(u32, MessageRow)| (body::LARGE..=parts.max_body).contains(&row.size);
        if batch.len() > 1 && (parts.reads_each() || batch.iter().any(is_apart)) {
            let rows = found.iter().flatten().cloned().flat_map(decode::<EmailRow>);
            let mut needed = rows.flat_map(|row| {
                let count = match row.size <= parts.max_body {
                    true => row.body.len(),
                    false => usize::from(parts.reads_each()),
                };
                row.body.into_iter().take(count)
            });
            body::prefetch(mailbox.snapshot, mailbox.space, &mut needed)?;
        }
        for ((uid, row), stored) in batch.iter().zip(found) {
            if octets + rows.octets() >= PAGE_OCTETS {
                next = Some(*uid);
                is_full = true;
                break;
            }
            let stored = stored.ok_or_else(|| DbError::corrupt("a message without its email"))?;
            let stored: EmailRow = decode(stored)?;
            let email = match later.plan(emails.len(), &stored, parts)? {
                Some(size) => {
                    octets += size;
                    FetchedEmail::default()
                }
                None => fetched(mailbox, &stored, parts)?,
            };
            octets += stored.content.len();
            octets += email
                .header
                .iter()
                .chain(&email.body)
                .chain(&email.start)
                .map(Bytes::len)
                .sum::<usize>();
            emails.push(email);
            rows.push(*uid, row);
        }
        let bodies = body::copy_all(mailbox.snapshot, mailbox.space, &later.octets)?;
        for (place, body) in later.places.into_iter().zip(bodies) {
            emails[place].body = body;
        }
        if is_full || began.elapsed() >= PAGE_TIME {
            break;
        }
    }
    let page = FetchPage {
        rows: Some(rows.finish()),
        emails,
        ..FetchPage::default()
    };
    Ok((page, next))
}

/// The field of `EmailContent` that SORT DATE needs.
#[derive(Clone, PartialEq, prost::Message)]
struct Sent {
    #[prost(int64, optional, tag = "13")]
    seconds: Option<i64>,
}

/// Like [`page`], with only the sent date of each email. It reads no body.
pub(super) fn date_page(
    mailbox: &Mailbox<'_>,
    wanted: Option<&RoaringBitmap>,
    from: u32,
) -> Result<(FetchPage, Option<u32>), DbError> {
    let mut messages: Vec<(u32, MessageRow)> = Vec::new();
    let began = Instant::now();
    let mut next = mailbox.visit(wanted, from, |uid, row| {
        if messages.len() == DATES {
            return Flow::Break(());
        }
        messages.push((uid, row));
        Flow::Continue(())
    })?;
    let mut rows = RowPage::new(&mailbox.row);
    let mut sent_seconds = Vec::with_capacity(messages.len());
    for batch in messages.chunks(BATCH) {
        for ((uid, row), stored) in batch.iter().zip(email_rows(mailbox, batch)?) {
            if rows.is_full() {
                break;
            }
            let stored = stored.ok_or_else(|| DbError::corrupt("a message without its email"))?;
            let stored: EmailRow = decode(stored)?;
            let sent = Sent::decode(stored.content).map_err(DbError::corrupt)?;
            sent_seconds.push(sent.seconds.unwrap_or(i64::MIN));
            rows.push(*uid, row);
        }
        if rows.is_full() || began.elapsed() >= PAGE_TIME {
            let unread = messages.get(sent_seconds.len());
            next = unread.map(|(uid, _)| *uid).or(next);
            break;
        }
    }
    let page = FetchPage {
        rows: Some(rows.finish()),
        sent_seconds,
        ..FetchPage::default()
    };
    Ok((page, next))
}

/// Small messages of which only the body is sent. Their bodies are read together.
#[derive(Default)]
struct Later {
    /// Where each is in the page.
    places: Vec<usize>,
    octets: Vec<Vec<body::Octets>>,
}

/// The fields of `EmailContent` that locate the octets.
#[derive(Clone, PartialEq, prost::Message)]
struct Layout {
    #[prost(message, repeated, tag = "1")]
    segments: Vec<Segment>,
    #[prost(uint64, tag = "2")]
    size: u64,
    #[prost(bytes = "bytes", tag = "60")]
    delivery_fields: Bytes,
}

impl Later {
    /// Adds a message if it is such a one, and returns its size.
    fn plan(
        &mut self,
        place: usize,
        stored: &EmailRow,
        parts: Parts,
    ) -> Result<Option<usize>, DbError> {
        if parts.content || parts.max_header > 0 || stored.size >= body::LARGE {
            return Ok(None);
        }
        let layout = Layout::decode(stored.content.clone()).map_err(DbError::corrupt)?;
        let content = EmailContent {
            segments: layout.segments,
            size: layout.size,
            delivery_fields: layout.delivery_fields,
            ..EmailContent::default()
        };
        let content = content.with_delivery_fields_placed();
        if !(1..=parts.max_body).contains(&content.size) {
            return Ok(None);
        }
        let octets = body::delivered(&content.segments, &stored.body, 0, content.size)?;
        self.octets.push(octets);
        self.places.push(place);
        Ok(Some(usize::try_from(content.size).unwrap_or(PAGE_OCTETS)))
    }
}

fn email_rows(
    mailbox: &Mailbox<'_>,
    messages: &[(u32, MessageRow)],
) -> Result<Vec<Option<Bytes>>, DbError> {
    let key = |(_, row): &(u32, MessageRow)| email::email(mailbox.space, row.email);
    match messages {
        [] => Ok(Vec::new()),
        [one] => Ok(vec![mailbox.snapshot.get(Family::Email, key(one))?]),
        many => {
            let keys: Vec<_> = many.iter().map(key).collect();
            mailbox.snapshot.multi_get(Family::Email, &keys)
        }
    }
}

fn fetched(
    mailbox: &Mailbox<'_>,
    stored: &EmailRow,
    parts: Parts,
) -> Result<FetchedEmail, DbError> {
    let mut email = FetchedEmail::default();
    let Some(content) = convert::email_content(&stored.content)? else {
        return Ok(email);
    };
    // The first octets of the message, unless their body was removed.
    let first = |length: u64| -> Result<Option<Bytes>, DbError> {
        if length == 0 {
            return Ok(Some(Bytes::new()));
        }
        let octets = body::delivered(&content.segments, &stored.body, 0, length)?;
        body::copy(
            mailbox.snapshot,
            mailbox.space,
            mailbox.space.shard(),
            octets,
        )
    };
    if parts.max_body > 0 && content.size <= parts.max_body {
        email.body = first(content.size)?;
    }
    if parts.max_start > 0 && content.size > parts.max_body {
        email.start = first(content.size.min(parts.max_start))?;
    }
    if parts.max_header > 0 && content.header_size <= parts.max_header {
        let length = usize::try_from(content.header_size).unwrap_or(usize::MAX);
        email.header = match &email.body {
            Some(body) => Some(body.slice(..length.min(body.len()))),
            None => first(content.header_size)?,
        };
    }
    if parts.content {
        // Only delivery puts a literal first: the Return-Path field.
        let piece = content
            .segments
            .first()
            .and_then(|first| first.piece.as_ref());
        email.is_delivered = matches!(piece, Some(Piece::Literal(_)));
        email.content = Some(EmailContent {
            segments: Vec::new(),
            ..content
        });
    }
    Ok(email)
}
