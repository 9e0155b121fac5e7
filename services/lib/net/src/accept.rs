//! The accept loop: connections under limits, one task each, drained in the end.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use socket2::{SockRef, TcpKeepalive};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::TaskTracker;

use crate::proxy::{self, Proxied};
use crate::{
    Connection, ConnectionLimits, ListenerMetrics, NetConfig, NetworkRate, Refusal, Shutdown,
    TlsAcceptor, TlsError, is_within,
};

/// How long a refused client may take to read why.
const FAREWELL: Duration = Duration::from_secs(1);
/// After a failed accept, such as for lack of file descriptors.
const PAUSE: Duration = Duration::from_millis(50);
/// The least time between two warnings about a missing PROXY header.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// How one listener takes connections.
#[derive(Debug, Clone)]
pub struct Acceptor {
    /// Limits, PROXY protocol, timeouts.
    pub config: NetConfig,
    /// TLS from the first octet on; `None`: plain text, maybe `STARTTLS` later.
    pub implicit_tls: Option<TlsAcceptor>,
    /// Connections that a network may begin.
    pub rate: NetworkRate,
    /// What a client is told, in plain text, before it is turned away for the limits:
    /// `421 4.3.2 …\r\n`, `* BYE …\r\n`. Empty, and under implicit TLS: nothing, since a handshake is
    /// what costs most.
    pub busy: Bytes,
    /// The same where it is turned away for the rate.
    pub too_often: Bytes,
    /// Counts its sessions, and connections that become none.
    pub metrics: ListenerMetrics,
}

/// Why a connection got no session.
#[derive(Debug)]
pub enum Unserved {
    /// A limit refused it.
    Refused(Refusal),
    /// The handshake of implicit TLS failed.
    Tls(TlsError),
}

type Observer = Arc<dyn Fn(SocketAddr, Unserved) + Send + Sync>;

/// Accepts connections and runs `session` on each, in a task of its own that works for the
/// caller's role. Ends when stopping has begun and all sessions have ended or were aborted.
///
/// Sessions are expected to watch `shutdown` and to end in order.
pub async fn serve_sessions<S, F>(
    listener: TcpListener,
    acceptor: Acceptor,
    shutdown: Shutdown,
    session: S,
) where
    S: Fn(Connection) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let log = |peer: SocketAddr, why| match why {
        Unserved::Refused(refusal) => tracing::warn!(%peer, %refusal, "connection rejected"),
        Unserved::Tls(error) => tracing::debug!(%peer, %error, "no TLS"),
    };
    serve_observed_sessions(listener, acceptor, shutdown, log, session).await;
}

/// Like [`serve_sessions`], and passes connections that get no session to `observer` instead of the log.
pub async fn serve_observed_sessions<S, F>(
    listener: TcpListener,
    acceptor: Acceptor,
    shutdown: Shutdown,
    observer: impl Fn(SocketAddr, Unserved) + Send + Sync + 'static,
    session: S,
) where
    S: Fn(Connection) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = ()> + Send + 'static,
{
    let observer: Observer = Arc::new(observer);
    let limits = ConnectionLimits::new(acceptor.config.connections, acceptor.config.per_address);
    acceptor.metrics.limited_to(acceptor.config.connections);
    let acceptor = Arc::new(acceptor);
    let sessions = TaskTracker::new();
    while let Some(accepted) = shutdown.until_begun(listener.accept()).await {
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "a connection was not accepted");
                acceptor.metrics.not_accepted();
                tokio::time::sleep(PAUSE).await;
                continue;
            }
        };
        let (acceptor, limits) = (Arc::clone(&acceptor), limits.clone());
        let (session, until) = (session.clone(), shutdown.clone());
        let observer = Arc::clone(&observer);
        sessions.spawn(postino_telemetry::in_current_role(async move {
            // Pinned here, or `drain` would hold room for it twice.
            let work = std::pin::pin!(run(stream, peer, &acceptor, &limits, &observer, session));
            until.drain(work).await;
        }));
    }
    drop(listener);
    sessions.close();
    sessions.wait().await;
}

