//! The `tracing` layer that records spans for export.
//!
//! Every span of a message is recorded, also where sampling leaves its trace out, so recording must be
//! cheap. Unlike `tracing-opentelemetry`, this layer does nothing when a span is entered or left, and
//! builds OpenTelemetry values only for spans that are exported. A span ends when it is closed.

use std::sync::Arc;
use std::time::SystemTime;

use opentelemetry::trace::{self, SpanContext};
use opentelemetry::{KeyValue, Value};
use opentelemetry_sdk::trace::{IdGenerator, RandomIdGenerator};
use tracing::span::{self, Attributes, Id};
use tracing::{Dispatch, Event, Level, Span, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::{LookupSpan, SpanRef};

use crate::fields::Fields;
use crate::record::Record;
use crate::redact::without_local_parts;
use crate::role::{Role, current_role};
use crate::sampler::{Share, is_brief};
use crate::subscriber::recording;
use crate::undecided::Undecided;

/// Keeps a [`Record`] with each span, and hands it to [`Undecided`] when the span closes.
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
        let (is_sampled, state) = self.share.decide(trace, record);
        let flags = parent.trace_flags().with_sampled(is_sampled);
        record.context = SpanContext::new(trace, ids.new_span_id(), flags, false, state);
        match is_sampled {
            false if is_brief(&record.context) => {}
            false => self.undecided.begun(trace, parent),
            // The caller may have decided a moment ago that the trace is kept.
            true if parent.is_remote() => self.undecided.keep(trace),
            true => {}
        }
    }

    /// The ids and the role of a span, if it is recorded.
    fn identify<'a, R: LookupSpan<'a>>(
        &self,
        span: &SpanRef<'a, R>,
    ) -> Option<(SpanContext, Option<Role>)> {
        edit(span, |record| (self.context(record).clone(), record.role))
    }

    /// A log event as an event of a span.
    fn event(&self, event: &Event<'_>) -> trace::Event {
        let metadata = event.metadata();
        let mut fields = Fields::default();
        event.record(&mut fields);
        let mut attributes = vec![
            KeyValue::new("level", metadata.level().as_str()),
            KeyValue::new("target", metadata.target()),
        ];
        let mut name = metadata.name().to_owned();
        for mut attribute in fields.attributes() {
            if let (Value::String(text), false) = (&attribute.value, self.addresses) {
                attribute.value = without_local_parts(text.as_str()).into();
            }
            match attribute.key.as_str() {
                "message" => name = attribute.value.to_string(),
                _ => attributes.push(attribute),
            }
        }
        trace::Event::new(name, SystemTime::now(), attributes, 0)
    }
}

impl<S> Layer<S> for Recorder
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    fn on_new_span(&self, attrs: &Attributes<'_>, id: &Id, ctx: Context<'_, S>) {
        let parent = match attrs.parent() {
            Some(parent) => ctx.span(parent),
            None if attrs.is_contextual() => ctx.lookup_current(),
            None => None,
        };
        let parent = parent.and_then(|parent| self.identify(&parent));
        let (parent, parent_role) = parent.unwrap_or((SpanContext::NONE, None));
        let metadata = attrs.metadata();
        let mut fields = Fields::reserved();
        attrs.record(&mut fields);
        let mut record = Record::new(metadata.name(), SystemTime::now(), fields);
        record.parent = parent;
        record.role = Role::of_target(metadata.target())
            .or_else(current_role)
            .or(parent_role);
        if let Some(span) = ctx.span(id) {
            span.extensions_mut().insert(record);
        }
    }

    fn on_record(&self, id: &Id, values: &span::Record<'_>, ctx: Context<'_, S>) {
        if let Some(span) = ctx.span(id) {
            edit(&span, |record| values.record(&mut record.fields));
        }
    }

    fn on_follows_from(&self, id: &Id, follows: &Id, ctx: Context<'_, S>) {
        let follows = ctx.span(follows).and_then(|span| self.identify(&span));
        if let (Some(span), Some((follows, _))) = (ctx.span(id), follows) {
            edit(&span, |record| record.link(follows));
        }
    }

    fn on_event(&self, event: &Event<'_>, ctx: Context<'_, S>) {
        let Some(span) = ctx.event_span(event) else {
            return;
        };
        let converted = self.event(event);
        edit(&span, |record| {
            record.add_event(converted);
            if *event.metadata().level() == Level::ERROR {
                record.fail("");
            }
        });
    }

    fn on_close(&self, id: Id, ctx: Context<'_, S>) {
        let Some(span) = ctx.span(&id) else {
            return;
        };
        let record = span.extensions_mut().remove::<Record>();
        if let Some(mut record) = record {
            self.context(&mut record);
            record.end = SystemTime::now();
            self.undecided.ended(record);
        }
    }
}

/// Changes the record of a span. `change` runs under the span's lock and must not log.
fn edit<'a, R: LookupSpan<'a>, T>(
    span: &SpanRef<'a, R>,
    change: impl FnOnce(&mut Record) -> T,
) -> Option<T> {
    span.extensions_mut().get_mut::<Record>().map(change)
}

/// Changes the record of a span; `None` if the span is not recorded. `change` must not log.
pub(crate) fn with_record<T>(
    span: &Span,
    change: impl FnOnce(&Recorder, &mut Record) -> T,
) -> Option<T> {
    let changed = span.with_subscriber(|(id, dispatch)| {
        let (recorder, spans) = recording(dispatch)?;
        let span = spans.span(id)?;
        edit(&span, |record| change(recorder, record))
    });
    changed.flatten()
}

/// The ids of a span, by default the current one, or of its nearest ancestor that is recorded.
pub(crate) fn context_of(dispatch: &Dispatch, id: Option<&Id>) -> SpanContext {
    let find = || {
        let (recorder, spans) = recording(dispatch)?;
        let id = id.cloned().or_else(|| spans.current_span().id().cloned())?;
        let span = spans.span(&id)?;
        let in_ancestors = || span.scope().find_map(|span| recorder.identify(&span));
        recorder.identify(&span).or_else(in_ancestors)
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
        recording(dispatch).map(|(recorder, _)| question(recorder))
    })
}
