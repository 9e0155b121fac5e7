//! The server's side of a SASL exchange, for IMAP, POP3 and submission: PLAIN (RFC 4616), LOGIN,
//! SCRAM-SHA-256 (RFC 5802, RFC 7677), OAUTHBEARER (RFC 7628) and XOAUTH2. All three protocols carry the
//! messages as lines of base64.

use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use postino_types::Secret;
use postino_types::sasl::Plain;
use zeroize::Zeroizing;

use super::bearer_message::Bearer;
use super::make::salt;
use super::scram_message::{ClientFirst, ServerFirst, server_final};
use super::{AuthError, Authenticated, Authenticator};

/// The name of the SCRAM mechanism.
pub const SCRAM: &str = "SCRAM-SHA-256";
/// The name of the standard mechanism for access tokens. XOAUTH2 is offered with it.
pub const OAUTHBEARER: &str = "OAUTHBEARER";
const XOAUTH2: &str = "XOAUTH2";

/// The mechanisms to advertise. Without an authenticator, those that carry a password.
pub fn mechanisms(authenticator: Option<&Authenticator>) -> &'static [&'static str] {
    let scram = authenticator.is_some_and(Authenticator::offers_scram);
    match (scram, authenticator.and_then(Authenticator::sign_on_offer)) {
        (true, Some(_)) => &["PLAIN", "LOGIN", SCRAM, OAUTHBEARER, XOAUTH2],
        (false, Some(_)) => &["PLAIN", "LOGIN", OAUTHBEARER, XOAUTH2],
        (true, None) => &["PLAIN", "LOGIN", SCRAM],
        (false, None) => &["PLAIN", "LOGIN"],
    }
}

/// How an exchange goes on. All but `Challenge` end it.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// Send this base64 text, and pass the client's response to [`Exchange::step`].
    Challenge(String),
    /// The client has sent a name and a password, which the caller must check.
    Password(Plain),
    /// The result of a login with SCRAM or an access token.
    Checked(Result<Authenticated, AuthError>),
    /// The client sent `*`.
    Cancelled,
    /// A response is not base64, or not a message of the mechanism.
    Malformed,
}

/// One exchange.
pub struct Exchange {
    state: State,
    client: IpAddr,
}

enum State {
    Plain,
    LoginName,
    LoginPassword(String),
    ScramFirst(Box<Authenticator>),
    ScramFinal(Box<Authenticator>, Box<ServerFirst>),
    /// The client has the server's signature, and must answer with an empty response.
    ScramVerified(Authenticated),
    Bearer(Box<Authenticator>, Bearer),
    /// The client has the error, and must acknowledge it (RFC 7628 section 3.2.3).
    BearerRefused,
    Ended,
}

impl Exchange {
    /// `None` if [`mechanisms`] does not list the mechanism, in any case.
    pub fn new(
        mechanism: &str,
        authenticator: Option<&Authenticator>,
        client: IpAddr,
    ) -> Option<Self> {
        let bearer = |mechanism| {
            let authenticator = authenticator.filter(|it| it.sign_on_offer().is_some())?;
            Some(State::Bearer(Box::new(authenticator.clone()), mechanism))
        };
        let state = match mechanism.to_ascii_uppercase().as_str() {
            "PLAIN" => State::Plain,
            "LOGIN" => State::LoginName,
            SCRAM => State::ScramFirst(Box::new(
                authenticator.filter(|it| it.offers_scram())?.clone(),
            )),
            OAUTHBEARER => bearer(Bearer::OAuthBearer)?,
            XOAUTH2 => bearer(Bearer::XOAuth2)?,
            _ => return None,
        };
        Some(Self { state, client })
    }

    /// Takes a response in base64, where `=` is an empty one. `None` starts an exchange whose command
    /// has no initial response.
    pub async fn step(&mut self, response: Option<&[u8]>) -> Step {
        self.boxed_step(response).await
    }

    /// Boxed, so that the crates that await an exchange do not compile it again.
    fn boxed_step<'a>(&'a mut self, response: Option<&'a [u8]>) -> BoxFuture<'a, Step> {
        self.decode(response).boxed()
    }

