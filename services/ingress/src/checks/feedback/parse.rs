//! Reads delivery status notifications (RFC 3464) and abuse reports (RFC 5965).

use bytes::Bytes;
use postino_message::decode::TransferDecoder;
use postino_message::{Limits, ScannedPart, Scanner, fields, first_field};
use postino_proto::application::{MAX_RECIPIENTS, REFERENCE_FIELD};
use postino_proto::store::v1::ReportSentRequest;
use postino_types::{EnhancedStatus, QueueId, ReplyClass, hex_escape};

/// Bytes that are read of a field's value.
const MAX_VALUE: usize = 1000;
/// Hexadecimal digits of a reference.
const REFERENCE_DIGITS: usize = 32;

/// Whether a header announces `multipart/report` (RFC 6522).
pub(super) fn is_report(header: &[u8]) -> bool {
    const TYPE: &[u8] = b"multipart/report";
    let value = first_field(header, "Content-Type").map(|it| it.raw.trim_ascii_start());
    let start = value.and_then(|value| value.get(..TYPE.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(TYPE))
}

/// What a report says of each recipient. Empty unless its returned header has a reference. The report
/// may be truncated.
pub(super) fn requests(report: &[u8]) -> Vec<ReportSentRequest> {
    let mut scanner = Scanner::new(Limits::default());
    scanner.feed(report);
    let structure = scanner.finish();
    let part = |subtypes: &[&str]| {
        let children = structure.root().children.iter();
        let mut parts = children.filter_map(|index| structure.parts.get(*index));
        let found = parts.find(|it| subtypes.contains(&it.fields.content_type.subtype.as_str()));
        found.map(|part| content(report, part))
    };
    // The global types are those of RFC 6533.
    let returned = part(&["rfc822", "rfc822-headers", "global", "global-headers"]);
    let Some(about) = returned.and_then(|it| reference(it.trim_ascii_start())) else {
        return Vec::new();
    };
    if let Some(status) = part(&["delivery-status", "global-delivery-status"]) {
        return bounces(&status, &about);
    }
    let feedback = part(&["feedback-report"]);
    feedback.map_or_else(Vec::new, |it| complaints(it.trim_ascii_start(), &about))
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

/// A request with only the queue id and the reference that a returned header has.
fn reference(header: &[u8]) -> Option<ReportSentRequest> {
    let value = value(header, REFERENCE_FIELD)?;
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
        // Not the original recipient: the failure of a forwarding target says nothing about it.
        let recipient = value(group, "Final-Recipient")?;
        let diagnostic = value(group, "Diagnostic-Code").unwrap_or_default();
        Some(ReportSentRequest {
            recipient: address(&recipient),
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

fn complaints(feedback: &[u8], about: &ReportSentRequest) -> Vec<ReportSentRequest> {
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
        found.push(request(String::new()));
    }
    found
}

#[cfg(test)]
mod tests;
