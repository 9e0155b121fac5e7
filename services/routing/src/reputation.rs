//! The `Reputation` gRPC service: DNS lists, reverse DNS, the HELO name and the sender domain of an SMTP client.

use std::net::IpAddr;
use std::time::Duration;

use futures::future::join_all;
use postino_proto::routing::v1::reputation_server::{Reputation, ReputationServer};
use postino_proto::routing::v1::{
    ListAnswer, LookUpClientRequest, LookUpClientResponse, NameStatus,
};
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status};

use crate::config::RoutingConfig;
use crate::dns::{DnsSetupError, Resolver};
use crate::metrics::Metrics;
use crate::records::Answer;
use crate::zone::{Data, Kind};

/// The most zones in one request.
const MAX_ZONES: usize = 32;
/// The most PTR names that are confirmed. The client's operator chooses how many there are.
const MAX_NAMES: usize = 5;

/// Looks up SMTP clients. It has its own resolver, so that a flood of clients cannot use up
/// `routing.max_lookups` for outgoing mail.
pub struct ReputationService {
    resolver: Resolver,
}

impl ReputationService {
    /// Sets up the service's resolver.
    pub fn new(config: &RoutingConfig, metrics: Metrics) -> Result<Self, DnsSetupError> {
        let resolver = Resolver::new(config, metrics)?;
        Ok(Self { resolver })
    }

    /// The server to mount.
    pub fn server(self) -> ReputationServer<Self> {
        ReputationServer::new(self)
    }
}

/// Lookups that share a deadline.
struct Lookups<'a> {
    resolver: &'a Resolver,
    deadline: Instant,
}

impl Lookups<'_> {
    async fn ask(&self, name: &str, kind: Kind) -> Answer<Data> {
        let answer = timeout_at(self.deadline, self.resolver.look_up(name, kind)).await;
        answer.unwrap_or_else(|_| Answer::Failed("timed out".into()))
    }

    /// RFC 5782 sections 2.1 and 2.4.
    async fn list(&self, client: IpAddr, zone: &str) -> ListAnswer {
        let answer = self
            .ask(&format!("{}.{zone}", reversed(client)), Kind::A)
            .await;
        let addresses = answer.records().iter().filter_map(|data| match data {
            Data::Address(IpAddr::V4(address)) => Some(address.to_bits()),
            _ => None,
        });
        ListAnswer {
            addresses: addresses.collect(),
            failed: matches!(answer, Answer::Failed(_)),
        }
    }

    /// Forward-confirmed reverse DNS (RFC 8601 section 3).
    async fn client_name(&self, client: IpAddr) -> (NameStatus, String) {
        let (zone, kind) = match client {
            IpAddr::V4(_) => ("in-addr.arpa", Kind::A),
            IpAddr::V6(_) => ("ip6.arpa", Kind::Aaaa),
        };
        let pointers = self
            .ask(&format!("{}.{zone}", reversed(client)), Kind::Ptr)
            .await;
        let names = pointers.records().iter().filter_map(|data| match data {
            Data::Pointer(name) => Some(name),
            _ => None,
        });
        let names: Vec<&String> = names.take(MAX_NAMES).collect();
        let answers = join_all(names.iter().map(|name| self.ask(name, kind))).await;
        let confirms = |answer: &Answer<Data>| answer.records().contains(&Data::Address(client));
        match answers.iter().position(confirms) {
            Some(index) => (NameStatus::Found, names[index].clone()),
            None => (absence(answers.iter().chain([&pointers])), String::new()),
        }
    }

    /// RFC 5321 section 5.1, and RFC 7505 section 3.
    async fn has_mail_host(&self, domain: &str) -> bool {
        let is_host = |data: &Data| matches!(data, Data::Mail(mx) if !matches!(mx.exchange.as_str(), "" | "."));
        match self.ask(domain, Kind::Mx).await.records() {
            [] => self.helo(domain).await == NameStatus::Found,
            records => records.iter().any(is_host),
        }
    }

    async fn helo(&self, name: &str) -> NameStatus {
        let answers = join_all([Kind::A, Kind::Aaaa].map(|kind| self.ask(name, kind))).await;
        match answers.iter().any(|answer| !answer.records().is_empty()) {
            true => NameStatus::Found,
            false => absence(answers.iter()),
        }
    }
}

/// The status of a name that was not found. A failed lookup may have hidden it.
fn absence<'a>(mut answers: impl Iterator<Item = &'a Answer<Data>>) -> NameStatus {
    match answers.any(|answer| matches!(answer, Answer::Failed(_))) {
        true => NameStatus::Unspecified,
        false => NameStatus::Missing,
    }
}

/// The octets of an IPv4 address or the nibbles of an IPv6 address as labels, last first.
fn reversed(address: IpAddr) -> String {
    let labels: Vec<String> = match address {
        IpAddr::V4(v4) => v4.octets().iter().rev().map(u8::to_string).collect(),
        IpAddr::V6(v6) => (0..32)
            .map(|nibble| format!("{:x}", (v6.to_bits() >> (4 * nibble)) & 0xf))
            .collect(),
    };
    labels.join(".")
}

#[tonic::async_trait]
impl Reputation for ReputationService {
    async fn look_up_client(
        &self,
        request: Request<LookUpClientRequest>,
    ) -> Result<Response<LookUpClientResponse>, Status> {
        let request = request.into_inner();
        let Ok(client) = request.address.parse().map(|ip: IpAddr| ip.to_canonical()) else {
            return Err(Status::invalid_argument("address is not an IP address"));
        };
        if request.zones.len() > MAX_ZONES {
            return Err(Status::invalid_argument("too many zones"));
        }
        let lookups = Lookups {
            resolver: &self.resolver,
            deadline: Instant::now() + Duration::from_millis(request.timeout_ms.into()),
        };
        let lists = join_all(request.zones.iter().map(|zone| lookups.list(client, zone)));
        let name = async {
            match request.reverse_dns {
                true => lookups.client_name(client).await,
                false => (NameStatus::Unspecified, String::new()),
            }
        };
        let helo = async {
            match request.helo.as_str() {
                "" => NameStatus::Unspecified,
                name => lookups.helo(name).await,
            }
        };
        let domain = request.sender_domain.as_str();
        let sender = async { !domain.is_empty() && !lookups.has_mail_host(domain).await };
        let (lists, (reverse_dns, client_name), helo, is_sender_unknown) =
            tokio::join!(lists, name, helo, sender);
        Ok(Response::new(LookUpClientResponse {
            lists,
            reverse_dns: reverse_dns.into(),
            client_name,
            helo: helo.into(),
            is_sender_unknown,
        }))
    }
}
