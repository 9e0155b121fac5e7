//! The server's side of a session.

use postino_types::Secret;

use crate::command::{Command, Request};
use crate::reply::{Code, Reply, status};
use crate::wire::{Reader, WireError, Word, string};

/// The largest literal before login: a SASL response (RFC 4954 section 4 suggests this size).
const MAX_RESPONSE: usize = 12_288;
/// The largest refused literal that is skipped. A larger one closes the session.
const MAX_SKIPPED: u64 = 16 << 20;

/// Whether the connection is encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tls {
    /// It is not, and STARTTLS is not offered.
    Unavailable,
    /// It is not, and STARTTLS is offered.
    Available,
    /// It is.
    Active,
}

/// Whether a client may log in without TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Plaintext {
    /// It may.
    Allowed,
    /// It must use STARTTLS first.
    Refused,
}

/// The settings of one session.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Whether the connection is encrypted.
    pub tls: Tls,
    /// Whether a client may log in without TLS.
    pub plaintext: Plaintext,
    /// The SASL mechanisms, in upper case.
    pub mechanisms: &'static [&'static str],
    /// The Sieve extensions.
    pub extensions: &'static [&'static str],
    /// The most redirects in one run of a script.
    pub max_redirects: usize,
    /// The largest script, in bytes.
    pub max_script: usize,
    /// Invalid commands after which the session is closed.
    pub max_errors: u32,
    /// Failed logins after which the session is closed.
    pub max_failures: u32,
}

/// What the driver must do next, after it has sent the output.
#[derive(Debug)]
pub enum Step {
    /// Nothing else.
    Flush,
    /// Read from the client, and call [`Server::input`].
    Input,
    /// Start TLS, and call [`Server::tls_started`].
    StartTls,
    /// Take a SASL step, and call [`Server::challenge`] or [`Server::authenticated`].
    Sasl {
        /// Set if this starts an exchange.
        mechanism: Option<&'static str>,
        /// In base64; `None` if AUTHENTICATE has no initial response.
        response: Option<Secret>,
    },
    /// Forget the user.
    Unauthenticate,
    /// Run this for the user, and call [`Server::reply`].
    Request(Request),
    /// Close the connection.
    Close,
}

/// How a SASL exchange ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Login {
    /// The user with this address is logged in.
    Accepted(String),
    /// The credentials are wrong.
    Rejected,
    /// The credentials cannot be checked now.
    Unavailable,
    /// The client cancelled, or sent a malformed response.
    Aborted,
}

enum State {
    Anonymous,
    Challenged,
    Authenticated { owner: String },
    Closing,
}

/// One session. The driver must answer each step before it asks for the next.
pub struct Server {
    settings: Settings,
    reader: Reader,
    output: String,
    state: State,
    errors: u32,
    failures: u32,
}

impl Server {
    /// A session with the greeting in its output.
    pub fn new(settings: Settings) -> Self {
        let mut server = Self {
            settings,
            reader: Reader::default(),
            output: String::new(),
            state: State::Anonymous,
            errors: 0,
            failures: 0,
        };
        server.capabilities();
        server
    }

    /// Takes bytes from the client.
    pub fn input(&mut self, bytes: &[u8]) {
        self.reader.push(bytes);
    }

