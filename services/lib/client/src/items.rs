//! Streams that come from a service.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::{Stream, stream};
use tokio::time::Instant;
use tonic::{Status, Streaming};

use crate::CallError;
use crate::retry::{Verdict, judge, timed_out};
use crate::store::Source;

/// The items of a stream, under a deadline for each. It ends after its first error; the caller
/// subscribes again, or reads again from where it stands.
pub struct Items<T> {
    /// `None` once it has ended. The mutex only keeps this type `Sync`.
    inner: Option<Mutex<Paced<T>>>,
}

type Paced<T> = Pin<Box<dyn Stream<Item = Result<T, CallError>> + Send>>;

impl<T: Send + 'static> Items<T> {
    /// `patience` is how long the service may be silent.
    pub(crate) fn new(inner: Streaming<T>, patience: Duration) -> Self {
        Self::from_source(inner, patience, None)
    }

    /// As [`Self::new`]. A failure of `source` counts as an outage, from when the reader began to wait for the item.
    pub(crate) fn from_source(
        mut inner: Streaming<T>,
        patience: Duration,
        source: Option<Source>,
    ) -> Self {
        let mut silence = Box::pin(tokio::time::sleep(patience));
        let mut waiting: Option<Instant> = None;
        Self::paced(Box::pin(stream::poll_fn(move |cx| {
            let item = match Pin::new(&mut inner).poll_next(cx) {
                Poll::Ready(item) => item,
                Poll::Pending => {
                    waiting = waiting.or_else(|| Some(Instant::now()));
                    ready!(silence.as_mut().poll(cx));
                    Some(Err(timed_out("the stream timed out")))
                }
            };
            let (now, since) = (Instant::now(), waiting.take());
            if let (Some(Err(status)), Some(source)) = (&item, &source) {
                source.failed(status, since.unwrap_or(now).into_std());
            }
            silence.as_mut().reset(now + patience);
            Poll::Ready(item.map(|item| item.map_err(|status| stream_error(&status))))
        })))
    }

    /// Items of a stream that has its own deadlines.
    pub(crate) fn paced(items: Paced<T>) -> Self {
        let inner = Some(Mutex::new(items));
        Self { inner }
    }
}

impl<T> Stream for Items<T> {
    type Item = Result<T, CallError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        let Some(inner) = &mut this.inner else {
            return Poll::Ready(None);
        };
        let inner = inner.get_mut().unwrap_or_else(PoisonError::into_inner);
        let item = ready!(inner.as_mut().poll_next(cx));
        if !matches!(item, Some(Ok(_))) {
            this.inner = None;
        }
        Poll::Ready(item)
    }
}

/// The error of a stream that broke with this status.
pub(crate) fn stream_error(status: &Status) -> CallError {
    match judge(status) {
        Verdict::Final(error) => error,
        Verdict::Busy(fault) | Verdict::Moving(fault) => fault.into(),
        Verdict::NodeDown(text) | Verdict::Lost(text) => CallError::Unavailable(text),
        Verdict::Elsewhere(_) => CallError::Unavailable("the leader changed".to_owned()),
    }
}

impl<T> std::fmt::Debug for Items<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Items")
            .field("open", &self.inner.is_some())
            .finish_non_exhaustive()
    }
}
