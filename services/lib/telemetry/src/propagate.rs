//! Carrying a trace across processes and across time (W3C Trace Context).

use std::sync::Arc;

use opentelemetry::Context;
use opentelemetry::propagation::{Extractor, TextMapPropagator};
use opentelemetry::trace::{SpanContext, TraceContextExt};
use opentelemetry_http::HeaderExtractor;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use tonic::codegen::http::HeaderMap;
use tonic::metadata::{AsciiMetadataValue, KeyRef, MetadataMap};
use tonic::{Request, Status};
use tracing::Span;

use crate::current::{current_span, is_exported};
use crate::recorder::{self, with_record};
use crate::sampler::is_brief;
use crate::{traceparent, undecided};

const TRACEPARENT: &str = "traceparent";
const TRACESTATE: &str = "tracestate";

/// A span of another process, or of a letter's earlier life.
#[derive(Debug, Clone)]
pub struct RemoteSpan(SpanContext);

impl Default for RemoteSpan {
    fn default() -> Self {
        Self(SpanContext::NONE)
    }
}

impl RemoteSpan {
    /// Whether there is such a span at all.
    pub fn is_valid(&self) -> bool {
        self.0.is_valid()
    }

    /// Makes `span` its child. To be called before the span is entered or has children.
    pub fn adopt(&self, span: &Span) {
        if self.is_valid() {
            with_record(span, |_, record| {
                if !record.context.is_valid() {
                    record.parent = self.0.clone();
                }
            });
        }
    }

    /// Links `span` to it, without making it a child.
    pub fn link(&self, span: &Span) {
        with_record(span, |_, record| record.link(self.0.clone()));
    }

    /// The same span, marked as exported: what is made its child or linked to it is exported, too.
    /// For what goes on with a failure.
    pub fn exported(self) -> Self {
        match self.is_valid() {
            true => Self(undecided::sampled(&self.0)),
            false => self,
        }
    }

