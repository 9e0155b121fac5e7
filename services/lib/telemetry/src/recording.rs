//! The `tracing` subscriber of a process that exports spans.
//!
//! It keeps the open spans and their records itself. `tracing-subscriber`'s registry would look a span up, filter it
//! and search its extensions for each layer and each operation. Only the log uses that registry, and it never hears of
//! spans that exist only for export.
//!
//! An event reaches the log with its ids unchanged. To name a span in a text log line, enter the span: `parent:` on an
//! event attaches it to the exported span only.

use std::cell::RefCell;

use opentelemetry::trace::SpanContext;
use tracing::level_filters::LevelFilter;
use tracing::span::{self, Attributes, Id};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};
use tracing_core::span::Current;

use crate::open::{OpenSpans, Place, is_own};
use crate::recorder::Recorder;
use crate::role::Role;
use crate::sampler::is_of_message;
use crate::subscriber::Layers;

/// Spans that exist only for export. Log lines do not name them, so their fields are not formatted.
pub(crate) const UNLOGGED: [&str; 6] = [
    "rpc",
    "raft.commit",
    "client.request",
    "imap",
    "mail.delivery",
    "delay",
];

/// A span that a thread is in.
struct Entered {
    span: Id,
    /// The log's id of it, if the log was told. The filter may change before the exit.
    logged: Option<Id>,
}

thread_local! {
    /// The spans that this thread is in, the current one last.
    static ENTERED: RefCell<Vec<Entered>> = const { RefCell::new(Vec::new()) };
}

/// The span that this thread entered last.
pub(crate) fn current() -> Option<Id> {
    let last = ENTERED.try_with(|entered| entered.borrow().last().map(|it| it.span.clone()));
    last.ok().flatten()
}

/// Our own spans, and our warnings as events in them. Other crates' spans stay out: those of the
/// exporter's own connection would export themselves without end.
fn is_recorded(metadata: &Metadata<'_>) -> bool {
    let level = match metadata.is_span() {
        true => Level::INFO,
        false => Level::WARN,
    };
    *metadata.level() <= level && metadata.target().starts_with("postino")
}

fn is_only_exported(metadata: &Metadata<'_>) -> bool {
    metadata.is_span() && UNLOGGED.contains(&metadata.name()) && is_recorded(metadata)
}

/// Records spans for export, and passes events and logged spans on to the log.
pub(crate) struct Recording {
    pub(crate) recorder: Recorder,
    pub(crate) spans: OpenSpans,
    log: Layers,
}

impl Recording {
    pub(crate) fn new(recorder: Recorder, log: Layers) -> Self {
        let spans = OpenSpans::default();
        Self {
            recorder,
            spans,
            log,
        }
    }

    /// The ids and the role of a span, or else of its nearest ancestor that is recorded.
    pub(crate) fn identify(&self, span: &Id) -> Option<(SpanContext, Option<Role>)> {
        self.spans.edit_nearest(span, |record| {
            (self.recorder.context(record).clone(), record.role)
        })
    }

    /// Whether the outermost span around the current one, in this process, is that of a message.
    pub(crate) fn is_in_message(&self) -> bool {
        let parent = |id: &Id| self.spans.place(id)?.parent;
        let ancestors = std::iter::successors(current(), parent);
        let answers = ancestors.filter_map(|id| self.spans.edit(&id, |it| is_of_message(it)));
        answers.last().unwrap_or(false)
    }

    fn logged(&self, span: &Id) -> Option<Id> {
        self.spans.place(span)?.logged
    }

    fn log_scope(&self, span: &Id) -> Option<Id> {
        self.spans.place(span)?.log_scope
    }

    fn log_span(&self, span: &Attributes<'_>, parent: Option<Id>) -> Id {
        let (metadata, values) = (span.metadata(), span.values());
        self.log.new_span(&match parent {
            Some(parent) => Attributes::child_of(parent, metadata, values),
            None => Attributes::new_root(metadata, values),
        })
    }

