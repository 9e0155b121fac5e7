//! The `Reporting` gRPC service: where a domain's aggregate reports go.

use postino_proto::routing::v1::reporting_server::{Reporting, ReportingServer};
use postino_proto::routing::v1::{
    FindDestinationsRequest, FindDestinationsResponse, ReportDestination,
};
use postino_proto::store::v1::ReportKind;
use postino_report::{Destination, Kind, PolicyRecord};
use postino_types::Domain;
use tonic::{Request, Response, Status};

use crate::config::RoutingConfig;
use crate::dns::{DnsSetupError, Resolver};
use crate::metrics::Metrics;
use crate::records::Answer;
use crate::zone::{self, Data};

/// The longest DNS name (RFC 1035 section 2.3.4).
const NAME_LIMIT: usize = 253;

/// Looks up report destinations for the queue.
pub struct ReportingService(Resolver);

/// A lookup had no usable answer.
struct DnsFailed;

impl ReportingService {
    /// A service that asks the name server of `config`.
    pub fn new(config: &RoutingConfig, metrics: Metrics) -> Result<Self, DnsSetupError> {
        Resolver::new(config, metrics).map(Self)
    }

    /// The server to mount.
    pub fn server(self) -> ReportingServer<Self> {
        ReportingServer::new(self)
    }

    async fn record(&self, kind: Kind, name: String) -> Result<Option<PolicyRecord>, DnsFailed> {
        if name.len() > NAME_LIMIT {
            return Ok(None);
        }
        let answer = self.0.look_up(&name, zone::Kind::Txt).await;
        if matches!(answer, Answer::Failed(_)) {
            return Err(DnsFailed);
        }
        let texts = answer.records().iter().filter_map(|data| match data {
            Data::Text(text) => Some(text.as_str()),
            _ => None,
        });
        Ok(PolicyRecord::select(kind, texts))
    }

    /// The organizational domain, by the tree walk of RFC 9989 section 4.10.2.
    async fn organization(&self, domain: &str) -> Result<String, DnsFailed> {
        let labels: Vec<&str> = domain.split('.').collect();
        let parents = labels.len().saturating_sub(7).max(1)..labels.len();
        let mut found = 0;
        for start in std::iter::once(0).chain(parents) {
            let name = format!("_dmarc.{}", labels[start..].join("."));
            let Some(record) = self.record(Kind::Dmarc, name).await? else {
                continue;
            };
            match record.tag("psd") {
                Some("y") if start > 0 => return Ok(labels[start - 1..].join(".")),
                Some("n") => return Ok(labels[start..].join(".")),
                _ => found = start,
            }
        }
        Ok(labels[found..].join("."))
    }

    /// RFC 7489 section 7.1: an external destination must agree, and may name other addresses at its
    /// own domain.
    async fn verified(&self, domain: &str, to: Destination) -> Result<Vec<Destination>, DnsFailed> {
        let host = to.address.domain().as_str();
        if host == domain || self.organization(host).await? == self.organization(domain).await? {
            return Ok(vec![to]);
        }
        let name = format!("{domain}._report._dmarc.{host}");
        let Some(consent) = self.record(Kind::Dmarc, name).await? else {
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

    async fn destinations(&self, kind: Kind, domain: &str) -> Result<Vec<Destination>, DnsFailed> {
        let name = match kind {
            Kind::Dmarc => format!("_dmarc.{domain}"),
            Kind::Tls => format!("_smtp._tls.{domain}"),
        };
        let record = self.record(kind, name).await?;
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
