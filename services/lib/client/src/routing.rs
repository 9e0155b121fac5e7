//! The client of the routing service.

mod ldap;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use postino_config::{Duration, SettingError};
use postino_proto::account::v1::{
    AccessToken, AuthorizationCode, BeginSignOnRequest, BeginSignOnResponse,
};
use postino_proto::admin::v1::SsoProvider;
use postino_proto::routing::v1::authentication_client::AuthenticationClient;
use postino_proto::routing::v1::deployments_client::DeploymentsClient;
use postino_proto::routing::v1::forwarding_client::ForwardingClient;
use postino_proto::routing::v1::group_expansion_client::GroupExpansionClient;
use postino_proto::routing::v1::host_addresses_client::HostAddressesClient;
use postino_proto::routing::v1::oidc_client::OidcClient;
use postino_proto::routing::v1::outbound_client::OutboundClient;
use postino_proto::routing::v1::reporting_client::ReportingClient;
use postino_proto::routing::v1::reputation_client::ReputationClient;
use postino_proto::routing::v1::routing_client::RoutingClient as Stub;
use postino_proto::routing::v1::selectors_client::SelectorsClient;
use postino_proto::routing::v1::zones_client::ZonesClient;
use postino_proto::routing::v1::{
    CheckSenderRequest, CheckSenderResponse, LookUpSelectorRequest, LookUpSelectorResponse,
    ResolveRequest, ResolveResponse, RewriteRequest, RewriteResponse, VerifyRequest,
    VerifyResponse,
};
use postino_proto::routing::v1::{Deployment, GetDeploymentRequest};
use postino_proto::routing::v1::{DescribeZoneRequest, ZoneDescription};
use postino_proto::routing::v1::{ExpandGroupRequest, ExpandGroupResponse};
use postino_proto::routing::v1::{ExplainAddressRequest, ExplainAddressResponse};
use postino_proto::routing::v1::{FindDestinationsRequest, FindDestinationsResponse};
use postino_proto::routing::v1::{FindRouteRequest, FindRouteResponse};
use postino_proto::routing::v1::{LookUpClientRequest, LookUpClientResponse};
use postino_proto::routing::v1::{MatchHostsRequest, MatchHostsResponse};
use postino_proto::routing::v1::{OldServer, ProbeOldServerRequest};
use postino_proto::routing::v1::{ProbeProviderResponse, ProviderUser};
use postino_proto::{Fault, FaultKind};
use postino_telemetry::Role;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};
use tonic::{Code, Response, Status};

use crate::attempts::{Attempts, Callee, Cause};
use crate::failover::NOTICED;
use crate::retry::{BACKOFF, Repeat, Verdict, is_down, judge_call, timed_out};
use crate::{AdminToken, CallError, Channel, Channels};

/// How long a call looks for a routing process that reaches a store.
const WITHOUT_STORES: std::time::Duration = std::time::Duration::from_secs(10);

/// Section `[routing_client]`: connections from other roles to the routing service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RoutingClientConfig {
    /// Endpoints, http://HOST:PORT; used in turn. One that does not answer is skipped.
    pub endpoints: Vec<String>,
    /// Timeout for a call, including retries. Route lookups may wait for DNS.
    pub call_timeout: Duration,
    /// Timeout for one attempt.
    pub attempt_timeout: Duration,
}

impl Default for RoutingClientConfig {
    fn default() -> Self {
        Self {
            endpoints: Vec::new(),
            call_timeout: Duration::secs(30),
            attempt_timeout: Duration::secs(20),
        }
    }
}

impl RoutingClientConfig {
    /// Checks what the types cannot.
    pub fn check(&self) -> Result<(), SettingError> {
        let rules = [
            (
                self.attempt_timeout > Duration::default(),
                "attempt_timeout must not be 0",
            ),
            (
                self.attempt_timeout <= self.call_timeout,
                "attempt_timeout must be at most call_timeout",
            ),
        ];
        postino_config::check("routing_client", &rules)
    }
}

