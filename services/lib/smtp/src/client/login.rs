//! The client's side of `AUTH` (RFC 4954), with PLAIN, LOGIN or XOAUTH2.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_types::sasl::Plain;
use postino_types::{Reply, Secret};

use crate::AuthCommand;
use crate::sasl::{self, Mechanism};

/// The longest initial response that keeps the command within 512 octets (RFC 4954 section 4).
const LONGEST_INITIAL: usize = 512 - "AUTH PLAIN \r\n".len();

/// The same for XOAUTH2. Microsoft's tokens are longer.
const LONGEST_INITIAL_XOAUTH2: usize = 512 - "AUTH XOAUTH2 \r\n".len();

/// One exchange.
#[derive(Debug)]
pub(super) struct Login {
    /// Responses to the challenges still to come, in base64, last first.
    responses: Vec<Secret>,
    /// The forms in which a server could repeat the password.
    secrets: [Secret; 3],
}

impl Login {
    /// The command that starts the exchange; `None` if no usable mechanism is offered.
    pub(super) fn start(credentials: &Plain, offered: &[Mechanism]) -> Option<(AuthCommand, Self)> {
        let mut preferred = [Mechanism::Plain, Mechanism::Login].into_iter();
        let mechanism = preferred.find(|mechanism| offered.contains(mechanism))?;
        let encoded = |text: &str| Secret::new(STANDARD.encode(text));
        let plain = sasl::plain_response(credentials);
        let password = encoded(credentials.password.expose());
        let secrets = [
            plain.clone(),
            password.clone(),
            credentials.password.clone(),
        ];
        let (initial, responses) = match mechanism {
            Mechanism::Plain if plain.expose().len() <= LONGEST_INITIAL => (Some(plain), vec![]),
            Mechanism::Plain => (None, vec![plain]),
            Mechanism::Login => (None, vec![password, encoded(&credentials.authentication)]),
        };
        let mechanism = mechanism.name().to_owned();
        Some((
            AuthCommand { mechanism, initial },
            Self { responses, secrets },
        ))
    }

    /// The command that starts XOAUTH2. `response` contains `token`, and is not in base64 yet.
    pub(super) fn xoauth2(response: &Secret, token: &Secret) -> (AuthCommand, Self) {
        let encoded = Secret::new(STANDARD.encode(response.expose()));
        let secrets = [encoded.clone(), response.clone(), token.clone()];
        // A rejection comes as a challenge, and the final reply only after an empty response.
        let mut responses = vec![Secret::new(""), encoded];
        let initial = responses.pop_if(|it| it.expose().len() <= LONGEST_INITIAL_XOAUTH2);
        let mechanism = "XOAUTH2".to_owned();
        (
            AuthCommand { mechanism, initial },
            Self { responses, secrets },
        )
    }

    /// The response to a challenge. Challenge texts differ between servers, so only the order counts.
    pub(super) fn next_response(&mut self) -> Option<Secret> {
        self.responses.pop()
    }

    /// Removes the text of a reply that repeats the password: replies end up in logs and DSNs.
    pub(super) fn without_secrets(&self, reply: Reply) -> Reply {
        let repeats = |line: &String| {
            let mut secrets = self.secrets.iter();
            secrets.any(|secret| line.contains(secret.expose()))
        };
        match reply.lines().iter().any(repeats) {
            true => Reply::from_lines(reply.code(), reply.status(), vec!["(withheld)".into()]),
            false => reply,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_token_waits_for_a_challenge_and_a_rejection_gets_an_empty_line() {
        for (length, is_initial) in [(372, true), (373, false)] {
            let response = Secret::new("x".repeat(length));
            let (command, mut login) = Login::xoauth2(&response, &Secret::new("t0ken"));
            assert_eq!(command.initial.is_some(), is_initial);
            let sent = command.initial.or_else(|| login.next_response());
            assert_eq!(sent, Some(Secret::new(STANDARD.encode(response.expose()))));
            assert_eq!(login.next_response(), Some(Secret::new("")));
            assert_eq!(login.next_response(), None);
            let reply = login.without_secrets(Reply::plain(535, "bad t0ken"));
            assert_eq!(reply.lines(), ["(withheld)"]);
        }
    }
}