    /// Tells what a record says of it, for the case that its trace was left out and something fails now:
    /// the process that made it may have forgotten it by then. What is told is exported only with the
    /// trace. Nothing is told by a process with an ingress, nor by the one that made it.
    pub fn recall(
        &self,
        name: &'static str,
        at_ms: u64,
        attributes: impl FnOnce() -> Vec<(&'static str, String)>,
    ) {
        if let Some(undecided) = recorder::ask(|recorder| Arc::clone(&recorder.undecided)) {
            undecided.recall(&self.0, name, at_ms, attributes);
        }
    }

    /// Its trace id in hexadecimal, for logs; `None` if there is no such span.
    pub fn trace_id(&self) -> Option<String> {
        self.is_valid().then(|| self.0.trace_id().to_string())
    }
}

/// A span's context as others get it: marked as exported also where the ratio left its trace out
/// and something has failed since. Of a brief one they are not told.
fn outgoing(span: SpanContext) -> Option<SpanContext> {
    if !span.is_valid() || is_brief(&span) {
        return None;
    }
    Some(match is_exported(&span) {
        true => undecided::sampled(&span),
        false => span,
    })
}

fn extract(carrier: &dyn Extractor) -> RemoteSpan {
    let Some(parent) = carrier.get(TRACEPARENT).filter(|it| !it.is_empty()) else {
        return RemoteSpan::default();
    };
    if carrier.get(TRACESTATE).is_none_or(str::is_empty)
        && let Some(span) = traceparent::decode(parent.as_bytes())
    {
        return RemoteSpan(span);
    }
    // Other programs may send a trace state, or a later version.
    let context = TraceContextPropagator::new().extract_with_context(&Context::new(), carrier);
    RemoteSpan(context.span().span_context().clone())
}

/// Puts the current span's context into the metadata of a call.
pub fn inject_grpc(metadata: &mut MetadataMap) {
    let Some(span) = outgoing(current_span()) else {
        return;
    };
    insert(metadata, TRACEPARENT, &traceparent::encode(&span));
    let state = span.trace_state().header();
    if !state.is_empty() {
        insert(metadata, TRACESTATE, state.as_bytes());
    }
}

fn insert(metadata: &mut MetadataMap, key: &'static str, value: &[u8]) {
    if let Ok(mut value) = AsciiMetadataValue::try_from(value) {
        // The value is new in each call: this keeps it out of the HPACK table.
        value.set_sensitive(true);
        metadata.insert(key, value);
    }
}

/// Reads the caller's span out of the headers of a request.
pub(crate) fn extract_headers(headers: &HeaderMap) -> RemoteSpan {
    extract(&HeaderExtractor(headers))
}

/// Reads the caller's span out of the metadata of a call.
pub fn extract_grpc(metadata: &MetadataMap) -> RemoteSpan {
    match metadata.contains_key(TRACEPARENT) {
        true => extract(&FromMetadata(metadata)),
        false => RemoteSpan::default(),
    }
}

/// The current span as `(traceparent, tracestate)`, to be stored; both empty if there is none.
pub fn to_record() -> (String, String) {
    span_to_record(&Span::current())
}

/// A span as `(traceparent, tracestate)`, to be stored; both empty if it is not traced.
pub fn span_to_record(span: &Span) -> (String, String) {
    let context = span.with_subscriber(|(id, dispatch)| recorder::context_of(dispatch, Some(id)));
    let Some(span) = context.and_then(outgoing) else {
        return (String::new(), String::new());
    };
    let parent = String::from_utf8(traceparent::encode(&span).to_vec());
    (parent.unwrap_or_default(), span.trace_state().header())
}

/// The span that was stored with [`to_record`]. What is unreadable is no span.
pub fn from_record(traceparent: &str, tracestate: &str) -> RemoteSpan {
    extract(&Pair {
        traceparent,
        tracestate,
    })
}

/// A tonic interceptor: each call of a client carries the span it is made in.
#[derive(Debug, Clone, Copy, Default)]
pub struct Inject;

impl tonic::service::Interceptor for Inject {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        inject_grpc(request.metadata_mut());
        Ok(request)
    }
}

struct FromMetadata<'a>(&'a MetadataMap);

impl Extractor for FromMetadata<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key)?.to_str().ok()
    }

    fn keys(&self) -> Vec<&str> {
        let names = self.0.keys().map(|key| match key {
            KeyRef::Ascii(key) => key.as_str(),
            KeyRef::Binary(key) => key.as_str(),
        });
        names.collect()
    }
}

struct Pair<'a> {
    traceparent: &'a str,
    tracestate: &'a str,
}

impl Extractor for Pair<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        match key {
            TRACEPARENT => Some(self.traceparent),
            TRACESTATE => Some(self.tracestate),
            _ => None,
        }
    }

    fn keys(&self) -> Vec<&str> {
        vec![TRACEPARENT, TRACESTATE]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

    #[test]
    fn a_stored_span_is_read_back_and_garbage_is_none() {
        let remote = from_record(PARENT, "k=v");
        assert_eq!(
            remote.trace_id().as_deref(),
            Some("0af7651916cd43dd8448eb211c80319c")
        );
        for bad in [
            "",
            "00",
            "00-0-0-0",
            "zz-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
        ] {
            assert!(!from_record(bad, "").is_valid(), "{bad:?}");
        }
    }

    #[test]
    fn metadata_without_a_trace_is_no_span() {
        let mut metadata = MetadataMap::new();
        assert!(!extract_grpc(&metadata).is_valid());
        metadata.insert(TRACEPARENT, PARENT.parse().expect("ascii"));
        assert!(extract_grpc(&metadata).is_valid());
    }

    #[test]
    fn without_an_exporter_nothing_is_injected() {
        let mut metadata = MetadataMap::new();
        inject_grpc(&mut metadata);
        assert!(metadata.is_empty());
        assert_eq!(to_record(), (String::new(), String::new()));
        assert!(!crate::exports());
    }
}
