//! `ENABLE` (RFC 5161).

use postino_imap::response;

use crate::imap::failure::{Done, Outcome};
use crate::imap::session::Session;

/// What is unknown or hidden is ignored (section 3.1).
pub(in crate::imap) fn run(session: &mut Session, capabilities: &[String]) -> Outcome {
    let mut enabled = Vec::new();
    for name in capabilities {
        match name.as_str() {
            name if !session.offers(name) => continue,
            "CONDSTORE" => session.enable_cond_store()?,
            "QRESYNC" => {
                session.enable_cond_store()?;
                session.enabled.qresync = true;
            }
            "UTF8=ACCEPT" => session.enabled.utf8 = true,
            "IMAP4REV2" => session.enabled.rev2 = true,
            _ => continue,
        }
        let name = match name.as_str() {
            "IMAP4REV2" => "IMAP4rev2",
            name => name,
        };
        if !enabled.contains(&name) {
            enabled.push(name);
        }
    }
    let names = session.names();
    session.link.receiver().set_names(names);
    response::put_enabled(session.link.out(), &enabled);
    Ok(Done::new("done"))
}
