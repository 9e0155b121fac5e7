//! Which accounts to copy, and their credentials on the source.

use std::collections::{BTreeMap, BTreeSet};

use postino_oauth::{TokenSource, xoauth2};
use postino_roster::{Notes, Problem, read_logins};
use postino_types::Secret;
use postino_types::sasl::Plain;

use super::oauth::Tokens;
use super::server::SourceError;

/// A user of the source that may log in as any other.
pub(super) struct Master {
    pub(super) user: String,
    pub(super) password: Secret,
    /// Joins the two user names; without it, the account is the SASL authorization identity.
    pub(super) separator: Option<String>,
}

impl Master {
    fn log_in_as(&self, user: &str) -> Plain {
        let password = self.password.clone();
        match &self.separator {
            Some(separator) => Plain::new(format!("{user}{separator}{}", self.user), password),
            None => Plain {
                authorization: Some(user.into()),
                ..Plain::new(self.user.as_str(), password)
            },
        }
    }
}

/// How accounts without a password log in.
pub(super) enum Fallback {
    Master(Master),
    OAuth(Tokens),
}

pub(super) enum Credentials {
    Password(Plain),
    Token(TokenSource),
}

/// What one login sends.
pub(super) struct Sasl {
    pub(super) mechanism: &'static str,
    pub(super) response: Secret,
    /// The password or token in the response.
    pub(super) secret: Secret,
}

/// An account to copy.
pub(super) struct Login {
    /// In Postino, in lower case.
    pub(super) address: String,
    /// Its user name on the source.
    pub(super) user: String,
    pub(super) credentials: Credentials,
    /// The master user, if the credentials are that user's.
    pub(super) master: Option<String>,
}

impl Login {
    /// Uses the account's own password if there is one, and the fallback otherwise.
    pub(super) fn new(
        address: String,
        user: &str,
        password: &str,
        fallback: Option<&Fallback>,
    ) -> Result<Self, &'static str> {
        if user.contains(char::is_control) || password.contains(['\0', '\r', '\n']) {
            return Err("the user name or password contains a control character");
        }
        let credentials = match fallback {
            _ if !password.is_empty() => {
                Credentials::Password(Plain::new(user, Secret::new(password)))
            }
            None => return Err("no password, and neither --master-user nor OAuth"),
            Some(Fallback::Master(master)) => Credentials::Password(master.log_in_as(user)),
            Some(Fallback::OAuth(tokens)) => Credentials::Token(tokens.of(user)?),
        };
        let master = match fallback {
            Some(Fallback::Master(master)) if password.is_empty() => Some(master.user.clone()),
            _ => None,
        };
        Ok(Self {
            address,
            user: user.to_owned(),
            credentials,
            master,
        })
    }

    /// The SASL response for one login, with a current token.
    pub(super) async fn sasl(&self) -> Result<Sasl, SourceError> {
        let (mechanism, response, secret) = match &self.credentials {
            Credentials::Password(plain) => ("PLAIN", plain.encode(), plain.password.clone()),
            Credentials::Token(tokens) => {
                let token = tokens
                    .token()
                    .await
                    .map_err(|error| match error.is_temporary() {
                        true => SourceError::Broken(error.to_string()),
                        false => SourceError::Refused(error.to_string()),
                    })?;
                ("XOAUTH2", xoauth2(&self.user, &token), token)
            }
        };
        Ok(Sasl {
            mechanism,
            response,
            secret,
        })
    }
}

/// The content of `--accounts`.
pub(super) struct Parsed {
    /// In the order of the file: a login, or why its line is left out.
    pub(super) logins: Vec<Result<Login, String>>,
    pub(super) warnings: Vec<String>,
}

/// Reads a file of logins. Errors name the line and quote nothing from it, since any field may be a
/// misplaced password.
pub(super) fn parse(
    file: &[u8],
    accounts: &BTreeSet<String>,
    fallback: Option<&Fallback>,
) -> Result<Parsed, Problem> {
    let (mut notes, mut seen) = (Notes::default(), BTreeSet::new());
    let mut login = |row: postino_roster::Login| {
        let address = row.address.folded();
        if !accounts.contains(&address) {
            return Err("Postino has no such account; create it first");
        }
        let login = Login::new(address, &row.user, row.password.expose(), fallback)?;
        match seen.insert(login.address.clone()) {
            true => Ok(login),
            false => Err("an earlier line names the same account"),
        }
    };
    let mut lines = BTreeMap::new();
    for row in read_logins(file, &mut notes)? {
        let line = row.line;
        lines.insert(
            line,
            login(row).map_err(|why| format!("line {line}: {why}")),
        );
    }
    let named = |problem: &Problem| format!("line {}: {problem}", problem.line);
    lines.extend(notes.skipped.iter().map(|it| (it.line, Err(named(it)))));
    notes.warnings.sort_by_key(|problem| problem.line);
    Ok(Parsed {
        logins: lines.into_values().collect(),
        warnings: notes.warnings.iter().map(named).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(file: &str, fallback: Option<&Fallback>) -> Vec<String> {
        let accounts = ["a@example.org", "b@example.org"].map(str::to_owned).into();
        let logins = parse(file.as_bytes(), &accounts, fallback)
            .unwrap()
            .logins
            .into_iter();
        let shown = |login: Login| match login.credentials {
            Credentials::Password(plain) => plain.encode().expose().replace('\0', "|"),
            Credentials::Token(_) => "token".to_owned(),
        };
        logins
            .map(|login| login.map_or_else(|why| why, shown))
            .collect()
    }

    #[test]
    fn passwords_are_exact_and_errors_quote_nothing() {
        let file = "\u{feff}address,password\r\na@example.org,\" p,w\"\r\n\n# note\n\
                    secret@example.org,b@example.org\nsecret,b@example.org\nb@example.org\n\
                    b@example.org,pw,bob\nA@example.org,pw\n";
        let expected = [
            "|a@example.org| p,w",
            "line 5: Postino has no such account; create it first",
            "line 6: the first field is not an address",
            "line 7: no password, and neither --master-user nor OAuth",
            "|bob|pw",
            "line 9: an earlier line names the same account",
        ];
        assert_eq!(parsed(file, None), expected);
    }

    #[test]
    fn a_master_user_stands_in_for_missing_passwords() {
        for (separator, expected) in [(None, "ann|root|m"), (Some("*"), "|ann*root|m")] {
            let master = Master {
                user: "root".into(),
                password: Secret::new("m"),
                separator: separator.map(str::to_owned),
            };
            let logins = parsed(
                "a@example.org,,ann\nb@example.org,pw",
                Some(&Fallback::Master(master)),
            );
            assert_eq!(logins, [expected, "|b@example.org|pw"]);
        }
    }
}
