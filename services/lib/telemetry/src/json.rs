//! Lines of JSON that name their trace.

use std::fmt;

use opentelemetry::trace::SpanContext;
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::FmtContext;
use tracing_subscriber::fmt::format::{FormatEvent, FormatFields, Writer};
use tracing_subscriber::registry::LookupSpan;

/// Puts `trace_id` and `span_id` in front of what another format writes, which must be an object in
/// JSON with a member at least. Without a span there are none. The function finds the span of an event.
pub(crate) struct Traced<F>(pub(crate) F, pub(crate) fn(&Event<'_>) -> SpanContext);

impl<S, N, F> FormatEvent<S, N> for Traced<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'writer> FormatFields<'writer> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        self.0
            .format_event(context, Writer::new(&mut line), event)?;
        let span = (self.1)(event);
        match line.strip_prefix('{') {
            Some(rest) if span.is_valid() => {
                let (trace, span) = (span.trace_id(), span.span_id());
                write!(
                    writer,
                    r#"{{"trace_id":"{trace}","span_id":"{span}",{rest}"#
                )
            }
            _ => writer.write_str(&line),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::{Arc, Mutex};

    use opentelemetry::trace::{SpanId, TraceFlags, TraceId, TraceState};
    use tracing_subscriber::fmt;
    use tracing_subscriber::fmt::format::json;
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Lines {
        fn write(&mut self, octets: &[u8]) -> io::Result<usize> {
            self.0.lock().expect("no panic").write(octets)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// Only an event with the target "traced" is in a span.
    fn span_of(event: &Event<'_>) -> SpanContext {
        let (trace, span) = (TraceId::from(10_u128), SpanId::from(11_u64));
        let flags = TraceFlags::NOT_SAMPLED;
        match event.metadata().target() {
            "traced" => SpanContext::new(trace, span, flags, true, TraceState::default()),
            _ => SpanContext::NONE,
        }
    }

    #[test]
    fn a_line_names_its_trace_if_there_is_one() {
        let lines = Lines::default();
        let writer = lines.clone();
        let layer = fmt::layer()
            .json()
            .event_format(Traced(json().without_time(), span_of))
            .with_writer(move || writer.clone());
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
            tracing::info!(target: "alone", "alone");
            tracing::info!(target: "traced", "traced");
        });
        let said =
            |text| format!(r#""level":"INFO","fields":{{"message":"{text}"}},"target":"{text}"}}"#);
        let ids = r#""trace_id":"0000000000000000000000000000000a","span_id":"000000000000000b""#;
        let expected = format!("{{{}\n{{{ids},{}\n", said("alone"), said("traced"));
        let written = lines.0.lock().expect("no panic").clone();
        assert_eq!(String::from_utf8(written).expect("text"), expected);
    }
}
