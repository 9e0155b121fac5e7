//! Which traces are exported from their first span on.

use opentelemetry::trace::{SpanContext, SpanKind, TraceId, TraceState};
use opentelemetry_sdk::trace::{Sampler, SamplingDecision, ShouldSample};

use crate::record::Record;

/// What the trace state of an IMAP command says that is left out.
const BRIEF: (&str, &str) = ("postino", "brief");
/// The name prefixes of brief spans: IMAP commands, JMAP methods and DAV requests.
const BRIEF_NAMES: [&str; 3] = ["imap.", "jmap.", "dav."];

/// Whether a span is left out that is no part of a letter's way. There are thousands a second, and how
/// one ends shows at once: it does not wait for a later decision, and whoever is called is not told of it.
pub(crate) fn is_brief(span: &SpanContext) -> bool {
    !span.is_sampled() && span.trace_state().get(BRIEF.0) == Some(BRIEF.1)
}

/// A share of all that begins anew. What goes on with something shares its choice, as a child or by
/// a link. What is left out is recorded all the same, see [`Undecided`](crate::undecided::Undecided).
#[derive(Debug, Clone)]
pub(crate) struct Share(Sampler);

impl Share {
    /// This share of new traces, 0 to 1.
    pub(crate) fn new(share: f64) -> Self {
        Self(Sampler::TraceIdRatioBased(share))
    }

    /// Whether a new span of a trace is sampled, and its trace state.
    pub(crate) fn decide(&self, trace: TraceId, span: &Record) -> (bool, TraceState) {
        if span.parent.is_valid() {
            return (span.parent.is_sampled(), span.parent.trace_state().clone());
        }
        let (name, kind, links) = (span.name(), span.kind(), &span.links);
        // A letter is linked to the session that it came in, and is not part of it.
        let taken = match links.is_empty() || kind == SpanKind::Server {
            true => {
                let result = self.0.should_sample(None, trace, name, &kind, &[], links);
                result.decision == SamplingDecision::RecordAndSample
            }
            false => links.iter().any(|link| link.span_context.is_sampled()),
        };
        match !taken && BRIEF_NAMES.iter().any(|start| name.starts_with(start)) {
            true => (
                false,
                TraceState::from_key_value([BRIEF]).unwrap_or_default(),
            ),
            false => (taken, TraceState::default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use opentelemetry::trace::{SpanId, TraceFlags};

    use super::*;
    use crate::fields::Fields;

    fn span(flags: TraceFlags) -> SpanContext {
        let (trace, span) = (TraceId::from(7_u128), SpanId::from(7_u64));
        SpanContext::new(trace, span, flags, true, TraceState::default())
    }

    #[test]
    fn children_and_what_is_linked_share_the_choice_and_a_new_letter_has_its_own() {
        let taken = |share, parent: Option<TraceFlags>, kind, links: &[TraceFlags]| {
            let mut record = Record::new("x", SystemTime::UNIX_EPOCH, Fields::default());
            record.fields.set("otel.kind", kind);
            record.parent = parent.map_or(SpanContext::NONE, span);
            links.iter().for_each(|flags| record.link(span(*flags)));
            Share::new(share)
                .decide(TraceId::from(u128::MAX), &record)
                .0
        };
        let (yes, no) = (TraceFlags::SAMPLED, TraceFlags::NOT_SAMPLED);
        for (share, parent, kind, links, expected) in [
            (1.0, None, "consumer", &[][..], true),
            (0.0, None, "consumer", &[], false),
            (0.0, Some(yes), "consumer", &[], true),
            (1.0, Some(no), "consumer", &[yes], false),
            (0.0, None, "consumer", &[no, yes], true),
            (1.0, None, "consumer", &[no], false),
            (0.0, None, "server", &[yes], false),
            (1.0, None, "server", &[no], true),
        ] {
            let case = format!("{share} {parent:?} {kind:?} {links:?}");
            assert_eq!(taken(share, parent, kind, links), expected, "{case}");
        }
    }
}
