//! `RENAME` (RFC 3501 section 6.3.5).

use postino_imap::command::Mailbox;
use postino_imap::response::ResponseCode;
use postino_proto::sharing::Rights;
use postino_types::{MailboxName, SEPARATOR};

use crate::account::MailAccount;
use crate::imap::failure::{Done, Failure, Outcome};
use crate::imap::session::{Session, Stage};
use crate::imap::sharing::place::Place;
use crate::store_error::StoreError;

pub(in crate::imap) async fn run(session: &mut Session, from: Mailbox, to: Mailbox) -> Outcome {
    let user = session.store()?;
    let source = Place::find(&user, &from, Rights::DELETE_MAILBOX).await?;
    let target = Place::vacant(&user, &to, Some(&source.name)).await?;
    let (store, from, to) = (&source.account, &source.name, &target.name);
    if source.owner() != target.owner() {
        let why = "a mailbox cannot be moved to another account";
        return Err(Failure::no(ResponseCode::Cannot, why));
    }
    if source.owner().is_some() && from.is_inbox() {
        let why = "only the owner can rename INBOX";
        return Err(Failure::no(ResponseCode::NoPerm, why));
    }
    if to.is_inbox() {
        return Err(Failure::no(
            ResponseCode::AlreadyExists,
            "INBOX already exists",
        ));
    }
    // Only the messages of INBOX go, so they may go below it.
    if !from.is_inbox() && to.renamed(from, to).is_some() {
        return Err(Failure::no(
            ResponseCode::Cannot,
            "a mailbox cannot be moved into itself",
        ));
    }
    session.link.during(rename(&source, to)).await??;
    if !from.is_inbox() {
        super::list::put_old_name(session, &target.shown(), &source.shown());
    }
    // The messages of INBOX move, the mailbox stays: its view is brought up to date as always.
    if !from.is_inbox()
        && let Stage::Selected(_, selected) = &mut session.stage
        && selected.cache.account().id() == store.id()
        && let Some(Ok(renamed)) = selected.name.renamed(from, to)
    {
        selected.name = renamed;
    }
    Ok(Done::new("renamed"))
}

async fn rename(source: &Place, to: &MailboxName) -> Result<(), StoreError> {
    let (store, from) = (&source.account, &source.name);
    match store.rename_mailbox(from, to).await {
        Err(StoreError::NotFound) if source.owner().is_none() => {
            rename_level(store, from, to).await
        }
        renamed => renamed,
    }
}

/// Renames a name that LIST tells as `\Noselect`, since it is there only for the mailboxes below it.
/// The store renames mailboxes, so it becomes one.
async fn rename_level(
    store: &MailAccount,
    from: &MailboxName,
    to: &MailboxName,
) -> Result<(), StoreError> {
    let mailboxes = store.list_mailboxes(false).await?.mailboxes;
    let below = format!("{from}{SEPARATOR}");
    if !mailboxes.iter().any(|m| m.name.starts_with(&below)) {
        return Err(StoreError::NotFound);
    }
    if mailboxes.iter().any(|m| m.name == to.as_str()) {
        return Err(StoreError::AlreadyExists);
    }
    store.create_mailbox(from, None).await?;
    store.rename_mailbox(from, to).await
}