    /// Unless its filter selects by span, the log is told of the entered spans only for the time of an event.
    fn log_event(&self, event: &Event<'_>) {
        if self.log.filter.names_spans() {
            return self.log.event(event);
        }
        let scopes = ENTERED.try_with(|entered| {
            let entered = entered.borrow();
            let scopes = entered.iter().filter_map(|it| self.log_scope(&it.span));
            scopes.collect::<Vec<Id>>()
        });
        let scopes = scopes.unwrap_or_default();
        for scope in &scopes {
            self.log.enter(scope);
        }
        self.log.event(event);
        for scope in scopes.iter().rev() {
            self.log.exit(scope);
        }
    }
}

impl Subscriber for Recording {
    fn on_register_dispatch(&self, dispatch: &Dispatch) {
        self.log.on_register_dispatch(dispatch);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if is_only_exported(metadata) {
            return Interest::always();
        }
        let interest = self.log.register_callsite(metadata);
        // The log's filter leaves out a span or an event only if `enabled` is called.
        match interest.is_never() && is_recorded(metadata) {
            true => Interest::sometimes(),
            false => interest,
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_only_exported(metadata) || self.log.enabled(metadata) || is_recorded(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let hint = self.log.max_level_hint();
        hint.map(|level| level.max(LevelFilter::INFO))
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let metadata = span.metadata();
        let parent = match span.is_contextual() {
            true => current(),
            false => span.parent().cloned(),
        };
        let outer = parent.as_ref().and_then(|parent| self.log_scope(parent));
        let logged = (!is_only_exported(metadata)).then(|| self.log_span(span, outer.clone()));
        let record = is_recorded(metadata).then(|| {
            let parent = parent.as_ref().and_then(|parent| self.identify(parent));
            Recorder::begin(span, parent)
        });
        let place = Place {
            metadata,
            parent,
            log_scope: logged.clone().or(outer),
            logged,
        };
        self.spans.open(place, record)
    }

    fn record(&self, span: &Id, values: &span::Record<'_>) {
        self.spans
            .edit(span, |record| values.record(&mut record.fields));
        if let Some(logged) = self.logged(span) {
            self.log.record(&logged, values);
        }
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        if let Some((follows, _)) = self.identify(follows) {
            self.spans.edit(span, |record| record.link(follows));
        }
    }

    fn event(&self, event: &Event<'_>) {
        let span = match event.is_contextual() {
            true => current(),
            false => event.parent().cloned(),
        };
        self.log_event(event);
        if let Some(span) = span.filter(|_| is_recorded(event.metadata())) {
            let converted = self.recorder.event(event);
            self.spans.edit_nearest(&span, |record| {
                record.add_event(converted);
                if *event.metadata().level() == Level::ERROR {
                    record.fail("");
                }
            });
        }
    }

    fn enter(&self, span: &Id) {
        let logged = match self.log.filter.names_spans() {
            true => self.logged(span),
            false => None,
        };
        let entry = Entered {
            span: span.clone(),
            logged: logged.clone(),
        };
        // A thread that is ending has no current span.
        let pushed = ENTERED.try_with(|entered| entered.borrow_mut().push(entry));
        if let (Ok(()), Some(logged)) = (pushed, logged) {
            self.log.enter(&logged);
        }
    }

    fn exit(&self, span: &Id) {
        let logged = ENTERED.try_with(|entered| {
            let mut entered = entered.borrow_mut();
            let at = entered.iter().rposition(|it| it.span == *span)?;
            entered.remove(at).logged
        });
        if let Ok(Some(logged)) = logged {
            self.log.exit(&logged);
        }
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.spans.retain(id);
        id.clone()
    }

    fn try_close(&self, id: Id) -> bool {
        // The log's registry releases the parent of a closed span through the thread's subscriber.
        if !is_own(&id) {
            return self.log.try_close(id);
        }
        let Some((place, record)) = self.spans.release(&id) else {
            return false;
        };
        if let Some(record) = record {
            self.recorder.end(record);
        }
        if let Some(logged) = place.logged {
            self.log.try_close(logged);
        }
        if let Some(parent) = place.parent {
            self.try_close(parent);
        }
        true
    }

    fn current_span(&self) -> Current {
        let known = current().and_then(|id| Some((self.spans.place(&id)?.metadata, id)));
        known.map_or_else(Current::none, |(metadata, id)| Current::new(id, metadata))
    }
}
