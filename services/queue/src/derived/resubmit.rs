//! Redirects, vacation replies and scheduling messages. The store spools them with bare addresses, since it
//! cannot call routing. The queue resolves those, and submits the message again in the commit that settles them.

mod order;

use bytes::Bytes;
use postino_clock::now_ms;
use postino_message::{Limits, Scanner, deliver, fields, return_path_field};
use postino_proto::legacy::{QUEUED_AS, REDIRECT_FAILED};
use postino_proto::mail::v1::{Assessment, EmailContent, Envelope, Recipient, ScriptOrigin};
use postino_proto::passage::{Author, By, Link, Next, ReturnPath, joined, loop_reply, return_path};
use postino_proto::routing::v1::RewriteRequest;
use postino_proto::store::v1::{NewLetter, OutcomeCause};
use postino_rules::Stage;
use postino_types::{EnhancedStatus, Reply, ReversePath};

use crate::derived::evaluation::{Evaluator, Source};
use crate::derived::ids::Parent;
use crate::derived::notify::is_temporary;
use crate::derived::splice::Spooled;
use crate::derived::treatment::child_id;
use crate::derived::whole::{self, Reserved};
use crate::dkim::author;
use crate::ports::{CallError, Routing, Store};
use crate::telemetry::metrics::Metrics;
use crate::work::record::flow;
use crate::work::record::history;
use crate::work::result::RecipientResult;

/// The reply for a recipient that is not submitted again, and its cause.
type Ended = (Reply, OutcomeCause);

