//! Connections of the web listeners: TLS, HTTP/1.1 and HTTP/2, limits and shutdown.

use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderValue, Method, Request, Version, header};
use axum::response::{Redirect, Response};
use axum::routing::get;
use bytes::Bytes;
use futures::StreamExt as _;
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use postino_client::{DirectoryCache, StoreClient};
use postino_config::PlaintextPolicy;
use postino_net::{
    Acceptor, Connection, Grace, LetterMemory, ListenerMetrics, NetConfig, NetworkRate, Shutdown,
    TlsAcceptor, serve_sessions,
};
use postino_telemetry::{Registry, Role, role};
use postino_types::Domain;
use postino_web_egress::Egress;
use postino_web_jmap::{JmapConfig, Outside};
use postino_web_login::Applications;
use postino_web_login::memory::RequestMemory;
use rustls::ServerConfig;
use rustls::server::ClientHello;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tower::ServiceExt as _;

use crate::acme::challenge;
use crate::activity::{Activity, Watched};
use crate::gate::Gate;
use crate::metrics::{Metrics, report_waiting};
use crate::routes::{self, Files};
use crate::unread::Unread;
use crate::{Backends, DavConfig, Site, WebConfig, responses};

/// The largest request line and header, in bytes.
const HEADER: u16 = 16 << 10;
/// Timeout for the first request of a connection.
const FIRST_REQUEST: Duration = Duration::from_secs(30);
/// Timeout for the next request header of HTTP/1.1. Proxies commonly reuse a connection for 60 s.
const KEEP_ALIVE: Duration = Duration::from_secs(75);
/// Concurrent requests on one HTTP/2 connection.
const STREAMS: u32 = 100;
/// Unsent bytes of one HTTP/2 response at which its body is no longer read.
const SEND_BUFFER: usize = 64 << 10;
const HTTP2: &[u8] = b"h2";
/// A bound listener.
pub struct Port {
    /// The socket.
    pub listener: TcpListener,
    /// The certificate; `None` for plain HTTP.
    pub tls: Option<TlsAcceptor>,
}

/// The listeners of a process.
pub struct Ports {
    /// `listen.web`.
    pub web: Option<Port>,
    /// `listen.console`.
    pub console: Option<Port>,
}

/// What the listeners share with the rest of their process.
pub struct Surroundings {
    /// The policy and the hosts.
    pub site: Site,
    /// Tells which domains are hosted.
    pub directory: DirectoryCache,
    /// For JMAP and the console.
    pub backends: Backends,
    /// Connection limits and timeouts.
    pub net: NetConfig,
    /// Whether a proxy's clients may log in without TLS.
    pub plaintext: PlaintextPolicy,
    /// The rate of connections per network.
    pub connections: NetworkRate,
    /// The rate of logins and of requests for public files, per network.
    pub requests: NetworkRate,
    /// The rate of the applications' other requests, per network.
    pub application_requests: NetworkRate,
    /// Where metrics are kept.
    pub registry: Registry,
}

struct Server {
    router: Router,
    gate: Gate,
    memory: LetterMemory,
    store: StoreClient,
    tls: Option<TlsAcceptor>,
    handshake_timeout: Duration,
    metrics: Arc<Metrics>,
    connections: ListenerMetrics,
    shutdown: Shutdown,
}

#[derive(Clone, Copy)]
enum Protocol {
    Http1,
    Http2,
}

