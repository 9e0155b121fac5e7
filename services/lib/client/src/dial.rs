//! Connections over the network: plain ones, and those whose server must show which role it has.

mod watched;

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};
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

/// The server address of a dialer's last connection, while that is open.
#[derive(Clone, Default)]
pub(crate) struct Peer(Arc<Mutex<Weak<SocketAddr>>>);

impl Peer {
    pub(crate) fn get(&self) -> Option<SocketAddr> {
        let address = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        address.upgrade().map(|address| *address)
    }

    /// Remembers the address until the result is dropped.
    fn set(&self, address: SocketAddr) -> Arc<SocketAddr> {
        let address = Arc::new(address);
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::downgrade(&address);
        address
    }
}

/// Connects by TCP and, with `tls`, shakes hands with a server that must show this role.
pub(crate) struct Dialer {
    names: Names,
    tcp: HttpConnector<Names>,
    tls: Option<(MutualTls, Role)>,
    /// Kept here, and not by tonic, so that what runs into it counts as a connection that never came up.
    limit: Duration,
    /// When somebody had last waited in vain, and why.
    missed: Arc<Mutex<Option<(Instant, String)>>>,
    observer: Option<Observer>,
    peer: Peer,
    /// Another dialer's peer, which is tried before the name is resolved.
    preferred: Option<Peer>,
}

impl Dialer {
    pub(crate) fn new(names: Names, tls: Option<(MutualTls, Role)>, limit: Duration) -> Self {
        let mut tcp = HttpConnector::new_with_resolver(names.clone());
        tcp.set_nodelay(true);
        // Shared among the addresses of a host: one that does not answer leaves time for the next.
        tcp.set_connect_timeout(Some(limit));
        Self {
            names,
            tcp,
            tls,
            limit,
            missed: Arc::default(),
            observer: None,
            peer: Peer::default(),
            preferred: None,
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
            observer: Some(Observer { tell, silence }),
            ..self.another()
        }
    }

    /// The same for another channel, which needs no name server while the connection to `peer` is open.
    pub(crate) fn beside(&self, peer: Peer) -> Self {
        Self {
            preferred: Some(peer),
            ..self.another()
        }
    }

    fn another(&self) -> Self {
        Self {
            names: self.names.clone(),
            tcp: self.tcp.clone(),
            tls: self.tls.clone(),
            limit: self.limit,
            missed: Arc::default(),
            observer: None,
            peer: Peer::default(),
            preferred: None,
        }
    }

    pub(crate) fn peer(&self) -> Peer {
        self.peer.clone()
    }

    pub(crate) fn names(&self) -> &Names {
        &self.names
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
        let preferred = self.preferred.as_ref().and_then(Peer::get);
        let dialed = dial(uri, preferred, self.tcp.clone(), self.tls.clone());
        let dialed = timeout(self.limit, dialed);
        let (observer, peer) = (self.observer.clone(), self.peer());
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
            let (stream, address) = dialed?;
            let watched = Watched::new(stream, peer.set(address), observer);
            Ok(TokioIo::new(watched))
        })
    }
}

fn late<T>() -> io::Result<T> {
    Err(io::ErrorKind::TimedOut.into())
}

async fn dial(
    uri: Uri,
    preferred: Option<SocketAddr>,
    tcp: HttpConnector<Names>,
    tls: Option<(MutualTls, Role)>,
) -> io::Result<(Stream, SocketAddr)> {
    let direct = match preferred {
        // A server that is stopping refuses, and the name may lead to another.
        Some(address) => TcpStream::connect(address).await.ok(),
        None => None,
    };
    let stream = match direct {
        Some(stream) => {
            stream.set_nodelay(true)?;
            stream
        }
        None => {
            let stream = tcp.oneshot(uri).await.map_err(io::Error::other)?;
            stream.into_inner()
        }
    };
    let address = stream.peer_addr()?;
    let stream = match tls {
        None => Either::Left(stream),
        Some((tls, role)) => {
            let stream = tls.connect_buffered(stream, role).await;
            Either::Right(stream.map_err(io::Error::other)?)
        }
    };
    Ok((Corked::new(stream), address))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    async fn listen() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("bound");
        (listener, address)
    }

    async fn connect(dialer: &mut Dialer, address: SocketAddr) -> TokioIo<Watched> {
        let uri: Uri = format!("http://{address}").parse().expect("a URI");
        dialer.call(uri).await.expect("connected")
    }

    #[tokio::test]
    async fn a_second_connection_uses_the_address_of_the_first_while_that_is_open() {
        let ((_old, old), (_new, new)) = (listen().await, listen().await);
        let mut first = Dialer::new(Names::default(), None, Duration::from_secs(60));
        let mut second = first.beside(first.peer());
        let open = connect(&mut first, old).await;
        let _beside = connect(&mut second, new).await;
        assert_eq!(second.peer.get(), Some(old));
        drop(open);
        let _alone = connect(&mut second, new).await;
        assert_eq!(second.peer.get(), Some(new));
    }
}
