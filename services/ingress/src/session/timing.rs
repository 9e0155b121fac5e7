//! A transaction's stopwatch. It runs from `MAIL`, and its spans belong to the transaction's trace.

use postino_client::Stopwatch;
use postino_proto::mail::v1::DelayStep;
use tracing::{Instrument, Span};

use super::Session;

/// A transaction's span and stopwatch, for work that borrows the session.
pub(super) struct Timer {
    span: Span,
    stopwatch: Stopwatch,
}

impl Timer {
    /// Runs `work` in the span. Its checks and calls name their steps on the stopwatch.
    pub(super) fn run<F: Future>(self, work: F) -> impl Future<Output = F::Output> + use<F> {
        self.stopwatch.timing(work.instrument(self.span))
    }

    /// As [`Self::run`], and counts the rest of the time as `checks`.
    pub(super) fn checks<F: Future>(self, work: F) -> impl Future<Output = F::Output> + use<F> {
        let enter = || self.stopwatch.enter(DelayStep::Checks);
        self.span.in_scope(enter);
        self.run(work)
    }
}

impl Session {
    /// The transaction's timer. Outside a transaction, nothing reads its stopwatch.
    pub(super) fn timer(&self) -> Timer {
        let stopwatch = match &self.transaction {
            Some(transaction) => transaction.stopwatch.clone(),
            None => Stopwatch::start(DelayStep::Checks),
        };
        let span = self.span();
        Timer { span, stopwatch }
    }

    /// Begins the step for which the session waits next: a recipient's lookup, or else the client.
    pub(super) fn time_the_wait(&self) {
        let Some(transaction) = &self.transaction else {
            return;
        };
        let step = match self.resolving.is_empty() {
            true => DelayStep::Client,
            false => DelayStep::Checks,
        };
        let enter = || transaction.stopwatch.enter(step);
        transaction.span.in_scope(enter);
    }
}