/// Serves until the process stops and all requests are answered.
/// With `egress`, JMAP has push subscriptions and one-click unsubscribe. IMAP shares `memory`.
#[postino_boxed::boxed]
pub async fn serve(
    config: WebConfig,
    ports: Ports,
    around: Surroundings,
    egress: Option<Egress>,
    protocols: (JmapConfig, DavConfig),
    memory: LetterMemory,
    shutdown: Shutdown,
) {
    let metrics = Arc::new(Metrics::new(&around.registry));
    report_waiting(&around.registry, memory.clone());
    let store = around.directory.store();
    let serves_mail = config.mail && ports.web.is_some();
    let egress = egress.filter(|_| serves_mail);
    let outside = egress
        .clone()
        .map(|it| Outside::new(it, store.clone(), &around.backends.hostname));
    let listen = |name: &'static str, port: Port, router: Router| {
        let mut acceptor = Acceptor {
            config: around.net.clone(),
            // The session does the handshake, since it may be an ACME challenge.
            implicit_tls: None,
            rate: around.connections.clone(),
            busy: Bytes::new(),
            too_often: Bytes::new(),
            metrics: metrics.listeners.of(name),
        };
        if port.tls.is_none() {
            // The peers are HTTP proxies, which send no PROXY header and carry many clients.
            acceptor.config.proxy_protocol_from.clear();
            acceptor.config.per_address = acceptor.config.connections;
            acceptor.rate = NetworkRate::per_minute(0, &[]);
        }
        let server = Arc::new(Server {
            router: router.fallback(async || routes::NOT_FOUND),
            gate: Gate {
                is_https: port.tls.is_some(),
                proxies: config.proxies.clone(),
                plaintext: around.plaintext,
                requests: around.requests.clone(),
                application_requests: around.application_requests.clone(),
            },
            memory: memory.clone(),
            store: store.clone(),
            tls: port.tls,
            handshake_timeout: around.net.handshake_timeout.get(),
            metrics: Arc::clone(&metrics),
            connections: acceptor.metrics.clone(),
            shutdown: shutdown.clone(),
        });
        let session = move |connection| Arc::clone(&server).session(connection);
        serve_sessions(port.listener, acceptor, shutdown.clone(), session)
    };
    let applications = |mail, console| {
        let applications = Applications { mail, console };
        around.backends.router(
            &config,
            &around.directory,
            applications,
            outside.as_ref(),
            &protocols,
        )
    };
    let has_public_console = config.console == Some(true) && ports.console.is_none();
    let web = ports.web.map(|port| {
        let files = routes::router(Files {
            site: around.site.clone(),
            directory: around.directory.clone(),
        });
        listen(
            "web",
            port,
            files.merge(applications(config.mail, has_public_console)),
        )
    });
    let console = ports.console.map(|port| {
        let start = get(async || Redirect::temporary("/admin"));
        listen("console", port, applications(false, true).route("/", start))
    });
    let web = async {
        if let Some(web) = web {
            web.await;
        }
    };
    let console = async {
        if let Some(console) = console {
            console.await;
        }
    };
    let push = async {
        if let Some(outside) = &outside {
            shutdown.until_begun(outside.push()).await;
        }
    };
    let webhooks = async {
        if serves_mail {
            let follow = postino_web_send::follow(store.clone(), egress);
            shutdown.until_begun(follow).await;
        }
    };
    tokio::join!(web, console, push, webhooks);
}

