//! The `Authentication` gRPC service: SPF, DKIM, DMARC and ARC results for one message.
//!
//! It reports facts. Ingress decides what happens to the message.

mod authors;
mod dmarc;
mod signatures;

use std::net::IpAddr;
use std::time::Duration;

use futures::future::join_all;
use mail_auth::spf::verify::SpfParameters;
use mail_auth::{MessageAuthenticator, SpfOutput, SpfResult};
use postino_proto::routing::v1::authentication_server::{Authentication, AuthenticationServer};
use postino_proto::routing::v1::{AuthResult, FromProblem, VerifyRequest, VerifyResponse};
use postino_types::Domain;
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status};

use crate::RoutingConfig;
use crate::dns::{DnsSetupError, authenticators};

/// Verifies incoming mail.
pub struct AuthenticationService {
    dns: MessageAuthenticator,
    /// One client for each name server, if there are several.
    fallbacks: Vec<MessageAuthenticator>,
    hostname: Domain,
}

impl AuthenticationService {
    /// Uses the name server of the settings, with a cache of its own: senders choose these names,
    /// and must not evict the records that delivery needs.
    pub fn new(config: &RoutingConfig, hostname: &Domain) -> Result<Self, DnsSetupError> {
        Ok(Self::with_clients(authenticators(config)?, hostname))
    }

    pub(crate) fn with_clients(
        (dns, fallbacks): (MessageAuthenticator, Vec<MessageAuthenticator>),
        hostname: &Domain,
    ) -> Self {
        let hostname = hostname.clone();
        Self {
            dns,
            fallbacks,
            hostname,
        }
    }

    /// The server to mount.
    pub fn server(self, max_message: usize) -> AuthenticationServer<Self> {
        AuthenticationServer::new(self)
            .max_decoding_message_size(max_message)
            .max_encoding_message_size(max_message)
    }

    /// One name server that fails at once hides the others, so after a `temperror` each is asked alone.
    async fn results(&self, ip: IpAddr, request: &VerifyRequest) -> VerifyResponse {
        let limit = Duration::from_millis(request.timeout_ms.into());
        let deadline = Instant::now() + limit;
        let results = self.results_from(&self.dns, ip, request, limit).await;
        if has_temperror(&results) {
            for dns in &self.fallbacks {
                let left = deadline.saturating_duration_since(Instant::now());
                let again = self.results_from(dns, ip, request, left).await;
                if !has_temperror(&again) {
                    return again;
                }
            }
        }
        results
    }

    /// Each method times out by itself, and alignment has time left after them. Otherwise a forger
    /// could turn a DMARC failure into `temperror` with a slow name server of their own.
    async fn results_from(
        &self,
        dns: &MessageAuthenticator,
        ip: IpAddr,
        request: &VerifyRequest,
        limit: Duration,
    ) -> VerifyResponse {
        let now = Instant::now();
        let (first, last) = (now + limit.mul_f32(0.8), now + limit);
        let header = [&request.header[..], b"\r\n"].concat();
        let message = signatures::parse(&header, &request.body_hashes);
        let (authors, from_problem) = authors::domains(&header, &message.from);
        let singles = signatures::one_per_signature(&message);
        let (spf, dkim, (arc, arc_sets), policies) = tokio::join!(
            self.spf(dns, ip, request, first),
            join_all(
                singles
                    .iter()
                    .map(|single| signatures::dkim(dns, single, first))
            ),
            signatures::arc(dns, &message, first),
            join_all(
                authors
                    .iter()
                    .map(|author| dmarc::discover(dns, author, first))
            ),
        );
        let evidence = dmarc::Evidence {
            spf: &spf,
            // A signature covers the last From field, while a reader may see the first.
            dkim: match from_problem {
                FromProblem::SeveralFields => &[],
                _ => &dkim,
            },
        };
        let evaluate = |policy| dmarc::evaluate(dns, policy, evidence, request, last);
        let dmarc = join_all(policies.into_iter().map(evaluate)).await;
        VerifyResponse {
            spf: spf_result(spf.result()).into(),
            dkim: signatures::report(&message, &dkim),
            arc: arc.into(),
            arc_sets,
            dmarc,
            from_problem: from_problem.into(),
        }
    }

    async fn spf(
        &self,
        dns: &MessageAuthenticator,
        ip: IpAddr,
        request: &VerifyRequest,
        deadline: Instant,
    ) -> SpfOutput {
        let (helo, host) = (request.helo.as_str(), self.hostname.as_str());
        let sender = request.mail_from.as_str();
        let (domain, parameters) = match sender.rsplit_once('@') {
            Some((_, domain)) => (
                domain,
                SpfParameters::verify_mail_from(ip, helo, host, sender),
            ),
            // RFC 7208 section 2.4.
            None => (helo, SpfParameters::verify_ehlo(ip, helo, host)),
        };
        let output = |result| SpfOutput::new(domain.to_owned()).with_result(result);
        // RFC 7208 section 4.3.
        if domain.starts_with('[') {
            return output(SpfResult::None);
        }
        let verified = timeout_at(deadline, dns.verify_spf(parameters)).await;
        verified.unwrap_or_else(|_| output(SpfResult::TempError))
    }
}

fn has_temperror(results: &VerifyResponse) -> bool {
    let dkim = results.dkim.iter().map(|dkim| dkim.result);
    let dmarc = results.dmarc.iter().map(|dmarc| dmarc.result);
    let mut all = dkim.chain(dmarc).chain([results.spf, results.arc]);
    all.any(|result| result == i32::from(AuthResult::Temperror))
}

fn spf_result(result: SpfResult) -> AuthResult {
    match result {
        SpfResult::Pass => AuthResult::Pass,
        SpfResult::Fail => AuthResult::Fail,
        SpfResult::SoftFail => AuthResult::Softfail,
        SpfResult::Neutral => AuthResult::Neutral,
        SpfResult::TempError => AuthResult::Temperror,
        SpfResult::PermError => AuthResult::Permerror,
        SpfResult::None => AuthResult::None,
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
