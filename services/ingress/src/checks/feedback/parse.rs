//! Reads delivery status notifications (RFC 3464) and abuse reports (RFC 5965), and recognizes
//! reports in other formats.

use std::collections::HashSet;

use bytes::Bytes;
use postino_message::decode::TransferDecoder;
use postino_message::{Limits, ScannedPart, Scanner, fields, first_field};
use postino_proto::application::{MAX_RECIPIENTS, REFERENCE_FIELD};
use postino_proto::store::v1::ReportSentRequest;
use postino_types::{EnhancedStatus, QueueId, ReplyClass, ReversePath, hex_escape};

use super::text;

/// Bytes that are read of a field's value.
const MAX_VALUE: usize = 1000;
/// Hexadecimal digits of a reference.
const REFERENCE_DIGITS: usize = 32;
/// The field in which Exim and Gmail list the addresses that have failed.
const FAILED_RECIPIENTS: &str = "X-Failed-Recipients";
/// How the local parts of the envelope senders of bounces and feedback loops start.
const REPORTERS: &[&str] = &[
    "mailer-daemon",
    "postmaster",
    "abuse",
    "complaint",
    "feedback",
    "fbl",
    "scomp",
];
/// The sender and the start of the subject in Microsoft's Junk Mail Reporting Program.
const JMRP_SENDER: &str = "staff@hotmail.com";
const JMRP_SUBJECT: &str = "complaint about message from";
/// The field in which that program names the recipient, in the returned header.
const JMRP_RECIPIENT: &str = "X-HmXmrOriginalRecipient";

/// Whether an envelope sender is usual for a bounce or a complaint.
pub(crate) fn may_report(sender: &ReversePath) -> bool {
    sender.address().is_none_or(|address| {
        let address = address.folded();
        address == JMRP_SENDER || REPORTERS.iter().any(|it| address.starts_with(it))
    })
}

/// Whether a header is that of a `multipart/report` (RFC 6522), or of a bounce or complaint in another format.
pub(super) fn is_report(sender: &ReversePath, header: &[u8]) -> bool {
    let is_of_daemon = || {
        let from = value(header, "From")
            .unwrap_or_default()
            .to_ascii_lowercase();
        from.contains("mailer-daemon")
            || from.contains("postmaster@")
            || first_field(header, FAILED_RECIPIENTS).is_some()
    };
    starts_with(header, "Content-Type", "multipart/report")
        || is_jmrp(header)
        || (may_report(sender) && is_of_daemon())
}

/// A forward's subject has a prefix.
fn is_jmrp(header: &[u8]) -> bool {
    starts_with(header, "Subject", JMRP_SUBJECT)
        && starts_with(header, "Content-Type", "multipart/")
}

fn starts_with(header: &[u8], name: &str, start: &str) -> bool {
    let value = first_field(header, name).map(|it| it.raw.trim_ascii_start());
    let found = value.and_then(|value| value.get(..start.len()));
    found.is_some_and(|it| it.eq_ignore_ascii_case(start.as_bytes()))
}

/// What a report says of each recipient. Empty unless its returned header has a reference, or it is a DSN
/// in reply to one of our Message-IDs. The report may be truncated.
pub(super) fn requests(report: &[u8]) -> Vec<ReportSentRequest> {
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(report);
    let structure = scanner.finish();
    let part = |subtypes: &[&str]| {
        let children = structure.root().children.iter();
        let parts = children.filter_map(|index| structure.parts.get(*index));
        let mut parts = parts.chain([structure.root()]);
        let found = parts.find(|it| subtypes.contains(&it.fields.content_type.subtype.as_str()));
        found.map(|part| content(report, part))
    };
    let plain = part(&["plain"]).unwrap_or_default();
    let plain = String::from_utf8_lossy(&plain);
    let (notice, quoted) = text::split(&plain);
    let failures = text::failures(notice);
    // The global types are those of RFC 6533.
    let attached = part(&["rfc822", "rfc822-headers", "global", "global-headers"]);
    let status = part(&["delivery-status", "global-delivery-status"]);
    let returned = match &attached {
        Some(attached) => attached.trim_ascii_start(),
        None if failures.is_empty() => &[],
        None => quoted.as_bytes(),
    };
    let quoted = value(returned, REFERENCE_FIELD).and_then(|it| reference(&it));
    let Some(about) = quoted.or_else(|| status.as_ref().and_then(|_| answered(report))) else {
        return Vec::new();
    };
    if let Some(status) = status {
        let stated = bounces(&status, &about);
        return match first_field(report, FAILED_RECIPIENTS) {
            // Exim's text is more exact than its DSN, which has no reason for a local failure.
            Some(_) if !failures.is_empty() => text_bounces(failures, &stated, &about),
            Some(_) => without_forwarded(report, stated),
            None => stated,
        };
    }
    match part(&["feedback-report"]) {
        Some(feedback) => complaints(feedback.trim_ascii_start(), returned, &about),
        None if is_jmrp(report) => complaints(b"Feedback-Type: abuse\r\n", returned, &about),
        None => text_bounces(failures, &[], &about),
    }
}

