//! One SMTP connection to another server: the machine of `postino-smtp`, driven on a socket under
//! the time limits of RFC 5321 section 4.5.3.2.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use postino_client::Stopwatch;
use postino_net::{ClientTls, ClientTlsError, Connection, Verification, Wire};
use postino_proto::mail::v1::DelayStep;
use postino_smtp::ClientName;
use postino_smtp::client::{
    Action, Channel, Client, Extensions, Letter, Options, Report, SessionFailure, Settings, Stage,
    Wait,
};
use postino_telemetry::mark;
use postino_types::{Domain, EnhancedStatus, Permanence, Reply, Scope};
use rustls::CertificateError;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::Span;

use super::attempt::Target;
use super::course::Failure;
use super::pushback::Pushback;
use super::security::Security;
use super::source;
use crate::config::{RemoteConfig, Starttls};
use crate::delay::recount;
use crate::process::run::QueueError;
use crate::remote::proxy::{Fault, ProxyError};

/// Settings of connections; clones share them.
#[derive(Clone)]
pub(crate) struct SessionSettings {
    hello: ClientName,
    tls: ClientTls,
    pub(crate) starttls: Starttls,
    config: Arc<RemoteConfig>,
}

impl SessionSettings {
    /// From the settings of remote delivery and our host name.
    pub(crate) fn new(
        config: &RemoteConfig,
        hostname: &Domain,
        tls: ClientTls,
    ) -> Result<Self, QueueError> {
        let hello = ClientName::new(hostname.as_str()).map_err(|_| QueueError::Hostname)?;
        Ok(Self {
            hello,
            tls,
            starttls: config.starttls,
            config: Arc::new(config.clone()),
        })
    }

    /// The same settings, with a connect timeout of at most `limit`.
    pub(super) fn connecting_within(&self, limit: postino_config::Duration) -> Self {
        let mut settings = self.clone();
        Arc::make_mut(&mut settings.config).connect_timeout =
            limit.min(self.config.connect_timeout);
        settings
    }

    /// Our name in EHLO.
    pub(super) fn hello<'a>(&'a self, target: &'a Target) -> &'a ClientName {
        let own = target.source.as_ref().and_then(|it| it.hello.as_ref());
        own.unwrap_or(&self.hello)
    }

    /// How the first connection to a target uses TLS.
    pub(super) fn tls_use(&self, target: &Target) -> TlsUse {
        match (&target.security, self.starttls) {
            (Security::May, Starttls::Opportunistic) => TlsUse::IfOffered,
            (Security::May, Starttls::Never) | (Security::None, _) => TlsUse::Never,
            _ => TlsUse::Required,
        }
    }

    /// Starts TLS on a connection, with the certificate check that the target requires.
    async fn secure(&self, wire: Wire, target: &Target) -> Result<Wire, ClientTlsError> {
        let host = target.host.clone();
        let (tls, verification) = match &target.security {
            Security::None | Security::May | Security::Encrypt => {
                (self.tls.clone(), Verification::Opportunistic(host))
            }
            Security::Verify | Security::MtaSts => (self.tls.clone(), Verification::Name(host)),
            // RFC 7672 section 8.1: SNI carries the TLSA base domain.
            Security::Dane { tlsa, names } => (
                self.tls.with_tlsa(tlsa, names),
                Verification::Name(names.first().cloned().unwrap_or(host)),
            ),
            Security::SmartHost(relay) => {
                let tls = match relay.settings.ca_file.clone() {
                    Some(file) => {
                        let timeout = self.config.tls_timeout.get();
                        let load = move || ClientTls::with_ca_file(&file, timeout);
                        let loaded = postino_task::blocking(load).await;
                        loaded.map_err(|error| ClientTlsError::Setup(error.to_string()))??
                    }
                    None => self.tls.clone(),
                };
                (tls, Verification::Name(relay.settings.host.clone()))
            }
        };
        wire.connect_tls(&tls, &verification).await
    }

    /// How long the answer may take that is awaited.
    fn limit(&self, wait: Wait) -> Duration {
        let config = &self.config;
        let limit = match wait {
            Wait::Greeting => config.greeting_timeout,
            Wait::Mail => config.mail_timeout,
            Wait::Recipient => config.rcpt_timeout,
            Wait::DataStart => config.data_timeout,
            Wait::DataBlock => config.block_timeout,
            Wait::DataEnd => config.final_timeout,
            Wait::Hello | Wait::Driver => config.command_timeout,
        };
        limit.get()
    }
}

