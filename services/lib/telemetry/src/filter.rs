//! The log filter, which can be replaced while the process runs.
//!
//! `tracing` caches the filter's verdict on each callsite, and asks again after a replacement. So an event does not
//! take the filter's lock, unless the filter selects by span.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tracing_subscriber::filter::ParseError;
use tracing_subscriber::{EnvFilter, Registry, reload};

/// The target of the audit log.
pub(crate) const AUDIT: &str = "audit";
/// The target of the lines about changed settings, which no filter hides.
pub const SETTINGS: &str = "settings";

/// The filter of a log layer.
pub(crate) type Reloadable = reload::Layer<EnvFilter, Registry>;

/// Controls a [`Reloadable`].
#[derive(Debug, Clone)]
pub(crate) struct LogFilter {
    handle: reload::Handle<EnvFilter, Registry>,
    names_spans: Arc<AtomicBool>,
}

impl LogFilter {
    pub(crate) fn new(directives: &str) -> Result<(Reloadable, Self), ParseError> {
        let (filter, handle) = reload::Layer::new(parse(directives)?);
        let control = Self {
            handle,
            names_spans: Arc::new(AtomicBool::new(directives.contains('['))),
        };
        Ok((filter, control))
    }

    /// After an error, the old filter stays.
    pub(crate) fn replace(&self, directives: &str) -> Result<(), ParseError> {
        let new = parse(directives)?;
        // It fails only if the subscriber is gone.
        let _ = self.handle.modify(|filter| {
            *filter = new;
            let names_spans = directives.contains('[');
            self.names_spans.store(names_spans, Ordering::Relaxed);
        });
        Ok(())
    }

    /// Whether the filter names spans, as in `[smtp.session]=debug`. It then needs to know the entered ones.
    pub(crate) fn names_spans(&self) -> bool {
        self.names_spans.load(Ordering::Relaxed)
    }
}

/// The last directive for a target wins. A misspelt level counts as a target, and must not hide all errors.
fn parse(directives: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(format!("error,{directives},{AUDIT}=info,{SETTINGS}=info"))
}