/// `stated` is from a DSN beside the text, which may know the original recipients.
fn text_bounces(
    failures: Vec<text::Failure>,
    stated: &[ReportSentRequest],
    about: &ReportSentRequest,
) -> Vec<ReportSentRequest> {
    let request = |failure: text::Failure| {
        let same = stated.iter().find(|it| it.recipient == failure.recipient);
        let diagnostic = text(failure.diagnostic.as_bytes());
        ReportSentRequest {
            original_recipient: same.map_or(failure.original, |it| it.original_recipient.clone()),
            recipient: failure.recipient,
            reply: reply(failure.status.as_deref(), &diagnostic),
            ..about.clone()
        }
    };
    failures.into_iter().map(request).collect()
}

/// Exim reports the failure of a forwarding target under the address that forwards, and lists the target in
/// the report's header.
fn without_forwarded(header: &[u8], mut bounces: Vec<ReportSentRequest>) -> Vec<ReportSentRequest> {
    let lists = fields(header).filter(|field| field.is(FAILED_RECIPIENTS));
    let lists = Vec::from_iter(lists.map(|field| String::from_utf8_lossy(field.raw)));
    let listed = lists.iter().flat_map(|it| it.split(','));
    let listed: HashSet<String> = listed.map(|it| address(it.trim()).to_lowercase()).collect();
    bounces.retain(|it| listed.contains(&it.recipient.to_lowercase()));
    bounces
}

fn content(report: &[u8], part: &ScannedPart) -> Vec<u8> {
    let range = part.body.start as usize..part.body.end as usize;
    let mut decoder = TransferDecoder::new(part.fields.transfer_encoding());
    let mut content = Vec::new();
    decoder.feed(report.get(range).unwrap_or_default(), &mut content);
    decoder.finish(&mut content);
    content
}

/// A field's value, with single spaces between its words.
fn text(value: &[u8]) -> String {
    let value = String::from_utf8_lossy(&value[..value.len().min(MAX_VALUE)]);
    Vec::from_iter(value.split_whitespace()).join(" ")
}

fn value(block: &[u8], name: &str) -> Option<String> {
    first_field(block, name).map(|field| text(field.raw))
}

/// The first word of a value in lower case, without a comment after it.
fn word(block: &[u8], name: &str) -> Option<String> {
    let value = value(block, name)?;
    value.split([' ', '(']).next().map(str::to_ascii_lowercase)
}

/// A value without its type, as in `rfc822; a@example.org` and `smtp; 550 No`.
fn untyped(value: &str) -> &str {
    match value.split_once(';') {
        Some((kind, rest)) if !kind.trim_end().contains(' ') => rest.trim_start(),
        _ => value,
    }
}

fn address(value: &str) -> String {
    untyped(value).trim_matches(['<', '>']).to_owned()
}

/// The local part of a Message-ID of the send API has the form of a reference.
fn answered(header: &[u8]) -> Option<ReportSentRequest> {
    let id = value(header, "In-Reply-To")?;
    reference(id.strip_prefix('<')?.split_once('@')?.0)
}