/// How a connection uses TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TlsUse {
    /// Not at all.
    Never,
    /// If the server offers it; no certificate is checked (RFC 7435).
    IfOffered,
    /// Always, with the certificate check that the target requires.
    Required,
}

/// Why a connection does not become a session.
#[derive(Debug)]
pub(super) enum SessionError {
    /// No TCP connection.
    Connect(String),
    /// The source's proxy failed, and another one may work.
    Proxy(ProxyError),
    /// TLS failed after the server had agreed to it, or did not last until a letter may be sent.
    Tls(String, Option<CertificateError>),
    /// Anything else.
    Failed(SessionFailure),
}

impl SessionError {
    /// The metric label.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::Tls(..) | Self::Failed(SessionFailure::TlsNotOffered) => "tls_failed",
            Self::Failed(
                SessionFailure::AuthNotOffered
                | SessionFailure::Refused {
                    stage: Stage::Auth, ..
                },
            ) => "login_failed",
            Self::Connect(_) | Self::Proxy(_) | Self::Failed(_) => "failed",
        }
    }

    /// Whether the address took no connection, or dropped it or fell silent before a session began.
    pub(super) fn is_unreachable(&self) -> bool {
        match self {
            Self::Connect(_) | Self::Failed(SessionFailure::Lost(_)) => true,
            Self::Proxy(error) => error.fault == Fault::Silent,
            Self::Tls(..) | Self::Failed(_) => false,
        }
    }

    /// What is said of the letter's recipients, and by whom.
    pub(super) fn failure(self, target: &Target) -> Failure {
        let failure = self.describe(target);
        // Other domains and messages may use the same host without this TLS policy.
        let of_tls = target
            .security
            .relay()
            .map_or(Scope::Message, |_| Scope::Host);
        let (stage, scope) = match &self {
            Self::Tls(..)
            | Self::Failed(SessionFailure::TlsNotOffered | SessionFailure::TlsFailed(_)) => {
                (Stage::StartTls, of_tls)
            }
            Self::Failed(SessionFailure::AuthNotOffered) => (Stage::Auth, Scope::Host),
            Self::Failed(SessionFailure::Refused {
                stage: stage @ (Stage::Greeting | Stage::Hello),
                ..
            }) => (*stage, Scope::Source),
            Self::Failed(SessionFailure::Refused { stage, .. }) => (*stage, Scope::Host),
            Self::Connect(_) | Self::Proxy(_) | Self::Failed(_) => (Stage::Greeting, Scope::Host),
        };
        Failure {
            pushback: Pushback::of_opening(&self, &failure.reply),
            ..failure.at(stage, scope)
        }
    }

    fn describe(&self, target: &Target) -> Failure {
        let temporary = |subject, detail, why: String| {
            let text = format!("{target}: {}", target.security.explain(&why));
            let status = EnhancedStatus::temporary(subject, detail);
            Failure::ours(Reply::new(451, status, text))
        };
        match self {
            Self::Connect(why) | Self::Proxy(ProxyError { why, .. }) => {
                temporary(4, 1, format!("cannot connect: {why}"))
            }
            Self::Tls(why, _) => temporary(7, 5, why.clone()),
            Self::Failed(SessionFailure::Refused {
                stage: Stage::Auth,
                reply,
            }) => temporary(7, 8, format!("login failed: {reply}")),
            Self::Failed(failure @ SessionFailure::AuthNotOffered) => {
                let why = match target.security.relay().and_then(|it| it.bearer.as_ref()) {
                    Some(_) => "the server does not offer AUTH XOAUTH2".to_owned(),
                    None => format!("{failure}; for XOAUTH2, replace password_file with oauth"),
                };
                temporary(7, 0, why)
            }
            // A smart host's refusal says nothing about the message. Under a TLS policy, a refusal before
            // the handshake is not authenticated.
            Self::Failed(SessionFailure::Refused { reply, .. })
                if target.security.label().is_some() =>
            {
                temporary(4, 0, format!("the server refused the session: {reply}"))
            }
            Self::Failed(SessionFailure::Refused { reply, .. }) => match reply.failure() {
                // It is about this host or about us, and says nothing about the recipient.
                Some(Permanence::Permanent) => {
                    temporary(4, 0, format!("the server refused the session: {reply}"))
                }
                Some(Permanence::Temporary) => Failure::theirs(reply.clone(), target),
                None => temporary(5, 0, format!("unexpected reply: {reply}")),
            },
            Self::Failed(failure @ SessionFailure::Lost(_)) => temporary(4, 2, failure.to_string()),
            Self::Failed(
                failure @ (SessionFailure::TlsNotOffered | SessionFailure::TlsFailed(_)),
            ) => temporary(7, 5, failure.to_string()),
            Self::Failed(failure) => temporary(5, 0, failure.to_string()),
        }
    }
}

