//! Which traces are exported from their first span on.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use opentelemetry::trace::{SpanContext, SpanKind, TraceFlags, TraceId};
use opentelemetry_sdk::trace::{Sampler, SamplingDecision, ShouldSample};

use crate::record::Record;

/// The fraction of reads that is exported if `telemetry.read_sampling` is unset, unless messages have a lower one.
const READS: f64 = 0.001;
/// The trace flag of a brief span that is not sampled. It never leaves the process.
const BRIEF: TraceFlags = TraceFlags::new(0x80);
/// The name prefixes of brief spans: IMAP commands, JMAP methods and DAV requests.
const BRIEF_NAMES: [&str; 3] = ["imap.", "jmap.", "dav."];

/// Whether a span is left out that is no part of a letter's way. There are thousands a second, and how
/// one ends shows at once: it does not wait for a later decision, and whoever is called is not told of it.
pub(crate) fn is_brief(span: &SpanContext) -> bool {
    !span.is_sampled() && (span.trace_flags() & BRIEF) == BRIEF
}

/// Whether a root span receives, submits, creates or delivers a message. Any other root counts as a read, so a
/// new periodic job cannot push messages out of a collector.
pub(crate) fn is_of_message(root: &Record) -> bool {
    let name = root.name();
    let takes_message = matches!(name, "smtp.transaction" | "jmap.EmailSubmission/set")
        || name.starts_with("send.")
        || matches!(root.kind(), SpanKind::Producer | SpanKind::Consumer);
    takes_message && !root.is_periodic
}

/// A share of all that begins anew. What goes on with something shares its choice, as a child or by
/// a link. What is left out is recorded all the same, see [`Undecided`](crate::undecided::Undecided).
#[derive(Debug, Clone, Default)]
pub(crate) struct Share {
    /// The bits of an `f64`, which clones share.
    all: Arc<AtomicU64>,
    /// Replaces `all` for traces that are not those of messages.
    reads: Arc<AtomicU64>,
}

impl Share {
    /// This share of new traces, 0 to 1, and another for reads.
    pub(crate) fn new(share: f64, reads: Option<f64>) -> Self {
        let new = Self::default();
        new.set(share, reads);
        new
    }

    /// Changes both shares.
    pub(crate) fn set(&self, share: f64, reads: Option<f64>) {
        let reads = reads.unwrap_or(share.min(READS));
        self.all.store(share.to_bits(), Ordering::Relaxed);
        self.reads.store(reads.to_bits(), Ordering::Relaxed);
    }

    /// The trace flags of a new span.
    pub(crate) fn decide(&self, trace: TraceId, span: &Record) -> TraceFlags {
        if span.parent.is_valid() {
            return span.parent.trace_flags();
        }
        let (name, kind, links) = (span.name(), span.kind(), &span.links);
        let takes = |bits: &AtomicU64| {
            let sampler = Sampler::TraceIdRatioBased(f64::from_bits(bits.load(Ordering::Relaxed)));
            let result = sampler.should_sample(None, trace, name, &kind, &[], links);
            result.decision == SamplingDecision::RecordAndSample
        };
        let reads = (!is_of_message(span)).then_some(&*self.reads);
        // A letter is linked to the session that it came in, and is not part of it.
        let taken = match links.is_empty() || kind == SpanKind::Server {
            true => takes(reads.unwrap_or(&*self.all)),
            // One message to a large group notifies thousands of IMAP sessions.
            false => {
                links.iter().any(|link| link.span_context.is_sampled()) && reads.is_none_or(takes)
            }
        };
        match !taken && BRIEF_NAMES.iter().any(|start| name.starts_with(start)) {
            true => BRIEF,
            false => TraceFlags::NOT_SAMPLED.with_sampled(taken),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use opentelemetry::trace::{SpanId, TraceState};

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
            Share::new(share, Some(share))
                .decide(TraceId::from(u128::MAX), &record)
                .is_sampled()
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
    fn one_read_in_a_thousand_is_sampled_unless_messages_have_a_lower_rate() {
        let root = Record::new("imap.noop", SystemTime::UNIX_EPOCH, Fields::default());
        for (all, expected) in [(1.0, 10), (0.5, 10), (0.0005, 5), (0.0, 0)] {
            let share = Share::new(all, None);
            // Evenly spread ids. The ratio applies to their low 64 bits.
            let step = u64::MAX / 10_000;
            let ids = (0..10_000_u64).map(|n| TraceId::from(u128::from(n * step + step / 2)));
            let sampled = ids.filter(|id| share.decide(*id, &root).is_sampled());
            assert_eq!(sampled.count(), expected, "{all}");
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
            let shares = [(1.0, Some(1.0)), (1.0, Some(0.0)), (0.0, Some(1.0))];
            let shares = shares.map(|(all, reads)| Share::new(all, reads));
            let taken = shares.map(|it| it.decide(TraceId::from(7_u128), &root).is_sampled());
            assert_eq!(taken, [true, is_message, !is_message], "{name}");
        }
    }
}
