//! Thread (RFC 8621 section 3).

mod sample;

use std::collections::{BTreeMap, BTreeSet};

use postino_jmap::capability::WEBMAIL;
use postino_jmap::changes::Changes;
use postino_jmap::get::{self, Get};
use postino_jmap::id::{EMAIL, THREAD};
use postino_jmap::{Arguments, MethodError, limits};
use serde_json::{Value, json};

use self::sample::Sampling;
use crate::call::{Call, Outcome};
use crate::index::{Email, Index, Life};

const UNSEEN: &str = "unseenEmailIds";
/// The standard properties, then that of web mail.
const PROPERTIES: [&str; 3] = ["id", "emailIds", UNSEEN];

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let mut request = Get::take(&mut arguments, &call.created)?;
    let (sampling, known) = match call.uses(WEBMAIL) {
        true => (Sampling::take(&mut arguments)?, &PROPERTIES[..]),
        false => (None, &PROPERTIES[..2]),
    };
    arguments.finish()?;
    request.check_properties(known)?;
    let index = call.index().await?;
    let ids = match request.ids.take() {
        Some(ids) => ids,
        None => all(&index)?,
    };
    let (mut list, mut not_found) = (Vec::new(), Vec::new());
    for id in ids {
        let thread = THREAD.parse(&id).into_iter();
        let emails: Vec<&Email> = thread.flat_map(|is| index.thread_emails(is)).collect();
        if emails.is_empty() {
            not_found.push(id);
            continue;
        }
        let mut object = json!({ "id": id });
        if request.wants("emailIds") {
            match sampling.as_ref().and_then(|it| it.sample(&index, &emails)) {
                Some(sample) => {
                    object["emailIds"] = json!(sample.email_ids);
                    object["omitted"] = json!(sample.omitted);
                }
                None => object["emailIds"] = email_ids(emails.iter().copied()),
            }
        }
        // It is not a default property.
        if request.properties.is_some() && request.wants(UNSEEN) {
            let unseen = emails.iter().copied().filter(|it| !it.keywords.is_seen());
            object[UNSEEN] = email_ids(unseen);
        }
        list.push(object);
    }
    Ok(get::response(&index.state(), list, not_found))
}

fn email_ids<'a>(emails: impl Iterator<Item = &'a Email>) -> Value {
    emails.map(|email| EMAIL.format(email.id)).collect()
}

fn all(index: &Index) -> Result<Vec<String>, MethodError> {
    let mut threads = BTreeSet::new();
    for email in index.emails() {
        threads.insert(email.thread);
        if threads.len() > limits::OBJECTS_IN_GET {
            return Err(MethodError::too_large("more threads than maxObjectsInGet"));
        }
    }
    Ok(threads.into_iter().map(|id| THREAD.format(id)).collect())
}

/// A thread changes when an email appears in it or goes.
pub(crate) async fn changes(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Changes::take(&mut arguments)?;
    arguments.finish()?;
    let index = call.index().await?;
    let since = index.position(&request.since_state)?;
    let came = index.emails().map(|email| Life {
        number: email.thread,
        appeared: email.appeared_mod_seq,
        changed: email.appeared_mod_seq,
        exists: true,
    });
    let went = index.gone().map(|gone| Life {
        number: gone.thread,
        appeared: gone.created_mod_seq,
        changed: gone.mod_seq,
        exists: false,
    });
    let mut threads = BTreeMap::new();
    for event in came.chain(went) {
        if since.precedes(event.changed, event.number) {
            let thread = threads.entry(event.number).or_insert(event);
            thread.appeared = thread.appeared.min(event.appeared);
            thread.changed = thread.changed.max(event.changed);
        }
    }
    for thread in threads.values_mut() {
        for email in index.thread_emails(thread.number) {
            thread.appeared = thread.appeared.min(email.appeared_mod_seq);
            thread.exists = true;
        }
    }
    let response = index.changes(request, threads.into_values(), |id| THREAD.format(id))?;
    Ok(json!(response))
}
