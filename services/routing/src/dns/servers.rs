//! Failover between name servers.
//!
//! hickory's pool returns the first SERVFAIL, REFUSED or referral that any server gives, so one broken
//! server would hide the healthy ones. Each server therefore gets a client of its own.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{BoxStream, FuturesUnordered};
use futures::{FutureExt as _, StreamExt as _};
use hickory_resolver::net::xfer::FirstAnswer as _;
use hickory_resolver::net::{DnsError, DnsHandle, NetError};
use hickory_resolver::proto::op::{DnsRequest, DnsResponse, ResponseCode};

/// How long a server has to answer before the next one is asked as well.
const HEAD_START: Duration = Duration::from_secs(1);

/// One client for each name server, in the configured order. Clones share them.
#[derive(Clone)]
pub(super) struct Servers<C>(Arc<[Server<C>]>);

struct Server<C> {
    client: C,
    /// A later server answered first the last time, so this one gets no head start.
    slow: AtomicBool,
}

impl<C> Servers<C> {
    pub(super) fn new(clients: impl IntoIterator<Item = C>) -> Self {
        let servers = clients.into_iter().map(|client| Server {
            client,
            slow: AtomicBool::new(false),
        });
        Self(servers.collect())
    }

    /// The first answer, positive or negative. If every server fails, the last failure.
    pub(super) async fn ask<T>(
        &self,
        ask: impl Fn(&C) -> BoxFuture<'_, Result<T, NetError>>,
    ) -> Result<T, NetError> {
        let mut running = FuturesUnordered::new();
        let mut pending = Vec::new();
        let mut next = 0;
        let mut failure = NetError::NoConnections;
        loop {
            let mut wait = Duration::MAX;
            if let Some(server) = self.0.get(next) {
                let index = next;
                running.push(ask(&server.client).map(move |result| (index, result)));
                pending.push(index);
                next += 1;
                wait = match server.slow.load(Ordering::Relaxed) {
                    true => Duration::ZERO,
                    false => HEAD_START,
                };
            }
            let (index, result) = match tokio::time::timeout(wait, running.next()).await {
                Ok(Some(ended)) => ended,
                Ok(None) => return Err(failure),
                Err(_) => continue,
            };
            pending.retain(|other| *other != index);
            self.0[index].slow.store(false, Ordering::Relaxed);
            match result {
                Err(error) if !is_denial(&error) => failure = error,
                answer => {
                    for overtaken in pending.into_iter().filter(|other| *other < index) {
                        self.0[overtaken].slow.store(true, Ordering::Relaxed);
                    }
                    return answer;
                }
            }
        }
    }
}

impl<C: DnsHandle> DnsHandle for Servers<C> {
    type Response = BoxStream<'static, Result<DnsResponse, NetError>>;
    type Runtime = C::Runtime;

    fn send(&self, request: DnsRequest) -> Self::Response {
        let servers = self.clone();
        let answer = async move {
            servers
                .ask(|client| client.send(request.clone()).first_answer().boxed())
                .await
        };
        answer.into_stream().boxed()
    }
}

/// Whether the error says that the name or its records do not exist. NS records without an SOA record
/// are a referral instead, which says nothing about the name (RFC 2308 section 2.2).
pub(super) fn is_denial(error: &NetError) -> bool {
    let NetError::Dns(DnsError::NoRecordsFound(none)) = error else {
        return false;
    };
    match none.response_code {
        ResponseCode::NXDomain => true,
        ResponseCode::NoError => none.soa.is_some() || none.ns.is_none(),
        _ => false,
    }
}
