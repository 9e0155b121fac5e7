//! The spans of clients' requests, and their links to the clients' own traces.
//!
//! A client's span is only linked, and never a parent. The client therefore chooses neither the trace id nor
//! whether the trace is sampled.

use tonic::codegen::http::HeaderMap;
use tracing::Span;
use tracing::field::Empty;

use crate::propagate::from_record;
use crate::recorder::{exports, with_record};

/// Bytes of a `traceparent` at most. Version 00 has 55.
const LONGEST: usize = 256;

/// The `traceparent` header of a request; empty if it has none that could be valid.
pub fn traceparent(headers: &HeaderMap) -> &str {
    let value = headers.get("traceparent").and_then(|it| it.to_str().ok());
    value.filter(|it| it.len() <= LONGEST).unwrap_or_default()
}

/// Links a server span to the span that an authenticated or trusted client names. Ignores an invalid value.
pub fn link(span: &Span, traceparent: &str) {
    let traceparent = traceparent.trim();
    if traceparent.is_empty() || traceparent.len() > LONGEST || span.is_disabled() {
        return;
    }
    // A link to an unsampled span would release that trace, if this process holds it.
    let client = from_record(traceparent, "").exported();
    if let Some(trace) = client.trace_id() {
        client.link(span);
        with_record(span, |_, record| {
            record.fields.set("client.trace_id", &trace);
        });
    }
}

/// The root span of an account's JMAP method or DAV request, named `PROTOCOL.METHOD`. `method` must be one
/// that the server knows, so that a client cannot invent span names.
pub fn request_span(protocol: &str, method: &str, account: u64, traceparent: &str) -> Span {
    if !exports() {
        return Span::none();
    }
    let span = tracing::info_span!(
        parent: None,
        "client.request",
        otel.name = %format_args!("{protocol}.{method}"),
        otel.kind = "server",
        postino.account = account,
        "error.type" = Empty,
        http.response.status_code = Empty,
    );
    link(&span, traceparent);
    span
}
