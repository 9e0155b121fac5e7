//! Smart hosts and transport security: which TLS a connection to the next hop requires.
//!
//! `selection` and `requirement` decide without I/O. `dane` and `sts` look up published policies.

mod dane;
mod dnssec;
mod metrics;
mod require_tls;
mod requirement;
mod selection;
mod sts;
mod sts_fetch;
mod sts_policy;

use std::sync::Arc;

use futures::FutureExt as _;
use postino_client::StoreClient;
use postino_config::outbound::{OutboundConfig, OutboundConfigError, TlsLevel as Configured};
use postino_net::{ClientTls, ClientTlsError};
use postino_proto::mail::v1::TlsOption;
use postino_proto::routing::v1::{Hosts, Route, TlsLevel};
use postino_telemetry::{Registry, mark};
use postino_types::{Domain, Reply};
use tracing::Instrument as _;

use self::dane::{Dane, DaneLookup, Destination};
use self::dnssec::Dnssec;
use self::metrics::PolicyMetrics;
pub(crate) use self::requirement::Requirement;
use self::selection::Selection;
use self::sts::{Sts, StsLookup};
use self::sts_fetch::Fetcher;
use crate::config::RoutingConfig;
use crate::dns::validator::Validator;
use crate::dns::{DnsSetupError, Resolver};
use crate::metrics::Metrics;
use crate::stages::Stages;
use crate::transport::NextHop;

/// Why the settings of `[outbound]` cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OutboundError {
    /// A setting is invalid.
    #[error(transparent)]
    Config(#[from] OutboundConfigError),
    /// The resolver or its trust anchors cannot be set up.
    #[error(transparent)]
    Dns(#[from] DnsSetupError),
    /// The CAs cannot be loaded.
    #[error(transparent)]
    Tls(#[from] ClientTlsError),
}

/// The configured and the published policies of destinations.
pub(crate) struct Policies {
    pub(crate) selection: Selection,
    dane: DaneLookup,
    dane_by_default: bool,
    sts: Option<StsLookup>,
    smtp_port: u16,
    metrics: PolicyMetrics,
}

impl Policies {
    pub(crate) fn new(
        routing: &RoutingConfig,
        config: &OutboundConfig,
        store: StoreClient,
        dns_metrics: Metrics,
        registry: &Registry,
    ) -> Result<Self, OutboundError> {
        let metrics = PolicyMetrics::new(registry);
        let validator = Validator::new(routing, config.trust_anchor_file.as_deref())?;
        let dnssec = Dnssec::new(validator, metrics.clone());
        let timeout = routing.lookup_timeout.get();
        let fetcher = Fetcher {
            resolver: Arc::new(Resolver::new(routing, dns_metrics)?),
            tls: ClientTls::with_extra_ca(config.ca_file.as_deref(), timeout)?,
            port: config.mta_sts_port,
            timeout,
            stages: Stages::new(routing.max_lookups),
        };
        let sts = || StsLookup::new(fetcher, store, routing, metrics.clone());
        Ok(Self {
            selection: Selection::new(config)?,
            dane: DaneLookup::new(dnssec, routing, metrics.clone()),
            dane_by_default: config.dane,
            sts: config.mta_sts.then(sts),
            smtp_port: routing.smtp_port,
            metrics,
        })
    }

    /// Applies a domain's policies to its plan; both are looked up concurrently. `next_hop` is the
    /// domain's entry in `routing.routes`, and `tls` is what the sender asks for.
    pub(crate) async fn secure(
        &self,
        domain: &Domain,
        next_hop: Option<&NextHop>,
        tls: TlsOption,
        plan: impl Future<Output = Result<Hosts, Reply>>,
    ) -> Result<Route, Reply> {
        let configured = self.selection.level(domain);
        let has_mx = next_hop.is_none() && !domain.is_literal();
        if tls == TlsOption::Required {
            return Box::pin(self.require_tls(domain, next_hop, Box::pin(plan))).await;
        }
        // RFC 8689 section 4.2.2: the sender can waive the domain's policies, but not the operator's.
        if configured.is_none() && (!has_mx || tls == TlsOption::Optional) {
            return Requirement::fixed(TlsLevel::May).apply(domain, plan.await);
        }
        let span = tracing::info_span!(
            "tls.policy",
            mail.recipient_domain = %domain,
            tls.level = tracing::field::Empty,
        );
        let requirement = Box::pin(self.requirement(domain, next_hop, configured));
        let (plan, requirement) =
            unless_deferred(plan, requirement.instrument(span.clone())).await?;
        let unplanned = plan.as_ref().err().cloned();
        let route = requirement.apply(domain, plan);
        match &route {
            Ok(route) => {
                let level = route.hops.first().map_or("", |hop| hop.tls().label());
                span.record("tls.level", level);
                self.metrics.decided(level);
            }
            Err(reply) if unplanned.as_ref() == Some(reply) => {}
            Err(reply) => {
                mark::text(&span, "mail.reason", reply);
                mark::failed(&span, "the policy allows no host");
                self.metrics.decided("failed");
            }
        }
        route.map(|route| Route {
            by_mx: has_mx,
            ..route
        })
    }

    async fn requirement(
        &self,
        domain: &Domain,
        next_hop: Option<&NextHop>,
        configured: Option<Configured>,
    ) -> Requirement {
        let uses_dane = match configured {
            Some(Configured::None) => return Requirement::fixed(TlsLevel::None),
            Some(Configured::May) => return Requirement::fixed(TlsLevel::May),
            Some(Configured::Encrypt) => return Requirement::fixed(TlsLevel::Encrypt),
            Some(Configured::Verify) => return Requirement::fixed(TlsLevel::Verify),
            Some(Configured::Dane) => true,
            None => self.dane_by_default,
        };
        let (destination, sts) = match next_hop {
            Some(hop) if hop.address().is_none() => {
                (Destination::Host(hop.host.clone(), hop.port), None)
            }
            None if !domain.is_literal() => (
                Destination::Mx(domain.to_string(), self.smtp_port),
                self.sts.as_ref(),
            ),
            // An IP address publishes no policy.
            _ => return Requirement::fixed(TlsLevel::May),
        };
        let dane = async {
            match uses_dane {
                true => self.dane.status(destination).await,
                false => Arc::new(Dane::Off),
            }
        };
        let sts = async {
            match sts {
                Some(lookup) => lookup.status(domain.as_str()).await,
                None => Sts::Absent,
            }
        };
        let (dane, sts) = tokio::join!(dane, sts);
        Requirement {
            level: TlsLevel::May,
            dane,
            sts,
        }
    }
}

/// Waits for both, unless the plan fails temporarily: no policy changes that result.
async fn unless_deferred(
    plan: impl Future<Output = Result<Hosts, Reply>>,
    requirement: impl Future<Output = Requirement>,
) -> Result<(Result<Hosts, Reply>, Requirement), Reply> {
    let plan = plan.map(|plan| match plan {
        Err(reply) if reply.code() < 500 => Err(reply),
        plan => Ok(plan),
    });
    tokio::try_join!(plan, requirement.map(Ok))
}
