//! The items of a FETCH: what each needs, and how it is written.

use postino_imap::command::{FetchItem, Numbering};
use postino_imap::request::{Item, Preview};
use postino_imap::response::FetchWriter;
use postino_imap::state::Access;
use postino_message::{ByteRange, ReadAhead};

use super::body::{self, Wanted};
use super::{Message, binary, preview, reader};
use crate::cache::Want;
use crate::imap::failure::Failure;
use crate::imap::session::Session;

/// What an item needs beside the immutable fields of its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Needs {
    Nothing,
    /// The present flags or mod-sequence.
    State,
    Record,
    Body,
    RecordAndBody,
}

fn needs(item: &Item) -> Needs {
    use FetchItem::{Body, BodyStructure, Envelope, Flags, InternalDate, ModSeq, Rfc822Size, Uid};
    match item {
        Item::Base(Uid | InternalDate | Rfc822Size) => Needs::Nothing,
        Item::EmailId | Item::ThreadId | Item::SaveDate => Needs::Nothing,
        Item::Base(Flags | ModSeq) => Needs::State,
        Item::Base(Envelope | Body | BodyStructure) => Needs::Record,
        Item::Base(item) if body::is_of_header(item) => Needs::Record,
        Item::Base(item) if body::is_whole(item) => Needs::Body,
        Item::Base(_) | Item::Binary(_) => Needs::RecordAndBody,
        Item::Preview(Preview::Lazy) => Needs::Nothing,
        Item::Preview(Preview::Always) => Needs::Record,
    }
}

/// An item, prepared once for all messages.
pub(super) struct Planned {
    item: Item,
    /// Its name in a response; of base items only.
    label: Vec<u8>,
    /// The octets that it asks for; of base items only.
    wanted: Wanted,
}

/// The items of a command, and what has to be read for them.
pub(super) struct Plan {
    pub(super) items: Vec<Planned>,
    pub(super) want: Want,
    pub(super) sets_seen: bool,
    /// Responses have flags or a mod-sequence.
    pub(super) shows_state: bool,
}

impl Plan {
    pub(super) fn new(asked: Vec<Item>, numbering: Numbering, access: Access) -> Self {
        // Each once: a response is held until it is complete, and one ENVELOPE may have megabytes.
        let mut items: Vec<Item> = Vec::new();
        for item in asked {
            if !items.contains(&item) {
                items.push(item);
            }
        }
        // UID FETCH always tells UIDs (RFC 3501 section 6.4.8).
        if numbering == Numbering::Uid && !items.contains(&Item::Base(FetchItem::Uid)) {
            items.insert(0, Item::Base(FetchItem::Uid));
        }
        let any = |wanted: &[Needs]| items.iter().any(|item| wanted.contains(&needs(item)));
        let sets_seen = access == Access::ReadWrite && items.iter().any(Item::sets_seen);
        let shows_state = any(&[Needs::State]);
        Self {
            want: Want {
                records: any(&[Needs::Record, Needs::RecordAndBody]),
                bodies: any(&[Needs::Body, Needs::RecordAndBody]),
                sent_dates: false,
                stale: !shows_state && !sets_seen,
            },
            sets_seen,
            shows_state,
            items: items.into_iter().map(Planned::new).collect(),
        }
    }

    pub(super) fn has(&self, wanted: &FetchItem) -> bool {
        self.items.iter().any(|item| item.base() == Some(wanted))
    }

    pub(super) fn asks_for(&self, wanted: &Item) -> bool {
        self.items.iter().any(|planned| planned.item == *wanted)
    }

    /// Whether it reads no more than a list of messages shows.
    pub(super) fn is_listing(&self) -> bool {
        !self.want.bodies
    }

    /// Plans the reads of a message that is not in memory.
    pub(super) fn read_ahead(&self, message: &Message<'_>) -> Option<ReadAhead> {
        let ranges = self.items.iter().filter_map(|it| it.unread(message));
        (self.want.bodies && message.body.is_none()).then(|| ReadAhead::new(ranges.collect()))
    }

