//! The calendar events of removed invitations.
//!
//! They are listed and not deleted: a removed message may update a wanted meeting, or forge its UID.

use std::collections::BTreeSet;
use std::io::{self, Read, Seek, SeekFrom};

use postino_calendar::Component;
use postino_client::AdminClient;
use postino_message::decode::{Encoding, TextDecoder};
use postino_message::fields;
use postino_proto::admin::v1::ReadAccountObjectsRequest;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{CollectionKind, ObjectKeys, ReadObjectsRequest};
use serde::Serialize;

use super::matcher::{each_chunk, read_header, structure};
use super::row::Row;
use crate::{AdminError, output};

/// The bytes of a message that are read to find an invitation. Mail clients put it before the attachments.
pub(super) const PREFIX: u64 = 256 << 10;
/// Bytes of a stored UID.
const MAX_UID: usize = 1024;
/// The check stops after this many calls have failed, since each can take a timeout.
const FAILURES: usize = 10;

/// An event that stays in a calendar.
#[derive(Serialize)]
pub(super) struct Event {
    account: String,
    uid: String,
    title: String,
}

/// The invitations among a removal's matches.
#[derive(Default)]
pub(super) struct Invitations {
    /// The account and the UID of each.
    found: BTreeSet<(String, String)>,
    /// The number of messages that may have one in the part that was not read.
    partly_read: u64,
}

impl Invitations {
    /// Notes a match, if it is an invitation. `message` may be only its start.
    pub(super) fn add(&mut self, row: &Row, message: &mut (impl Read + Seek)) -> io::Result<()> {
        if !may_invite(&read_header(message)?.0) {
            return Ok(());
        }
        if let Some(uid) = calendar(message)?.as_ref().and_then(invited_uid) {
            self.found.insert((row.account.clone(), uid));
        } else if message.seek(SeekFrom::End(0))? < row.bytes {
            self.partly_read += 1;
        }
        Ok(())
    }

    /// Prints a warning for each event that exists, and returns them. Adds a line to `failures` for each
    /// failed check.
    pub(super) async fn warn(self, admin: &AdminClient, failures: &mut Vec<String>) -> Vec<Event> {
        if self.partly_read > 0 {
            output::warnings(&[format!(
                "at most the first {} KiB of {} were checked for invitations",
                PREFIX >> 10,
                output::counted(self.partly_read, "message", "messages")
            )]);
        }
        let (mut events, mut failed) = (Vec::new(), 0);
        for (account, uid) in self.found {
            if failed == FAILURES {
                failures.push("later calendars: not checked".to_owned());
                break;
            }
            match title(admin, &account, &uid).await {
                Ok(None) => {}
                Ok(Some(title)) => {
                    output::warnings(&[format!(
                        "the event {title:?} (UID {uid}) stays in the calendar of {account}"
                    )]);
                    events.push(Event {
                        account,
                        uid,
                        title,
                    });
                }
                Err(error) => {
                    output::bad_news();
                    failures.push(format!("the calendars of {account}: {error}"));
                    failed += 1;
                }
            }
        }
        events
    }
}

/// Whether a message with this header can have a calendar part.
pub(super) fn may_invite(header: &[u8]) -> bool {
    fields(header).filter(|it| it.is("Content-Type")).any(|it| {
        let value = String::from_utf8_lossy(&it.unfolded()).to_ascii_lowercase();
        value.contains("multipart") || value.contains("calendar")
    })
}

/// The calendar part that delivery would apply.
fn calendar(message: &mut (impl Read + Seek)) -> io::Result<Option<Component>> {
    let content = EmailContent::from(structure(message)?);
    let Some(part) = content.calendar_part() else {
        return Ok(None);
    };
    let range = part.body.unwrap_or_default();
    let mut decoder = TextDecoder::new(Encoding::of(&part.encoding), &part.charset);
    let mut text = String::new();
    message.seek(SeekFrom::Start(range.offset))?;
    each_chunk(message.by_ref().take(range.length), |chunk| {
        decoder.feed(chunk, &mut text);
    })?;
    decoder.finish(&mut text);
    Ok(Component::parse(text.as_bytes()).ok())
}

/// `None` for a message that creates no event, such as a reply.
fn invited_uid(calendar: &Component) -> Option<String> {
    let is_method = |method: &str| calendar.has_value("METHOD", method);
    let creates = calendar.property("METHOD").is_none()
        || ["REQUEST", "PUBLISH", "ADD"].into_iter().any(is_method);
    let uid = calendar.items().find_map(|it| it.text("UID"))?;
    (creates && (1..=MAX_UID).contains(&uid.len())).then_some(uid)
}

/// The title of the account's event with this UID; `None` if there is no such event.
async fn title(
    admin: &AdminClient,
    account: &str,
    uid: &str,
) -> Result<Option<String>, AdminError> {
    let keys = vec![uid.to_owned()];
    let request = ReadAccountObjectsRequest {
        address: account.to_owned(),
        read: Some(ReadObjectsRequest {
            kind: CollectionKind::Calendar.into(),
            select: Some(Select::Uids(ObjectKeys { keys })),
            with_data: true,
            ..ReadObjectsRequest::default()
        }),
    };
    let objects = admin.read_account_objects(request).await?.objects;
    Ok(objects.first().map(|object| {
        let stored = Component::parse(&object.data).ok();
        let title = stored.and_then(|it| it.items().find_map(|item| item.text("SUMMARY")));
        title.unwrap_or_default()
    }))
}
