//! DNS lookups about the client, which routing makes.

use std::time::Duration;

use postino_client::{CallError, RoutingClient};
use postino_proto::routing::v1::{
    LookUpClientRequest, LookUpClientResponse, NameStatus, VerifyRequest, VerifyResponse,
};
use postino_types::Domain;

use crate::checks::Client;
use crate::waiting::Waiting;

/// The time that the call may take beyond its lookups.
const MARGIN: Duration = Duration::from_secs(1);

/// Asks routing, within `timeout`.
#[derive(Clone)]
pub(crate) struct ClientDns {
    pub(crate) routing: RoutingClient,
    pub(crate) timeout: Duration,
}

/// The client's host name, for content filters.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum ClientName {
    /// It was not looked up, or the lookup failed.
    #[default]
    Unchecked,
    /// The client has no forward-confirmed reverse DNS.
    Missing,
    Confirmed(Domain),
}

impl ClientDns {
    /// Fills in the request's timeout and sends it.
    pub(crate) async fn look_up(
        &self,
        mut request: LookUpClientRequest,
    ) -> Result<LookUpClientResponse, CallError> {
        request.timeout_ms = self.timeout_ms();
        self.in_time(self.routing.look_up_client(request)).await
    }

    /// Fills in the request's timeout and sends it.
    pub(crate) async fn verify(
        &self,
        mut request: VerifyRequest,
    ) -> Result<VerifyResponse, CallError> {
        request.timeout_ms = self.timeout_ms();
        self.in_time(self.routing.verify(request)).await
    }

    fn timeout_ms(&self) -> u32 {
        u32::try_from(self.timeout.as_millis()).unwrap_or(u32::MAX)
    }

    async fn in_time<T>(
        &self,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let _waiting = Waiting::for_authentication();
        let answer = tokio::time::timeout(self.timeout + MARGIN, call).await;
        answer.unwrap_or_else(|_| Err(CallError::Unavailable("timed out".to_owned())))
    }

    /// The name of a client. Users and local programs do not wait for a lookup.
    pub(crate) async fn name(&self, client: &Client) -> ClientName {
        let address = client.address.ip().to_canonical();
        if client.is_trusted() || address.is_loopback() {
            return ClientName::Unchecked;
        }
        let request = LookUpClientRequest {
            address: address.to_string(),
            reverse_dns: true,
            ..LookUpClientRequest::default()
        };
        let answer = self.look_up(request).await.unwrap_or_default();
        match (answer.reverse_dns(), answer.client_name.parse()) {
            (NameStatus::Unspecified, _) => ClientName::Unchecked,
            (NameStatus::Found, Ok(name)) => ClientName::Confirmed(name),
            _ => ClientName::Missing,
        }
    }
}
