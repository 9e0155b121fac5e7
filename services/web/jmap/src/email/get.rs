//! Email/get and Email/parse (RFC 8621 sections 4.2 and 4.9).

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::join_all;
use postino_client::CallError;
use postino_jmap::get::{self, Get};
use postino_jmap::id::{EMAIL, THREAD};
use postino_jmap::{Arguments, MethodError, Object, capability, date, limits};
use postino_jmap_email::{
    CONTENT_PROPERTIES, Footprint, METADATA_PROPERTIES, Message, SAFE_HTML_WITH_IMAGES, Selection,
    WEBMAIL_PROPERTIES, with_fallback_text,
};
use postino_message::ByteRange;
use serde_json::{Value, json};

use super::query::stored::{self, Depth, Stored, is_lost, unless_gone};
use crate::blob::{self, Cost};
use crate::budget::Budget;
use crate::call::{Call, Outcome};
use crate::failure::failed;
use crate::index::{Email, ITEM, Index, compute};

/// Emails that are fetched together.
const BATCH: usize = 128;
/// The emails that are read at the same time have this many bytes, unless one alone is larger.
const READ_AT_ONCE: u64 = 16 << 20;
/// The most blobs in one Email/parse.
const MAX_PARSED: usize = 100;
/// The web mail property that names the delegate who sent a message. It is not in the message's bytes.
const SENT_BY: &str = "sentBy";

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Get::take(&mut arguments, &call.created)?;
    let defaults = METADATA_PROPERTIES.iter().chain(&CONTENT_PROPERTIES);
    let properties = request
        .properties
        .unwrap_or_else(|| defaults.map(|name| name.to_string()).collect());
    let is_metadata = properties
        .iter()
        .all(|name| METADATA_PROPERTIES.contains(&name.as_str()));
    let mut extensions = extensions(call);
    extensions.extend(call.uses(capability::WEBMAIL).then_some(SENT_BY));
    let selection = Arc::new(Selection::take(properties, &extensions, &mut arguments)?);
    arguments.finish()?;
    let index = call.index().await?;
    let ids = match request.ids {
        Some(ids) => ids,
        None if index.email_count() > limits::OBJECTS_IN_GET => {
            return Err(MethodError::too_large("more emails than maxObjectsInGet"));
        }
        None => index.emails().map(|email| EMAIL.format(email.id)).collect(),
    };
    let emails: Vec<&Email> = ids.iter().filter_map(|id| index.find_email(id)).collect();
    let mut contents = match is_metadata {
        true => emails
            .iter()
            .map(|email| (email.id, Object::new()))
            .collect(),
        false => contents(call, &emails, &selection).await?,
    };
    let (mut list, mut not_found) = (Vec::new(), Vec::new());
    for id in ids {
        let email = index.find_email(&id);
        match email.and_then(|email| Some((email, contents.remove(&email.id)?))) {
            Some((email, content)) => list.push(with_metadata(content, &index, email, &selection)),
            None => not_found.push(id),
        }
    }
    Ok(get::response(&index.state(), list, not_found))
}

fn extensions(call: &Call) -> Vec<&'static str> {
    match call.uses(capability::WEBMAIL) {
        true => [&WEBMAIL_PROPERTIES[..], &[SAFE_HTML_WITH_IMAGES]].concat(),
        false => Vec::new(),
    }
}

/// The items of [`compute`] for this many bytes of a message. Even short HTML can be slow to sanitise.
fn work(bytes: usize, selection: &Selection) -> usize {
    match selection.needs_display() {
        true => usize::MAX,
        false => bytes / ITEM,
    }
}

fn with_metadata(mut object: Object, index: &Index, email: &Email, selection: &Selection) -> Value {
    let wanted = METADATA_PROPERTIES
        .into_iter()
        .filter(|name| *name == "id" || selection.wants(name));
    for name in wanted {
        let value = match name {
            "id" => EMAIL.format(email.id).into(),
            "blobId" => blob::message::ID.format(email.id).into(),
            "threadId" => THREAD.format(email.thread).into(),
            "mailboxIds" => index.mailbox_ids(email),
            "keywords" => email.keywords.to_json(),
            "size" => email.size.into(),
            _ => date::format(email.received_ms).into(),
        };
        object.insert(name.to_owned(), value);
    }
    Value::Object(object)
}

