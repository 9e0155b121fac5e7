//! A tower layer for gRPC servers: each call runs for the role that serves it, and a call that
//! carries a trace runs in a span of its own. A response reports the [`outage`] that has delayed it.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use tonic::codegen::http::{Request, Response};
use tonic::{Code, Status};
use tower::{Layer, Service};
use tracing::{Instrument, Span};

use crate::role::{self, Role};
use crate::{mark, outage, propagate};

/// Calls that last, or that come all the time, get no span.
const QUIET: [&str; 8] = [
    // Each of its messages has a span.
    "DeliverBatch",
    "Watch",
    "WatchAccounts",
    "Follow",
    "HoldMaildrop",
    "GetTopology",
    "Announce",
    "RenewLease",
];

/// Makes [`ServerTrace`] services.
#[derive(Debug, Clone, Copy, Default)]
pub struct ServerTraceLayer;

impl<S> Layer<S> for ServerTraceLayer {
    type Service = ServerTrace<S>;

    fn layer(&self, inner: S) -> ServerTrace<S> {
        ServerTrace { inner }
    }
}

/// A gRPC server whose calls join their caller's trace.
#[derive(Debug, Clone)]
pub struct ServerTrace<S> {
    inner: S,
}

impl<S, B, R> Service<Request<B>> for ServerTrace<S>
where
    S: Service<Request<B>, Response = Response<R>> + Send,
    S::Future: Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Pin<Box<dyn Future<Output = Result<S::Response, S::Error>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let served_by = Role::of_grpc_path(request.uri().path());
        let span = server_span(&request);
        let call = outage::collect(self.inner.call(request));
        let call = async move {
            let (mut answer, met) = call.await;
            if let (Ok(answer), Some(met)) = (&mut answer, met) {
                met.add_header(answer.headers_mut());
            }
            if let Ok(answer) = &answer
                && let Some(status) = Status::from_header_map(answer.headers())
            {
                record_call_status(&status);
            }
            answer
        };
        let call = call.instrument(span);
        match served_by {
            Some(served_by) => Box::pin(role::role(served_by, call)),
            None => Box::pin(call),
        }
    }
}

/// Notes in the current span how a call ended that failed. It is an error if it is the server's: a caller that sent
/// something wrong, or came to the wrong node, is told so, and goes on from there.
pub fn record_call_status(status: &Status) {
    let span = Span::current();
    if status.code() == Code::Ok || span.is_disabled() {
        return;
    }
    span.record("rpc.grpc.status_code", i32::from(status.code()));
    let ours = [
        Code::Unknown,
        Code::DeadlineExceeded,
        Code::Internal,
        Code::DataLoss,
    ];
    if ours.contains(&status.code()) {
        mark::failed(&span, "the call failed");
    }
}

/// The span of one call; none if the caller sent no trace.
fn server_span<B>(request: &Request<B>) -> Span {
    if !request.headers().contains_key("traceparent") {
        return Span::none();
    }
    let span = call_span(request.uri().path());
    if !span.is_none() {
        propagate::extract_headers(request.headers()).adopt(&span);
    }
    span
}

/// The server's span for a call of the gRPC method at `path`; none if the call is a quiet one, or no role serves it.
pub fn call_span(path: &str) -> Span {
    let parts = path.trim_start_matches('/').split_once('/');
    let (Some(served_by), Some((service, method))) = (Role::of_grpc_path(path), parts) else {
        return Span::none();
    };
    if QUIET.contains(&method) || service.starts_with("postino.raft.") {
        return Span::none();
    }
    // The span is made inside the role, since its target is this shared library.
    role::with_role(served_by, || method_span("server", service, method))
}

/// The client's span for a call of the gRPC method at `path` on `server`, `HOST:PORT`, which has ended with `code`.
pub fn client_span(path: &str, server: &str, code: Code) -> Span {
    let Some((service, method)) = path.trim_start_matches('/').split_once('/') else {
        return Span::none();
    };
    let span = method_span("client", service, method);
    span.record("rpc.grpc.status_code", i32::from(code));
    let (host, port) = server.rsplit_once(':').unwrap_or((server, ""));
    mark::text(&span, "server.address", host.trim_matches(['[', ']']));
    if let Ok(port) = port.parse() {
        mark::number(&span, "server.port", port);
    }
    span
}

fn method_span(kind: &str, service: &str, method: &str) -> Span {
    let short = service.rsplit('.').next().unwrap_or(service);
    tracing::info_span!(
        "rpc",
        otel.name = %format_args!("{short}/{method}"),
        otel.kind = kind,
        rpc.system = "grpc",
        rpc.service = service,
        rpc.method = method,
        rpc.grpc.status_code = tracing::field::Empty,
        // Recorded by calls that are about a letter or a recipient.
        mail.queue_id = tracing::field::Empty,
        email.message_id = tracing::field::Empty,
        mail.recipient_domain = tracing::field::Empty,
        mail.outcome = tracing::field::Empty,
        smtp.reply_code = tracing::field::Empty,
    )
}
