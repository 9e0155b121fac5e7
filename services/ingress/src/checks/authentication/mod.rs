//! SPF, DKIM, DMARC and ARC. Ingress hashes the body, routing verifies, and [`decision`] decides.

mod authors;
mod body_hashes;
mod counts;
mod decision;
mod display_name;
mod exceptions;
mod field;
mod forgery;
mod metrics;
mod outsider;
mod parse;
mod reported;
mod signs;

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use postino_client::{CallError, RoutingClient, StoreClient};
use postino_proto::routing::v1::{
    AuthResult, BodyHash, DkimVerification, DmarcVerification, VerifyRequest, VerifyResponse,
};
use postino_types::{Domain, EmailAddress, ReversePath};
use tracing::{Instrument, Span, field::Empty};

pub(crate) use counts::DmarcCounts;
pub(super) use field::FIELD;
pub(crate) use outsider::has_sent as is_from_outsider;
pub(super) use parse::authserv_id;

use super::{Check, Client, Edit, Mail, Message, Outcome, Pending, Stages, pass};
use crate::config::{AuthenticationConfig, DmarcMode, FromCheck};
use crate::hidden_clients::may_hide_clients;
use crate::inbound::{Inbound, Peer};
use crate::spam::reasons::{Reason, Reasons};
use crate::waiting::Waiting;
use crate::{Clients, IngressConfig, Surroundings};
pub(crate) use authors::is_within;
use body_hashes::BodyHashes;
use decision::Action;
use exceptions::Exception;
use forgery::Deceived;
use metrics::Metrics;
use reported::Reported;

/// Time for the call to routing, on top of its DNS timeout.
const CALL_MARGIN: Duration = Duration::from_secs(5);

/// The check.
pub(super) struct Authentication(Arc<Shared>);

struct Shared {
    config: AuthenticationConfig,
    from_check: FromCheck,
    trusted_sealers: Vec<Domain>,
    trusted_forwarders: Vec<Domain>,
    hostname: Domain,
    routing: RoutingClient,
    store: StoreClient,
    inbound: Arc<Inbound>,
    metrics: Metrics,
    counts: Option<Arc<DmarcCounts>>,
}

/// The check in one session.
struct Verifier {
    shared: Arc<Shared>,
    hashes: BodyHashes,
    /// Whether the current message is verified.
    applies: bool,
    /// The domains of its recipients.
    recipients: Vec<Domain>,
}

impl Authentication {
    pub(super) fn new(
        config: &IngressConfig,
        inbound: &Arc<Inbound>,
        clients: &Clients,
        surroundings: &Surroundings,
        counts: Option<Arc<DmarcCounts>>,
    ) -> Self {
        let (from_check, config) = (config.from_check, &config.authentication);
        let sealers = config.trusted_arc_sealers.iter();
        let forwarders = inbound.config.trusted_forwarders.iter();
        Self(Arc::new(Shared {
            config: config.clone(),
            from_check,
            trusted_sealers: sealers.filter_map(|name| name.parse().ok()).collect(),
            trusted_forwarders: forwarders.filter_map(|name| name.parse().ok()).collect(),
            hostname: surroundings.hostname.clone(),
            routing: clients.routing.clone(),
            store: clients.store.clone(),
            inbound: Arc::clone(inbound),
            metrics: Metrics::new(&surroundings.registry),
            counts,
        }))
    }
}

impl Check for Authentication {
    fn open(&self, client: &Client) -> Option<Box<dyn Stages>> {
        let ip = client.address.ip().to_canonical();
        let is_exempt =
            client.is_trusted() || self.0.config.exempt.iter().any(|net| net.contains(&ip));
        // Where users may write any From, leaving out Sender would avoid the check.
        let may_redirect = client.user.is_some() && self.0.from_check == FromCheck::Owned;
        if is_exempt && !may_redirect && client.peer == Peer::Other {
            return None;
        }
        Some(Box::new(Verifier {
            shared: Arc::clone(&self.0),
            hashes: BodyHashes::default(),
            applies: false,
            recipients: Vec::new(),
        }))
    }
}

impl Stages for Verifier {
    fn reason(&self) -> Option<Reason> {
        Some(Reason::DmarcQuarantine)
    }

