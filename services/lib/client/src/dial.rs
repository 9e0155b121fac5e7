//! Connections over the network: plain ones, and those whose server must show which role it has.

mod watched;

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use postino_telemetry::Role;
use postino_tls::{BufferedServerStream, Corked, MutualTls};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::either::Either;
use tonic::transport::Uri;
use tower::{Service, ServiceExt as _};

use crate::names::Names;
pub(crate) use watched::{Cause, Event, Failure};
use watched::{Observer, Watched};

/// What TCP gives, or TLS on top of it.
pub(crate) type Stream = Corked<Either<TcpStream, BufferedServerStream>>;

/// How long a server is left alone that let somebody wait in vain. tonic tells only one call that a connection
/// did not come up, and tries anew for the next: those that had waited together would wait one after another.
const PAUSE: Duration = Duration::from_millis(100);

/// Connects by TCP and, with `tls`, shakes hands with a server that must show this role.
pub(crate) struct Dialer {
    tcp: HttpConnector<Names>,
    tls: Option<(MutualTls, Role)>,
    /// Kept here, and not by tonic, so that what runs into it counts as a connection that never came up.
    limit: Duration,
    /// When somebody had last waited in vain, and why.
    missed: Arc<Mutex<Option<(Instant, String)>>>,
    observer: Option<Observer>,
}

impl Dialer {
    pub(crate) fn new(names: Names, tls: Option<(MutualTls, Role)>, limit: Duration) -> Self {
        let mut tcp = HttpConnector::new_with_resolver(names);
        tcp.set_nodelay(true);
        // Shared among the addresses of a host: one that does not answer leaves time for the next.
        tcp.set_connect_timeout(Some(limit));
        Self {
            tcp,
            tls,
            limit,
            missed: Arc::default(),
            observer: None,
        }
    }

    /// The same for another channel, whose connections report to `tell`. One that ends `silence` after its
    /// last bytes has failed.
    pub(crate) fn observed(
        &self,
        silence: Duration,
        tell: impl Fn(Event) + Send + Sync + 'static,
    ) -> Self {
        let tell = Arc::new(tell);
        Self {
            tcp: self.tcp.clone(),
            tls: self.tls.clone(),
            limit: self.limit,
            missed: Arc::default(),
            observer: Some(Observer { tell, silence }),
        }
    }

    /// The timeout for one connection.
    pub(crate) fn limit(&self) -> Duration {
        self.limit
    }
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<Watched>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<TokioIo<Watched>>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let (missed, began) = (Arc::clone(&self.missed), Instant::now());
        let last = missed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        if let Some((_, why)) = last.filter(|(at, _)| began < *at + PAUSE) {
            return Box::pin(async move { Err(io::Error::other(why)) });
        }
        let dialed = timeout(self.limit, dial(uri, self.tcp.clone(), self.tls.clone()));
        let observer = self.observer.clone();
        Box::pin(async move {
            let dialed = dialed.await.unwrap_or_else(|_| late());
            if let Err(error) = &dialed {
                let failure = Failure::of(error);
                if began.elapsed() > PAUSE {
                    let last = Some((Instant::now(), failure.text.clone()));
                    *missed.lock().unwrap_or_else(PoisonError::into_inner) = last;
                }
                if let Some(observer) = &observer {
                    (observer.tell)(Event::Failed(failure));
                }
            }
            Ok(TokioIo::new(Watched::new(dialed?, observer)))
        })
    }
}

fn late<T>() -> io::Result<T> {
    Err(io::ErrorKind::TimedOut.into())
}

async fn dial(
    uri: Uri,
    tcp: HttpConnector<Names>,
    tls: Option<(MutualTls, Role)>,
) -> io::Result<Stream> {
    let stream = tcp.oneshot(uri).await.map_err(io::Error::other)?;
    let stream = stream.into_inner();
    let stream = match tls {
        None => Either::Left(stream),
        Some((tls, role)) => {
            let stream = tls.connect_buffered(stream, role).await;
            Either::Right(stream.map_err(io::Error::other)?)
        }
    };
    Ok(Corked::new(stream))
}
