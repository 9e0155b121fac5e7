//! Charges an outage to the work that has waited for it: to its trace, to its message's delay, and to its caller.

use std::time::{Duration, Instant};

use postino_clock::now_ms;
use postino_proto::mail::v1::DelayStep;
use postino_telemetry::outage::{self, Outage};
use postino_telemetry::{current_trace_id, is_in_message, mark};
use tonic::codegen::http::HeaderMap;
use tracing::Span;

use crate::Stopwatch;

/// A shorter wait is no failover unless a process has failed in it. A planned change of leader takes less.
pub(crate) const NOTICED: Duration = Duration::from_millis(100);

/// Whether failed and slow calls get spans. A failure has a message's trace exported. It must not do that to all the
/// reads and jobs that it also delays.
pub(crate) fn is_traced() -> bool {
    is_in_message() || current_trace_id().is_some()
}

/// Charges an outage to the current work, and describes it in `span`.
pub(crate) fn charge(outage: &Outage, span: &Span) {
    if let Some(shard) = outage.shard {
        mark::number(span, "postino.shard", u64::from(shard));
    }
    if let Some(peer) = &outage.peer {
        mark::text(span, "postino.failed_peer", &peer.address);
        if let Some(node) = peer.node {
            mark::number(span, "postino.failed_node", node);
        }
    }
    mark::past(span, outage.length(), outage.until.elapsed());
    // First, since the stopwatch makes spans only in a trace that is exported.
    match is_in_message() {
        true => mark::delayed(span, "failover"),
        false => mark::failed(span, "failover"),
    }
    if let Some(stopwatch) = Stopwatch::current() {
        let [since_ms, until_ms] = [outage.since, outage.until].map(unix_ms);
        stopwatch.count_between(DelayStep::Failover, since_ms, until_ms);
    }
    outage::note(outage);
}

/// Charges an outage that other work has met while the current work waited for it.
pub(crate) fn waited(outage: Option<Outage>) {
    let Some(outage) = outage.filter(|it| it.length() >= NOTICED) else {
        return;
    };
    let span = match is_traced() {
        true => tracing::info_span!("outage"),
        false => Span::none(),
    };
    // The wait may have begun before the span's parent.
    let ms = u64::try_from(outage.length().as_millis()).unwrap_or(u64::MAX);
    mark::number(&span, "postino.outage_ms", ms);
    charge(&outage, &span);
}

/// Charges the outage that a server reports in the headers of its response.
pub(crate) fn reported(headers: &HeaderMap) {
    waited(Outage::from_headers(headers));
}

fn unix_ms(at: Instant) -> u64 {
    let ago = u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
    now_ms().saturating_sub(ago)
}