    /// Takes the text to send.
    pub fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }

    /// Reads at most one command.
    pub fn step(&mut self) -> Step {
        let limit = match self.state {
            State::Closing => return Step::Close,
            State::Authenticated { .. } => self.settings.max_script,
            State::Anonymous | State::Challenged => MAX_RESPONSE,
        };
        match (self.reader.read(limit), &self.state) {
            (Ok(None), _) => return Step::Input,
            (Ok(Some(words)), State::Challenged) => return self.response(&words),
            (Ok(Some(words)), _) => match Command::parse(&words) {
                Ok(command) => return self.command(command),
                Err(text) => self.error(None, &text),
            },
            (Err(WireError::TooLarge(..=MAX_SKIPPED)), State::Authenticated { .. }) => {
                self.error(
                    Some(Code::MaxSize),
                    &format!("a script may have at most {limit} bytes"),
                );
            }
            (Err(WireError::Syntax(text)), _) => self.error(None, text),
            (Err(error), _) => self.close(None, &error.to_string()),
        }
        Step::Flush
    }

    /// Answers [`Step::StartTls`]. Input from before the handshake is dropped (RFC 5804 section 2.2).
    pub fn tls_started(&mut self) {
        self.settings.tls = Tls::Active;
        self.reader = Reader::default();
        self.capabilities();
    }

    /// Answers [`Step::Sasl`] with a challenge in base64.
    pub fn challenge(&mut self, text: &str) {
        self.output += &(string(text) + "\r\n");
        self.state = State::Challenged;
    }

    /// Answers [`Step::Sasl`] with the end of the exchange.
    pub fn authenticated(&mut self, login: Login) {
        self.state = State::Anonymous;
        match login {
            Login::Accepted(owner) => {
                self.state = State::Authenticated { owner };
                self.ok("logged in");
            }
            Login::Rejected if self.failures + 1 >= self.settings.max_failures => {
                self.close(None, "too many failed logins");
            }
            Login::Rejected => {
                self.failures += 1;
                self.output += &status("NO", None, "authentication failed");
            }
            Login::Unavailable => {
                self.error(
                    Some(Code::TryLater),
                    "authentication is not possible now, try again later",
                );
            }
            Login::Aborted => self.error(None, "authentication aborted"),
        }
    }

    /// Answers [`Step::Request`].
    pub fn reply(&mut self, reply: &Reply) {
        self.output += &reply.encode();
    }

    /// Ends the session with BYE.
    pub fn close(&mut self, code: Option<Code>, text: &str) {
        self.output += &status("BYE", code, text);
        self.state = State::Closing;
    }

    fn command(&mut self, command: Command) -> Step {
        let is_authenticated = matches!(self.state, State::Authenticated { .. });
        match command {
            Command::Capability => self.capabilities(),
            Command::Noop(None) => self.ok("done"),
            Command::Noop(Some(tag)) => {
                self.output += &format!("OK (TAG {}) \"done\"\r\n", string(&tag))
            }
            Command::Logout => {
                self.ok("goodbye");
                self.state = State::Closing;
            }
            Command::Request(_) | Command::Unauthenticate if !is_authenticated => {
                self.error(None, "log in first")
            }
            Command::Request(request) => return Step::Request(request),
            Command::Unauthenticate => {
                self.ok("logged out");
                self.state = State::Anonymous;
                return Step::Unauthenticate;
            }
            Command::StartTls | Command::Authenticate(..) if is_authenticated => {
                self.error(None, "already logged in")
            }
            Command::StartTls => match self.settings.tls {
                Tls::Available => {
                    self.ok("begin TLS");
                    return Step::StartTls;
                }
                Tls::Active => self.error(None, "TLS is already active"),
                Tls::Unavailable => self.error(None, "TLS is not available"),
            },
            Command::Authenticate(..) if self.mechanisms().is_empty() => {
                self.error(
                    Some(Code::EncryptNeeded),
                    "passwords are not accepted without TLS",
                );
            }
            Command::Authenticate(name, response) => {
                let mut offered = self.mechanisms().iter().copied();
                match offered.find(|known| known.eq_ignore_ascii_case(&name)) {
                    None => self.error(None, "this mechanism is not offered"),
                    mechanism => {
                        return Step::Sasl {
                            mechanism,
                            response,
                        };
                    }
                }
            }
        }
        Step::Flush
    }

    fn response(&mut self, words: &[Word]) -> Step {
        let [Word::String(response)] = words else {
            self.error(None, "expected a SASL response as one string");
            return Step::Flush;
        };
        Step::Sasl {
            mechanism: None,
            response: Some(Secret::new(String::from_utf8_lossy(response).into_owned())),
        }
    }

    fn mechanisms(&self) -> &'static [&'static str] {
        match (self.settings.tls, self.settings.plaintext) {
            (Tls::Active, _) | (_, Plaintext::Allowed) => self.settings.mechanisms,
            _ => &[],
        }
    }

    // RFC 5804 section 1.7
    fn capabilities(&mut self) {
        let line = |name: &str, value: &str| format!("\"{name}\" {}\r\n", string(value));
        self.output += &line("IMPLEMENTATION", "Postino");
        self.output += &line("SIEVE", &self.settings.extensions.join(" "));
        if self.settings.extensions.contains(&"enotify") {
            // The one method that every implementation has (RFC 5435 section 3.2).
            self.output += &line("NOTIFY", "mailto");
        }
        self.output += &line("MAXREDIRECTS", &self.settings.max_redirects.to_string());
        self.output += &line("SASL", &self.mechanisms().join(" "));
        match &self.state {
            State::Authenticated { owner } => self.output += &line("OWNER", owner),
            _ if self.settings.tls == Tls::Available => self.output += "\"STARTTLS\"\r\n",
            _ => {}
        }
        self.output += "\"UNAUTHENTICATE\"\r\n";
        self.output += &line("VERSION", "1.0");
        self.ok("ready");
    }

    fn ok(&mut self, text: &str) {
        self.output += &status("OK", None, text);
    }

    /// Refuses a command. This also ends a SASL exchange.
    fn error(&mut self, code: Option<Code>, text: &str) {
        if matches!(self.state, State::Challenged) {
            self.state = State::Anonymous;
        }
        self.output += &status("NO", code, text);
        self.errors += 1;
        if self.errors >= self.settings.max_errors {
            self.close(None, "too many errors");
        }
    }
}
