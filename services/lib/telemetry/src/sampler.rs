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

/// Whether a root span receives, submits, creates or delivers a message. Any other root counts as a read, so a
/// new periodic job cannot push messages out of a collector.
fn is_of_message(root: &Record) -> bool {
    let name = root.name();
    let takes_message = matches!(name, "smtp.transaction" | "jmap.EmailSubmission/set")
        || name.starts_with("send.")
        || matches!(root.kind(), SpanKind::Producer | SpanKind::Consumer);
    takes_message && !root.is_periodic
}

/// A share of all that begins anew. What goes on with something shares its choice, as a child or by
/// a link. What is left out is recorded all the same, see [`Undecided`](crate::undecided::Undecided).
#[derive(Debug, Clone)]
pub(crate) struct Share {
    all: Sampler,
    /// Replaces `all` for traces that are not those of messages.
    reads: Option<Sampler>,
}

impl Share {
    /// This share of new traces, 0 to 1, and optionally another for reads.
    pub(crate) fn new(share: f64, reads: Option<f64>) -> Self {
        Self {
            all: Sampler::TraceIdRatioBased(share),
            reads: reads.map(Sampler::TraceIdRatioBased),
        }
    }

    /// Whether reads have their own rate.
    pub(crate) fn has_read_rate(&self) -> bool {
        self.reads.is_some()
    }

    /// Whether a new span of a trace is sampled, and its trace state.
    pub(crate) fn decide(&self, trace: TraceId, span: &Record) -> (bool, TraceState) {
        if span.parent.is_valid() {
            return (span.parent.is_sampled(), span.parent.trace_state().clone());
        }
        let (name, kind, links) = (span.name(), span.kind(), &span.links);
        let takes = |sampler: &Sampler| {
            let result = sampler.should_sample(None, trace, name, &kind, &[], links);
            result.decision == SamplingDecision::RecordAndSample
        };
        let reads = self.reads.as_ref().filter(|_| !is_of_message(span));
        // A letter is linked to the session that it came in, and is not part of it.
        let taken = match links.is_empty() || kind == SpanKind::Server {
            true => takes(reads.unwrap_or(&self.all)),
            // One message to a large group notifies thousands of IMAP sessions.
            false => {
                links.iter().any(|link| link.span_context.is_sampled()) && reads.is_none_or(takes)
            }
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
            Share::new(share, None)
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

    #[test]
    fn the_read_rate_selects_every_root_except_those_of_messages() {
        for (name, kind, is_linked, is_message) in [
            ("smtp.transaction", "server", true, true),
            ("jmap.EmailSubmission/set", "server", false, true),
            ("send.emails", "server", false, true),
            ("create mail.itip", "producer", false, true),
            ("process mail.queue", "consumer", false, true),
            ("imap.noop", "internal", false, false),
            ("imap.login", "internal", false, false),
            ("imap.notify", "internal", true, false),
            ("jmap.Email/changes", "server", true, false),
            ("jmap.EmailSubmission/get", "server", false, false),
            ("dav.PROPFIND", "server", false, false),
            ("smtp.session", "internal", false, false),
            ("mx.lookup", "internal", false, false),
            ("create mail.report", "internal", false, false),
        ] {
            let mut root = Record::new(name, SystemTime::UNIX_EPOCH, Fields::default());
            root.fields.set("otel.kind", kind);
            if is_linked {
                root.link(span(TraceFlags::SAMPLED));
            }
            let shares = [(1.0, None), (1.0, Some(0.0)), (0.0, Some(1.0))];
            let shares = shares.map(|(all, reads)| Share::new(all, reads));
            let taken = shares.map(|it| it.decide(TraceId::from(7_u128), &root).0);
            assert_eq!(taken, [true, is_message, !is_message], "{name}");
        }
    }
}