    fn rcpt<'a>(&'a mut self, _mail: &'a Mail, recipient: &'a str) -> Pending<'a> {
        if let Ok(address) = recipient.parse::<EmailAddress>()
            && !self.recipients.contains(address.domain())
        {
            self.recipients.push(address.domain().clone());
        }
        pass()
    }

    fn header<'a>(&'a mut self, mail: &'a Mail, header: &'a Bytes) -> Pending<'a> {
        Box::pin(async move {
            match self.shared.without_verifying(&mail.client, header).await {
                Ok(Some(outcome)) => outcome,
                Ok(None) => {
                    (self.hashes, self.applies) = (BodyHashes::for_header(header), true);
                    Outcome::default()
                }
                Err(error) => {
                    tracing::warn!(%error, "the domain in From cannot be looked up");
                    Action::Defer.verdict().into()
                }
            }
        })
    }

    fn body<'a>(&'a mut self, chunk: &'a Bytes) -> Pending<'a> {
        if self.applies {
            self.hashes.feed(chunk);
        }
        pass()
    }

    fn end<'a>(&'a mut self, message: Message<'a>, _earlier: &'a Outcome) -> Pending<'a> {
        if !self.applies {
            return pass();
        }
        let span = tracing::info_span!(
            "mail.authenticate",
            mail.spf = Empty,
            mail.dkim = Empty,
            mail.arc = Empty,
            mail.dmarc = Empty,
            mail.outcome = Empty,
        );
        let hashes = std::mem::take(&mut self.hashes).finish();
        let outcome = self.shared.authenticate(message, hashes, &self.recipients);
        Box::pin(outcome.instrument(span))
    }

    fn reset(&mut self) {
        (self.hashes, self.applies) = (BodyHashes::default(), false);
        self.recipients.clear();
    }

    fn memory(&self) -> usize {
        self.hashes.memory()
    }
}

impl Shared {
    /// The outcome of a user's own message, and of one for which an internal server vouches.
    async fn without_verifying(
        &self,
        client: &Client,
        header: &[u8],
    ) -> Result<Option<Outcome>, CallError> {
        if client.user.is_some() {
            let is_redirected = authors::is_redirected(&self.store, client, header).await?;
            return Ok((!is_redirected).then(Outcome::default));
        }
        if client.peer != Peer::Internal
            || Reported::read(header, &self.inbound.config).fails_dmarc()
            || outsider::has_sent(header, &self.inbound.config)
        {
            return Ok(None);
        }
        let domain = authors::vouched_domain(&self.store, header).await?;
        Ok(domain.map(|domain| Outcome {
            is_author_allowed: self.is_author_allowed(header, Some(&domain)),
            confirmed_domain: Some(domain),
            is_internal: true,
            ..Outcome::default()
        }))
    }

    /// Whether `inbound.allow_authors` has the only author, and the author is in the `confirmed` domain.
    fn is_author_allowed(&self, header: &[u8], confirmed: Option<&Domain>) -> bool {
        let config = &self.inbound.config;
        !config.allow_authors.is_empty()
            && authors::sole_author(header)
                .is_some_and(|it| Some(it.domain()) == confirmed && config.allows(&it))
    }

