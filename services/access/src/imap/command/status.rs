//! `STATUS` (RFC 3501 section 6.3.10, RFC 8438).

use std::fmt::Write as _;

use postino_imap::UidRuns;
use postino_imap::command::StatusItem;
use postino_imap::request::{Status, StatusAttribute};
use postino_imap::response;
use postino_proto::sharing::Rights;
use postino_proto::store::v1::MailboxState;

use crate::account::MailAccount;
use crate::imap::failure::{Done, Failure, Outcome};
use crate::imap::session::Session;
use crate::imap::sharing::place::Place;
use crate::imap::{object_id, sets};

pub(in crate::imap) async fn run(session: &mut Session, status: Status) -> Outcome {
    let place = Place::find(&session.store()?, &status.mailbox, Rights::READ).await?;
    put_place(session, &place, &status.items).await?;
    Ok(Done::new("done"))
}

/// Writes the STATUS response of a mailbox that the user may read.
pub(super) async fn put_place(
    session: &mut Session,
    place: &Place,
    items: &[StatusAttribute],
) -> Result<(), Failure> {
    let mut state = place.state().await?;
    state.name = place.shown();
    let owner = place.owner().map(|_| &place.account);
    put(session, owner, &state, items).await
}

/// Writes a STATUS response. `owner` is set for a shared mailbox.
pub(in crate::imap) async fn put(
    session: &mut Session,
    owner: Option<&MailAccount>,
    state: &MailboxState,
    items: &[StatusAttribute],
) -> Result<(), Failure> {
    let user = session.store()?;
    let store = owner.unwrap_or(&user);
    let mut text = String::with_capacity(96);
    for item in items {
        let value: u64 = match item {
            StatusAttribute::Base(StatusItem::Messages) => state.exists.into(),
            StatusAttribute::Base(StatusItem::UidNext) => state.uid_next.into(),
            StatusAttribute::Base(StatusItem::UidValidity) => state.uid_validity.into(),
            StatusAttribute::Base(StatusItem::Unseen) => state.unseen.into(),
            StatusAttribute::Base(StatusItem::Recent) => {
                recent(session, store, state).await?.into()
            }
            StatusAttribute::Base(StatusItem::HighestModSeq) => {
                // RFC 7162 section 3.1: this enables CONDSTORE.
                session.enable_cond_store()?;
                state.highest_mod_seq
            }
            StatusAttribute::AppendLimit => session.server.config.max_append.get(),
            StatusAttribute::Size => state.size,
            StatusAttribute::Deleted => state.deleted.into(),
            StatusAttribute::DeletedStorage if state.deleted == 0 => 0,
            StatusAttribute::DeletedStorage => {
                Box::pin(store.usage(Some(state.mailbox)))
                    .await?
                    .deleted_octets
            }
            StatusAttribute::MailboxId => {
                let id = object_id::mailbox(
                    owner.map(MailAccount::id),
                    state.mailbox,
                    state.uid_validity,
                );
                let _ = write!(text, "MAILBOXID ({id}) ");
                continue;
            }
        };
        // Writing to a string cannot fail.
        let _ = write!(text, "{} {value} ", item.as_str());
    }
    let names = session.names();
    response::put_status_items(session.link.out(), &state.name, names, text.trim_end());
    Ok(())
}

/// How many messages no session has seen yet. Calls the store only if the mailbox has gaps.
async fn recent(
    session: &mut Session,
    store: &MailAccount,
    state: &MailboxState,
) -> Result<u32, Failure> {
    let first = match state.first_recent {
        0 => 0,
        first => {
            let watches = &session.server.watches;
            first.max(watches.first_unclaimed(store.id(), state.mailbox))
        }
    };
    if state.exists == 0 || !(1..state.uid_next).contains(&first) {
        return Ok(0);
    }
    if first == 1 {
        return Ok(state.exists);
    }
    if state.exists == state.uid_next - 1 {
        return Ok(state.uid_next - first);
    }
    let uids = store.list_uids(state.mailbox).await?;
    let runs = UidRuns::from_ranges(sets::from_ranges(&uids.uids));
    Ok(runs.count_from(first))
}
