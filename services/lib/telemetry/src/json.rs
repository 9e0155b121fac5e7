//! Lines of JSON that name their trace.

use std::fmt;

use opentelemetry::trace::SpanContext;
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::FmtContext;
use tracing_subscriber::fmt::format::{Format, FormatEvent, FormatFields, Json, Writer};
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::registry::LookupSpan;

/// The target of tracking events. Their own fields say all that their spans would, and name their trace.
const TRACKING: &str = "tracking";

/// Writes JSON with `trace_id` and `span_id` in front. Without a span there are none, except for the `trace_id`
/// of a tracking event.
pub(crate) struct Traced<T> {
    with_spans: Format<Json, T>,
    without_spans: Format<Json, T>,
    span_of: fn(&Event<'_>) -> SpanContext,
}

impl<T: Clone> Traced<T> {
    /// `span_of` finds the span of an event.
    pub(crate) fn new(format: Format<Json, T>, span_of: fn(&Event<'_>) -> SpanContext) -> Self {
        Self {
            with_spans: format.clone(),
            without_spans: format.with_current_span(false).with_span_list(false),
            span_of,
        }
    }
}

/// Removes the member `trace_id` from a line, and returns its value. No string can contain the key as it is
/// searched for, since its quotes would be escaped.
fn take_trace_id(line: &mut String) -> Option<String> {
    const KEY: &str = r#","trace_id":""#;
    let start = line.find(KEY)?;
    let (id, _) = line[start + KEY.len()..].split_once('"')?;
    let id = Some(id.to_owned()).filter(|it| !it.contains('\\'))?;
    line.replace_range(start..=start + KEY.len() + id.len(), "");
    Some(id)
}

impl<S, N, T> FormatEvent<S, N> for Traced<T>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'writer> FormatFields<'writer> + 'static,
    T: FormatTime,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        let is_tracking = event.metadata().target() == TRACKING;
        let format = match is_tracking {
            true => &self.without_spans,
            false => &self.with_spans,
        };
        format.format_event(context, Writer::new(&mut line), event)?;
        let own = is_tracking.then(|| take_trace_id(&mut line)).flatten();
        let span = (self.span_of)(event);
        let current = span.is_valid().then(|| span.trace_id().to_string());
        let trace = own.as_ref().or(current.as_ref());
        let Some((trace, rest)) = trace.zip(line.strip_prefix('{')) else {
            return writer.write_str(&line);
        };
        write!(writer, r#"{{"trace_id":"{trace}","#)?;
        if current.as_ref() == Some(trace) {
            write!(writer, r#""span_id":"{}","#, span.span_id())?;
        }
        writer.write_str(rest)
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

    /// An event with the target "alone" is in no span.
    fn span_of(event: &Event<'_>) -> SpanContext {
        let (trace, span) = (TraceId::from(10_u128), SpanId::from(11_u64));
        let flags = TraceFlags::NOT_SAMPLED;
        match event.metadata().target() {
            "alone" => SpanContext::NONE,
            _ => SpanContext::new(trace, span, flags, true, TraceState::default()),
        }
    }

    const IDS: &str =
        r#""trace_id":"0000000000000000000000000000000a","span_id":"000000000000000b""#;

    fn written(log: impl FnOnce()) -> String {
        let lines = Lines::default();
        let writer = lines.clone();
        let layer = fmt::layer()
            .json()
            .event_format(Traced::new(json().without_time(), span_of))
            .with_writer(move || writer.clone());
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), log);
        let written = lines.0.lock().expect("no panic").clone();
        String::from_utf8(written).expect("text")
    }

    #[test]
    fn a_line_names_its_trace_if_there_is_one() {
        let lines = written(|| {
            tracing::info!(target: "alone", "alone");
            tracing::info!(target: "traced", "traced");
        });
        let said =
            |text| format!(r#""level":"INFO","fields":{{"message":"{text}"}},"target":"{text}"}}"#);
        let expected = format!("{{{}\n{{{IDS},{}\n", said("alone"), said("traced"));
        assert_eq!(lines, expected);
    }

    #[test]
    fn a_tracking_line_names_its_trace_once_and_no_span() {
        let current = format!("{:032x}", 10);
        for (trace_id, ids) in [(current.as_str(), IDS), ("0c", r#""trace_id":"0c""#)] {
            let line = written(|| {
                let _entered = tracing::info_span!("attempt", number = 1).entered();
                tracing::info!(target: "tracking", helo = r#","trace_id":"x"#, trace_id, "m");
            });
            let fields = r#""fields":{"message":"m","helo":",\"trace_id\":\"x"}"#;
            let expected = format!(r#"{{{ids},"level":"INFO",{fields},"target":"tracking"}}"#);
            assert_eq!(line.trim_end(), expected);
        }
    }
}
