//! Connections of the web listener: TLS, limits, and one request each.

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::http::{HeaderValue, Request};
use axum::response::Response;
use bytes::Bytes;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use postino_client::{DirectoryCache, StoreClient};
use postino_net::{
    Acceptor, Connection, NetConfig, NetworkRate, Shutdown, TlsAcceptor, serve_sessions,
};
use postino_telemetry::Registry;
use postino_types::Domain;
use rustls::server::ClientHello;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tower::ServiceExt as _;

use crate::acme::challenge;
use crate::gate::Gate;
use crate::metrics::Metrics;
use crate::routes::{self, Files};
use crate::{Site, WebConfig};

/// The largest request line and header, in bytes.
const HEADER: usize = 16 << 10;
/// How long a request and its response may take.
const REQUEST: Duration = Duration::from_secs(30);
/// Sent with every response.
const HEADERS: [(&str, &str); 3] = [
    ("cache-control", "no-store"),
    ("x-content-type-options", "nosniff"),
    (
        "content-security-policy",
        "default-src 'none'; frame-ancestors 'none'",
    ),
];

/// What the listener shares with the rest of its process.
pub struct Surroundings {
    /// The policy and the hosts.
    pub site: Site,
    /// Tells which domains are hosted.
    pub directory: DirectoryCache,
    /// Connection limits and timeouts.
    pub net: NetConfig,
    /// The rate of connections per network.
    pub connections: NetworkRate,
    /// The rate of requests per network.
    pub requests: NetworkRate,
    /// The certificate; `None` for plain HTTP.
    pub tls: Option<TlsAcceptor>,
    /// Where metrics are kept.
    pub registry: Registry,
}

struct Server {
    router: Router,
    gate: Gate,
    store: StoreClient,
    tls: Option<TlsAcceptor>,
    handshake_timeout: Duration,
    metrics: Metrics,
}

/// Serves until the process stops and all requests are answered.
pub async fn serve(
    config: WebConfig,
    listener: TcpListener,
    surroundings: Surroundings,
    shutdown: Shutdown,
) {
    let Surroundings {
        site,
        directory,
        mut net,
        mut connections,
        requests,
        tls,
        registry,
    } = surroundings;
    let store = directory.store().clone();
    if tls.is_none() {
        // The peers are HTTP proxies, which send no PROXY header and carry many clients.
        net.proxy_protocol_from.clear();
        net.per_address = net.connections;
        connections = NetworkRate::per_minute(0, &[]);
    }
    let server = Arc::new(Server {
        router: routes::router(Files {
            site: site.clone(),
            directory,
        }),
        gate: Gate {
            is_https: tls.is_some(),
            proxies: config.proxies,
            requests,
        },
        store: store.clone(),
        tls,
        handshake_timeout: net.handshake_timeout.get(),
        metrics: Metrics::new(&registry),
    });
    let acceptor = Acceptor {
        config: net,
        // The session does the handshake, since it may be an ACME challenge.
        implicit_tls: None,
        rate: connections,
        busy: Bytes::new(),
        too_often: Bytes::new(),
        metrics: server.metrics.listener.clone(),
    };
    let session = move |connection| Arc::clone(&server).session(connection);
    tokio::join!(
        serve_sessions(listener, acceptor, shutdown.clone(), session),
        shutdown.until_begun(site.keep_published(&store)),
    );
}

impl Server {
    async fn session(self: Arc<Self>, connection: Connection) {
        let peer = connection.peer_address().ip();
        let Some(tls) = &self.tls else {
            return self.exchange(connection, peer).await;
        };
        let handshake = timeout(self.handshake_timeout, self.handshake(tls, connection)).await;
        match handshake.map_err(io::Error::from).flatten() {
            Ok(Some(stream)) => self.exchange(stream, peer).await,
            Ok(None) => {}
            Err(error) => {
                self.metrics.listener.without_tls();
                tracing::debug!(%peer, %error, "the TLS handshake failed");
            }
        }
    }

    /// `None` after a TLS-ALPN-01 challenge, which ends with the handshake (RFC 8737 section 4).
    async fn handshake(
        &self,
        tls: &TlsAcceptor,
        connection: Connection,
    ) -> io::Result<Option<TlsStream<Connection>>> {
        let peer = connection.peer_address().ip();
        let start = LazyConfigAcceptor::new(Default::default(), connection).await?;
        let Some(name) = challenged(&start.client_hello()) else {
            return start.into_stream(tls.server_config()).await.map(Some);
        };
        if !self.gate.requests.takes(peer) {
            return Err(io::Error::other("too many ACME challenges"));
        }
        let config = challenge::tls_alpn(&self.store, &name).await;
        let config = config.map_err(io::Error::other)?;
        let mut stream = start.into_stream(Arc::new(config)).await?;
        // The CA may have closed the connection already.
        let _ = stream.shutdown().await;
        Ok(None)
    }

    async fn exchange(self: Arc<Self>, stream: impl AsyncRead + AsyncWrite + Unpin, peer: IpAddr) {
        let service = service_fn(move |request| {
            let server = Arc::clone(&self);
            async move { Ok::<_, Infallible>(server.answer(request, peer).await) }
        });
        let serving = http1::Builder::new()
            .timer(TokioTimer::new())
            .keep_alive(false)
            .max_buf_size(HEADER)
            .serve_connection(TokioIo::new(stream), service);
        match timeout(REQUEST, serving).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!(%peer, %error, "a web request was aborted"),
            Err(_) => tracing::debug!(%peer, "a web request timed out"),
        }
    }

    async fn answer(&self, request: Request<Incoming>, peer: IpAddr) -> Response {
        let (began, kind) = (Instant::now(), routes::kind(request.uri().path()));
        let refusal = self.gate.refusal(peer, request.headers());
        let Ok(mut response) = match refusal {
            Some(refusal) => Ok(refusal),
            None => self.router.clone().oneshot(request).await,
        };
        for (name, value) in HEADERS {
            response
                .headers_mut()
                .insert(name, HeaderValue::from_static(value));
        }
        self.metrics.answered(kind, response.status(), began);
        response
    }
}

/// The name that a CA wants to validate in this handshake.
fn challenged(hello: &ClientHello<'_>) -> Option<Domain> {
    let is_challenge = hello.alpn()?.eq([challenge::ALPN]);
    hello.server_name().filter(|_| is_challenge)?.parse().ok()
}
