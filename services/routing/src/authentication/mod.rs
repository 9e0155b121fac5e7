//! The `Authentication` gRPC service: SPF, DKIM, DMARC and ARC results for one message.
//!
//! It reports facts. Ingress decides what happens to the message.

mod authors;
mod dmarc;
mod keys;
mod sender_domain;
mod signatures;
mod spf;

use std::net::IpAddr;
use std::time::Duration;

use futures::future::join_all;
use mail_auth::MessageAuthenticator;
use postino_proto::routing::v1::authentication_server::{Authentication, AuthenticationServer};
use postino_proto::routing::v1::{FromProblem, VerifyRequest, VerifyResponse};
use postino_sender_policy::dmarc::discover;
use postino_types::Domain;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use crate::RoutingConfig;
use crate::dns::DnsSetupError;
use crate::dns::senders::{SenderDns, offline_verifier};

/// Verifies incoming mail.
pub struct AuthenticationService {
    dns: SenderDns,
    verifier: MessageAuthenticator,
}

impl AuthenticationService {
    /// Uses the name server of the settings, with a cache of its own: senders choose these names,
    /// and must not evict the records that delivery needs. No result depends on the host name.
    pub fn new(config: &RoutingConfig, _hostname: &Domain) -> Result<Self, DnsSetupError> {
        Self::with_dns(SenderDns::new(config)?, config)
    }

    pub(crate) fn with_dns(dns: SenderDns, config: &RoutingConfig) -> Result<Self, DnsSetupError> {
        let verifier = offline_verifier(config)?;
        Ok(Self { dns, verifier })
    }

    /// The server to mount.
    pub fn server(self, max_message: usize) -> AuthenticationServer<Self> {
        AuthenticationServer::new(self)
            .max_decoding_message_size(max_message)
            .max_encoding_message_size(max_message)
    }

    /// Each method times out by itself, and alignment has time left after them. Otherwise a forger
    /// could turn a DMARC failure into `temperror` with a slow name server of their own.
    async fn results(&self, ip: IpAddr, request: &VerifyRequest) -> VerifyResponse {
        let (now, limit) = (
            Instant::now(),
            Duration::from_millis(request.timeout_ms.into()),
        );
        let (first, last) = (
            self.dns.until(now + limit.mul_f32(0.8)),
            self.dns.until(now + limit),
        );
        let header = [&request.header[..], b"\r\n"].concat();
        let message = signatures::parse(&header, &request.body_hashes);
        let (authors, from_problem) = authors::domains(&header, &message.from);
        let envelope = async {
            let spf = spf::verify(&first, ip, request).await;
            (sender_domain::examine(&first, request, spf.0).await, spf)
        };
        let ((sender_domain, spf), dkim, (arc, arc_sets), policies) = tokio::join!(
            envelope,
            signatures::dkim(&self.verifier, &first, &message),
            signatures::arc(&self.verifier, &first, &message),
            join_all(
                authors
                    .iter()
                    .map(|author| discover(&first, author.as_str()))
            ),
        );
        // A signature covers the last From field, while a reader may see the first.
        let signers = dkim
            .iter()
            .filter(|_| from_problem != FromProblem::SeveralFields);
        let signers: Vec<_> = signers
            .map(|it| (it.result(), keys::a_labels(&it.domain)))
            .collect();
        let evidence = dmarc::Evidence {
            spf: &spf,
            dkim: &signers,
        };
        let evaluations = authors.iter().zip(policies);
        let evaluations: Vec<_> = evaluations
            .map(|(author, policy)| dmarc::evaluate(&last, author, policy, evidence, request))
            .collect();
        let dmarc = join_all(evaluations).await;
        VerifyResponse {
            spf: spf.0.into(),
            dkim,
            arc: arc.into(),
            arc_sets,
            dmarc,
            from_problem: from_problem.into(),
            sender_domain: sender_domain.into(),
        }
    }
}

#[tonic::async_trait]
impl Authentication for AuthenticationService {
    async fn verify(
        &self,
        request: Request<VerifyRequest>,
    ) -> Result<Response<VerifyResponse>, Status> {
        let request = request.into_inner();
        let ip = request.client_ip.parse::<IpAddr>();
        let ip = ip.map_err(|_| Status::invalid_argument("client_ip is not an IP address"))?;
        Ok(Response::new(
            self.results(ip.to_canonical(), &request).await,
        ))
    }
}