/// The properties that come from the messages, by email id.
async fn contents(
    call: &Call,
    emails: &[&Email],
    selection: &Arc<Selection>,
) -> Result<HashMap<u64, Object>, MethodError> {
    let depth = match selection.needs_header() {
        _ if selection.needs_tree() => Depth::Body,
        _ if selection.wants("preview") => Depth::Preview,
        true => Depth::Header,
        false => Depth::Record,
    };
    let (mut contents, mut budget) = (HashMap::new(), Budget::new(call));
    let (mut incomplete, mut loss) = (0, None);
    let mut results = Vec::new();
    for batch in emails.chunks(BATCH) {
        let _records = call.reserve(stored::memory(batch, depth)).await?;
        let mut rest = fetch(call, batch, depth).await?;
        while !rest.is_empty() {
            let mut bytes = 0;
            let fitting = rest.iter().take_while(|stored| {
                bytes += selection.most_read(&stored.record);
                bytes <= READ_AT_ONCE
            });
            let count = fitting.count().max(1);
            let group: Vec<Stored> = rest.drain(..count).collect();
            let messages: Vec<Message> = group.iter().map(unread).collect();
            let work = call.reserve(memory(&messages, selection)).await?;
            let (mut reads, mut returned) = (Vec::new(), 0);
            for (stored, message) in group.iter().zip(messages) {
                selection.check_size(&stored.record)?;
                reads.push(read(call, stored, message, selection));
            }
            let messages = join_all(reads).await;
            for (stored, message) in group.iter().zip(messages) {
                let mut object = match message {
                    Ok(None) => continue,
                    Ok(Some(message)) => render(call, message, selection).await?,
                    // Never notFound: the client would forget the email.
                    Err(error) if is_lost(&error) => {
                        let (object, is_whole) = selection.render_record(&stored.record);
                        incomplete += usize::from(!is_whole);
                        loss = Some(error);
                        object
                    }
                    Err(error) => return Err(failed(error)),
                };
                if selection.wants(SENT_BY) {
                    object.insert(SENT_BY.to_owned(), json!(stored.sent_by));
                }
                returned += budget.spend(&object)?;
                contents.insert(stored.id, object);
            }
            drop(work);
            results.push(call.reserve(returned).await?);
        }
    }
    match loss {
        Some(error) if incomplete >= contents.len() => Err(failed(error)),
        _ => Ok(contents),
    }
}

/// The bytes that reading these emails together, and rendering them in turn, takes at its peak.
pub(super) fn memory(messages: &[Message], selection: &Selection) -> u64 {
    let (mut all, mut most) = (0, 0);
    for message in messages {
        let Footprint { held, rendering } = selection.footprint(&message.record, &message.octets);
        (all, most) = (all + held, rendering.max(most));
    }
    all + most
}

/// Skips destroyed emails. An email that has moved since the index was read is fetched again.
async fn fetch(call: &Call, emails: &[&Email], depth: Depth) -> Result<Vec<Stored>, MethodError> {
    let mut found = stored::read(call, emails, depth).await.map_err(failed)?;
    if found.len() < emails.len() {
        let index = call.index().await?;
        let missing = emails
            .iter()
            .filter(|email| found.iter().all(|stored| stored.id != email.id));
        let moved: Vec<&Email> = missing.filter_map(|email| index.email(email.id)).collect();
        found.extend(stored::read(call, &moved, depth).await.map_err(failed)?);
    }
    Ok(found)
}

/// An email with only the bytes that came with its record.
pub(super) fn unread(stored: &Stored) -> Message {
    Message {
        blob: blob::message::ID.format(stored.id),
        record: with_fallback_text(stored.record.clone()),
        is_delivered: stored.is_delivered,
        octets: stored.start.clone().into(),
    }
}