/// What the session's machine wants its user to know or do.
#[derive(Debug)]
pub(super) enum Step {
    /// A letter may be sent.
    Ready,
    /// The body is to be sent.
    Body,
    /// The letter is settled.
    Done(Report),
    /// The session ended before there was a letter.
    Failed(SessionFailure),
    /// The session is over.
    Closed,
}

/// A connection with another server.
pub(crate) struct Session {
    /// Taken out for the TLS handshake only.
    wire: Option<Wire>,
    machine: Client,
    target: Target,
    /// Our end of the TCP connection.
    local: Option<SocketAddr>,
    settings: SessionSettings,
    opened: Instant,
    used: Instant,
    /// Since when the next reply is awaited: our last words, or the reply before it.
    waiting_since: Instant,
    letters: u32,
    /// Why STARTTLS rejected the server's certificate.
    certificate_error: Option<CertificateError>,
}

impl Session {
    /// Connects, and goes as far as a letter may be sent.
    pub(super) async fn open(
        target: &Target,
        tls: TlsUse,
        settings: &SessionSettings,
    ) -> Result<Self, SessionError> {
        let limit = settings.config.connect_timeout.get();
        Stopwatch::step(DelayStep::Connect);
        let stream = source::connect(target, limit).await?;
        let opened = Self::start(stream, target, tls, settings).await;
        // A proxy that died meanwhile must not count as a failure of the host or of its TLS.
        if let Err(SessionError::Tls(..) | SessionError::Failed(SessionFailure::Lost(_))) = &opened
        {
            source::probe(target, limit)
                .await
                .map_err(SessionError::Proxy)?;
        }
        opened
    }

    async fn start(
        stream: TcpStream,
        target: &Target,
        tls: TlsUse,
        settings: &SessionSettings,
    ) -> Result<Self, SessionError> {
        // Commands are written whole; waiting for more to send only delays them.
        let _ = stream.set_nodelay(true);
        let local = stream.local_addr().ok();
        show_source(target, local);
        let connection = Connection::plain(stream);
        let connection = connection.map_err(|error| SessionError::Connect(error.to_string()))?;
        let (mut wire, mut channel) = (Wire::new(connection), Channel::Plain);
        if target.security.is_implicit() {
            Stopwatch::step(DelayStep::Handshake);
            let secured = settings.secure(wire, target).await;
            wire = secured
                .map_err(|error| SessionError::Tls(error.to_string(), certificate_error(&error)))?;
            channel = Channel::Tls;
        }
        let mut machine = Client::new(machine_settings(tls, target, settings), channel);
        if let Some((user, token)) = target.security.relay().and_then(|it| it.bearer.as_ref()) {
            machine.use_xoauth2(postino_oauth::xoauth2(user, token), token.clone());
        }
        let now = Instant::now();
        let mut session = Self {
            wire: Some(wire),
            machine,
            target: target.clone(),
            local,
            settings: settings.clone(),
            opened: now,
            used: now,
            waiting_since: now,
            letters: 0,
            certificate_error: None,
        };
        match session.step().await {
            Step::Ready => Ok(session),
            Step::Failed(SessionFailure::TlsFailed(why)) => {
                Err(SessionError::Tls(why, session.certificate_error))
            }
            // With TLS 1.3, a server can only refuse our part of the handshake once we take it for done.
            Step::Failed(SessionFailure::Lost(why))
                if session.machine.channel() == Channel::Tls =>
            {
                let why = format!("the connection was lost after the TLS handshake: {why}");
                Err(SessionError::Tls(why, None))
            }
            Step::Failed(failure) => Err(SessionError::Failed(failure)),
            Step::Body | Step::Done(_) | Step::Closed => Err(SessionError::Failed(
                SessionFailure::Lost("the session ended at once".to_owned()),
            )),
        }
    }

    /// Where the connection leads.
    pub(super) fn target(&self) -> &Target {
        &self.target
    }

    /// Records our address on the current span, for a connection that is used again.
    pub(super) fn show_source(&self) {
        show_source(&self.target, self.local);
    }

