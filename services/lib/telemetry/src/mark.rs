//! What services say of a span beside its attributes.

use std::fmt::Display;
use std::time::{Duration, SystemTime};

use postino_types::Reply;
use tracing::Span;

use crate::recorder::{self, with_record};
use crate::redact::without_local_parts;

/// Characters of a free-text attribute at most.
const TEXT_LENGTH: usize = 512;

/// The work of a span has failed, in a word or two: its status says so, and what this process still
/// has of its trace is exported whatever the ratio says, with all that follows. To be called before
/// calls that belong to the failure.
pub fn failed(span: &Span, why: &'static str) {
    with_record(span, |recorder, record| {
        record.fail(why);
        recorder.undecided.keep(recorder.context(record).trace_id());
    });
}

/// Keeps a span from being exported, unless a child, a link or a log line refers to it.
pub fn discard(span: &Span) {
    with_record(span, |_, record| record.is_discarded = true);
}

/// As [`failed`], for the time in which a failure inside the cluster has delayed a message. Such spans of all roles are
/// exported under one service, because a search in Jaeger covers only one.
pub fn delayed(span: &Span, why: &'static str) {
    failed(span, why);
    with_record(span, |_, record| record.is_failover = true);
}

/// Exports a span's trace whatever the ratio says, as [`failed`] does, and leaves its status.
/// A mail client must not be able to cause this.
pub fn keep(span: &Span) {
    with_record(span, |recorder, record| {
        recorder.undecided.keep(recorder.context(record).trace_id());
    });
}

/// Samples a periodic probe's message as a read. To be called before the span has children.
pub fn periodic_probe(span: &Span) {
    with_record(span, |_, record| record.is_periodic = true);
}

/// Moves a span to a time that is over: it has lasted for `length`, and has ended `ago`. It begins no
/// earlier than a parent in this process, since Jaeger would take that for clock skew.
pub fn past(span: &Span, length: Duration, ago: Duration) {
    let earlier = |time: SystemTime, by| time.checked_sub(by).unwrap_or(time);
    let earliest = recorder::parent_start(span).unwrap_or(SystemTime::UNIX_EPOCH);
    with_record(span, |_, record| {
        record.end = earlier(SystemTime::now(), ago).max(earliest);
        record.start = earlier(record.end, length).max(earliest);
        record.is_past = true;
    });
}

/// A number as an attribute that the span's macro does not name.
pub fn number(span: &Span, key: &str, number: u64) {
    with_record(span, |_, record| record.fields.set_number(key, number));
}

/// Addresses as an attribute of a span, separated by a comma and a space; nothing unless
/// `telemetry.addresses` is on.
pub fn addresses<A: Display>(
    span: &Span,
    key: &'static str,
    addresses: impl IntoIterator<Item = A>,
) {
    if recorder::ask(|recorder| recorder.addresses) == Some(true) {
        let all: Vec<String> = addresses.into_iter().map(|one| one.to_string()).collect();
        with_record(span, |_, record| record.fields.set(key, &all.join(", ")));
    }
}

/// Free text as an attribute of a span, cut to 512 characters. Addresses in it lose their local parts
/// unless `telemetry.addresses` is on.
pub fn text(span: &Span, key: &'static str, text: impl Display) {
    let text: String = match recorder::ask(|recorder| recorder.addresses) {
        None => return,
        Some(true) => text.to_string(),
        Some(false) => without_local_parts(&text.to_string()),
    };
    let cut = text.char_indices().nth(TEXT_LENGTH);
    let text = &text[..cut.map_or(text.len(), |(at, _)| at)];
    with_record(span, |_, record| record.fields.set(key, text));
}

/// Records an SMTP reply as `smtp.reply_code` and, by the rules of [`text`], `smtp.reply_text`.
pub fn reply(span: &Span, reply: &Reply) {
    number(span, "smtp.reply_code", u64::from(reply.code()));
    text(span, "smtp.reply_text", reply);
}

/// Records a negative SMTP reply with its `mail.outcome`: `deferred` for 4xx, which also marks the span
/// as [`failed`], and `refused` for 5xx.
pub fn refusal(span: &Span, refusal: &Reply) {
    reply(span, refusal);
    if refusal.code() < 500 {
        span.record("mail.outcome", "deferred");
        failed(span, "deferred");
    } else {
        span.record("mail.outcome", "refused");
    }
}
