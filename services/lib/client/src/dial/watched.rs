//! Tells from a connection's socket whether the server answers.
//!
//! hyper pings a quiet connection, and drops it if the ping gets no response. Only calls in flight would learn
//! of that, and not of its cause.

use std::error::Error;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Stream;
use crate::channel::with_sources;

/// What a connection has shown of its server.
#[derive(Debug, Clone)]
pub(crate) enum Event {
    /// The first bytes have arrived.
    Answered,
    Failed(Failure),
}

#[derive(Debug, Clone)]
pub(crate) struct Failure {
    pub(crate) cause: Cause,
    /// For the log.
    pub(crate) text: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// A timeout: the process is frozen, or packets are dropped.
    Silent,
    /// An error: the port is closed, or the TLS handshake has failed.
    Refused,
    /// The name server says that the host does not exist.
    NoSuchName,
    /// The address belongs to another node, role or cluster.
    Misdirected,
}

impl Failure {
    pub(crate) fn silent() -> Self {
        Self {
            cause: Cause::Silent,
            text: "no response in time".to_owned(),
        }
    }

    pub(crate) fn closed() -> Self {
        Self {
            cause: Cause::Refused,
            text: "the connection was closed without a response".to_owned(),
        }
    }

    /// The failure of an attempt to connect.
    pub(super) fn of(error: &io::Error) -> Self {
        let chain = std::iter::successors(Some(error as &dyn Error), |&it| it.source());
        let mut kinds = chain.filter_map(|it| Some(it.downcast_ref::<io::Error>()?.kind()));
        let cause = kinds.find_map(|kind| match kind {
            io::ErrorKind::TimedOut => Some(Cause::Silent),
            io::ErrorKind::NotFound => Some(Cause::NoSuchName),
            _ => None,
        });
        Self {
            cause: cause.unwrap_or(Cause::Refused),
            text: with_sources(error),
        }
    }
}

/// Receives the events of a dialer's connections.
#[derive(Clone)]
pub(super) struct Observer {
    pub(super) tell: Arc<dyn Fn(Event) + Send + Sync>,
    /// A connection has been silent if it ends this long after its last bytes.
    pub(super) silence: Duration,
}

/// A stream that tells its observer of its first bytes, and of a bad end.
pub(crate) struct Watched {
    stream: Stream,
    /// Keeps the dialer's `Peer` set.
    _address: Arc<SocketAddr>,
    observer: Option<Observer>,
    /// When a read last returned.
    heard: Instant,
    has_answered: bool,
}

impl Watched {
    pub(super) fn new(
        stream: Stream,
        address: Arc<SocketAddr>,
        observer: Option<Observer>,
    ) -> Self {
        Self {
            stream,
            _address: address,
            observer,
            heard: Instant::now(),
            has_answered: false,
        }
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        let Some(observer) = &self.observer else {
            return;
        };
        // After any other end, such as a restart, the next call finds out.
        if self.heard.elapsed() >= observer.silence {
            (observer.tell)(Event::Failed(Failure::silent()));
        } else if !self.has_answered {
            (observer.tell)(Event::Failed(Failure::closed()));
        }
    }
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buffer));
        self.heard = Instant::now();
        if !self.has_answered && buffer.filled().len() > before {
            self.has_answered = true;
            if let Some(observer) = &self.observer {
                (observer.tell)(Event::Answered);
            }
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