    async fn decode(&mut self, response: Option<&[u8]>) -> Step {
        let decoded = match response {
            // Any answer counts as a failed login, so that cancelling avoids no delay or limit.
            _ if matches!(self.state, State::BearerRefused) => Ok(Vec::new()),
            None if matches!(self.state, State::LoginName) => return challenge("Username:"),
            None => return challenge(""),
            Some(b"*") => return Step::Cancelled,
            Some(b"=") => Ok(Vec::new()),
            Some(line) => STANDARD.decode(line),
        };
        let Ok(message) = decoded.map(Zeroizing::new) else {
            return Step::Malformed;
        };
        self.take(&message).await.unwrap_or(Step::Malformed)
    }

    /// `None` if the message is malformed.
    async fn take(&mut self, octets: &[u8]) -> Option<Step> {
        let is_field = !octets.is_empty() && !octets.contains(&0);
        // Only a password may be in another encoding.
        let message = match (std::str::from_utf8(octets), &self.state) {
            (Err(_), State::Plain | State::LoginPassword(_)) => "",
            (text, _) => text.ok()?,
        };
        match std::mem::replace(&mut self.state, State::Ended) {
            State::Plain => Plain::decode(octets).ok().map(Step::Password),
            State::LoginName => is_field.then(|| {
                self.state = State::LoginPassword(message.to_owned());
                challenge("Password:")
            }),
            State::LoginPassword(name) => {
                is_field.then(|| Step::Password(Plain::new(name, Secret::from_octets(octets))))
            }
            State::ScramFirst(authenticator) => {
                let first = ClientFirst::parse(message)?;
                let answer = server_first(&authenticator, first, self.client).await;
                Some(match answer {
                    Ok(first) => {
                        let step = challenge(&first.text);
                        self.state = State::ScramFinal(authenticator, Box::new(first));
                        step
                    }
                    Err(error) => Step::Checked(Err(error)),
                })
            }
            State::ScramFinal(authenticator, first) => {
                let (signed, proof) = first.client_final(message)?;
                let user = &first.client.user;
                let checked = authenticator.authenticate_scram(user, &signed, &proof, self.client);
                Some(match checked.await {
                    Ok((user, signature)) => {
                        self.state = State::ScramVerified(user);
                        challenge(&server_final(&signature))
                    }
                    Err(error) => Step::Checked(Err(error)),
                })
            }
            State::ScramVerified(user) => message.is_empty().then_some(Step::Checked(Ok(user))),
            State::Bearer(authenticator, mechanism) => {
                let (login, token) = mechanism.parse(message)?;
                let checked =
                    authenticator.authenticate_bearer(login.as_deref(), &token, self.client);
                Some(match checked.await {
                    Err(AuthError::Rejected) => {
                        self.state = State::BearerRefused;
                        challenge(mechanism.refusal())
                    }
                    checked => Step::Checked(checked),
                })
            }
            State::BearerRefused => Some(Step::Checked(Err(AuthError::Rejected))),
            State::Ended => None,
        }
    }
}

/// The exchange that a session has in progress, if any.
#[derive(Default)]
pub struct Negotiation(Option<Box<Exchange>>);

impl Negotiation {
    /// Starts an exchange if `mechanism` is set, and otherwise continues the one in progress. The step is
    /// `Malformed` if the mechanism is not offered or no exchange is in progress.
    pub async fn step(
        &mut self,
        mechanism: Option<&str>,
        response: Option<&Secret>,
        authenticator: Option<&Authenticator>,
        client: IpAddr,
    ) -> Step {
        let exchange = match (mechanism, self.0.take()) {
            (Some(name), _) => Exchange::new(name, authenticator, client).map(Box::new),
            (None, exchange) => exchange,
        };
        let Some(mut exchange) = exchange else {
            return Step::Malformed;
        };
        let response = response.map(|it| it.expose().as_bytes());
        let step = exchange.step(response).await;
        if matches!(step, Step::Challenge(_)) {
            self.0 = Some(exchange);
        }
        step
    }
}

fn challenge(text: &str) -> Step {
    Step::Challenge(STANDARD.encode(text))
}

async fn server_first(
    authenticator: &Authenticator,
    first: ClientFirst,
    client: IpAddr,
) -> Result<ServerFirst, AuthError> {
    // The rule of PLAIN: no user may act as another.
    let identities = Plain {
        authorization: first.authorization.as_deref().map(Into::into),
        ..Plain::new(first.user.as_str(), Secret::new(""))
    };
    let user = identities.user().map_err(|_| AuthError::Rejected)?;
    let nonce = salt().map_err(|error| AuthError::Unavailable(error.to_string()))?;
    let (salt, iterations) = authenticator.scram_salt(user, client).await?;
    Ok(first.answer(&STANDARD.encode(nonce), &salt, iterations))
}
