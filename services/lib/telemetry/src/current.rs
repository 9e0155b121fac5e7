//! The trace that the current piece of work belongs to.

use opentelemetry::Context;
use opentelemetry::trace::{SpanContext, TraceContextExt};
use tracing::Event;
use tracing::dispatcher::get_default;

use crate::recorder;
use crate::recording::Recording;

/// The id of the current trace, 32 hexadecimal digits, if it is exported: a metric's exemplar must
/// not name a trace that nobody can look up.
pub fn current_trace_id() -> Option<String> {
    let current = current_span();
    is_exported(&current).then(|| current.trace_id().to_string())
}

/// The id of the current trace, whether or not it is sampled; `None` in a process that exports no spans.
pub fn trace_id() -> Option<String> {
    let current = current_span();
    current.is_valid().then(|| current.trace_id().to_string())
}

/// Whether the current span is part of receiving, creating or delivering a message. The spans of a server that is
/// called for a message are not.
pub fn is_in_message() -> bool {
    get_default(|dispatch| {
        let recording = dispatch.downcast_ref::<Recording>();
        recording.is_some_and(Recording::is_in_message)
    })
}

/// The current span, or else that of an attached OpenTelemetry context; not valid if there is none.
pub(crate) fn current_span() -> SpanContext {
    let recorded = get_default(|dispatch| recorder::context_of(dispatch, None));
    match recorded.is_valid() {
        true => recorded,
        false => Context::map_current(|context| context.span().span_context().clone()),
    }
}

/// The span in which an event is logged; not valid if there is none.
pub(crate) fn span_of(event: &Event<'_>) -> SpanContext {
    get_default(|dispatch| recorder::context_of(dispatch, event.parent()))
}

/// Whether a span's trace is exported: the ratio took it, or something in it has failed.
pub(crate) fn is_exported(span: &SpanContext) -> bool {
    let is_kept = || recorder::ask(|recorder| recorder.undecided.is_kept(span.trace_id()));
    span.is_sampled() || span.is_valid() && is_kept() == Some(true)
}
