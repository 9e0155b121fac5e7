//! Pipelined UID FETCHes and STATUS commands.
//!
//! Each command ends with the news of the selected mailbox. What was read before such news is read again, so that
//! no older state follows it.

use std::collections::{BTreeSet, HashMap};
use std::pin::pin;

use postino_imap::command::Numbering;
use postino_imap::{Expunges, Request, Tag};
use postino_proto::store::v1::MailboxState;
use postino_types::ModSeq;
use roaring::RoaringBitmap;

use super::Commands;
use crate::cache::{Messages, ReadAhead, Want};
use crate::imap::command;
use crate::imap::failure::Done;
use crate::imap::link::Closed;
use crate::imap::session::{Session, Stage};
use crate::imap::sharing::place::Place;

/// The most messages of one command, and of a read whose commands do not name them in ascending order.
const MESSAGES: u64 = 64;
/// The most messages of a read whose commands do.
const ASCENDING: u64 = 1024;

/// How far the client has been told the selected mailbox's changes.
fn told(session: &Session) -> Option<ModSeq> {
    match &session.stage {
        Stage::Selected(_, selected) => Some(selected.view.mod_seq()),
        _ => None,
    }
}

/// The UIDs that a command names, if they are few.
fn named(session: &Session, command: &Request) -> Option<RoaringBitmap> {
    let (Stage::Selected(_, selected), Request::Fetch(_, fetch)) = (&session.stage, command) else {
        return None;
    };
    let chosen = selected.choose(Numbering::Uid, &fetch.set).ok()?;
    let is_few = u64::from(selected.view.count(&chosen)) <= MESSAGES;
    let members = selected.view.members(&chosen);
    is_few.then(|| members.map(|(_, uid)| uid.get()).collect())
}

/// How many of the first commands one read serves, and their UIDs.
fn window(session: &Session, commands: &Commands<Request>) -> (usize, RoaringBitmap) {
    let (mut count, mut all, mut ascends) = (0, RoaringBitmap::new(), true);
    for (_, command) in commands {
        let Some(uids) = named(session, command).filter(|uids| uids.is_disjoint(&all)) else {
            break;
        };
        // The store sends them in that order, so none has to be held for long.
        ascends &= uids.is_empty() || uids.min() > all.max();
        if all.len() + uids.len() > if ascends { ASCENDING } else { MESSAGES } {
            break;
        }
        all |= uids;
        count += 1;
    }
    (count, all)
}

/// Runs FETCH commands that have the same items.
pub(super) async fn fetch(
    session: &mut Session,
    mut commands: Commands<Request>,
) -> Result<(), Closed> {
    let want: Option<Want> = match commands.front() {
        Some((_, Request::Fetch(_, fetch))) => command::fetch::want(&fetch.items),
        _ => None,
    };
    // `left` commands are still served by `ahead`, which was read at `read_at`.
    let (mut ahead, mut left, mut read_at) = (ReadAhead::default(), 0_usize, None);
    while !commands.is_empty() && ahead.pausing_for(session.next_turn()).await? {
        if let Some(want) = want
            && (left == 0 || ahead.is_used_up() || (!want.stale && read_at != told(session)))
        {
            let (count, uids) = window(session, &commands);
            (ahead, left, read_at) = (ReadAhead::default(), count, told(session));
            if let Some(mailbox) = session.mailbox().ok().filter(|_| count > 1) {
                ahead = Box::pin(ReadAhead::begin(mailbox, uids, want)).await;
            }
        }
        left = left.saturating_sub(1);
        let Some((tag, request)) = commands.pop_front() else {
            break;
        };
        let messages = match named(session, &request) {
            Some(uids) => ahead.take(&uids).await,
            None => None,
        };
        let answering = pin!(answer(session, tag, request, messages));
        ahead.pausing_for(answering).await?;
    }
    Ok(())
}

/// Runs one FETCH, with its messages if they were read ahead.
async fn answer(
    session: &mut Session,
    tag: Tag,
    request: Request,
    messages: Option<Messages>,
) -> Result<(), Closed> {
    match request {
        Request::Fetch(numbering, fetch) if messages.is_some() => {
            let outcome = command::fetch::run(session, numbering, fetch, messages).await;
            session.finish(&tag, "FETCH", outcome, Expunges::Tell).await
        }
        request => session.alone(tag, request.into()).await,
    }
}

/// The name of the mailbox that a STATUS command asks about.
fn asked(command: &Request) -> Option<String> {
    match command {
        Request::Status(status) => Some(Place::personal_name(&status.mailbox)?.to_string()),
        _ => None,
    }
}

/// The states that the commands ask for, by name. An error is left to the command that it concerns.
async fn states(
    session: &mut Session,
    commands: &Commands<Request>,
) -> HashMap<String, MailboxState> {
    let Ok(user) = session.store() else {
        return HashMap::new();
    };
    let names: BTreeSet<String> = commands.iter().filter_map(|it| asked(&it.1)).collect();
    let states = user.open_each(Vec::from_iter(names)).await;
    let states = states.unwrap_or_default().into_iter();
    states.map(|state| (state.name.clone(), state)).collect()
}

/// Runs STATUS commands of personal mailboxes.
pub(super) async fn status(
    session: &mut Session,
    mut commands: Commands<Request>,
) -> Result<(), Closed> {
    let mut read_at = told(session);
    let mut read = states(session, &commands).await;
    while !commands.is_empty() && session.next_turn().await? {
        if read_at != told(session) {
            read_at = told(session);
            read = states(session, &commands).await;
        }
        let Some((tag, request)) = commands.pop_front() else {
            break;
        };
        let state = asked(&request).and_then(|name| read.get(&name));
        match (request, state) {
            (Request::Status(status), Some(state)) => {
                let put = command::status::put(session, None, state, &status.items).await;
                let outcome = put.map(|()| Done::new("done"));
                session
                    .finish(&tag, "STATUS", outcome, Expunges::Tell)
                    .await?;
            }
            (request, _) => session.alone(tag, request.into()).await?,
        }
    }
    Ok(())
}
