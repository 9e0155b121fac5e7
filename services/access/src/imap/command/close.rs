//! `CLOSE` (RFC 3501 section 6.4.2) and `UNSELECT` (RFC 3691).

use postino_imap::state::Access;

use crate::imap::failure::{Done, Outcome};
use crate::imap::session::Session;
use crate::store_error::StoreError;

/// What becomes of messages with `\Deleted`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::imap) enum Deleted {
    Expunge,
    Keep,
}

pub(in crate::imap) async fn run(session: &mut Session, deleted: Deleted) -> Outcome {
    let store = session.selected_store()?;
    let selected = session.selected()?;
    // Nothing is said of what CLOSE removes, and read-only it removes nothing.
    if deleted == Deleted::Expunge && selected.access == Access::ReadWrite {
        let is_shared = selected.share.is_some();
        let expunging = store.expunge(selected.mailbox, Vec::new());
        match session.link.during(expunging).await? {
            Ok(_) => {}
            // Without the right to expunge, it only closes (RFC 4314 section 4).
            Err(StoreError::Forbidden | StoreError::NotFound) if is_shared => {}
            Err(error) => return Err(error.into()),
        }
    }
    session.unselect().await;
    Ok(Done::new("closed"))
}
