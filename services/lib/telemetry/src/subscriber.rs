//! The `tracing` subscriber that writes the log.
//!
//! A task enters and leaves its span at each poll. The log's layer does not act on that, but would look the span up
//! to ask its filter. This subscriber therefore tells only the registry.

use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::Interest;
use tracing::{Dispatch, Event, Metadata, Subscriber};
use tracing_core::span::Current;
use tracing_subscriber::Registry;

use crate::filter::LogFilter;

/// A registry with its layers.
pub(crate) struct Layers {
    inner: Box<dyn Subscriber + Send + Sync>,
    pub(crate) filter: LogFilter,
}

impl Layers {
    /// `filter` controls the filter of the log layer in `inner`.
    pub(crate) fn new(inner: impl Subscriber + Send + Sync, filter: LogFilter) -> Self {
        Self {
            inner: Box::new(inner),
            filter,
        }
    }

    /// The registry, if no layer needs to know which spans are entered.
    fn registry_alone(&self) -> Option<&Registry> {
        match self.filter.names_spans() {
            true => None,
            false => self.inner.downcast_ref(),
        }
    }
}

impl Subscriber for Layers {
    fn enter(&self, span: &Id) {
        match self.registry_alone() {
            Some(registry) => registry.enter(span),
            None => self.inner.enter(span),
        }
    }

    fn exit(&self, span: &Id) {
        match self.registry_alone() {
            Some(registry) => registry.exit(span),
            None => self.inner.exit(span),
        }
    }

    fn on_register_dispatch(&self, dispatch: &Dispatch) {
        self.inner.on_register_dispatch(dispatch);
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        self.inner.register_callsite(metadata)
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.inner.enabled(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        self.inner.max_level_hint()
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        self.inner.new_span(span)
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        self.inner.record(span, values);
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        self.inner.record_follows_from(span, follows);
    }

    fn event_enabled(&self, event: &Event<'_>) -> bool {
        self.inner.event_enabled(event)
    }

    fn event(&self, event: &Event<'_>) {
        self.inner.event(event);
    }

    fn clone_span(&self, id: &Id) -> Id {
        self.inner.clone_span(id)
    }

    fn try_close(&self, id: Id) -> bool {
        self.inner.try_close(id)
    }

    fn current_span(&self) -> Current {
        self.inner.current_span()
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, pipe};
    use std::sync::Mutex;

    use tracing_subscriber::layer::SubscriberExt as _;
    use tracing_subscriber::{Layer as _, fmt};

    use super::*;

    fn logged(filter: &str) -> String {
        let (mut reader, writer) = pipe().expect("a pipe");
        let (reloadable, filter) = LogFilter::new(filter).expect("valid");
        let layer = fmt::layer()
            .without_time()
            .with_level(false)
            .with_target(false)
            .with_ansi(false)
            .with_writer(Mutex::new(writer))
            .with_filter(reloadable);
        let layers = Layers::new(Registry::default().with(layer), filter);
        tracing::subscriber::with_default(layers, || {
            tracing::info_span!("session", client = 7).in_scope(|| {
                tracing::info!("inside");
                tracing::debug!("detail");
            });
            tracing::info!("outside");
            tracing::debug!("other detail");
        });
        // The pipe has closed with the subscriber.
        let mut text = String::new();
        reader.read_to_string(&mut text).expect("text");
        text
    }

    #[test]
    fn log_lines_name_the_entered_span_and_a_filter_can_select_it() {
        assert_eq!(logged("info"), "session{client=7}: inside\noutside\n");
        assert_eq!(
            logged("info,[session]=debug"),
            "session{client=7}: inside\nsession{client=7}: detail\noutside\n"
        );
    }
}
