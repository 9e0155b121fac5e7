//! Calls that stay in the process: what a stub sends goes to the server as it is, and so does the
//! answer, without the HTTP/2 that would be between them.

use std::error::Error;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use futures::Stream;
use postino_proto::multiplex::time_limit;
use tokio::sync::{mpsc, oneshot};
use tonic::ConnectError;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

use crate::channel::in_time;
use crate::failover;

/// Calls that wait to be taken.
const BACKLOG: usize = 64;

/// A call, and where its answer goes.
type Call = (Request<Body>, oneshot::Sender<Response<Body>>);

/// The way to one endpoint of this process, whoever listens there at the moment.
#[derive(Debug, Clone)]
pub(crate) struct Within(Arc<Mutex<mpsc::Sender<Call>>>);

/// Where the calls to one endpoint of this process arrive. Whoever takes a call and drops the sender
/// of its answer leaves open whether it was done; a sender that is closed belongs to a call that was
/// called off.
#[derive(Debug)]
pub struct InProcessListener(mpsc::Receiver<Call>);

impl Within {
    /// An endpoint, and who listens there.
    pub(crate) fn new() -> (Self, InProcessListener) {
        let (sender, receiver) = mpsc::channel(BACKLOG);
        let within = Self(Arc::new(Mutex::new(sender)));
        (within, InProcessListener(receiver))
    }

    /// Another listener takes over.
    pub(crate) fn listen_again(&self) -> InProcessListener {
        let (sender, receiver) = mpsc::channel(BACKLOG);
        *self.lock() = sender;
        InProcessListener(receiver)
    }

    fn lock(&self) -> MutexGuard<'_, mpsc::Sender<Call>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes a call. It has the time that its headers give it, as over the network.
    pub(crate) async fn call(
        self,
        request: Request<Body>,
    ) -> Result<Response<Body>, Box<dyn Error + Send + Sync>> {
        let limit = time_limit(request.headers());
        in_time(limit, pin!(self.hand_over(request))).await
    }

    async fn hand_over(
        self,
        request: Request<Body>,
    ) -> Result<Response<Body>, Box<dyn Error + Send + Sync>> {
        let (answer, answered) = oneshot::channel();
        let listener = self.lock().clone();
        if listener.send((request, answer)).await.is_err() {
            // As on a closed port: certainly nothing was done.
            return Err(ConnectError("this process does not run the service".into()).into());
        }
        let response = answered.await?;
        failover::reported(response.headers());
        Ok(response)
    }
}

impl Stream for InProcessListener {
    type Item = Call;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().0.poll_recv(cx)
    }
}

#[cfg(test)]
mod tests {
    use tonic::TimeoutExpired;

    use super::*;

    #[tokio::test]
    async fn a_call_that_nobody_takes_ends_in_time() {
        let (within, listener) = Within::new();
        let request = || {
            let mut request = Request::new(Body::empty());
            let limit = "20m".parse().expect("a value");
            request.headers_mut().insert("grpc-timeout", limit);
            request
        };
        let late = within.clone().call(request()).await.expect_err("too late");
        assert!(late.is::<TimeoutExpired>(), "{late}");
        drop(listener);
        let closed = within.call(request()).await.expect_err("nobody listens");
        assert!(closed.is::<ConnectError>(), "{closed}");
    }
}
