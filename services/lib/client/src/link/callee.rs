//! Whether a connection has reached the process that it was meant for.
//!
//! Each call names the role that it expects, and a process refuses one that is meant for another. The endpoint
//! is then skipped until a probe has resolved its name again and passed the same check.
//!
//! A store outside the cluster does not know the names of the members.
//! So any fault also makes the client compare the connection's address with DNS.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use postino_proto::callee::{CHECK, CLUSTER, MISDIRECTED, ROLE};
use postino_proto::fault::KIND;
use postino_proto::multiplex;
use postino_telemetry::Role;
use tonic::body::Body;
use tonic::codegen::http::header::{CONTENT_TYPE, TE};
use tonic::codegen::http::{HeaderMap, HeaderValue, Method, Request, Response, Uri};
use tonic::transport::Channel;
use tonic::{ConnectError, Status};
use tower::ServiceExt as _;

use super::{Connection, Link, Target};
use crate::channel::{BoxError, host_name};
use crate::dial::{Cause, Failure, Peer};
use crate::failover;
use crate::lane::Lane;
use crate::multiplexer::{Multiplexer, ordinary};

/// The least time between two comparisons of a link's address with DNS.
const COMPARISON_PAUSE: Duration = Duration::from_secs(2);

/// A link, as its channels see it. A trait object keeps its type out of every future that holds a channel.
pub(super) trait Owner: Send + Sync {
    /// The connection that has replaced connection `id`, if any has.
    fn successor(&self, id: u64, lane: Lane) -> Option<Connection>;
    /// The server of connection `id` has refused a call as misdirected.
    fn misdirected(self: Arc<Self>, id: u64, failure: &Failure);
    /// Replaces the connections if the endpoint's name no longer leads to `peer`.
    fn compare_with_dns(self: Arc<Self>, peer: &Peer);
}

/// The connection of a link that a channel uses.
#[derive(Clone)]
pub(super) struct Origin {
    pub(super) link: Arc<dyn Owner>,
    pub(super) lane: Lane,
    pub(super) id: u64,
    pub(super) peer: Peer,
}

/// A channel whose calls name the role that they expect. A refused call fails as on a closed port, so every
/// caller knows that it was not executed.
#[derive(Clone)]
pub(crate) struct Checked {
    pub(super) channel: Channel,
    pub(super) multiplexer: Option<Multiplexer>,
    pub(super) role: Role,
    pub(super) origin: Option<Origin>,
}

impl fmt::Debug for Checked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a channel to the role {}", self.role)
    }
}

impl Checked {
    /// For a connection that belongs to no link.
    pub(crate) fn alone(channel: Channel, role: Role) -> Self {
        Self {
            channel,
            multiplexer: None,
            role,
            origin: None,
        }
    }

    /// Moves to the link's current connection, because a caller may keep a channel for long.
    fn follow_link(&mut self) {
        if let Some(origin) = &mut self.origin
            && let Some(current) = origin.link.successor(origin.id, origin.lane)
        {
            (origin.id, origin.peer) = (current.id, current.peer);
            (self.channel, self.multiplexer) = (current.channel, current.multiplexer);
        }
    }

    pub(crate) fn call(
        &mut self,
        mut request: Request<Body>,
    ) -> BoxFuture<'static, Result<Response<Body>, BoxError>> {
        let role = HeaderValue::from_static(self.role.as_str());
        request.headers_mut().insert(ROLE, role);
        self.follow_link();
        let (channel, origin) = (self.channel.clone(), self.origin.clone());
        let method = multiplex::method(request.uri().path().as_bytes());
        let answer = match (self.multiplexer.clone(), method) {
            (Some(multiplexer), Some(method)) => multiplexer.call(channel, method, request),
            _ => ordinary(channel, request),
        };
        Box::pin(async move {
            let outcome = answer.await;
            outcome.and_then(|response| inspect(response, origin))
        })
    }
}

