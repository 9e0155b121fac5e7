//! The port of probes and of Prometheus: `/healthz`, `/readyz`, `/metrics`, and what probes ask by gRPC
//! (`health`).

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use bytes::Bytes;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto;
use hyper_util::service::TowerToHyperService;
use postino_telemetry::{MetricsFormat, Registry};
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::places::Places;
use crate::{
    Acceptor, Connection, ListenerMetrics, NetConfig, NetworkRate, Shutdown, health, serve_sessions,
};

/// Connections at once. Whoever may ask here asks now and then.
const CONNECTIONS: usize = 256;
/// How long a connection may last: Prometheus waits no longer for a page either.
const LONGEST: Duration = Duration::from_secs(10);

/// Whether the process is ready, and what it waits for until it is; clones share it.
#[derive(Debug, Clone)]
pub struct Readiness {
    parts: Arc<Mutex<BTreeMap<String, bool>>>,
    stopping: Shutdown,
}

impl Readiness {
    /// Ready, until something is to be waited for, or `stopping` has begun.
    pub fn new(stopping: Shutdown) -> Self {
        Self {
            parts: Arc::default(),
            stopping,
        }
    }

    /// Says that a part is not ready.
    pub fn wait_for(&self, part: &str) {
        self.set(part, false);
    }

    /// Says that a part is ready.
    pub fn ready(&self, part: &str) {
        self.set(part, true);
    }

    /// Why the process is not ready; `None` if it is.
    pub fn obstacle(&self) -> Option<String> {
        if self.stopping.is_begun() {
            return Some("stopping".to_owned());
        }
        let parts = self.parts.lock().unwrap_or_else(PoisonError::into_inner);
        let missing = parts.iter().filter(|(_, ready)| !**ready);
        let missing: Vec<&str> = missing.map(|(part, _)| part.as_str()).collect();
        (!missing.is_empty()).then(|| format!("waiting for {}", missing.join(", ")))
    }

    fn set(&self, part: &str, ready: bool) {
        self.parts
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(part.to_owned(), ready);
    }
}

/// What the endpoint answers from.
#[derive(Clone)]
pub struct HttpService {
    /// Answers `/readyz`, and probes by gRPC.
    pub readiness: Readiness,
    /// Answers `/metrics`.
    pub metrics: Registry,
}

/// Serves until `shutdown` has begun. That may be long after the process is no longer ready: who asks
/// meanwhile is told that it is stopping.
#[postino_boxed::boxed]
pub async fn serve_http(listener: TcpListener, service: HttpService, shutdown: Shutdown) {
    let acceptor = Acceptor {
        config: NetConfig {
            // Nobody is turned away: a probe without an answer ends the process.
            connections: usize::MAX,
            per_address: usize::MAX,
            ..NetConfig::default()
        },
        implicit_tls: None,
        rate: NetworkRate::per_minute(0, &[]),
        busy: Bytes::new(),
        too_often: Bytes::new(),
        metrics: ListenerMetrics::default(),
    };
    let places = Arc::new(Places::new(CONNECTIONS));
    let (router, until) = (router(service), shutdown.clone());
    let session = move |connection: Connection| {
        let place = places.take(connection.peer_address().ip());
        let serving = session(connection, router.clone(), until.clone());
        async move {
            place.hold(serving).await;
        }
    };
    serve_sessions(listener, acceptor, shutdown, session).await;
}

fn router(service: HttpService) -> Router {
    let HttpService { readiness, metrics } = service;
    let probes = health::server(readiness.clone());
    let readyz = async move || match readiness.obstacle() {
        None => (StatusCode::OK, "ready\n".to_owned()),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")),
    };
    let metrics = async move |headers: HeaderMap| {
        let accept = headers.get_all(header::ACCEPT).iter();
        let accept: Vec<&str> = accept.filter_map(|value| value.to_str().ok()).collect();
        let format = MetricsFormat::accepted(&accept.join(","));
        let kind = [(header::CONTENT_TYPE, format.content_type())];
        (kind, metrics.encode(format)).into_response()
    };
    Router::new()
        .route("/healthz", get(async || "alive\n"))
        .route("/readyz", get(readyz))
        .route("/metrics", get(metrics))
        .route_service("/grpc.health.v1.Health/{method}", probes)
}

/// One connection: a request by HTTP/1, or HTTP/2, which gRPC speaks.
async fn session(connection: Connection, router: Router, shutdown: Shutdown) {
    let client = connection.peer_address();
    let mut server = auto::Builder::new(TokioExecutor::new());
    server.http1().keep_alive(false);
    let service = TowerToHyperService::new(router);
    let mut serving = pin!(server.serve_connection(TokioIo::new(connection), service));
    let served = async {
        tokio::select! {
            served = serving.as_mut() => return served,
            () = shutdown.begun() => serving.as_mut().graceful_shutdown(),
        }
        serving.as_mut().await
    };
    match timeout(LONGEST, served).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::debug!(%client, %error, "a request was aborted"),
        Err(_) => tracing::debug!(%client, "a connection lasted too long"),
    }
}
