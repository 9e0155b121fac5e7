//! Small losses that many items share. An import counts them, and does not fail.

use crate::body::Body;
use crate::party::UNKNOWN_DOMAIN;
use crate::source::Source;
use crate::{Object, extras};

const UNRESOLVED: &str = "the file has no SMTP address for a sender, recipient or attendee; the name \
    is kept, with an address at unknown.invalid; --addresses resolves those of colleagues";
const CUSTOM_FIELDS: &str = "a message's custom fields are not imported";
const FORMATTING: &str = "the text of an event, task or contact loses its formatting";

pub(crate) fn of(source: &Source<'_>, object: &Object) -> Vec<&'static str> {
    let (is_unresolved, other) = match object {
        Object::Mail(mail) => (
            String::from_utf8_lossy(&mail.bytes).contains(UNKNOWN_DOMAIN),
            (!extras::custom(source).is_empty()).then_some(CUSTOM_FIELDS),
        ),
        Object::Event(it) | Object::Task(it) | Object::Card(it) => {
            let body = Body::read(source, &mut Vec::new());
            let has_html = body.html.is_some() && body.plain().is_some();
            let is_formatted = has_html || (body.rich.is_some() && !body.has_pictures);
            (
                it.text.replace("\r\n ", "").contains(UNKNOWN_DOMAIN),
                is_formatted.then_some(FORMATTING),
            )
        }
        Object::Unsupported(_) => (false, None),
    };
    let unresolved = is_unresolved.then_some(UNRESOLVED);
    unresolved.into_iter().chain(other).collect()
}
