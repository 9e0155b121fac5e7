//! When a connection counts as idle. Uploads and downloads may take any time while they make progress.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

/// A connection is closed once no byte has moved for one to two such periods.
const IDLE: Duration = Duration::from_secs(90);

/// The activity of one connection. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct Activity(Arc<Shared>);

#[derive(Default)]
struct Shared {
    has_moved: AtomicBool,
    last_request: Mutex<Option<Instant>>,
    /// Each open event stream holds a clone.
    event_streams: Arc<()>,
}

impl Activity {
    /// Notes that a whole request header has arrived.
    pub(crate) fn requested(&self) {
        let last = self.0.last_request.lock();
        *last.unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    pub(crate) fn last_request(&self) -> Option<Instant> {
        let last = self.0.last_request.lock();
        *last.unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn has_requested(&self) -> bool {
        self.last_request().is_some()
    }

    /// The connection may be silent until the result is dropped.
    pub(crate) fn event_stream(&self) -> Arc<()> {
        Arc::clone(&self.0.event_streams)
    }

    /// Returns when the connection is idle, or has sent no request within `first_request`.
    pub(crate) async fn idle(&self, first_request: Duration) {
        tokio::time::sleep(first_request).await;
        if !self.has_requested() {
            return;
        }
        while self.was_active() {
            tokio::time::sleep(IDLE).await;
        }
    }

    /// Whether anything has happened since the last call.
    fn was_active(&self) -> bool {
        self.0.has_moved.swap(false, Ordering::Relaxed)
            || Arc::strong_count(&self.0.event_streams) > 1
    }

    fn note<T>(&self, poll: Poll<T>) -> Poll<T> {
        if poll.is_ready() {
            self.0.has_moved.store(true, Ordering::Relaxed);
        }
        poll
    }
}

/// A stream that reports its reads and writes.
pub(crate) struct Watched<S> {
    pub(crate) stream: S,
    pub(crate) activity: Activity,
}

impl<S: AsyncRead + Unpin> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let poll = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.activity.note(poll)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.activity.note(poll)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let poll = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.activity.note(poll)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    #[tokio::test]
    async fn only_traffic_and_event_streams_keep_a_connection_open() {
        let activity = Activity::default();
        let mut watched = Watched {
            stream: tokio::io::sink(),
            activity: activity.clone(),
        };
        assert!(!activity.was_active());
        watched.write_all(b"x").await.unwrap();
        assert_eq!(
            [activity.was_active(), activity.was_active()],
            [true, false]
        );
        let stream = activity.event_stream();
        assert!(activity.was_active());
        drop(stream);
        assert!(!activity.was_active());
    }
}