    pub(super) fn is_only_uid(&self) -> bool {
        self.items.len() == 1 && self.has(&FetchItem::Uid)
    }
}

impl Planned {
    fn new(item: Item) -> Self {
        let mut planned = Self {
            item,
            label: Vec::new(),
            wanted: Wanted::of(&FetchItem::Rfc822),
        };
        if let Some(item) = planned.base() {
            let (mut label, wanted) = (Vec::new(), Wanted::of(item));
            item.encode_name(&mut label);
            (planned.label, planned.wanted) = (label, wanted);
        }
        planned
    }

    /// The range of a part that it needs from the store.
    fn unread(&self, message: &Message<'_>) -> Option<ByteRange> {
        let email = &message.record?.email;
        let range = match &self.item {
            Item::Binary(item) => binary::range(email, item),
            item if needs(item) == Needs::RecordAndBody => self.wanted.range(email),
            _ => None,
        };
        range.filter(|range| body::held(message, *range).is_none())
    }

    fn base(&self) -> Option<&FetchItem> {
        match &self.item {
            Item::Base(item) => Some(item),
            _ => None,
        }
    }
}

/// Writes an item that the row or the record holds. False: the item needs [`put_read`].
pub(super) fn put_held(
    session: &mut Session,
    fetch: &mut FetchWriter,
    planned: &Planned,
    message: &Message<'_>,
) -> Result<bool, Failure> {
    let (row, email) = (message.row, message.record.map(|record| &record.email));
    let out = session.link.out();
    let mut put_wire = |value: &[u8]| {
        fetch.label(out, &planned.label);
        out.extend_from_slice(value);
    };
    match (&planned.item, email) {
        (Item::Base(FetchItem::Envelope), Some(email)) => put_wire(&email.envelope),
        (Item::Base(FetchItem::Body), Some(email)) => put_wire(&email.body),
        (Item::Base(FetchItem::BodyStructure), Some(email)) => put_wire(&email.bodystructure),
        (Item::Base(FetchItem::Uid), _) => fetch.uid(out, row.uid),
        (Item::Base(FetchItem::ModSeq), _) => fetch.mod_seq(out, row.modified()),
        (Item::Base(FetchItem::InternalDate), _) => fetch.internal_date(out, row.internal_date()),
        (Item::Base(FetchItem::Rfc822Size), _) => fetch.size(out, row.size),
        (Item::Base(FetchItem::Flags), _) => {
            let recent = session.selected()?.view.is_recent(row.uid);
            let keywords = row.keywords.as_deref();
            fetch.flag_bits(session.link.out(), row.system_flags, keywords, recent);
        }
        (item @ (Item::EmailId | Item::ThreadId | Item::SaveDate), _) => {
            super::details::put(out, fetch, item, message)?;
        }
        (Item::Binary(_) | Item::Preview(_) | Item::Base(_), _) => return Ok(false),
    }
    Ok(true)
}

/// Writes an item that is read from the message. If its first octets cannot be read, nothing of it is
/// written.
pub(super) async fn put_read(
    session: &mut Session,
    fetch: &mut FetchWriter,
    planned: &Planned,
    message: &Message<'_>,
    ahead: &mut Option<ReadAhead>,
) -> Result<(), Failure> {
    if let Some(ahead) = ahead
        && let Some(window) = planned.unread(message).and_then(|it| ahead.missing(it))
    {
        let octets = Box::pin(reader::read(session, message, window)).await?;
        ahead.fill(window, octets.into());
    }
    let message = &Message {
        ahead: ahead.as_ref(),
        ..*message
    };
    match &planned.item {
        Item::Binary(item) => Box::pin(binary::put(session, fetch, item, message)).await,
        Item::Preview(when) => Box::pin(preview::put(session, fetch, *when, message)).await,
        _ => body::put(session, fetch, &planned.label, &planned.wanted, message).await,
    }
}