/// Tells the link what a response shows about its server.
fn inspect(response: Response<Body>, origin: Option<Origin>) -> Result<Response<Body>, BoxError> {
    let headers = response.headers();
    failover::reported(headers);
    // Only a call that has failed at once has its status in the headers.
    let Some(code) = headers.get("grpc-status") else {
        return Ok(response);
    };
    if let Some(failure) = refusal(headers) {
        if let Some(origin) = origin {
            origin.link.misdirected(origin.id, &failure);
        }
        return Err(ConnectError(failure.text.into()).into());
    }
    // 12 is UNIMPLEMENTED, as from a process of another role.
    let is_suspect = code.as_bytes() == b"12" || headers.contains_key(KIND);
    if is_suspect && let Some(origin) = origin {
        origin.link.compare_with_dns(&origin.peer);
    }
    Ok(response)
}

fn refusal(headers: &HeaderMap) -> Option<Failure> {
    if !headers.contains_key(MISDIRECTED) {
        return None;
    }
    Some(Failure {
        cause: Cause::Misdirected,
        text: Status::from_header_map(headers)?.message().to_owned(),
    })
}

/// A request that the server only checks.
pub(super) fn check_request(target: &Target) -> Request<Body> {
    let mut request = Request::new(Body::empty());
    *request.method_mut() = Method::POST;
    *request.uri_mut() = Uri::from_static(CHECK);
    let headers = request.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    headers.insert(TE, HeaderValue::from_static("trailers"));
    headers.insert(ROLE, HeaderValue::from_static(target.role.as_str()));
    if let Some(Ok(cluster)) = target.cluster.id().map(HeaderValue::from_str) {
        headers.insert(CLUSTER, cluster);
    }
    request
}

/// Sends a [`check_request`]. Any response but a refusal passes.
pub(super) fn check(
    channel: Channel,
    request: Request<Body>,
) -> BoxFuture<'static, Result<(), Failure>> {
    let answer = channel.oneshot(request);
    Box::pin(async move {
        match answer.await {
            Ok(response) => refusal(response.headers()).map_or(Ok(()), Err),
            Err(_) => Err(Failure::closed()),
        }
    })
}

impl Owner for Link {
    fn successor(&self, id: u64, lane: Lane) -> Option<Connection> {
        let mut state = self.lock();
        (state.connection.id != id).then(|| self.connection_for(&mut state, lane))
    }

    fn misdirected(self: Arc<Self>, id: u64, failure: &Failure) {
        let mut state = self.lock();
        // The probes must go on for a caller that keeps its channel.
        state.used = Instant::now();
        let is_current = state.connection.id == id;
        drop(state);
        if is_current {
            self.failed(failure);
        }
    }

    fn compare_with_dns(self: Arc<Self>, peer: &Peer) {
        let (mut state, now) = (self.lock(), Instant::now());
        if state.compared.is_some_and(|at| now < at + COMPARISON_PAUSE) {
            return;
        }
        state.compared = Some(now);
        drop(state);
        let (Some(name), Some(peer)) = (host_name(&self.target.endpoint), peer.get()) else {
            return;
        };
        let lookup = self.target.dialer.names().addresses(name);
        postino_task::spawn(async move {
            let found = lookup.await;
            if found.is_ok_and(|found| found.iter().all(|it| it.ip() != peer.ip())) {
                self.follow_dns().await;
            }
        });
    }
}

impl Link {
    /// Replaces the connections if the name now leads to the right process. One name server may still be
    /// stale when another is correct, and its answer must not end a connection that works.
    async fn follow_dns(self: Arc<Self>) {
        let Ok(connection) = self.probe().await else {
            return;
        };
        let checked = check(connection.channel.clone(), check_request(&self.target));
        if checked.await.is_ok() {
            self.adopt(connection);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retry::{Verdict, judge};

    #[test]
    fn a_misdirected_call_is_safe_to_repeat_and_its_mark_is_not_forwarded() {
        let response = || -> Response<Body> { Status::unavailable("another store").into_http() };
        assert!(inspect(response(), None).is_ok());
        let mut refused = response();
        let mark = HeaderValue::from_static("1");
        refused.headers_mut().insert(MISDIRECTED, mark);
        let status = Status::from_error(inspect(refused, None).expect_err("a refusal"));
        assert_eq!(judge(&status), Verdict::NodeDown("another store".into()));
        assert!(status.metadata().is_empty());
    }
}
