//! `DELETE` (RFC 3501 section 6.3.4).

use postino_imap::command::Mailbox;
use postino_imap::response::ResponseCode;
use postino_proto::sharing::Rights;

use crate::imap::failure::{Done, Failure, Outcome};
use crate::imap::session::Session;
use crate::imap::sharing::place::Place;

pub(in crate::imap) async fn run(session: &mut Session, mailbox: Mailbox) -> Outcome {
    let place = Place::find(&session.store()?, &mailbox, Rights::DELETE_MAILBOX).await?;
    if place.name.is_inbox() {
        return Err(Failure::no(ResponseCode::Cannot, "INBOX cannot be deleted"));
    }
    place.account.delete_mailbox(&place.name).await?;
    // Who deletes the mailbox that is selected goes on without one.
    if place.is_selected(&session.stage) {
        session.unselect().await;
    }
    Ok(Done::new("deleted"))
}