/// Resolves some recipients of an unresolved message. Returns their results, and the new message
/// unless routing refused them all. The store takes at most `recipients_limit` recipients in it.
/// The caller keeps `memory` for as long as the new message.
pub(crate) async fn resubmit(
    (store, routing, metrics): (&dyn Store, &dyn Routing, &Metrics),
    parent: Parent<'_>,
    indexes: &[u32],
    recipients_limit: usize,
    memory: &mut Reserved,
) -> Result<(Vec<RecipientResult>, Option<NewLetter>), CallError> {
    let Parent { id, letter, .. } = parent;
    let mut envelope = letter.envelope.clone().unwrap_or_default();
    let script = envelope.script.clone().unwrap_or_default();
    let is_redirect = !script.redirected_by.is_empty();
    order::await_predecessors(store, id, &envelope).await;
    let mut evaluator = Evaluator::new(store, metrics, Source::Spooled(id, letter.size));
    // For each index, its reply; `None` if that names the new message.
    let (mut replies, mut recipients) = (Vec::new(), Vec::<Recipient>::new());
    for &index in indexes {
        let bare = envelope.recipient(index).cloned().unwrap_or_default();
        let mut resolved = match script.calendar {
            Some(_) => {
                routing
                    .resolve_for(script.account, &bare.address, letter.size)
                    .await?
            }
            None if script.only_copy => {
                permitted(routing, &mut evaluator, &envelope, &bare.address).await?
            }
            None => match routing
                .resolve(envelope.passage.as_ref(), &bare.address)
                .await?
            {
                // The account has its copy, and so have those behind the address.
                Err(reply) if reply == loop_reply() => Ok(Vec::new()),
                resolved => resolved,
            },
        };
        let mut success = None;
        if script.only_copy
            && let Some(refusal) = resolved.as_ref().err().filter(|it| !is_temporary(it))
        {
            success = Some(kept(&script, refusal));
            if let Some(own) = keep(routing, &mut evaluator, &envelope, index).await? {
                resolved = Ok(own);
            }
        }
        // Routing refuses an address only if all of its mailboxes are full, and counts the account's own.
        let has_several = resolved.as_ref().is_ok_and(|targets| targets.len() > 1);
        // An alias may lead back to the account, which must not get a second copy.
        if is_redirect
            && !script.only_copy
            && let Ok(targets) = &mut resolved
        {
            let held = targets.first_mut().map(|it| std::mem::take(&mut it.held));
            targets.retain(|target| !is_own(&script, target));
            if let Some(first) = targets.first_mut() {
                first.held = held.unwrap_or_default();
            }
            if targets.is_empty() {
                let status = EnhancedStatus::success(0, 0);
                let reply = Reply::new(250, status, "already delivered");
                success = Some((reply, OutcomeCause::Duplicate));
            }
        }
        // A redirect to a full mailbox is deferred, as mail to an alias of it is.
        let is_other_account = |to: &Recipient| to.local.is_some() && !is_own(&script, to);
        if is_redirect
            && resolved
                .as_ref()
                .is_ok_and(|targets| targets.iter().any(is_other_account))
        {
            let refusal = routing.refusal(&bare.address, letter.size).await?;
            if let Some(reply) = refusal.filter(is_temporary) {
                resolved = Err(reply);
            }
        }
        // Nothing has checked the quotas for a reply, or those of single targets among several.
        if let Ok(targets) = &mut resolved
            && script.calendar.is_none()
            && (!is_redirect || has_several)
        {
            for target in targets {
                target.awaits_room = is_other_account(target) && target.group().is_none();
            }
        }
        let refusal = resolved.as_ref().err().cloned();
        replies.push(refusal.map(|it| (it, OutcomeCause::Attempted)).or(success));
        for mut target in resolved.unwrap_or_default() {
            target.notify = bare.notify;
            target.via = joined(&bare.via, &target.via);
            // The next account may redirect too, and must know of an SRS address.
            if is_redirect
                && (target.local.is_none() || target.group().is_some() || bare.is_via_srs())
            {
                target.original.clone_from(&bare.original);
            }
            match recipients
                .iter_mut()
                .find(|known| known.address == target.address)
            {
                Some(known) => {
                    known.held.append(&mut target.held);
                    known.merge_paths(target.paths);
                }
                None => recipients.push(target),
            }
        }
    }
    if recipients.len() > recipients_limit {
        let first = indexes.first().copied().unwrap_or(0);
        let own = match script.only_copy {
            true => keep(routing, &mut evaluator, &envelope, first).await?,
            false => Some(Vec::new()),
        };
        let (reply, own) = over_limit(&script, own);
        replies.fill(Some(reply));
        recipients = own;
    }
    if recipients.is_empty() {
        return Ok((results(indexes, &replies, None), None));
    }
    let mut new = NewLetter {
        trace: letter.trace.clone(),
        ..NewLetter::default()
    };
    if is_redirect {
        new.shared_octets = letter.size;
        new.email = Spooled { store, id, letter }.plain_email().await?;
        envelope.forward_path = forward_path(routing, &envelope, indexes, &recipients).await?;
    } else {
        // It may hold a reservation.
        drop(evaluator);
        let (content, reserved) = whole::read(store, id, flow(letter), letter.size).await?;
        *memory = reserved;
        new.message = with_allowed_author(routing, &script, content).await?.into();
        new.email = Some(describe(&mut envelope, &new.message));
        evaluator = Evaluator::new(store, metrics, Source::Composed(new.message.clone()));
    }
    // Time on hold must not shorten the new message's lifetime.
    if let Some(&index) = indexes.first() {
        let aged_from_ms = history(letter, index).accepted_ms.min(now_ms());
        envelope.accepted_ms = envelope.accepted_ms.max(aged_from_ms);
    }
    envelope.first_queue_id = envelope.first_id(&id.to_string());
    let mut envelope = resolved(envelope, recipients);
    evaluator.annotate(&mut envelope, Stage::Resolved).await?;
    if let (Some(directory), Some(domain)) = (store.directory(), envelope.account_domain()) {
        let customer = directory.customer_of(domain).await;
        envelope.customer = customer;
    }
    new.queue_id = child_id(parent, "resolved", indexes, &envelope.recipients)?.to_string();
    new.envelope = Some(envelope);
    Ok((results(indexes, &replies, Some(&new.queue_id)), Some(new)))
}

