//! Connecting and logging in to the source server.
//!
//! async-imap writes commands, with their passwords, to the `log` crate at trace level. Admin commands
//! install no logger, and must not while this is so.

use std::time::Duration;

use async_imap::{Authenticator, Client};
use postino_net::{ClientTls, ClientTlsError, Connection, Verification};
use postino_oauth::xoauth2_error;
use postino_types::Secret;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::logins::{Credentials, Login, Sasl};
use super::throttle::is_throttled;

/// The most bytes read in answer to one command outside async-imap.
const MAX_ANSWER: usize = 64 << 10;

pub(super) type Session = async_imap::Session<Connection>;

/// How the connection to the source is encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Encryption {
    /// TLS from the start (port 993).
    Implicit,
    /// STARTTLS, required (port 143).
    Starttls,
    /// No encryption: passwords and mail travel in plain text (port 143).
    None,
}

/// Why the source did not answer a request.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum SourceError {
    /// The server answered NO or BAD, or lacks something. A retry would not help.
    #[error("{0}")]
    Refused(String),
    /// The connection failed. A new one may work.
    #[error("{0}")]
    Broken(String),
    /// The selected folder is no longer the one that was listed.
    #[error("the folder was replaced on the source during the copy")]
    Replaced,
    /// The source limits this account. Later requests would fail too, until it has rested.
    #[error("the source is throttling the account: {0}")]
    Throttled(String),
    /// No session can be opened for this account.
    #[error("{0}")]
    NoSession(String),
}

impl From<std::io::Error> for SourceError {
    fn from(error: std::io::Error) -> Self {
        Self::Broken(match error.kind() {
            std::io::ErrorKind::UnexpectedEof => "the source closed the connection".to_owned(),
            // async-imap quotes the whole response, which may be a message.
            std::io::ErrorKind::Other => "the source sent a response that cannot be parsed".into(),
            _ => format!("the connection to the source failed: {error}"),
        })
    }
}

impl From<async_imap::error::Error> for SourceError {
    fn from(error: async_imap::error::Error) -> Self {
        use async_imap::error::Error;
        match error {
            Error::Io(error) => error.into(),
            Error::ConnectionLost => closed(),
            Error::No(text) | Error::Bad(text) => {
                // The server's text comes wrapped in debug output.
                let inner = text.split_once("info: Some(\"");
                let inner = inner.and_then(|(_, rest)| rest.strip_suffix("\")"));
                Self::Refused(inner.unwrap_or(&text).to_owned())
            }
            other => Self::Refused(other.to_string()),
        }
    }
}

pub(super) fn closed() -> SourceError {
    std::io::Error::from(std::io::ErrorKind::UnexpectedEof).into()
}

/// The source server.
pub(super) struct Server {
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) encryption: Encryption,
    pub(super) tls: ClientTls,
    /// Limits a connection attempt, a login, and the wait for each response.
    pub(super) timeout: Duration,
    /// Limits the pauses of a throttled account between two successful commands.
    pub(super) max_pause: Duration,
}

impl Server {
    /// Runs one exchange with the server under the timeout.
    pub(super) async fn timed<T, E: Into<SourceError>>(
        &self,
        exchange: impl Future<Output = Result<T, E>>,
    ) -> Result<T, SourceError> {
        match timeout(self.timeout, exchange).await {
            Ok(outcome) => outcome.map_err(Into::into),
            Err(_) => Err(SourceError::Broken(format!(
                "timeout: the source did not answer within {} s",
                self.timeout.as_secs()
            ))),
        }
    }

    /// Opens a connection that is ready for a login.
    pub(super) async fn connect(&self) -> Result<Connection, SourceError> {
        self.timed(async {
            let stream = TcpStream::connect((self.host.as_str(), self.port)).await?;
            stream.set_nodelay(true)?;
            let mut connection = Connection::plain(stream)?;
            if self.encryption == Encryption::Implicit {
                connection = self.encrypt(connection).await?;
            }
            let greeting = read_line(&mut connection, MAX_ANSWER).await?;
            if !greeting.to_ascii_uppercase().starts_with("* OK") {
                let why = format!("unexpected IMAP greeting: {:.200}", greeting.trim_end());
                return Err(SourceError::Broken(why));
            }
            if self.encryption == Encryption::Starttls {
                ask(&mut connection, "STARTTLS").await?;
                connection = self.encrypt(connection).await?;
            }
            Ok::<_, SourceError>(connection)
        })
        .await
    }

    async fn encrypt(&self, connection: Connection) -> Result<Connection, SourceError> {
        let name = Verification::Name(self.host.clone());
        let encrypted = self.tls.connect(connection, &name).await;
        encrypted.map_err(|error: ClientTlsError| SourceError::Broken(error.to_string()))
    }

