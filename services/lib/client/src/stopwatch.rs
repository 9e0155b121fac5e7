//! Measures a message's [`Delay`]. A long step also becomes a span of the current trace, such as `delay.greeting`.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_clock::now_ms;
use postino_proto::mail::v1::{Delay, DelayStep};
use postino_telemetry::propagate::RemoteSpan;
use postino_telemetry::{current_trace_id, mark};
use tracing::Span;

tokio::task_local! {
    static CURRENT: Stopwatch;
}

/// Always has one running step, which gets the time until the next one begins. So no time is lost when a future is
/// dropped. Clones share the delay.
#[derive(Debug, Clone)]
pub struct Stopwatch(Arc<Mutex<Running>>);

#[derive(Debug)]
struct Running {
    delay: Delay,
    step: DelayStep,
    detail: String,
    subject: Subject,
}

/// What the spans are about. Either may be empty.
#[derive(Debug, Default)]
struct Subject {
    queue_id: String,
    site: String,
}

impl Stopwatch {
    /// A shorter step gets no span, so that a prompt message's trace stays small.
    pub const SHOWN_MS: u64 = 50;

    /// Starts now, in `step`.
    pub fn start(step: DelayStep) -> Self {
        Self::resume(Delay::since(now_ms()), step)
    }

    /// Continues a delay. `step` has been running since its end.
    pub fn resume(mut delay: Delay, step: DelayStep) -> Self {
        delay.adjust_to(now_ms());
        Self(Arc::new(Mutex::new(Running {
            delay,
            step,
            detail: String::new(),
            subject: Subject::default(),
        })))
    }

    /// Names the message in the spans that follow.
    pub fn set_queue_id(&self, queue_id: String) {
        self.running().subject.queue_id = queue_id;
    }

    /// Names the remote site in the spans of the steps that it causes.
    pub fn set_site(&self, site: &str) {
        site.clone_into(&mut self.running().subject.site);
    }

    /// Ends the running step, and begins `step`.
    pub fn enter(&self, step: DelayStep) {
        self.enter_for(step, "");
    }

    /// As [`Self::enter`]. `detail` says which limit, filter or kind of hold it is.
    pub fn enter_for(&self, step: DelayStep, detail: &str) {
        let mut running = self.running();
        if running.step != step || running.detail != detail {
            running.lap();
            running.step = step;
            detail.clone_into(&mut running.detail);
        }
    }

    /// Counts the time that the running step has had until `until_ms` as `step` instead. The running step goes on.
    pub fn count_as(&self, step: DelayStep, detail: &str, until_ms: u64) {
        let Running { delay, subject, .. } = &mut *self.running();
        extend(delay, subject, step, detail, until_ms);
    }

    /// Counts the time from `since_ms` to `until_ms` as `step`, as far as the running step has had it. The running
    /// step goes on.
    pub fn count_between(&self, step: DelayStep, since_ms: u64, until_ms: u64) {
        let running = &mut *self.running();
        let (delay, subject) = (&mut running.delay, &running.subject);
        extend(delay, subject, running.step, &running.detail, since_ms);
        extend(delay, subject, step, "", until_ms);
    }

    /// Takes the parts that another process has measured, and shown as spans, out of the running step's time.
    pub fn include(&self, delay: &Delay) {
        self.running().delay.append(delay);
    }

    /// Shows a wait that was over before this stopwatch started, as a child of `parent`. Counts nothing.
    pub fn show_wait(&self, parent: &RemoteSpan, step: DelayStep, detail: &str, ms: Range<u64>) {
        if parent.is_valid() && current_trace_id().is_some() {
            let subject = &self.running().subject;
            parent.adopt(&show(&Span::none(), subject, step, detail, ms));
        }
    }

    /// The delay until now. The running step goes on.
    pub fn read(&self) -> Delay {
        let mut running = self.running();
        running.lap();
        running.delay.clone()
    }

    /// Runs `work` with this as its [`current`](Self::current) stopwatch. Tasks that it spawns have none.
    pub fn timing<F: Future>(&self, work: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), work)
    }

    /// The stopwatch of the message that the caller works for, if any.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Self::clone).ok()
    }

    /// Enters `step` on the current stopwatch, if there is one.
    pub fn step(step: DelayStep) {
        // Work that belongs to no message is not timed.
        let _ = CURRENT.try_with(|stopwatch| stopwatch.enter(step));
    }

    fn running(&self) -> MutexGuard<'_, Running> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Running {
    fn lap(&mut self) {
        extend(
            &mut self.delay,
            &self.subject,
            self.step,
            &self.detail,
            u64::MAX,
        );
    }
}

/// Extends a delay, at most until now, and shows that time as a span.
fn extend(delay: &mut Delay, subject: &Subject, step: DelayStep, detail: &str, until_ms: u64) {
    let until_ms = until_ms.min(now_ms());
    let ms = delay.extend(step, detail, until_ms);
    if ms >= Stopwatch::SHOWN_MS && current_trace_id().is_some() {
        let ms = until_ms - ms..until_ms;
        drop(show(&Span::current(), subject, step, detail, ms));
    }
}

/// The span of a step, between two Unix times.
fn show(parent: &Span, subject: &Subject, step: DelayStep, detail: &str, ms: Range<u64>) -> Span {
    let Subject { queue_id, site } = subject;
    let is_of_site = !site.is_empty() && !step.is_own() && step != DelayStep::Hold;
    let span = tracing::info_span!(
        parent: parent.id(),
        "delay",
        otel.name = %format_args!("delay.{}", step.name()),
        mail.delay_detail = (!detail.is_empty()).then_some(detail),
        mail.queue_id = (!queue_id.is_empty()).then_some(queue_id.as_str()),
        mail.site = is_of_site.then_some(site.as_str()),
    );
    let length = Duration::from_millis(ms.end.saturating_sub(ms.start));
    let ago = Duration::from_millis(now_ms().saturating_sub(ms.end));
    mark::past(&span, length, ago);
    span
}
