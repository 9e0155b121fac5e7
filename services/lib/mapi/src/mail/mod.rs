//! An item as a message (MS-OXCMAIL).

mod flags;
mod header;
mod part;
mod smime;

pub(crate) use header::original_author;

use crate::attachment::File;
use crate::body::Body;
use crate::party::{Party, RECIPIENT};
use crate::source::Source;
use crate::{Mail, calendar, keys};

pub(crate) fn convert(source: &Source<'_>, omissions: &mut Vec<String>) -> Mail {
    let entity = smime::entity(source).unwrap_or_else(|| entity(source, omissions));
    let mut bytes = header::write(source);
    bytes.extend(entity);
    if !bytes.ends_with(b"\r\n") {
        bytes.extend(b"\r\n");
    }
    Mail {
        bytes,
        arrival: source.stamp([
            keys::DELIVERED,
            keys::SUBMITTED,
            keys::CREATED,
            keys::MODIFIED,
        ]),
        flags: flags::read(source),
    }
}

/// The MIME fields and the body.
fn entity(source: &Source<'_>, omissions: &mut Vec<String>) -> Vec<u8> {
    let mut body = Body::read(source, omissions);
    let invitation = calendar::scheduling_message(source, &body, omissions);
    let attachments = source.item.attachments.iter();
    let mut files: Vec<_> = attachments
        .filter(|it| invitation.is_none() || !calendar::is_exception(source, it))
        .filter_map(|it| File::read(source, it, omissions))
        .collect();
    files.extend(body.rich.take().map(File::rtf_body));

    let links = part::Links::of(body.html.as_deref().unwrap_or_default());
    let (inline, attached): (Vec<_>, Vec<_>) = files.into_iter().partition(|it| links.show(it));
    let mut forms = Vec::new();
    if body.text.is_some() || body.html.is_none() {
        let text = body.text.or_else(|| report(source)).unwrap_or_default();
        forms.push(part::text("plain", &text, None));
    }
    if let Some(html) = &body.html {
        let images = inline.into_iter().map(|it| part::file(&it, "inline"));
        let related = [part::text("html", html, None)].into_iter().chain(images);
        forms.push(part::multipart(
            "related; type=\"text/html\"",
            related.collect(),
        ));
    }
    forms.extend(invitation.map(|(method, text)| part::text("calendar", &text, Some(method))));
    let attached = attached.into_iter().map(|it| part::file(&it, "attachment"));
    let all = [part::multipart("alternative", forms)]
        .into_iter()
        .chain(attached);
    part::multipart("mixed", all.collect())
}

/// Outlook stores no body for a report, but composes it from properties.
fn report(source: &Source<'_>) -> Option<String> {
    if !source.is("REPORT") {
        return None;
    }
    let mut lines = Vec::from_iter(source.text(keys::REPORT_TEXT));
    for row in source.recipients() {
        let details = [keys::REPORT_TEXT, keys::DIAGNOSTIC].map(|key| row.text(key));
        if details.iter().any(Option::is_some) {
            let party = Party::read(&row, RECIPIENT).unwrap_or_default();
            lines.push(format!("\n{}", party.address(&source.context.directory)));
            lines.extend(details.into_iter().flatten());
        }
    }
    Some(lines.join("\n"))
}
