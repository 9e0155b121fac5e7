//! Names the step of a message's delay while a check waits for another service.

use postino_client::Stopwatch;
use postino_proto::mail::v1::DelayStep;

/// Until it is dropped, the transaction's time counts as one step. After that it counts as `checks`.
#[must_use = "the step ends when this is dropped"]
pub(crate) struct Waiting(());

impl Waiting {
    /// For DNS lookups about the client or the sender.
    pub(crate) fn for_authentication() -> Self {
        Self::begin(DelayStep::Authentication, "")
    }

    /// For the content filter with this name. Domain administrators see the name.
    pub(crate) fn for_filter(name: &str) -> Self {
        Self::begin(DelayStep::Filter, name)
    }

    /// For a store that takes a part of the message.
    pub(crate) fn for_store() -> Self {
        Self::begin(DelayStep::Store, "")
    }

    fn begin(step: DelayStep, detail: &str) -> Self {
        if let Some(stopwatch) = Stopwatch::current() {
            stopwatch.enter_for(step, detail);
        }
        Self(())
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        Stopwatch::step(DelayStep::Checks);
    }
}
