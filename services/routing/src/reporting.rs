//! The `Reporting` gRPC service: where a domain's aggregate reports go.

use postino_proto::routing::v1::reporting_server::{Reporting, ReportingServer};
use postino_proto::routing::v1::{
    FindDestinationsRequest, FindDestinationsResponse, ReportDestination,
};
use postino_proto::store::v1::ReportKind;
use postino_report::{Destination, Kind, PolicyRecord};
use postino_sender_policy::dmarc::organizational_domain;
use postino_sender_policy::{DnsFailure, txt};
use postino_types::Domain;
use tonic::{Request, Response, Status};

use crate::config::RoutingConfig;
use crate::dns::{DnsSetupError, Resolver};
use crate::metrics::Metrics;

/// Looks up report destinations for the queue.
pub struct ReportingService(Resolver);

impl ReportingService {
    /// A service that asks the name server of `config`.
    pub fn new(config: &RoutingConfig, metrics: Metrics) -> Result<Self, DnsSetupError> {
        Resolver::new(config, metrics).map(Self)
    }

    /// The server to mount.
    pub fn server(self) -> ReportingServer<Self> {
        ReportingServer::new(self)
    }

    /// RFC 7489 section 7.1: an external destination must agree, and may name other addresses at its
    /// own domain.
    async fn verified(
        &self,
        domain: &str,
        to: Destination,
    ) -> Result<Vec<Destination>, DnsFailure> {
        let host = to.address.domain().as_str();
        let organization = |name| organizational_domain(&self.0, name);
        if host == domain || organization(host).await? == organization(domain).await? {
            return Ok(vec![to]);
        }
        // Unlike a policy, the agreement may be one of several records.
        let texts = txt(&self.0, &format!("{domain}._report._dmarc.{host}")).await?;
        let parse = |text: &String| PolicyRecord::select(Kind::Dmarc, [text.as_str()].into_iter());
        let Some(consent) = texts.iter().find_map(parse) else {
            tracing::info!(
                domain,
                host,
                "an external report destination has not agreed"
            );
            return Ok(Vec::new());
        };
        let mut others = consent.destinations();
        if others.is_empty() {
            return Ok(vec![to]);
        }
        others.retain(|other| other.address.domain() == to.address.domain());
        Ok(others)
    }

    async fn destinations(&self, kind: Kind, domain: &str) -> Result<Vec<Destination>, DnsFailure> {
        let name = match kind {
            Kind::Dmarc => format!("_dmarc.{domain}"),
            Kind::Tls => format!("_smtp._tls.{domain}"),
        };
        let texts = txt(&self.0, &name).await?;
        let record = PolicyRecord::select(kind, texts.iter().map(String::as_str));
        let listed = record.map(|it| it.destinations()).unwrap_or_default();
        if kind == Kind::Tls {
            return Ok(listed);
        }
        let (mut verified, mut failure) = (Vec::new(), None);
        for destination in listed {
            match self.verified(domain, destination).await {
                Ok(found) => verified.extend(found),
                Err(failed) => failure = Some(failed),
            }
        }
        // One destination's broken DNS must not cost the others their report.
        match failure {
            Some(failed) if verified.is_empty() => Err(failed),
            _ => Ok(verified),
        }
    }
}

#[tonic::async_trait]
impl Reporting for ReportingService {
    async fn find_destinations(
        &self,
        request: Request<FindDestinationsRequest>,
    ) -> Result<Response<FindDestinationsResponse>, Status> {
        let request = request.into_inner();
        let (kind, domain) = match (request.kind(), request.domain.parse::<Domain>()) {
            (ReportKind::Dmarc, Ok(domain)) => (Kind::Dmarc, domain),
            (ReportKind::Tls, Ok(domain)) => (Kind::Tls, domain),
            _ => return Err(Status::invalid_argument("invalid kind or domain")),
        };
        let found = self.destinations(kind, domain.as_str()).await;
        let destination = |to: Destination| ReportDestination {
            address: to.address.to_string(),
            max_size: to.max_size,
        };
        Ok(Response::new(FindDestinationsResponse {
            dns_failed: found.is_err(),
            destinations: found.into_iter().flatten().map(destination).collect(),
        }))
    }
}
