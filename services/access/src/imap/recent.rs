//! `\Recent`: only the first session that is told of a message sees it so (RFC 3501 section 2.3.2).
//!
//! SELECT and NOOP take the messages that they report, in the store. Those that IDLE or another command
//! reports are taken there when the session leaves the mailbox: otherwise each push would cost a commit.
//! Until then only this process knows that they are taken: see `AccountWatch::claim_recent`.

use std::time::Duration;

use postino_imap::state::Access;
use tokio::time::timeout;

use super::session::{Selected, Session, Stage};
use crate::account::MailAccount;

/// How long a client waits for it at most that the messages it was told of are taken.
const PATIENCE: Duration = Duration::from_secs(2);

/// Where a session records that it was told of new messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Claim {
    InProcess,
    InStore,
}

/// Decides which of the new messages up to `last` are `\Recent` in this session. Call it before they
/// are added to the view.
pub(super) async fn take_arrivals(session: &mut Session, last: u32, place: Claim) {
    let Stage::Selected(_, selected) = &mut session.stage else {
        return;
    };
    let mut first = match selected.access {
        Access::ReadWrite => selected.watch.claim_recent(selected.mailbox, last),
        Access::ReadOnly => selected.watch.first_unclaimed(selected.mailbox),
    };
    let takes_some = selected.access == Access::ReadWrite && first <= last;
    if takes_some && place == Claim::InStore && !session.enabled.rev2 {
        let below = last.saturating_add(1);
        let account = selected.cache.account().clone();
        if let Some(unclaimed) = claim(account, selected.mailbox, below).await {
            first = first.max(unclaimed);
            selected.claimed_below = below;
        }
    }
    selected.view.not_recent_below(first);
}

/// Where the messages end that a session was told of since SELECT, if it has to take some.
pub(super) fn unclaimed(selected: &Selected) -> Option<u32> {
    let last = selected.view.uid_at(selected.view.exists())?;
    let below = last.get().saturating_add(1);
    let is_new = selected.access == Access::ReadWrite && below > selected.claimed_below;
    is_new.then_some(below)
}

/// Takes the messages below a UID. If that fails they stay `\Recent`, as the RFC wants where it
/// cannot be known who was told. Returns the first UID that was not taken before.
pub(super) async fn claim(store: MailAccount, mailbox: u64, below: u32) -> Option<u32> {
    match timeout(PATIENCE, store.claim_recent(mailbox, below)).await {
        Ok(Ok(first)) => return Some(first),
        Ok(Err(error)) => tracing::debug!(%error, "cannot clear the Recent flag"),
        Err(_) => tracing::debug!("timed out clearing the Recent flag"),
    }
    None
}
