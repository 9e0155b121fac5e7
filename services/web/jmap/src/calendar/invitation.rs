//! The calendar part of an email.

use bytes::Bytes;
use postino_calendar::{Component, Period, Zone, edit, skipped_line, split, with_whole_days};
use postino_groupware::{Invitation, Standing, decode_part, plain_events};
use postino_jmap::{Arguments, MethodError, id};
use postino_jmap_email::find_part;
use postino_message::{AddressItem, addresses, first_field};
use postino_proto::collections::MAX_OBJECT_SIZE;
use serde_json::{Value, json};

use super::details::{self, Deliveries};
use super::values::{self, bad_data, missing, of_method};
use crate::call::{Call, Outcome};
use crate::collections::{blocking, failed};
use crate::email::query::stored::Depth;
use crate::{blob, failure};

/// Characters of an unreadable line that are shown.
const MAX_LINE: usize = 200;
/// The events that are listed after the first.
const MAX_OTHERS: usize = 20;

struct Part {
    data: Bytes,
    /// The address in the email's From.
    author: String,
}

impl Part {
    /// Takes `emailId` and `blobId`, which must be the last arguments.
    async fn open(call: &Call, mut arguments: Arguments) -> Result<Self, MethodError> {
        let email = id::EMAIL
            .parse(&arguments.required::<String>("emailId")?)
            .ok_or_else(|| missing("email"))?;
        let blob: String = arguments.required("blobId")?;
        arguments.finish()?;
        let path = blob.strip_prefix(&format!("{}-", blob::message::ID.format(email)));
        let path = path.ok_or_else(|| missing("part of this email"))?;
        let stored = blob::message::find(call, email, Depth::Header)
            .await?
            .ok_or_else(|| missing("email"))?;
        let author =
            author(&stored.header(call).await.map_err(failure::failed)?).unwrap_or_default();
        let charset = find_part(&stored.record, path).map(|it| it.charset.clone());
        let data = blob::read(call, &blob, MAX_OBJECT_SIZE as u64)
            .await
            .map_err(of_method)?;
        Ok(Self {
            data: decode_part(&data, &charset.unwrap_or_default()),
            author,
        })
    }
}

/// The result for a part without an event whose time is known. A message that is not applied says why.
fn without_event(status: &Invitation) -> Outcome {
    let reason = match &status.standing {
        _ if status.method == "PUBLISH" => return Ok(Value::Null),
        Standing::Refused(reason) => reason.as_str(),
        Standing::New => "it has no event, and has not been applied",
        _ => return Ok(Value::Null),
    };
    Err(MethodError::described("invalidArguments", reason))
}

/// The stored event that a click on a published one would replace.
fn replaced(status: &Invitation, zone: &Zone) -> Option<Value> {
    let is_update = status.standing == Standing::New && status.method == "PUBLISH";
    let calendar = Component::parse(&status.stored.as_ref().filter(|_| is_update)?.data).ok()?;
    first_of(&calendar, zone)
}

fn first_of(calendar: &Component, zone: &Zone) -> Option<Value> {
    let item = edit::opened(calendar, None).ok()??;
    details::describe(calendar, &item, zone, &Deliveries::new()).ok()
}

/// The objects in a calendar part, as they would be stored.
fn objects_in(data: &[u8], status: &Invitation) -> Result<Vec<Component>, MethodError> {
    if status.method == "PUBLISH"
        && let Ok(events) = plain_events(data)
    {
        return Ok(events);
    }
    let objects = split(data).map_err(bad_data)?.objects.into_iter();
    let readable = objects.flat_map(|(_, object)| object);
    Ok(readable
        .map(|it| with_whole_days(&it).unwrap_or(it))
        .collect())
}

/// The first line that is left out of the event, since it cannot be read.
fn unreadable_line(data: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(data).replace("\r\n", "\n");
    let index = skipped_line(&text)?.checked_sub(1)?;
    let line = text.split(['\r', '\n']).nth(index)?;
    Some(line.chars().take(MAX_LINE).collect())
}