/// The SRS address for the `targets` of these recipients of a redirect; empty if the sender stays as it is.
async fn forward_path(
    routing: &dyn Routing,
    redirect: &Envelope,
    indexes: &[u32],
    targets: &[Recipient],
) -> Result<String, CallError> {
    let mut named = indexes
        .iter()
        .filter_map(|index| redirect.recipient(*index));
    let by = match named.any(involves_srs) {
        true => By::SrsReturn,
        false => By::Redirect,
    };
    let may_leave = |it: &Recipient| it.local.is_none() || it.group().is_some();
    let mut link = match targets.iter().any(may_leave) {
        true => Link::new(by, Next::Outside),
        false => Link::new(by, Next::Hosted),
    };
    if redirect.script.iter().any(|it| it.keep_sender) {
        link.author = Author::ClaimsOurs;
    }
    match (return_path(redirect.facts().sender, link), &redirect.script) {
        (ReturnPath::Unchanged, _) | (_, None) => Ok(String::new()),
        (return_path, Some(script)) => {
            let request = RewriteRequest {
                sender: redirect.reverse_path.clone(),
                recipient: script.address.clone(),
                without_return: return_path == ReturnPath::SrsWithoutReturn,
            };
            routing.srs_address(request).await
        }
    }
}

/// The targets of one address of a redirect, or the refusal by routing or by a rule.
async fn permitted(
    routing: &dyn Routing,
    evaluator: &mut Evaluator<'_>,
    redirect: &Envelope,
    address: &str,
) -> Result<Result<Vec<Recipient>, Reply>, CallError> {
    let targets = match routing.resolve(redirect.passage.as_ref(), address).await? {
        Ok(targets) => targets,
        refused => return Ok(refused),
    };
    let trial = resolved(redirect.clone(), targets.clone());
    Ok(evaluator.refusal(trial).await?.map_or(Ok(targets), Err))
}

/// The result of each index: its own reply, or else a success that names the new message.
fn results(indexes: &[u32], replies: &[Option<Ended>], new: Option<&str>) -> Vec<RecipientResult> {
    let (text, record) = match new {
        Some(id) => (
            format!("{QUEUED_AS}{id}"),
            OutcomeCause::Resubmitted.with_child(id),
        ),
        None => ("no recipient".to_owned(), OutcomeCause::Attempted.into()),
    };
    let queued = Reply::new(250, EnhancedStatus::success(0, 0), text);
    let result = |(index, own): (&u32, &Option<Ended>)| match own {
        Some((reply, cause)) => RecipientResult::new(*index, reply, *cause),
        None => RecipientResult::new(*index, &queued, record.clone()),
    };
    indexes.iter().zip(replies).map(result).collect()
}

/// Parses a message that an account has written, and completes its envelope.
fn describe(envelope: &mut Envelope, message: &[u8]) -> EmailContent {
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(message);
    let structure = scanner.finish();
    envelope.message_id = structure.message_id().unwrap_or_default();
    let mut path = ReversePath::Null;
    if envelope.calendar_origin().is_some() {
        path = envelope.reverse_path.parse().unwrap_or(path);
        // `with_allowed_author` has checked the From field.
        envelope.assessment = author(message).map(|author| Assessment {
            author: author.to_string(),
            authenticated: true,
            ..Assessment::default()
        });
    }
    deliver(&structure, b"", return_path_field(&path).as_bytes()).into()
}

/// Whether a redirected message came for an SRS address, or goes to one.
fn involves_srs(bare: &Recipient) -> bool {
    bare.is_via_srs() || bare.parsed_address().is_ok_and(|address| address.is_srs())
}

fn is_own(script: &ScriptOrigin, target: &Recipient) -> bool {
    target.principal() == Some(script.account)
}