/// Completes an [`unread`] message as far as the selection needs; `None` if the email has gone.
pub(super) async fn read(
    call: &Call,
    stored: &Stored,
    mut message: Message,
    selection: &Selection,
) -> Result<Option<Message>, CallError> {
    let outline = selection.outline(&message.record);
    if !load(call, stored, &mut message, outline).await? {
        return Ok(None);
    }
    let texts = selection.texts(&message);
    Ok(load(call, stored, &mut message, texts)
        .await?
        .then_some(message))
}

/// False if the email has gone.
async fn load(
    call: &Call,
    stored: &Stored,
    message: &mut Message,
    ranges: Vec<ByteRange>,
) -> Result<bool, CallError> {
    for range in message.octets.missing(ranges) {
        match unless_gone(stored.range(call, range).await)? {
            Some(bytes) => message.octets.insert(range.start, bytes),
            None => return Ok(false),
        }
    }
    Ok(true)
}

async fn render(
    call: &Call,
    message: Message,
    selection: &Arc<Selection>,
) -> Result<Object, MethodError> {
    let _turn = call.server.cpu.turn(message.octets.size()).await;
    let selection = Arc::clone(selection);
    compute(work(message.octets.size(), &selection), move || {
        selection.render(&message)
    })
    .await
}

pub(crate) async fn parse(call: &Call, mut arguments: Arguments) -> Outcome {
    let blobs: Vec<String> = arguments.required("blobIds")?;
    if blobs.len() > MAX_PARSED {
        return Err(MethodError::too_large(format!(
            "more than {MAX_PARSED} blobs"
        )));
    }
    let properties: Option<Vec<String>> = arguments.optional("properties")?;
    let properties = properties.unwrap_or_else(|| CONTENT_PROPERTIES.map(String::from).into());
    let selection = Arc::new(Selection::take(
        properties,
        &extensions(call),
        &mut arguments,
    )?);
    arguments.finish()?;
    let (mut parsed, mut not_parsable, mut not_found) = (Object::new(), Vec::new(), Vec::new());
    let (mut budget, mut results) = (Budget::new(call), Vec::new());
    for id in blobs {
        let blob = call.created.resolve(&id).to_owned();
        let cost = Cost::Rendered(&selection);
        let bytes = match blob::read_for(call, &blob, blob::largest(call), cost).await {
            Ok(bytes) if postino_jmap_email::header::begins(&bytes) => bytes,
            Err(error) if error.kind == "blobNotFound" => {
                not_found.push(id);
                continue;
            }
            Err(error) if error.kind != "tooLarge" => {
                return Err(MethodError {
                    kind: error.kind,
                    description: error.description,
                });
            }
            _ => {
                not_parsable.push(id);
                continue;
            }
        };
        let selection = Arc::clone(&selection);
        let turn = call.server.cpu.turn(bytes.len()).await;
        let object = compute(work(bytes.len(), &selection), move || {
            let _turn = turn;
            parse_blob(blob, bytes, &selection)
        })
        .await??;
        let returned = budget.spend(&object)?;
        results.push(call.reserve(returned).await?);
        parsed.insert(id, Value::Object(object));
    }
    let or_null = |ids: Vec<String>| (!ids.is_empty()).then_some(ids);
    let mut response =
        json!({"notParsable": or_null(not_parsable), "notFound": or_null(not_found)});
    response["parsed"] = (!parsed.is_empty()).then_some(parsed).into();
    Ok(response)
}

fn parse_blob(blob: String, bytes: Bytes, selection: &Selection) -> Result<Object, MethodError> {
    let message = Message::scanned(blob, bytes);
    selection.check_size(&message.record)?;
    let mut object = selection.render(&message);
    for name in METADATA_PROPERTIES
        .into_iter()
        .filter(|name| selection.wants(name))
    {
        let value = match name {
            "blobId" => message.blob.as_str().into(),
            "size" => message.record.size.into(),
            _ => Value::Null,
        };
        object.insert(name.to_owned(), value);
    }
    Ok(object)
}
