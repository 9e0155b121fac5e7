//! `NAMESPACE` (RFC 2342).

use postino_imap::response;

use crate::imap::failure::{Done, Outcome};
use crate::imap::session::Session;
use crate::imap::sharing::namespace::{OTHER_USERS, SHARED};

pub(in crate::imap) fn run(session: &mut Session) -> Outcome {
    response::put_namespaces(session.link.out(), OTHER_USERS, SHARED);
    Ok(Done::new("done"))
}