async fn run<S, F>(
    stream: TcpStream,
    peer: SocketAddr,
    acceptor: &Acceptor,
    limits: &ConnectionLimits,
    observer: &Observer,
    session: S,
) where
    S: Fn(Connection) -> F,
    F: Future<Output = ()>,
{
    let connection = match prepare(stream, peer, acceptor).await {
        Ok(connection) => connection,
        Err(error) => return tracing::debug!(%peer, %error, "connection lost at its start"),
    };
    let peer = connection.peer_address();
    let admitted = match acceptor.rate.takes(peer.ip()) {
        true => limits.admit(peer.ip()),
        false => Err(Refusal::TooOften),
    };
    let permit = match admitted {
        Ok(permit) => permit,
        Err(refusal) => {
            observer(peer, Unserved::Refused(refusal));
            acceptor.metrics.refused(refusal);
            return turn_away(connection, acceptor, refusal).await;
        }
    };
    let connection = match &acceptor.implicit_tls {
        None => connection,
        Some(tls) => match Box::pin(tls.accept_unless_silent(connection)).await {
            None => return tracing::debug!(%peer, "the client sent nothing"),
            Some(Ok(connection)) => connection,
            Some(Err(error)) => {
                acceptor.metrics.without_tls();
                return observer(peer, Unserved::Tls(error));
            }
        },
    };
    let counted = acceptor.metrics.session();
    // What wraps this future would hold room for it several times.
    Box::pin(session(connection)).await;
    drop((counted, permit));
}

/// Sets the socket up and learns the client's address.
async fn prepare(
    mut stream: TcpStream,
    peer: SocketAddr,
    acceptor: &Acceptor,
) -> io::Result<Connection> {
    stream.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new().with_time(acceptor.config.keepalive.get());
    SockRef::from(&stream).set_tcp_keepalive(&keepalive)?;
    if !is_within(&acceptor.config.proxy_protocol_from, peer.ip()) {
        return Connection::plain(stream);
    }
    let header = Box::pin(proxy::read_header(&mut stream));
    let error = match tokio::time::timeout(acceptor.config.proxy_timeout.get(), header).await {
        Ok(Ok(Proxied::Client(client, local))) => {
            return Ok(Connection::with_addresses(stream, client, local));
        }
        Ok(Ok(Proxied::Local)) => return Connection::plain(stream),
        Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidData => error,
        // The peer has closed the connection, as a balancer's TCP check does.
        Ok(Err(error)) => return Err(error),
        Err(_) => io::Error::new(io::ErrorKind::TimedOut, "none within net.proxy_timeout"),
    };
    if is_warning_due() {
        tracing::warn!(
            %peer,
            port = stream.local_addr().ok().map(|local| local.port()),
            %error,
            "connection rejected: a peer in net.proxy_protocol_from must send a PROXY header first"
        );
    }
    acceptor.metrics.without_proxy_header();
    Err(error)
}

/// True once per [`WARNING_INTERVAL`] in a process.
fn is_warning_due() -> bool {
    static WARNED_AT: Mutex<Option<Instant>> = Mutex::new(None);
    let mut warned_at = WARNED_AT.lock().unwrap_or_else(PoisonError::into_inner);
    let is_due = warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL);
    if is_due {
        *warned_at = Some(Instant::now());
    }
    is_due
}

async fn turn_away(mut connection: Connection, acceptor: &Acceptor, refusal: Refusal) {
    let text = match refusal {
        Refusal::Total | Refusal::PerAddress => &acceptor.busy,
        Refusal::TooOften => &acceptor.too_often,
    };
    if acceptor.implicit_tls.is_none() && !text.is_empty() {
        let farewell = async {
            connection.write_all(text).await?;
            connection.shutdown().await
        };
        // Who does not read it is gone anyway.
        let _ = tokio::time::timeout(FAREWELL, farewell).await;
    }
}
