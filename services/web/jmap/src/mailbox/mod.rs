//! Mailbox (RFC 8621 section 2).

pub(crate) mod query;
pub(crate) mod set;
mod share;

use std::collections::BTreeMap;

use postino_jmap::capability::MAIL_SHARE;
use postino_jmap::changes::Changes;
use postino_jmap::get::Get;
use postino_jmap::{Arguments, id};
use postino_proto::sharing::Rights;
use serde_json::{Value, json};

use crate::call::{Call, Outcome};
use crate::index::{Index, Life, Mailbox, Role};
use crate::sharing::{self, acl};

const COUNTS: [&str; 4] = [
    "totalEmails",
    "unreadEmails",
    "totalThreads",
    "unreadThreads",
];
/// The properties that a client can set.
const SETTABLE: [&str; 5] = ["name", "parentId", "role", "sortOrder", "isSubscribed"];

fn to_json(call: &Call, index: &Index, mailbox: &Mailbox) -> Value {
    let counts = index.counts(mailbox.number);
    let parent = mailbox.parent.and_then(|parent| index.mailbox(parent));
    json!({
        "id": mailbox.id,
        "name": mailbox.name,
        "parentId": parent.map(|parent| &parent.id),
        "role": mailbox.role.map(Role::name),
        "sortOrder": mailbox.sort_order,
        "isSubscribed": mailbox.is_subscribed,
        "totalEmails": counts.total_emails,
        "unreadEmails": counts.unread_emails,
        "totalThreads": counts.total_threads,
        "unreadThreads": counts.unread_threads,
        "myRights": rights(call, index.rights(mailbox.number), mailbox.role),
    })
}

fn rights(call: &Call, granted: Rights, role: Option<Role>) -> Value {
    let mut rights = sharing::rights::to_json(match role {
        Some(Role::Inbox) => granted - Rights::DELETE_MAILBOX,
        _ => granted,
    });
    if let Some(members) = rights.as_object_mut().filter(|_| !call.uses(MAIL_SHARE)) {
        members.remove("mayShare");
    }
    rights
}

pub(crate) async fn get(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Get::take(&mut arguments, &call.created)?;
    arguments.finish()?;
    request
        .check_properties(&[&["id", "myRights", acl::PROPERTY][..], &SETTABLE, &COUNTS].concat())?;
    let index = call.index().await?;
    let wanted: Vec<&Mailbox> = match &request.ids {
        Some(ids) => ids.iter().filter_map(|id| index.find_mailbox(id)).collect(),
        None => index.mailboxes().iter().collect(),
    };
    // It costs a call, so it is not a default property.
    let acls = match request.properties.is_some() && request.wants(acl::PROPERTY) {
        true => Some(acl::read(call, acl::ACCOUNT).await?),
        false => None,
    };
    let list = wanted.into_iter().map(|mailbox| {
        let mut object = to_json(call, &index, mailbox);
        if let Some(acls) = &acls {
            let may_see = index.rights(mailbox.number).contains(Rights::ADMINISTER);
            let entries = acls
                .get(&mailbox.number)
                .filter(|it| may_see && !it.is_empty());
            object[acl::PROPERTY] = entries.map(acl::to_json).into();
        }
        object
    });
    Ok(request.select(&index.state(), list.collect()))
}

pub(crate) async fn changes(call: &Call, mut arguments: Arguments) -> Outcome {
    let request = Changes::take(&mut arguments)?;
    arguments.finish()?;
    let index = call.index().await?;
    let since = index.position(&request.since_state)?.complete();
    let recounted = recounted(&index, since);
    let mut ids = BTreeMap::new();
    let mut lives = Vec::new();
    for mailbox in index.mailboxes() {
        let counted = recounted.get(&mailbox.number).copied().unwrap_or(0);
        ids.insert(mailbox.number, mailbox.id.clone());
        lives.push(Life {
            number: mailbox.number,
            appeared: mailbox.created_mod_seq,
            changed: counted
                .max(mailbox.highest_mod_seq)
                .max(mailbox.edited_mod_seq),
            exists: true,
        });
    }
    for gone in index.destroyed_mailboxes() {
        ids.insert(gone.mailbox, id::mailbox(gone.mailbox, gone.uid_validity));
        lives.push(Life {
            number: gone.mailbox,
            appeared: gone.created_mod_seq,
            changed: gone.mod_seq,
            exists: false,
        });
    }
    let response = index.changes(request, lives.into_iter(), |number| ids[&number].clone())?;
    // An earlier response may have left an edit for later.
    let is_first = !response.old_state.contains('-');
    let mut updated = response
        .updated
        .iter()
        .filter_map(|id| index.find_mailbox(id));
    let only_updates = response.created.is_empty() && response.destroyed.is_empty();
    let only_counts = is_first
        && only_updates
        && !response.updated.is_empty()
        && updated.all(|mailbox| mailbox.edited_mod_seq <= since);
    let mut response = json!(response);
    response["updatedProperties"] = json!(only_counts.then_some(COUNTS));
    Ok(response)
}

/// For mailboxes with a thread that has changed after `since`: the last such change. An email changes
/// `unreadThreads` of all mailboxes that its thread is in.
fn recounted(index: &Index, since: u64) -> BTreeMap<u64, u64> {
    let mut mailboxes = BTreeMap::new();
    for (thread, mod_seq) in index.threads_changed(since) {
        for at in index
            .thread_emails(thread)
            .flat_map(|email| email.locations())
        {
            let last = mailboxes.entry(at.mailbox).or_insert(mod_seq);
            *last = mod_seq.max(*last);
        }
    }
    mailboxes
}