/// The routing service. All its calls only read, so they are repeated on the next endpoint until
/// the deadline. Cheap to clone.
#[derive(Clone)]
pub struct RoutingClient {
    config: Arc<RoutingClientConfig>,
    channels: Channels,
    turn: Arc<AtomicUsize>,
}

impl std::fmt::Debug for RoutingClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut client = f.debug_struct("RoutingClient");
        client.field("config", &self.config).finish_non_exhaustive()
    }
}

macro_rules! reads {
    ($($(#[$doc:meta])* $stub:ident::$name:ident($request:ty) -> $response:ty;)*) => {
        $(
            $(#[$doc])*
            #[postino_boxed::boxed]
            pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                const { assert!(matches!($stub::CALLS.$name.repeat, Repeat::Always)) };
                let max = self.channels.max_message();
                self.call($stub::CALLS.$name.path, |channel| {
                    let request = request.clone();
                    async move {
                        let mut stub = $stub::new(channel).max_decoding_message_size(max);
                        stub.$name(request).await.map(Response::into_inner)
                    }
                })
                .await
            }
        )*
    };
}

impl RoutingClient {
    /// The routing service behind the endpoints of `config`.
    pub fn new(config: RoutingClientConfig, channels: Channels) -> Self {
        channels.foresee(&config.endpoints);
        Self {
            config: Arc::new(config),
            channels,
            turn: Arc::default(),
        }
    }

    reads! {
        /// What to do with one RCPT.
        Stub::resolve(ResolveRequest) -> ResolveResponse;
        /// The same for a store that tests rules.
        Stub::preview_resolve(ResolveRequest) -> ResolveResponse;
        /// Whether an account may send from an address.
        Stub::check_sender(CheckSenderRequest) -> CheckSenderResponse;
        /// The route of a split domain.
        Stub::probe_old_server(ProbeOldServerRequest) -> OldServer;
        /// Each step from an address to its recipients.
        Stub::explain_address(ExplainAddressRequest) -> ExplainAddressResponse;
        /// The public names and sending addresses.
        DeploymentsClient::get_deployment(GetDeploymentRequest) -> Deployment;
        /// The TXT records of a DKIM selector; none if the lookup fails.
        SelectorsClient::look_up_selector(LookUpSelectorRequest) -> LookUpSelectorResponse;
        /// The names that have an address of one of the hosts.
        HostAddressesClient::match_hosts(MatchHostsRequest) -> MatchHostsResponse;
        /// SPF, DKIM, DMARC and ARC results for a message.
        AuthenticationClient::verify(VerifyRequest) -> VerifyResponse;
        /// The hosts for a message, with their TLS requirements.
        OutboundClient::find_route(FindRouteRequest) -> FindRouteResponse;
        /// DNS lists, reverse DNS and the HELO name of an SMTP client.
        ReputationClient::look_up_client(LookUpClientRequest) -> LookUpClientResponse;
        /// The reverse-path for forwarded copies of a message.
        ForwardingClient::rewrite(RewriteRequest) -> RewriteResponse;
        /// Fetches the metadata and keys of an OpenID Connect provider.
        OidcClient::probe_provider(SsoProvider) -> ProbeProviderResponse;
        /// The authorization request that starts a single sign-on.
        OidcClient::build_authorization(BeginSignOnRequest) -> BeginSignOnResponse;
        /// The user of an authorization code. The provider refuses a code that is repeated.
        OidcClient::redeem_code(AuthorizationCode) -> ProviderUser;
        /// The user of an access token.
        OidcClient::verify_access_token(AccessToken) -> ProviderUser;
        /// The targets of a page of a group's members.
        GroupExpansionClient::expand_group(ExpandGroupRequest) -> ExpandGroupResponse;
        /// The same for a store that tests rules.
        GroupExpansionClient::preview_group(ExpandGroupRequest) -> ExpandGroupResponse;
        /// Where a domain's aggregate reports go.
        ReportingClient::find_destinations(FindDestinationsRequest) -> FindDestinationsResponse;
    }

    /// The DNS records of a hosted domain, if the token's grant covers it.
    #[postino_boxed::boxed]
    pub async fn describe_zone(
        &self,
        token: &AdminToken,
        request: DescribeZoneRequest,
    ) -> Result<ZoneDescription, CallError> {
        self.call(ZonesClient::CALLS.describe_zone.path, |channel| {
            let request = token.attach(tonic::Request::new(request.clone()));
            async move {
                let mut stub = ZonesClient::new(channel);
                stub.describe_zone(request).await.map(Response::into_inner)
            }
        })
        .await
    }

    async fn call<R, A, F>(&self, path: &'static str, attempt: A) -> Result<R, CallError>
    where
        A: Fn(Channel) -> F,
        F: Future<Output = Result<R, Status>>,
    {
        let began = Instant::now();
        let mut deadline = began + self.config.call_timeout.get();
        let mut backoff = BACKOFF;
        let mut attempts = Attempts::new(path, None);
        loop {
            let choosing = Instant::now();
            let left = deadline.saturating_duration_since(choosing);
            let (endpoint, channel) = self.channel().await?;
            // The choice waits only while all endpoints are silent.
            if choosing.elapsed() >= NOTICED {
                let wait = attempts.begin(Callee::at(endpoint), choosing.into_std());
                wait.failed(&timed_out("no routing process answers"), Cause::Down);
            }
            let limit = left.min(self.config.attempt_timeout.get());
            let address = self.channels.address(endpoint, Role::Routing);
            let running = attempts.begin(Callee { endpoint, address }, Instant::now().into_std());
            let status = match timeout(limit, attempt(channel)).await {
                Ok(Ok(answer)) => {
                    running.answered(Code::Ok);
                    return Ok(answer);
                }
                Ok(Err(status)) => status,
                Err(_) => timed_out("no answer in time"),
            };
            if is_cut_off(&status) {
                self.channels.reconnect(endpoint, Role::Routing);
                deadline = deadline.min(began + WITHOUT_STORES);
            }
            let text = match judge_call(Role::Routing, endpoint, &status) {
                Verdict::Final(error) => {
                    running.answered(status.code());
                    return Err(error);
                }
                Verdict::Busy(fault) | Verdict::Moving(fault) => fault.message,
                Verdict::NodeDown(text) | Verdict::Lost(text) => text,
                Verdict::Elsewhere(_) => "the store has no leader".to_owned(),
            };
            // A routing process reports a store's outage in its response.
            let cause = match is_down(&status) {
                true => Cause::Down,
                false => Cause::Refused,
            };
            running.failed(&status, cause);
            let wait = backoff.advance_with_jitter(fastrand::f64());
            if Instant::now() + wait >= deadline {
                return Err(CallError::Unavailable(text));
            }
            tokio::time::sleep(wait).await;
        }
    }

    async fn channel(&self) -> Result<(&str, Channel), CallError> {
        let (endpoints, turn) = (
            &self.config.endpoints,
            self.turn.fetch_add(1, Ordering::Relaxed),
        );
        let Some(endpoint) = self.channels.choose(endpoints, Role::Routing, turn).await else {
            return Err(CallError::Unavailable(
                "no routing endpoint is configured".to_owned(),
            ));
        };
        let channel = self.channels.get(endpoint, Role::Routing);
        let channel = channel.map_err(|error| CallError::Unavailable(error.to_string()))?;
        Ok((endpoint, channel))
    }
}

/// Whether the routing process says that it reaches no store.
fn is_cut_off(status: &Status) -> bool {
    Fault::of(status).is_some_and(|fault| fault.kind == FaultKind::Uninitialised)
}
