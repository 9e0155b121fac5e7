//! Streams that come from a service.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::Stream;
use tokio::time::{Instant, Sleep};
use tonic::{Status, Streaming};

use crate::CallError;
use crate::retry::{Verdict, judge};

/// The items of a stream, under a deadline for each. It ends after its first error; the caller
/// subscribes again, or reads again from where it stands.
pub struct Items<T> {
    inner: Option<Streaming<T>>,
    patience: Duration,
    silence: Pin<Box<Sleep>>,
    /// Takes the place of `inner`. The mutex only keeps this type `Sync`.
    paced: Option<Mutex<Paced<T>>>,
}

type Paced<T> = Pin<Box<dyn Stream<Item = Result<T, CallError>> + Send>>;

impl<T> Items<T> {
    /// `patience` is how long the service may be silent.
    pub(crate) fn new(inner: Streaming<T>, patience: Duration) -> Self {
        let silence = Box::pin(tokio::time::sleep(patience));
        Self {
            inner: Some(inner),
            patience,
            silence,
            paced: None,
        }
    }

    /// Items that come from several calls, each with its own deadlines.
    pub(crate) fn paced(items: Paced<T>) -> Self {
        Self {
            inner: None,
            patience: Duration::ZERO,
            silence: Box::pin(tokio::time::sleep(Duration::ZERO)),
            paced: Some(Mutex::new(items)),
        }
    }
}

impl<T> Stream for Items<T> {
    type Item = Result<T, CallError>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        if let Some(paced) = &mut this.paced {
            let paced = paced.get_mut().unwrap_or_else(PoisonError::into_inner);
            let item = ready!(paced.as_mut().poll_next(cx));
            if !matches!(item, Some(Ok(_))) {
                this.paced = None;
            }
            return Poll::Ready(item);
        }
        let Some(inner) = this.inner.as_mut() else {
            return Poll::Ready(None);
        };
        let error = match Pin::new(inner).poll_next(cx) {
            Poll::Ready(Some(Ok(item))) => {
                this.silence.as_mut().reset(Instant::now() + this.patience);
                return Poll::Ready(Some(Ok(item)));
            }
            Poll::Ready(Some(Err(status))) => stream_error(&status),
            Poll::Ready(None) => {
                this.inner = None;
                return Poll::Ready(None);
            }
            Poll::Pending => match this.silence.as_mut().poll(cx) {
                Poll::Pending => return Poll::Pending,
                Poll::Ready(()) => CallError::Unavailable("the stream timed out".to_owned()),
            },
        };
        this.inner = None;
        Poll::Ready(Some(Err(error)))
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
            .field("open", &(self.inner.is_some() || self.paced.is_some()))
            .finish_non_exhaustive()
    }
}