    /// The TLS version in use.
    pub(super) fn tls_version(&self) -> Option<&'static str> {
        self.wire
            .as_ref()?
            .connection()
            .tls()
            .map(|tls| tls.version)
    }

    /// Whether it has not been unused for too long: servers close such connections.
    pub(super) fn is_fresh(&self) -> bool {
        self.used.elapsed() < self.settings.config.idle.get()
    }

    /// Whether another letter may go over it later.
    pub(super) fn may_be_kept(&self) -> bool {
        let config = &self.settings.config;
        // RFC 9422 section 4. Each transaction is for one domain.
        let limits = [self.offered().max_transactions, self.offered().max_domains];
        limits.into_iter().flatten().all(|most| self.letters < most)
            && self.letters < config.connection_messages
            && self.opened.elapsed() < config.connection_age.get()
    }

    pub(super) fn is_pipelined(&self) -> bool {
        self.machine.capabilities().pipelining
    }

    /// See [`Client::interrupted_at`].
    pub(super) fn interrupted_at(&self) -> Option<(Stage, Option<usize>)> {
        self.machine.interrupted_at()
    }

    /// How many transactions it has begun.
    pub(super) fn messages(&self) -> u32 {
        self.letters
    }

    /// The extensions of the server.
    pub(super) fn offered(&self) -> &Extensions {
        self.machine.extensions()
    }

    /// Whether the server takes eight-bit data (RFC 6152).
    pub(super) fn takes_eight_bit(&self) -> bool {
        self.machine.capabilities().eight_bit_mime
    }

    /// Whether there is no TLS though the server offers it: it failed, and may work the next time.
    pub(super) fn lacks_tls(&self) -> bool {
        self.settings.starttls == Starttls::Opportunistic
            && self.machine.channel() == Channel::Plain
            && self.machine.capabilities().start_tls
    }

    /// Begins a letter; to be followed by [`step`](Self::step)s.
    pub(super) fn begin(&mut self, letter: Letter, options: Options) {
        Stopwatch::step(DelayStep::Mail);
        self.letters += 1;
        self.used = Instant::now();
        self.machine.send(letter, options);
    }

    /// Goes on until something has to be decided.
    pub(super) async fn step(&mut self) -> Step {
        loop {
            match self.machine.next_action() {
                Some(Action::Send(octets)) => self.send(&octets).await,
                Some(Action::StartTls) => self.start_tls().await,
                Some(Action::Ready) => {
                    self.used = Instant::now();
                    return Step::Ready;
                }
                Some(Action::SendBody) => return Step::Body,
                Some(Action::Done(report)) => return Step::Done(report),
                Some(Action::Failed(failure)) => return Step::Failed(failure),
                Some(Action::Close) => {
                    self.close().await;
                    return Step::Closed;
                }
                None if self.wire.is_none() => return Step::Closed,
                None => self.read().await,
            }
        }
    }

    /// Sends a piece of the body; false if the session ended, which the next step tells.
    pub(super) async fn body(&mut self, piece: &[u8]) -> bool {
        self.machine.body(piece);
        while let Some(Action::Send(octets)) = self.next_send() {
            self.send(&octets).await;
        }
        // A server may refuse in the middle; its reply is lost once it has closed.
        if let Some(wire) = &mut self.wire
            && let Some(filled) = wire.fill().now_or_never()
        {
            self.filled(filled);
        }
        self.machine.waiting_for() == Wait::DataBlock
    }

    /// The body is whole: asks for the final dot.
    pub(super) fn finish_body(&mut self) {
        self.machine.finish_body();
    }

    /// Breaks the connection off: the server has not got the final dot.
    pub(super) fn abandon(mut self) {
        self.wire = None;
    }

    /// Says goodbye, and waits a moment for the answer.
    pub(crate) async fn quit(mut self) {
        self.machine.quit();
        let limit = self.settings.config.quit_timeout.get();
        let _ = timeout(limit, async {
            while !matches!(self.step().await, Step::Closed) {}
        })
        .await;
    }

    /// Only what is to be sent; anything else is left for [`step`](Self::step).
    fn next_send(&mut self) -> Option<Action> {
        (self.machine.waiting_for() == Wait::DataBlock)
            .then(|| self.machine.next_action())
            .flatten()
    }

    async fn send(&mut self, octets: &Bytes) {
        let limit = self.settings.limit(Wait::DataBlock);
        let Some(wire) = &mut self.wire else { return };
        match timeout(limit, wire.send(octets)).await {
            Ok(Ok(())) => self.waiting_since = Instant::now(),
            Ok(Err(error)) => self.write_failed(&error.to_string()),
            Err(_) => self
                .machine
                .connection_lost("the server stopped accepting data"),
        }
    }

    /// The server closed while we wrote; it may have said why.
    fn write_failed(&mut self, why: &str) {
        if let Some(wire) = &mut self.wire
            && let Some(Ok(read @ 1..)) = wire.fill().now_or_never()
        {
            self.filled(Ok(read));
        }
        self.machine.connection_lost(why);
    }

    async fn read(&mut self) {
        // RFC 5321 section 4.5.3.2: for the whole reply. A server that sends an octet now and then must
        // not hold the connection.
        let (wait, replies) = (self.machine.waiting_for(), self.machine.replies());
        let deadline = self.waiting_since + self.settings.limit(wait);
        if let Some(step) = delay_step(wait, self.letters) {
            Stopwatch::step(step);
        }
        let Some(wire) = &mut self.wire else { return };
        match timeout_at(deadline, wire.fill()).await {
            Ok(filled) => self.filled(filled),
            Err(_) => self.machine.connection_lost("no reply in time"),
        }
        // RFC 2920 section 3.2: a server may hold the reply to MAIL back until it has checked the recipients.
        if wait == Wait::Mail && self.machine.replies() > replies + 1 {
            recount(DelayStep::Rcpt, "pipelined");
        }
    }

    fn filled(&mut self, filled: std::io::Result<usize>) {
        match filled {
            Ok(0) => self
                .machine
                .connection_lost("the server closed the connection"),
            Ok(_) => {
                if let Some(wire) = &mut self.wire {
                    let octets = wire.input().split();
                    let replies = self.machine.replies();
                    self.machine.receive(&octets);
                    if self.machine.replies() > replies {
                        self.waiting_since = Instant::now();
                    }
                }
            }
            Err(error) => self.machine.connection_lost(&error.to_string()),
        }
    }

    async fn start_tls(&mut self) {
        let Some(wire) = self.wire.take() else { return };
        match self.settings.secure(wire, &self.target).await {
            Ok(wire) => {
                self.wire = Some(wire);
                self.machine.tls_established();
            }
            Err(error) => {
                self.certificate_error = certificate_error(&error);
                self.machine.tls_failed(&error.to_string());
            }
        }
    }

    async fn close(&mut self) {
        if let Some(wire) = self.wire.take() {
            let _ = timeout(self.settings.config.quit_timeout.get(), wire.close()).await;
        }
    }
}