impl Server {
    async fn session(self: Arc<Self>, connection: Connection) {
        let peer = connection.peer_address().ip();
        let Some(tls) = &self.tls else {
            return self.exchange(connection, peer, Protocol::Http1).await;
        };
        let handshake = timeout(self.handshake_timeout, self.handshake(tls, connection));
        let handshake = self.shutdown.within_grace(Grace::Request, handshake);
        let Some(handshake) = handshake.await else {
            return;
        };
        match handshake.map_err(io::Error::from).flatten() {
            Ok(Some(stream)) => {
                let protocol = match stream.get_ref().1.alpn_protocol() == Some(HTTP2) {
                    true => Protocol::Http2,
                    false => Protocol::Http1,
                };
                self.exchange(stream, peer, protocol).await;
            }
            Ok(None) => {}
            Err(error) => {
                self.connections.without_tls();
                let error = postino_net::TlsError::Handshake(error);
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
            return tls.complete(start, with_http2).await.map(Some);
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

    async fn exchange<S>(self: Arc<Self>, stream: S, peer: IpAddr, protocol: Protocol)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let activity = Activity::default();
        let stream = TokioIo::new(Watched {
            stream,
            activity: activity.clone(),
        });
        let (server, own) = (Arc::clone(&self), activity.clone());
        let service = service_fn(move |request: Request<Incoming>| {
            let (server, activity) = (Arc::clone(&server), own.clone());
            // HTTP/2 answers each request in a task of its own.
            role(Role::Access, async move {
                Ok::<_, Infallible>(server.answer(request, peer, activity).await)
            })
        });
        let served = match protocol {
            Protocol::Http1 => {
                let connection = http1::Builder::new()
                    .timer(TokioTimer::new())
                    .header_read_timeout(KEEP_ALIVE)
                    .max_buf_size(HEADER.into())
                    .serve_connection(stream, service);
                let finish = http1::Connection::graceful_shutdown;
                self.drive(connection, protocol, &activity, finish).await
            }
            Protocol::Http2 => {
                let connection = http2::Builder::new(TokioExecutor::new())
                    .timer(TokioTimer::new())
                    .max_concurrent_streams(STREAMS)
                    .max_send_buf_size(SEND_BUFFER)
                    .max_header_list_size(HEADER.into())
                    .serve_connection(stream, service);
                let finish = http2::Connection::graceful_shutdown;
                self.drive(connection, protocol, &activity, finish).await
            }
        };
        if let Err(error) = served {
            tracing::debug!(%peer, %error, "a web connection was aborted");
        }
    }

    /// Runs a connection until it ends or is idle. At shutdown, `finish` makes it take no more requests.
    async fn drive<C: Future<Output = hyper::Result<()>>>(
        &self,
        connection: C,
        protocol: Protocol,
        activity: &Activity,
        finish: fn(Pin<&mut C>),
    ) -> hyper::Result<()> {
        let mut connection = pin!(connection);
        let opened = tokio::time::Instant::now();
        tokio::select! {
            served = connection.as_mut() => return served,
            () = activity.idle(FIRST_REQUEST) => return Ok(()),
            () = self.shutdown.begun() => {}
        }
        // A request may be on its way. Only GOAWAY, in HTTP/2, tells a client that it may repeat one.
        if matches!(protocol, Protocol::Http1) || !activity.has_requested() {
            let since = activity.last_request().unwrap_or(opened);
            tokio::select! {
                served = connection.as_mut() => return served,
                () = self.shutdown.grace_over(Grace::Request, since) => {}
            }
        }
        // Browsers open spare connections, which must not delay the shutdown.
        if !activity.has_requested() {
            return Ok(());
        }
        finish(connection.as_mut());
        connection.await
    }

    async fn answer(
        &self,
        request: Request<Incoming>,
        peer: IpAddr,
        activity: Activity,
    ) -> Response {
        activity.requested();
        let is_http1 = request.version() < Version::HTTP_2;
        let (mut parts, body) = request.into_parts();
        let (unread, body) = Unread::of(&parts, Body::new(body));
        let (began, kind) = (
            Instant::now(),
            routes::kind(&parts.method, parts.uri.path()),
        );
        // HTTP/2 has the host in the URI (RFC 9113 section 8.3.1).
        let authority = parts.uri.authority();
        if let Some(host) = authority.and_then(|host| HeaderValue::from_str(host.as_str()).ok()) {
            parts.headers.insert(header::HOST, host);
        }
        let source = self.gate.source(peer, &parts.headers);
        let arrival = source.arrival();
        let is_compressible = responses::accepts_gzip(&parts.headers);
        let memory = RequestMemory::new(&self.memory);
        let is_preflight = kind.is_jmap() && parts.method == Method::OPTIONS;
        let refusal = self.gate.refusal(&source, kind);
        let mut response = match refusal.or_else(|| is_preflight.then(responses::preflight)) {
            Some(response) => {
                drop(body);
                response
            }
            None => {
                if let Some(arrival) = &arrival {
                    parts.extensions.insert(arrival.clone());
                }
                parts.extensions.insert(memory.clone());
                let request = Request::from_parts(parts, body);
                let Ok(response) = self.router.clone().oneshot(request).await;
                response
            }
        };
        if responses::is_event_stream(&response) {
            response = response.map(|body| self.until_shutdown(body, &activity));
        } else if is_compressible {
            response = responses::compressed(response).await;
        }
        if kind.is_jmap() {
            responses::allow_any_origin(&mut response);
        }
        let is_reusable = unread.discard().await;
        if !is_reusable || (is_http1 && self.shutdown.is_begun()) {
            let close = HeaderValue::from_static("close");
            response.headers_mut().insert(header::CONNECTION, close);
        }
        responses::add_defaults(&mut response, arrival.as_ref().map(|own| &own.origin));
        self.metrics
            .answered(kind.label(), response.status(), began);
        memory.send(response).await
    }

    /// Ends an event stream at shutdown. The client then connects to another process.
    fn until_shutdown(&self, body: Body, activity: &Activity) -> Body {
        let (shutdown, open) = (self.shutdown.clone(), activity.event_stream());
        let opened = tokio::time::Instant::now();
        Body::from_stream(body.into_data_stream().take_until(async move {
            shutdown.grace_over(Grace::Events, opened).await;
            drop(open);
        }))
    }
}

/// Selects HTTP/2 if the client offers it.
fn with_http2(mut config: Arc<ServerConfig>, hello: &ClientHello<'_>) -> Arc<ServerConfig> {
    if hello
        .alpn()
        .is_some_and(|mut offered| offered.any(|name| name == HTTP2))
    {
        Arc::make_mut(&mut config).alpn_protocols = vec![HTTP2.to_vec()];
    }
    config
}

/// The name that a CA wants to validate in this handshake.
fn challenged(hello: &ClientHello<'_>) -> Option<Domain> {
    let is_challenge = hello.alpn()?.eq([challenge::ALPN]);
    hello.server_name().filter(|_| is_challenge)?.parse().ok()
}
