//! `STATUS` (RFC 3501 section 6.3.10, RFC 8438).

use std::fmt::Write as _;

use postino_imap::UidRuns;
use postino_imap::command::StatusItem;
use postino_imap::request::{Status, StatusAttribute};
use postino_imap::response;
use postino_proto::store::v1::MailboxState;

use crate::account::Purpose;
use crate::imap::failure::{Done, Failure, Outcome};
use crate::imap::session::Session;
use crate::imap::{object_id, sets};

pub(in crate::imap) async fn run(session: &mut Session, status: Status) -> Outcome {
    let name = status.mailbox.name()?;
    let store = session.store()?;
    let state = store.open_mailbox(&name, Purpose::Status).await?;
    put(session, &state, &status.items).await?;
    Ok(Done::new("done"))
}

/// Writes the STATUS response of a mailbox.
pub(in crate::imap) async fn put(
    session: &mut Session,
    state: &MailboxState,
    items: &[StatusAttribute],
) -> Result<(), Failure> {
    let mut text = String::with_capacity(96);
    for item in items {
        let value: u64 = match item {
            StatusAttribute::Base(StatusItem::Messages) => state.exists.into(),
            StatusAttribute::Base(StatusItem::UidNext) => state.uid_next.into(),
            StatusAttribute::Base(StatusItem::UidValidity) => state.uid_validity.into(),
            StatusAttribute::Base(StatusItem::Unseen) => state.unseen.into(),
            StatusAttribute::Base(StatusItem::Recent) => recent(session, state).await?.into(),
            StatusAttribute::Base(StatusItem::HighestModSeq) => {
                // RFC 7162 section 3.1: this enables CONDSTORE.
                session.enable_cond_store();
                state.highest_mod_seq
            }
            StatusAttribute::AppendLimit => session.server.config.max_append.get(),
            StatusAttribute::Size => state.size,
            StatusAttribute::Deleted => state.deleted.into(),
            StatusAttribute::DeletedStorage if state.deleted == 0 => 0,
            StatusAttribute::DeletedStorage => {
                let store = session.store()?;
                Box::pin(store.usage(Some(state.mailbox)))
                    .await?
                    .deleted_octets
            }
            StatusAttribute::MailboxId => {
                let id = object_id::mailbox(state.mailbox, state.uid_validity);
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
async fn recent(session: &mut Session, state: &MailboxState) -> Result<u32, Failure> {
    let first = match state.first_recent {
        0 => 0,
        first => first.max(session.user()?.watch.first_unclaimed(state.mailbox)),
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
    let uids = session.store()?.list_uids(state.mailbox).await?;
    let runs = UidRuns::from_ranges(sets::from_ranges(&uids.uids));
    Ok(runs.count_from(first))
}
