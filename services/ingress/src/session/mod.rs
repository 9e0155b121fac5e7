//! One connection: the machine of `postino-smtp`, driven on a socket.
//!
//! What the machine asks for is answered in the file of the command it asks for: [`auth`],
//! [`mail`], [`rcpt`], [`data`]; at the end of the data a letter is handed over ([`hand_over`]).

mod alignment;
mod assessment;
mod auth;
mod client_trace;
mod customer;
mod data;
mod delegated;
mod failure;
mod fates;
mod finish;
mod from;
mod granted;
mod hand_over;
mod header;
mod limits;
mod lists;
mod mail;
mod options;
mod outbound;
mod passage;
mod precheck;
mod private;
mod probe;
mod rcpt;
mod replace;
mod reports;
mod resolving;
mod revocation;
mod rules;
mod sender_spf;
mod separator;
mod split;
mod timing;
mod tracking;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use postino_client::credential::{Authenticated, sasl};
use postino_net::{Connection, Grace, TlsInfo, Wire};
use postino_smtp::client::Protocol;
use postino_smtp::server::{self as machine, Action, Channel, Event};
use postino_types::{EnhancedStatus, Reply};
use tokio::task::JoinError;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::{Instrument, Span};

use crate::checks::SessionChecks;
use crate::server::{Port, Server};

use data::Letter;
pub(crate) use delegated::Delegated;
use delegated::Delegation;
pub(crate) use from::from_addresses;
use mail::Transaction;
pub(crate) use precheck::refused_recipients;
use resolving::Resolving;
use sender_spf::SenderSpf;
use tracking::Tracked;
pub(crate) use tracking::unserved;

const TIMEOUT_IN_DATA: &str = "timeout during DATA";

/// What one session knows beside its machine.
pub(crate) struct Session {
    server: Arc<Server>,
    peer: SocketAddr,
    port: Port,
    machine: machine::Session,
    user: Option<Authenticated>,
    login_checked: Instant,
    /// Set if the message comes by gRPC.
    delegation: Option<Box<Delegation>>,
    /// The SASL exchange in progress.
    sasl: sasl::Negotiation,
    transaction: Option<Transaction>,
    /// Of the latest transaction. It outlasts `transaction`, which is taken at the end of the data.
    spf: SenderSpf,
    tracked: Option<Box<Tracked>>,
    letter: Option<Letter>,
    /// Opened at the first `MAIL`.
    checks: Option<Box<SessionChecks>>,
    resolving: Resolving,
    input: Input,
    /// The client has sent nothing so far. A balancer's TCP check leaves no span and no tracking event.
    is_silent: bool,
    /// Whether the machine knows of the shutdown, which may begin while the session is not waiting.
    is_draining: bool,
    /// Who has had no letter accepted by then has to go.
    accepted_by: Instant,
    /// When the letter that comes in has to be whole.
    whole_by: Instant,
}

/// Whether the client may say more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Input {
    Open,
    /// The client has said all; what it said before is still answered.
    Ended,
}

