//! The calendar events of removed invitations.
//!
//! They are listed and not deleted: a removed message may update a wanted meeting, or forge its UID.

use std::collections::BTreeSet;
use std::io::{self, Read, Seek, SeekFrom};

use postino_calendar::Component;
use postino_client::AdminClient;
use postino_message::decode::{Encoding, TextDecoder};
use postino_proto::admin::v1::ReadAccountObjectsRequest;
use postino_proto::mail::v1::EmailContent;
use postino_proto::store::v1::read_objects_request::Select;
use postino_proto::store::v1::{CollectionKind, ObjectKeys, ReadObjectsRequest};
use serde::Serialize;

use super::matcher::{each_chunk, structure};
use crate::{AdminError, output};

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

/// The account and the UID of each invitation among a removal's matches.
#[derive(Default)]
pub(super) struct Invitations(BTreeSet<(String, String)>);

impl Invitations {
    /// Notes a whole message, if it is an invitation.
    pub(super) fn add(
        &mut self,
        account: &str,
        message: &mut (impl Read + Seek),
    ) -> io::Result<()> {
        if let Some(uid) = calendar(message)?.as_ref().and_then(invited_uid) {
            self.0.insert((account.to_owned(), uid));
        }
        Ok(())
    }

    /// Prints a warning for each event that exists, and returns them. Adds a line to `failures` for each
    /// failed check.
    pub(super) async fn warn(self, admin: &AdminClient, failures: &mut Vec<String>) -> Vec<Event> {
        let (mut events, mut failed) = (Vec::new(), 0);
        for (account, uid) in self.0 {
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