/// The step in which a reply is awaited, on a connection that has begun this many transactions. The wait for the
/// reply to RSET or QUIT stays with the step before it.
fn delay_step(wait: Wait, transactions: u32) -> Option<DelayStep> {
    match wait {
        Wait::Greeting => Some(DelayStep::Greeting),
        Wait::Hello if transactions == 0 => Some(DelayStep::Handshake),
        Wait::Mail => Some(DelayStep::Mail),
        Wait::Recipient => Some(DelayStep::Rcpt),
        Wait::DataStart | Wait::DataBlock => Some(DelayStep::Data),
        Wait::DataEnd => Some(DelayStep::EndOfData),
        Wait::Hello | Wait::Driver => None,
    }
}

/// Records our address on the current span. Through a proxy it is the source's, and the port is not known.
fn show_source(target: &Target, local: Option<SocketAddr>) {
    let span = Span::current();
    if let Some(source) = target.source.as_ref().filter(|it| it.proxy.is_some()) {
        mark::text(&span, "network.local.address", source.address);
    } else if let Some(local) = local {
        mark::text(&span, "network.local.address", local.ip());
        mark::number(&span, "network.local.port", u64::from(local.port()));
    }
}

/// The defect of the server's certificate, if the handshake failed because of one.
fn certificate_error(error: &ClientTlsError) -> Option<CertificateError> {
    let ClientTlsError::Handshake(error) = error else {
        return None;
    };
    match error.get_ref()?.downcast_ref()? {
        rustls::Error::InvalidCertificate(error) => Some(error.clone()),
        _ => None,
    }
}

fn machine_settings(tls: TlsUse, target: &Target, settings: &SessionSettings) -> Settings {
    use postino_smtp::client::{Protocol, TlsUse as MachineTls};
    let tls = match tls {
        TlsUse::Never => MachineTls::Never,
        TlsUse::IfOffered => MachineTls::Opportunistic,
        TlsUse::Required => MachineTls::Required,
    };
    let relay = target.security.relay();
    Settings {
        tls,
        protocol: match target.lmtp {
            true => Protocol::Lmtp,
            false => Protocol::Smtp,
        },
        credentials: relay.and_then(|relay| relay.credentials.clone()),
        ..Settings::new(settings.hello(target).clone())
    }
}