/// A request with only the queue id and the secret of a reference.
fn reference(value: &str) -> Option<ReportSentRequest> {
    let (id, digits) = value.split_once('.')?;
    if digits.len() != REFERENCE_DIGITS {
        return None;
    }
    let reference: Option<Vec<u8>> = digits.as_bytes().chunks(2).map(hex_escape).collect();
    Some(ReportSentRequest {
        queue_id: id.parse::<QueueId>().ok()?.to_string(),
        reference: Bytes::from(reference?),
        ..ReportSentRequest::default()
    })
}

fn bounces(status: &[u8], about: &ReportSentRequest) -> Vec<ReportSentRequest> {
    let status = String::from_utf8_lossy(status).replace("\r\n", "\n");
    let groups = status.split("\n\n").map(|it| it.trim_start().as_bytes());
    let failed = groups.filter(|group| word(group, "Action").as_deref() == Some("failed"));
    let request = |group: &[u8]| {
        let recipient = address(&value(group, "Final-Recipient")?);
        let original = value(group, "Original-Recipient").map(|it| address(&it));
        let diagnostic = value(group, "Diagnostic-Code").unwrap_or_default();
        Some(ReportSentRequest {
            original_recipient: original.filter(|it| *it != recipient).unwrap_or_default(),
            recipient,
            reply: reply(word(group, "Status").as_deref(), untyped(&diagnostic)),
            ..about.clone()
        })
    };
    failed.filter_map(request).take(MAX_RECIPIENTS).collect()
}

/// One reply, as `550 5.1.1 text`, from the fields `Status` and `Diagnostic-Code`.
fn reply(stated: Option<&str>, diagnostic: &str) -> String {
    let is_failure = |word: &str| word.starts_with(['4', '5']);
    let is_code = |word: &str| is_failure(word) && word.len() == 3 && word.parse::<u16>().is_ok();
    let is_status = |word: &str| is_failure(word) && word.parse::<EnhancedStatus>().is_ok();
    let (code, rest) = take_word(diagnostic, is_code);
    let (told, rest) = take_word(rest, is_status);
    let stated = stated.filter(|it| is_status(it));
    // The remote server's status is the more exact one, but must not hide an expiry or a policy.
    let is_decisive =
        |it: &&str| it.starts_with('4') || it.starts_with("5.7.") || ReplyClass::is_expiry(it);
    let status = stated.filter(is_decisive).or(told).or(stated);
    let status = status.unwrap_or("5.0.0");
    let code = match (code, status.starts_with('4')) {
        (Some(code), _) if code.starts_with('4') => code,
        (_, true) => "450",
        (code, false) => code.unwrap_or("550"),
    };
    format!("{code} {status} {rest}").trim_end().to_owned()
}

/// Splits off the first word if it fits. A hyphen ends it too, as in a reply of several lines.
fn take_word(text: &str, fits: impl Fn(&str) -> bool) -> (Option<&str>, &str) {
    match text.split_once([' ', '-']).unwrap_or((text, "")) {
        (word, rest) if fits(word) => (Some(word), rest),
        _ => (None, text),
    }
}

fn complaints(
    feedback: &[u8],
    returned: &[u8],
    about: &ReportSentRequest,
) -> Vec<ReportSentRequest> {
    // RFC 6430 and RFC 6591 add types that are not complaints.
    let kind = word(feedback, "Feedback-Type");
    if matches!(kind.as_deref(), None | Some("not-spam" | "auth-failure")) {
        return Vec::new();
    }
    let request = |recipient: String| ReportSentRequest {
        recipient,
        complaint: true,
        ..about.clone()
    };
    let named = fields(feedback).filter(|field| field.is("Original-Rcpt-To"));
    let named = named.take(MAX_RECIPIENTS);
    let mut found = Vec::from_iter(named.map(|field| request(address(&text(field.raw)))));
    if found.is_empty() {
        let named = value(returned, JMRP_RECIPIENT).unwrap_or_default();
        found.push(request(address(&named)));
    }
    found
}

#[cfg(test)]
mod tests;