/// Why a session ended before it was closed in order.
#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error("the connection was lost: {0}")]
    Io(#[from] io::Error),
    #[error("the client is not reading")]
    WriteTimeout,
    #[error("{0}")]
    Tls(#[from] postino_net::TlsError),
    #[error("a task ended early: {0}")]
    Task(#[from] JoinError),
    #[error("the client closed the connection")]
    Closed,
}

/// What a step of the session asks of its connection.
enum Next {
    Read,
    StartTls,
    Close,
}

impl Session {
    fn new(server: Arc<Server>, peer: SocketAddr, port: Port, machine: machine::Session) -> Self {
        let accepted_by = Instant::now() + server.config.session_timeout.get();
        let syntax = server.config.syntax.into();
        let protocol = match port {
            Port::Lmtp => Protocol::Lmtp,
            _ => Protocol::Smtp,
        };
        Self {
            server,
            peer,
            port,
            machine: machine
                .with_syntax(syntax)
                .with_refusals()
                .with_protocol(protocol),
            user: None,
            login_checked: Instant::now(),
            delegation: None,
            sasl: sasl::Negotiation::default(),
            transaction: None,
            spf: SenderSpf::default(),
            tracked: None,
            letter: None,
            checks: None,
            resolving: Resolving::default(),
            input: Input::Open,
            is_silent: false,
            is_draining: false,
            accepted_by,
            whole_by: accepted_by,
        }
    }

    /// Serves a connection until it ends.
    pub(crate) async fn run(server: Arc<Server>, connection: Connection, port: Port) {
        if !server.admits(&connection, port) {
            return Box::pin(server.turn_away(connection, port)).await;
        }
        let peer = connection.peer_address();
        let channel = match connection.tls() {
            Some(_) => Channel::Tls,
            None => Channel::Plain,
        };
        let settings = Arc::new(server.settings(&connection, port));
        let span = tracing::info_span!(parent: None, "smtp.session", client.address = %peer.ip());
        let machine = machine::Session::new(settings, channel);
        let mut session = Self::new(server, peer, port, machine);
        session.is_silent = true;
        if matches!(port, Port::Relay | Port::Lmtp) {
            session.machine.refuse_proxy();
        }
        session.machine.offer(crate::extensions::offered_on(port));
        let mechanisms = sasl::mechanisms(Some(&session.server.clients.authenticator));
        session.machine.delegate_sasl(mechanisms);
        async {
            if let Err(error) = session.serve(Wire::new(connection)).await {
                tracing::debug!(%peer, %error, "session ended");
                session.track_interruption(match error {
                    SessionError::WriteTimeout => TIMEOUT_IN_DATA,
                    _ => "connection lost during DATA",
                });
            }
            session.forget_transaction();
            if session.is_silent {
                postino_telemetry::mark::discard(&Span::current());
            }
        }
        .instrument(span)
        .await;
    }

    async fn serve(&mut self, mut wire: Wire) -> Result<(), SessionError> {
        let mut deadline = self.idle_deadline();
        loop {
            match self.act(&mut wire).await? {
                (_, Next::Close) => {
                    // TLS has a farewell, for which a client that does not read has no room.
                    let limit = self.server.config.write_timeout.get();
                    return in_time(limit, wire.close()).await;
                }
                (_, Next::StartTls) => {
                    let Some(tls) = self.server.tls().cloned() else {
                        return Ok(());
                    };
                    let secured = Box::pin(wire.accept_tls(&tls)).await;
                    wire = secured.inspect_err(|error| self.track_tls_failure(error))?;
                    self.user = None;
                    self.machine.handle(Event::TlsEstablished);
                    deadline = self.idle_deadline();
                    continue;
                }
                (acted, Next::Read) => {
                    if let Some(input) = self.machine.take_sasl() {
                        Box::pin(self.sasl_step(input)).await;
                        continue;
                    }
                    // More of a letter is progress, too, though one that is refused is only read.
                    if acted == Acted::Yes || self.machine.is_receiving_letter() {
                        deadline = self.idle_deadline();
                    }
                }
            }
            let since = Instant::now();
            while self.wait(&mut wire, since, deadline).await? == Woken::ForLoginCheck {
                Box::pin(self.close_if_revoked()).await;
                if self.machine.is_closed() {
                    break;
                }
            }
        }
    }

    /// Does all that is to be done now. What takes much room is boxed: a session that waits has none for it.
    ///
    /// The replies to a pipelined `MAIL`, `RCPT` and `DATA` share a write (RFC 2920 section 3.2). A reply
    /// waits for at most one lookup, and never for the client.
    async fn act(&mut self, wire: &mut Wire) -> Result<(Acted, Next), SessionError> {
        let mut acted = Acted::No;
        let has_waited = !wire.output().is_empty();
        while let Some(action) = self.next_action() {
            acted = Acted::Yes;
            if !matches!(
                action,
                Action::Send(_) | Action::CheckRecipient(..) | Action::OpenBody
            ) {
                self.flush(wire).await?;
            }
            match self.perform(action, wire.connection().tls()).await {
                Some(Action::Send(bytes)) => {
                    self.server.metrics.replied(&bytes);
                    wire.output().extend_from_slice(&bytes);
                }
                Some(Action::StartTls) => return Ok((acted, Next::StartTls)),
                Some(Action::Close) => return Ok((acted, Next::Close)),
                _ => {}
            }
        }
        if has_waited || self.resolving.is_empty() {
            self.flush(wire).await?;
        }
        Ok((acted, Next::Read))
    }

    /// Performs an action, or returns it if it needs the connection.
    async fn perform(&mut self, action: Action, tls: Option<&TlsInfo>) -> Option<Action> {
        match action {
            Action::Send(_) | Action::StartTls | Action::Close => return Some(action),
            Action::Authenticate(credentials) => Box::pin(self.authenticate(credentials)).await,
            Action::CheckSender(mail) => Box::pin(self.check_sender(mail)).await,
            Action::CheckRecipient(ticket, rcpt) => {
                let timer = self.timer();
                Box::pin(timer.checks(self.check_recipient(ticket, &rcpt))).await;
            }
            Action::Reset => self.forget_transaction(),
            Action::OpenBody => Box::pin(self.open_body(tls)).await,
            Action::BodyChunk(chunk) => Box::pin(self.body_chunk(chunk)).await,
            Action::BodyRefused(fault) => self.body_refused(fault),
            Action::BodyEnd(summary) => Box::pin(self.body_end(summary)).await,
        }
        self.time_the_wait();
        None
    }

    /// The release time that a delegated submission asks for; 0: at once.
    fn release_ms(&self) -> u64 {
        self.delegation.as_ref().map_or(0, |it| it.release_ms)
    }

    /// Waits for the client, for a verdict on a recipient, or for the process to stop.
    async fn wait(
        &mut self,
        wire: &mut Wire,
        since: Instant,
        deadline: Instant,
    ) -> Result<Woken, SessionError> {
        if self.input == Input::Ended && self.resolving.is_empty() {
            return Err(SessionError::Closed);
        }
        let latest = match self.machine.is_receiving_letter() {
            true => self.whole_by,
            false => self.accepted_by,
        };
        // A read that is ready comes before its timeout: who never pauses would stay.
        if latest <= Instant::now() {
            self.time_out();
            return Ok(Woken::ToAct);
        }
        let deadline = deadline.min(latest);
        let login_check = self.next_login_check().filter(|it| *it < deadline);
        if login_check.is_some_and(|it| it <= Instant::now()) {
            return Ok(Woken::ForLoginCheck);
        }
        // While the machine waits for a verdict it takes nothing in: one line is enough to know that
        // the client goes on, the rest stays where the client has to wait.
        let enough = self.server.config.max_command_line.as_usize();
        let takes_more = self.resolving.is_empty() || self.machine.input().len() < enough;
        let reads = self.input == Input::Open && takes_more;
        let waiting_for_stop = !self.is_draining;
        let shutdown = self.server.shutdown.clone();
        let port = self.port;
        let stop = async {
            match port {
                // A mail server retries, while a mail client or an application reports an error.
                Port::Exchange | Port::Lmtp => shutdown.begun().await,
                _ => shutdown.grace_over(Grace::Messages, since).await,
            }
        };
        let is_body = self.machine.is_receiving_letter();
        let fill = async {
            match is_body {
                true => wire.fill_bulk().await,
                false => wire.fill().await,
            }
        };
        tokio::select! {
            biased;
            () = stop, if waiting_for_stop => {
                self.is_draining = true;
                self.machine.handle(Event::Shutdown);
            }
            Some(resolved) = self.resolving.join_next() => Box::pin(self.on_resolved(resolved?)).await,
            read = timeout_at(login_check.unwrap_or(deadline), fill), if reads => match read {
                Ok(read) => match read? {
                    0 => self.input = Input::Ended,
                    _ => {
                        self.is_silent = false;
                        // The machine's buffer is empty as a rule; then this copies nothing.
                        self.machine.input().unsplit(wire.input().split());
                    }
                },
                Err(_) if login_check.is_some() => return Ok(Woken::ForLoginCheck),
                Err(_) => self.time_out(),
            },
        }
        Ok(Woken::ToAct)
    }

    fn time_out(&mut self) {
        let is_recorded = self.track_interruption(TIMEOUT_IN_DATA);
        self.machine.handle(Event::Timeout);
        if is_recorded {
            // The 421 reply would be a second event.
            self.machine.take_refusals();
        }
    }

    async fn flush(&self, wire: &mut Wire) -> Result<(), SessionError> {
        if wire.output().is_empty() {
            return Ok(());
        }
        in_time(self.server.config.write_timeout.get(), wire.flush()).await
    }

    fn idle_deadline(&self) -> Instant {
        Instant::now() + self.server.config.idle_timeout.get()
    }

    /// The transaction's span, or the session's.
    fn span(&self) -> Span {
        match &self.transaction {
            Some(transaction) => transaction.span.clone(),
            None => Span::current(),
        }
    }

    fn forget_transaction(&mut self) {
        // Dropping the tasks ends them; their tickets are void.
        self.resolving = Resolving::default();
        self.letter = None;
        self.reset_checks();
        if let Some(transaction) = self.transaction.take() {
            transaction.end();
        }
    }

    fn reset_checks(&mut self) {
        if let Some(checks) = &mut self.checks {
            checks.reset();
        }
    }
}

/// Sends something, for which the client has to read.
async fn in_time(
    limit: Duration,
    sending: impl Future<Output = io::Result<()>>,
) -> Result<(), SessionError> {
    match timeout(limit, sending).await {
        Ok(sent) => Ok(sent?),
        Err(_) => Err(SessionError::WriteTimeout),
    }
}

/// Why a wait has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Woken {
    ToAct,
    /// This is no progress of the client, so its timeout keeps running.
    ForLoginCheck,
}

/// Whether the machine wanted anything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Acted {
    Yes,
    No,
}

/// The reply while a service that is needed cannot be reached.
fn unavailable() -> Reply {
    let text = "Temporary failure, please try again later";
    Reply::new(451, EnhancedStatus::temporary(3, 0), text)
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    fn size_of_output<A, B, C, F>(_: fn(A, B, C) -> F) -> usize {
        size_of::<F>()
    }

    /// Strangers can hold thousands of them.
    #[test]
    fn a_waiting_session_is_small() {
        let waiting = size_of_output(Session::run);
        assert!(waiting < 6 * 1024, "a session takes {waiting} octets");
    }

    #[tokio::test]
    async fn a_client_that_does_not_read_cannot_keep_its_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("bound");
        let address = listener.local_addr().expect("an address");
        let _client = TcpStream::connect(address).await.expect("connected");
        let (server, _) = listener.accept().await.expect("accepted");
        let mut wire = Wire::new(Connection::plain(server).expect("addresses"));
        // More than the system keeps for it.
        wire.output().resize(64 << 20, b'x');
        let closed = in_time(Duration::from_millis(10), wire.close()).await;
        assert!(matches!(closed, Err(SessionError::WriteTimeout)));
    }
}