    /// Opens a session. Errors never contain the password or token, even if the server repeats it.
    pub(super) async fn log_in(&self, login: &Login) -> Result<Session, SourceError> {
        let sasl = login.sasl().await?;
        let mut connection = self.connect().await?;
        let offered = self.timed(ask(&mut connection, "CAPABILITY")).await?;
        let session = authenticate(connection, &offered, &login.credentials, &sasl);
        let session = self.timed(session).await;
        // Microsoft 365 still offers PLAIN, but refuses every password.
        let advice = match (&login.credentials, &session) {
            (Credentials::Token(tokens), Err(SourceError::Refused(_))) => {
                tokens.rejected(&sasl.secret).await;
                "; check the token's scope and expiry, and its access to this mailbox"
            }
            (Credentials::Password(_), _) if has_capability(&offered, "AUTH=XOAUTH2") => {
                "; the source offers XOAUTH2: see --oauth-token-url and --oauth-token-file"
            }
            _ => "",
        };
        session.map_err(|error| match error {
            SourceError::Refused(text) => {
                let text = text.replace(sasl.secret.expose(), "***");
                if is_throttled(&text) {
                    return SourceError::Throttled(text);
                }
                let why = format!("the source refused the login: {text}{advice}");
                // RFC 5530 section 3
                match text.contains("[UNAVAILABLE]") {
                    true => SourceError::Broken(why),
                    false => SourceError::Refused(why),
                }
            }
            other => other,
        })
    }
}

fn has_capability(capabilities: &str, name: &str) -> bool {
    let mut words = capabilities.split_ascii_whitespace();
    words.any(|word| word.eq_ignore_ascii_case(name))
}

async fn authenticate(
    connection: Connection,
    capabilities: &str,
    credentials: &Credentials,
    sasl: &Sasl,
) -> Result<Session, SourceError> {
    let offers = |name: &str| has_capability(capabilities, name);
    let refused = |why: &str| Err(SourceError::Refused(why.to_owned()));
    let client = Client::new(connection);
    let mut exchange = OneResponse {
        response: Some(&sasl.response),
        error: None,
    };
    let session = match credentials {
        _ if offers(&format!("AUTH={}", sasl.mechanism)) => {
            client.authenticate(sasl.mechanism, &mut exchange).await
        }
        Credentials::Token(_) => {
            return refused("it does not offer AUTH=XOAUTH2 on this connection");
        }
        _ if offers("LOGINDISABLED") && offers("AUTH=XOAUTH2") => {
            return refused("it accepts no password on this connection");
        }
        _ if offers("LOGINDISABLED") => {
            return refused(
                "it accepts no password on this connection; use --tls implicit or starttls",
            );
        }
        Credentials::Password(login) if login.authorization.is_some() => {
            return refused("it does not offer AUTH=PLAIN; try --master-separator");
        }
        Credentials::Password(login) => {
            let password = login.password.expose();
            client.login(&*login.authentication, password).await
        }
    };
    session.map_err(|(error, _)| match (error.into(), exchange.error) {
        (SourceError::Refused(text), Some(error)) => {
            SourceError::Refused(format!("{text} {error}"))
        }
        (error, _) => error,
    })
}

/// PLAIN and XOAUTH2 have one response (RFC 4616 section 2). A further challenge describes an error.
struct OneResponse<'a> {
    response: Option<&'a Secret>,
    error: Option<String>,
}

impl Authenticator for &mut OneResponse<'_> {
    type Response = Vec<u8>;

    fn process(&mut self, challenge: &[u8]) -> Vec<u8> {
        let Some(response) = self.response.take() else {
            self.error = Some(xoauth2_error(challenge));
            return Vec::new();
        };
        response.expose().into()
    }
}

/// Runs a command that async-imap cannot send or parse; returns the untagged responses.
pub(super) async fn ask(connection: &mut Connection, command: &str) -> Result<String, SourceError> {
    let line = format!("P {command}\r\n");
    connection.write_all(line.as_bytes()).await?;
    connection.flush().await?;
    let mut untagged = String::new();
    loop {
        let line = read_line(connection, MAX_ANSWER.saturating_sub(untagged.len())).await?;
        match line.strip_prefix("P ").map(str::trim_end) {
            Some(status) if status.to_ascii_uppercase().starts_with("OK") => return Ok(untagged),
            Some(status) => return Err(SourceError::Refused(format!("{command}: {status:.200}"))),
            None => untagged.push_str(&line),
        }
    }
}

/// Reads byte by byte: what follows the line belongs to the TLS handshake or to async-imap.
async fn read_line(connection: &mut Connection, limit: usize) -> Result<String, SourceError> {
    let mut line = Vec::new();
    while line.last() != Some(&b'\n') {
        if line.len() >= limit {
            let why = "the source sent an overlong response";
            return Err(SourceError::Broken(why.to_owned()));
        }
        line.push(connection.read_u8().await?);
    }
    Ok(String::from_utf8_lossy(&line).into_owned())
}
