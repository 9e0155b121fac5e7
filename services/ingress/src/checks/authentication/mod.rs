//! SPF, DKIM, DMARC and ARC. Ingress hashes the body, routing verifies, and [`decision`] decides.

mod body_hashes;
mod counts;
mod decision;
mod enforcement;
mod field;
mod metrics;
mod parse;
mod signs;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use postino_client::{CallError, RoutingClient};
use postino_proto::routing::v1::{
    AuthResult, BodyHash, DkimVerification, DmarcVerification, VerifyRequest, VerifyResponse,
};
use postino_types::{Domain, ReversePath};
use tracing::{Instrument, Span, field::Empty};

pub(crate) use counts::DmarcCounts;
pub(super) use field::FIELD;
pub(super) use parse::authserv_id;

use super::{Check, Client, Edit, Mail, Message, Outcome, Pending, Stages, pass};
use crate::config::AuthenticationConfig;
use crate::spam::reasons::{Reason, Reasons};
use crate::{Clients, Surroundings};
use body_hashes::BodyHashes;
use decision::Action;
use enforcement::Enforcement;
use metrics::Metrics;

/// Time for the call to routing, on top of its DNS timeout.
const CALL_MARGIN: Duration = Duration::from_secs(5);

/// The check.
pub(super) struct Authentication(Arc<Shared>);

struct Shared {
    config: AuthenticationConfig,
    trusted_sealers: Vec<Domain>,
    hostname: Domain,
    routing: RoutingClient,
    enforcement: Enforcement,
    metrics: Metrics,
    counts: Option<Arc<DmarcCounts>>,
}

/// The check in one session.
struct Verifier {
    shared: Arc<Shared>,
    hashes: BodyHashes,
}

impl Authentication {
    pub(super) fn new(
        config: &AuthenticationConfig,
        clients: &Clients,
        surroundings: &Surroundings,
        counts: Option<Arc<DmarcCounts>>,
    ) -> Self {
        let sealers = config.trusted_arc_sealers.iter();
        Self(Arc::new(Shared {
            config: config.clone(),
            trusted_sealers: sealers.filter_map(|name| name.parse().ok()).collect(),
            hostname: surroundings.hostname.clone(),
            routing: clients.routing.clone(),
            enforcement: Enforcement::new(config.dmarc, clients.store.clone()),
            metrics: Metrics::new(&surroundings.registry),
            counts,
        }))
    }
}

impl Check for Authentication {
    fn open(&self, client: &Client) -> Option<Box<dyn Stages>> {
        let ip = client.address.ip().to_canonical();
        if client.is_trusted() || self.0.config.exempt.iter().any(|net| net.contains(&ip)) {
            return None;
        }
        Some(Box::new(Verifier {
            shared: Arc::clone(&self.0),
            hashes: BodyHashes::default(),
        }))
    }
}

impl Stages for Verifier {
    fn reason(&self) -> Option<Reason> {
        Some(Reason::DmarcQuarantine)
    }

    fn header<'a>(&'a mut self, _mail: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        self.hashes = BodyHashes::for_header(header);
        pass()
    }

    fn body<'a>(&'a mut self, chunk: &'a Bytes) -> Pending<'a> {
        self.hashes.feed(chunk);
        pass()
    }

    fn end<'a>(&'a mut self, message: Message<'a>, _earlier: &'a Outcome) -> Pending<'a> {
        let span = tracing::info_span!(
            "mail.authenticate",
            mail.spf = Empty,
            mail.dkim = Empty,
            mail.arc = Empty,
            mail.dmarc = Empty,
            mail.outcome = Empty,
        );
        let hashes = std::mem::take(&mut self.hashes).finish();
        Box::pin(self.shared.authenticate(message, hashes).instrument(span))
    }

    fn reset(&mut self) {
        self.hashes = BodyHashes::default();
    }

    fn memory(&self) -> usize {
        self.hashes.memory()
    }
}

impl Shared {
    async fn authenticate(&self, message: Message<'_>, hashes: Vec<BodyHash>) -> Outcome {
        let began = Instant::now();
        let (results, wanted) = match self.verify(message, hashes).await {
            Ok(results) => {
                let action = decision::decide(&results, &self.trusted_sealers);
                (results, action)
            }
            // During a rolling upgrade, routing may not know the call.
            Err(error @ CallError::Refused { .. }) => {
                tracing::info!(%error, "routing does not verify messages");
                (unverified(), Action::Accept)
            }
            Err(error) => {
                tracing::warn!(%error, "a message cannot be verified");
                (unverified(), Action::Defer)
            }
        };
        let action = self.enforcement.apply(wanted).await;
        if let Some(counts) = &self.counts {
            counts.count(message, &results, &action);
        }
        let span = Span::current();
        for (method, result) in field::summary(&results) {
            span.record(format!("mail.{method}").as_str(), result);
            self.metrics.result(method, result);
        }
        span.record("mail.outcome", action.name());
        self.metrics.finished(&action, began);
        if action != Action::Accept {
            let client = message.mail.client.address.ip();
            let from_domain = results.dmarc.first().map(|dmarc| dmarc.domain.as_str());
            tracing::debug!(%client, from_domain, action = action.name(), "message did not pass DMARC");
        }
        let field = field::write(&self.hostname, message.mail, &results, &action);
        let failures = decision::failures(&results, &self.trusted_sealers);
        let sender = message.mail.reverse_path.address().map(|it| it.domain());
        let confirmed_domain = signs::confirmed_domain(&results, sender);
        Outcome {
            reasons: match confirmed_domain.is_some() || action == Action::Override {
                true => Reasons::new(),
                false => signs::failures(&results),
            },
            confirmed_domain,
            dmarc_failures: self.enforcement.filter(failures).await,
            may_be_forged: decision::may_be_forged(&results),
            verdict: action.verdict(),
            edits: field.into_iter().map(Edit::Prepend).collect(),
            ..Outcome::default()
        }
    }

    async fn verify(
        &self,
        message: Message<'_>,
        body_hashes: Vec<BodyHash>,
    ) -> Result<VerifyResponse, CallError> {
        let Mail {
            client,
            reverse_path,
        } = message.mail;
        let timeout = self.config.timeout.get();
        let request = VerifyRequest {
            client_ip: client.address.ip().to_string(),
            helo: client.helo.clone(),
            mail_from: match reverse_path {
                ReversePath::Address(address) => address.to_string(),
                ReversePath::Null => String::new(),
            },
            header: message.header.clone(),
            body_hashes,
            timeout_ms: u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX),
            for_reports: self.counts.is_some(),
        };
        let answer = tokio::time::timeout(timeout + CALL_MARGIN, self.routing.verify(request));
        let late = |_| Err(CallError::Unavailable("timeout".to_owned()));
        answer.await.unwrap_or_else(late)
    }
}

/// The results when routing gives none.
fn unverified() -> VerifyResponse {
    let result = AuthResult::Temperror.into();
    VerifyResponse {
        spf: result,
        dkim: vec![DkimVerification {
            result,
            ..DkimVerification::default()
        }],
        arc: result,
        dmarc: vec![DmarcVerification {
            result,
            ..DmarcVerification::default()
        }],
        ..VerifyResponse::default()
    }
}
