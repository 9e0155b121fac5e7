//! Recording spans for export.
//!
//! Every span of a message is recorded, also where sampling leaves its trace out, so recording must be
//! cheap. Only spans that are exported are encoded. A span ends when it is closed.

use std::sync::Arc;
use std::time::SystemTime;

use opentelemetry::trace::SpanContext;
use opentelemetry_sdk::trace::{IdGenerator, RandomIdGenerator};
use tracing::span::{Attributes, Id};
use tracing::{Dispatch, Event, Span};

use crate::fields::Fields;
use crate::record::{self, Record};
use crate::recording::{Recording, current};
use crate::redact::without_local_parts;
use crate::role::{Role, current_role};
use crate::sampler::{Share, is_brief};
use crate::undecided::Undecided;

/// Makes a [`Record`] for each span, and hands it to [`Undecided`] when the span closes.
#[derive(Debug)]
pub(crate) struct Recorder {
    pub(crate) share: Share,
    pub(crate) undecided: Arc<Undecided>,
    /// Whether spans may have addresses.
    pub(crate) addresses: bool,
}

impl Recorder {
    /// The ids of a span. They are made on first use, with the sampling decision: until then the span
    /// can get a remote parent and links, on which the decision depends.
    pub(crate) fn context<'a>(&self, record: &'a mut Record) -> &'a SpanContext {
        if !record.context.is_valid() {
            self.start(record);
        }
        &record.context
    }

    fn start(&self, record: &mut Record) {
        let ids = RandomIdGenerator::default();
        let parent = &record.parent;
        let trace = match parent.is_valid() {
            true => parent.trace_id(),
            false => ids.new_trace_id(),
        };
        let flags = self.share.decide(trace, record);
        let state = parent.trace_state().clone();
        record.context = SpanContext::new(trace, ids.new_span_id(), flags, false, state);
        match flags.is_sampled() {
            false if is_brief(&record.context) => {}
            false => self.undecided.begun(trace, parent),
            // The caller may have decided a moment ago that the trace is kept.
            true if parent.is_remote() => self.undecided.keep(trace),
            true => {}
        }
    }

    /// The record of a new span, given the ids and the role of its parent.
    pub(crate) fn begin(
        span: &Attributes<'_>,
        parent: Option<(SpanContext, Option<Role>)>,
    ) -> Record {
        let (parent, parent_role) = parent.unwrap_or((SpanContext::NONE, None));
        let metadata = span.metadata();
        let mut fields = Fields::reserved();
        span.record(&mut fields);
        let mut record = Record::new(metadata.name(), SystemTime::now(), fields);
        record.parent = parent;
        record.role = Role::of_target(metadata.target())
            .or_else(current_role)
            .or(parent_role);
        record
    }

    /// Takes the record of a span that has closed.
    pub(crate) fn end(&self, mut record: Record) {
        // A span has no ids until a child, a link or a log line refers to it.
        if record.is_discarded && !record.context.is_valid() {
            return;
        }
        self.context(&mut record);
        if !record.is_past {
            record.end = SystemTime::now();
        }
        self.undecided.ended(record);
    }

    /// A log event as an event of a span.
    pub(crate) fn event(&self, event: &Event<'_>) -> record::Event {
        let metadata = event.metadata();
        let shown = |text: &str| match self.addresses {
            true => text.to_owned(),
            false => without_local_parts(text),
        };
        let (mut logged, mut fields) = (Fields::default(), Fields::default());
        event.record(&mut logged);
        fields.set("level", metadata.level().as_str());
        fields.set("target", metadata.target());
        fields.extend(&logged, "message", shown);
        let message = logged.text("message").map(shown);
        record::Event {
            name: message.unwrap_or_else(|| metadata.name().to_owned()),
            time: SystemTime::now(),
            fields,
        }
    }
}

/// Changes the record of a span; `None` if the span is not recorded. `change` must not log.
pub(crate) fn with_record<T>(
    span: &Span,
    change: impl FnOnce(&Recorder, &mut Record) -> T,
) -> Option<T> {
    let changed = span.with_subscriber(|(id, dispatch)| {
        let Recording {
            recorder, spans, ..
        } = dispatch.downcast_ref::<Recording>()?;
        spans.edit(id, |record| change(recorder, record))
    });
    changed.flatten()
}

/// When a span's parent began, if that is a span of this process.
pub(crate) fn parent_start(span: &Span) -> Option<SystemTime> {
    let start = span.with_subscriber(|(id, dispatch)| {
        let spans = &dispatch.downcast_ref::<Recording>()?.spans;
        let parent = spans.place(id)?.parent?;
        spans.edit_nearest(&parent, |record| record.start)
    });
    start.flatten()
}

/// The ids of a span, by default the current one, or of its nearest ancestor that is recorded.
pub(crate) fn context_of(dispatch: &Dispatch, id: Option<&Id>) -> SpanContext {
    let find = || {
        let recording = dispatch.downcast_ref::<Recording>()?;
        recording.identify(&id.cloned().or_else(current)?)
    };
    find().map_or(SpanContext::NONE, |(context, _)| context)
}

/// Whether spans are exported. Where they are not, one that is made often is better not made: it costs a
/// little even so, since it could be in the log.
pub fn exports() -> bool {
    ask(|_| ()).is_some()
}

/// Asks the recorder; `None` where nothing is exported.
pub(crate) fn ask<T>(question: impl Fn(&Recorder) -> T) -> Option<T> {
    tracing::dispatcher::get_default(|dispatch| {
        let recording = dispatch.downcast_ref::<Recording>();
        recording.map(|recording| question(&recording.recorder))
    })
}
