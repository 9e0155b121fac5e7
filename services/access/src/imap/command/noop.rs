//! `NOOP` and `CHECK` (RFC 3501 sections 6.1.2 and 6.4.1): what others did is read from the store
//! itself, so that a client that asks gets the state of this moment.

use crate::imap::failure::{Done, Outcome};
use crate::imap::notify;
use crate::imap::session::{Session, Stage};

pub(in crate::imap) async fn run(session: &mut Session) -> Outcome {
    if matches!(session.stage, Stage::Selected(..)) {
        // NOOP always succeeds (section 6.1.2).
        notify::poll(session).await?;
    }
    Ok(Done::new("done"))
}