fn describe(Part { data, author }: &Part, status: &Invitation, zone: &Zone) -> Outcome {
    let objects = objects_in(data, status)?.into_iter();
    let mut events = objects.filter(|it| it.items().all(|it| it.is("VEVENT")));
    let mut calendar = events.next().unwrap_or_else(Component::calendar);
    let Some(mut item) = edit::opened(&calendar, None).map_err(bad_data)? else {
        return without_event(status);
    };
    if let (None, Some(stored)) = (item.property("DTSTART"), &status.stored) {
        calendar = Component::parse(&stored.data).map_err(bad_data)?;
        complete(&mut item, &calendar).map_err(bad_data)?;
    } else if let Some(stored) = status.stored.as_ref().filter(|_| status.method == "REPLY") {
        // A reply to a private meeting has no title.
        let stored = Component::parse(&stored.data).map_err(bad_data)?;
        let title = stored.items().find_map(|it| it.property("SUMMARY"));
        if item.property("SUMMARY").is_none() {
            item.properties.extend(title.cloned());
        }
    }
    if item
        .property("DTSTART")
        .or(item.property("RECURRENCE-ID"))
        .is_none()
    {
        return without_event(status);
    }
    let mut event = details::describe(&calendar, &item, zone, &Deliveries::new())?;
    if status.method == "CANCEL" || status.standing == Standing::Cancelled {
        event["isCancelled"] = true.into();
    }
    let (state, problem) = match &status.standing {
        Standing::New => ("pending", None),
        Standing::Refused(reason) => ("pending", Some(reason)),
        Standing::Applied => ("applied", None),
        Standing::Cancelled if status.method == "CANCEL" => ("applied", None),
        Standing::Cancelled | Standing::Outdated => ("outdated", None),
    };
    let conflicts = status.conflicts.iter().map(|it| {
        values::merged(
            json!({"title": it.summary}),
            values::period(zone, Period::new(it.start, it.end)),
        )
    });
    let principal = status
        .principal
        .as_ref()
        .filter(|_| status.standing == Standing::New);
    let others: Vec<_> = events.collect();
    let listed = others
        .iter()
        .take(MAX_OTHERS)
        .filter_map(|it| first_of(it, zone));
    let agent = principal.map(|it| json!({"address": author, "principal": it}));
    Ok(json!({
        "method": status.method.to_lowercase(),
        "event": event,
        "count": 1 + others.len(),
        "others": Value::from_iter(listed),
        "isUpdate": item.sequence() > 0,
        "isOccurrence": item.property("RECURRENCE-ID").is_some(),
        "state": state,
        "isUnconfirmed": status.standing == Standing::New && status.stored.is_some(),
        "agent": agent,
        "trust": status.trusts_author.map(|it| json!({"address": author, "isTrusted": it})),
        "replaces": replaced(status, zone),
        "problem": problem,
        "skippedLine": unreadable_line(data),
        "participation": status.attendee.as_ref().map(|_| values::answer_name(status.answer)),
        "conflicts": Value::from_iter(conflicts),
    }))
}

/// A reply or cancellation may name only the event (RFC 5546 sections 3.2.3 and 3.2.5).
fn complete(item: &mut Component, stored: &Component) -> Result<(), postino_calendar::Error> {
    let Some(known) = edit::opened(stored, item.time("RECURRENCE-ID").as_ref())? else {
        return Ok(());
    };
    for name in ["DTSTART", "DTEND", "DURATION", "SUMMARY", "LOCATION"] {
        if item.property(name).is_none() {
            item.properties.extend(known.property(name).cloned());
        }
    }
    Ok(())
}

fn author(header: &[u8]) -> Option<String> {
    addresses(&first_field(header, "From")?.unfolded())
        .into_iter()
        .find_map(|item| match item {
            AddressItem::Mailbox(it) => String::from_utf8([it.local, it.domain?].join(&b'@')).ok(),
            _ => None,
        })
}

/// `AgendaInvitation/read`.
pub(crate) async fn read(call: &Call, mut arguments: Arguments) -> Outcome {
    let zone = values::take_zone(&mut arguments)?;
    let (part, home) = (Part::open(call, arguments).await?, call.user().home());
    let status = home
        .invitation(part.data.clone(), &part.author)
        .await
        .map_err(failed)?;
    let invitation = blocking(move || describe(&part, &status, &zone)).await??;
    Ok(json!({"invitation": invitation}))
}

/// `AgendaInvitation/apply`.
pub(crate) async fn apply(call: &Call, mut arguments: Arguments) -> Outcome {
    let answer = arguments
        .optional::<String>("answer")?
        .as_deref()
        .map(values::answer)
        .transpose()?;
    let (part, home) = (Part::open(call, arguments).await?, call.user().home());
    home.answer(part.data, &part.author, answer.map(|it| it.0), None)
        .await
        .map_err(failed)?;
    Ok(json!({}))
}

/// `AgendaInvitation/trust`.
pub(crate) async fn trust(call: &Call, mut arguments: Arguments) -> Outcome {
    let is_trusted = arguments.required("isTrusted")?;
    let (part, home) = (Part::open(call, arguments).await?, call.user().home());
    home.trust(part.data, &part.author, is_trusted)
        .await
        .map_err(failed)?;
    Ok(json!({}))
}