    async fn authenticate(
        &self,
        message: Message<'_>,
        hashes: Vec<BodyHash>,
        recipients: &[Domain],
    ) -> Outcome {
        let began = Instant::now();
        let client = &message.mail.client;
        let sender = message.mail.reverse_path.address().map(|it| it.domain());
        let checks_sender = is_origin(client) && self.inbound.checks_senders();
        let mut exception = None;
        let (results, wanted) = match self.verify(message, hashes, checks_sender).await {
            Ok(mut results) => {
                let is_relayed = client.peer != Peer::Other;
                if is_relayed {
                    Reported::read(message.header, &self.inbound.config)
                        .merge(&mut results, sender);
                }
                let mut action = decision::decide(&results, &self.trusted_sealers);
                // The next server would apply the whole policy to a message that a user redirects.
                if action >= Action::Quarantine && client.user.is_none() {
                    let (path, trusted) = (&message.mail.reverse_path, &self.trusted_forwarders);
                    exception = Exception::find(path, message.header, &results, trusted);
                }
                if let Some(exception) = exception {
                    action = exception.apply(action);
                }
                let action = match action {
                    // The gateway would send a bounce to the forged sender.
                    Action::Reject(_) if is_relayed => Action::Quarantine,
                    // SPF may have checked a load balancer or an unlisted gateway instead of the sender.
                    Action::Reject(_) if is_hidden(client, &results) => Action::Defer,
                    action => action,
                };
                (results, action)
            }
            Err(error) => {
                tracing::warn!(%error, "a message cannot be verified");
                (unverified(), Action::Defer)
            }
        };
        let enforces = self.config.dmarc != DmarcMode::Record;
        let action = match enforces || wanted < Action::Quarantine {
            true => wanted,
            false => Action::Record,
        };
        if let Some(counts) = &self.counts
            && is_origin(client)
        {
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
            let client = client.address.ip();
            let from_domain = results.dmarc.first().map(|dmarc| dmarc.domain.as_str());
            tracing::debug!(%client, from_domain, action = action.name(), "message did not pass DMARC");
        }
        let field = field::write(&self.hostname, message.mail, &results, &action);
        // A user's envelope sender is genuine, whoever the author is.
        let is_incoming = client.user.is_none();
        let mut failures = decision::failures(&results, &self.trusted_sealers);
        failures.retain(|_| is_incoming && enforces);
        let is_kept = action < Action::Defer;
        let is_forged = is_incoming && is_kept && self.is_forged(message, &results).await;
        let confirmed_domain = signs::confirmed_domain(&results, sender);
        let mut reasons = match confirmed_domain.is_some() || action == Action::Override {
            true => Reasons::new(),
            false => signs::failures(&results),
        };
        let unsigned_dsn = exception == Some(Exception::Dsn) && action == Action::Quarantine;
        if unsigned_dsn {
            // Otherwise the built-in filter would count the same failure as a second objection.
            reasons.remove(&Reason::DmarcFail);
        }
        let mut resembled = Vec::new();
        if checks_sender && is_kept {
            match self.find_forged_name(message, &results, recipients).await {
                Deceived::All => reasons.extend([Reason::ForgedName]),
                Deceived::Only(domains) => resembled = domains,
            }
        }
        Outcome {
            reasons,
            resembled,
            is_client_excused: checks_sender && signs::passes_dmarc(&results),
            is_author_allowed: self.is_author_allowed(message.header, confirmed_domain.as_ref()),
            unsigned_dsn,
            confirmed_domain,
            dmarc_failures: failures,
            may_be_forged: is_incoming && decision::may_be_forged(&results),
            is_sender_forged: is_incoming
                && sender.is_some_and(|it| decision::is_sender_forged(&results, it)),
            is_forged,
            verdict: action.verdict(),
            edits: field.into_iter().map(Edit::Prepend).collect(),
            ..Outcome::default()
        }
    }

    async fn verify(
        &self,
        message: Message<'_>,
        body_hashes: Vec<BodyHash>,
        examine_sender: bool,
    ) -> Result<VerifyResponse, CallError> {
        let Mail {
            client,
            reverse_path,
        } = message.mail;
        let timeout = self.config.timeout.get();
        let mut request = VerifyRequest {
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
            examine_sender,
        };
        if !is_origin(client) {
            // Without an identity, SPF has no result.
            (request.helo, request.mail_from) = (String::new(), String::new());
        }
        let _waiting = Waiting::for_authentication();
        let answer = tokio::time::timeout(timeout + CALL_MARGIN, self.routing.verify(request));
        let late = |_| Err(CallError::Unavailable("timeout".to_owned()));
        answer.await.unwrap_or_else(late)
    }
}

/// Whether the client is the server that SPF and DMARC reports are about.
fn is_origin(client: &Client) -> bool {
    client.user.is_none() && client.peer == Peer::Other
}

/// Whether SPF did not pass for a private address, which is never the origin of outside mail.
fn is_hidden(client: &Client, results: &VerifyResponse) -> bool {
    is_origin(client) && may_hide_clients(client.address.ip()) && results.spf() != AuthResult::Pass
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