/// The result of a redirect that failed, when the account keeps the message.
fn kept(script: &ScriptOrigin, refusal: &Reply) -> Ended {
    let text = format!("kept by {}, {REDIRECT_FAILED}: {refusal}", script.address);
    let reply = Reply::new(250, EnhancedStatus::success(0, 0), text);
    (reply, OutcomeCause::RedirectFailed)
}

/// The result and the targets of redirects that together expand to too many recipients. As after any
/// exceeded limit, the account keeps the message.
fn over_limit(script: &ScriptOrigin, own: Option<Vec<Recipient>>) -> (Ended, Vec<Recipient>) {
    let why = "alias expansion exceeds store.recipients_limit";
    let refusal = Reply::new(550, EnhancedStatus::permanent(5, 3), why);
    match own {
        Some(own) => (kept(script, &refusal), own),
        None => ((refusal, OutcomeCause::Attempted), Vec::new()),
    }
}

/// The targets that replace a refused one, so that the message is kept (RFC 5228 section 2.10.6): the
/// account, or none if a recipient before `index` is refused too. `None` if the account takes no mail.
async fn keep(
    routing: &dyn Routing,
    evaluator: &mut Evaluator<'_>,
    redirect: &Envelope,
    index: u32,
) -> Result<Option<Vec<Recipient>>, CallError> {
    let Some(script) = &redirect.script else {
        return Ok(None);
    };
    let own = own_mailbox(routing, redirect, script).await?;
    if own.is_empty() {
        return Ok(None);
    }
    for recipient in &redirect.recipients[..index as usize] {
        let resolved = permitted(routing, evaluator, redirect, &recipient.address).await?;
        if resolved.is_err_and(|reply| !is_temporary(&reply)) {
            return Ok(Some(Vec::new()));
        }
    }
    Ok(Some(own))
}

/// The account that has made a redirect; empty if it takes no mail.
pub(super) async fn own_mailbox(
    routing: &dyn Routing,
    redirect: &Envelope,
    script: &ScriptOrigin,
) -> Result<Vec<Recipient>, CallError> {
    let mut own = match routing
        .resolve(redirect.passage.as_ref(), &script.address)
        .await?
    {
        Err(reply) if is_temporary(&reply) => {
            return Err(CallError::Unavailable(reply.to_string()));
        }
        resolved => resolved.unwrap_or_default(),
    };
    own.retain(|target| is_own(script, target));
    Ok(own)
}

/// The envelope with other recipients, and their header fields.
pub(crate) fn resolved(mut envelope: Envelope, recipients: Vec<Recipient>) -> Envelope {
    let earlier = envelope.redirect_fields();
    let added = |to: &Recipient| match to.local {
        Some(_) => [&to.delivery_fields(&[])[..], earlier.as_bytes()]
            .concat()
            .into(),
        None => Bytes::new(),
    };
    envelope.delivery_fields = recipients.iter().map(added).collect();
    envelope.recipients = recipients;
    if let Some(script) = &mut envelope.script {
        script.unresolved = false;
    }
    // A group member's redirect is no page of the group.
    envelope.expanded_from.clear();
    envelope.child_of.clear();
    envelope
}

/// The reply, from the account's own address unless it may use the one in `:from`.
async fn with_allowed_author(
    routing: &dyn Routing,
    script: &ScriptOrigin,
    reply: Vec<u8>,
) -> Result<Vec<u8>, CallError> {
    if let Some(from) = author(&reply)
        && (from.to_string() == script.address || routing.may_send(script.account, &from).await?)
    {
        return Ok(reply);
    }
    let end = reply.windows(4).position(|four| four == b"\r\n\r\n");
    let (header, body) = reply.split_at(end.map_or(reply.len(), |end| end + 2));
    let mut new = format!("From: <{}>\r\n", script.address).into_bytes();
    for field in fields(header).filter(|field| !field.is("From")) {
        new.extend(
            [
                field.name,
                &b":"[..],
                field.raw.trim_ascii_end(),
                &b"\r\n"[..],
            ]
            .concat(),
        );
    }
    new.extend_from_slice(body);
    Ok(new)
}
