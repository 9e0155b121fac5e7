//! Sessions and API tokens: their text, their limits and when they expire.

use bytes::Bytes;
use postino_proto::account::v1::IssuedToken;
use postino_proto::store::v1::{LoginToken, LoginTokenKind, WebLogins};
use postino_store_cluster::shards::internal;
use tonic::Status;

/// A token is this prefix, the account's id, `_`, and 64 hexadecimal digits.
const PREFIX: &str = postino_proto::login::TOKEN_PREFIX;
const HOUR_MS: u64 = 3_600_000;
/// A session ends this long after its login.
const SESSION_MS: u64 = 30 * 24 * HOUR_MS;
/// The same after single sign-on. The provider is asked only at the login.
const SIGN_ON_MS: u64 = 24 * HOUR_MS;
/// The same if the user does not want to stay logged in.
const SHORT_MS: u64 = 12 * HOUR_MS;
/// A session ends this long after its last recorded use.
const IDLE_MS: u64 = 7 * 24 * HOUR_MS;
/// Sessions of one account. Another login ends the least recently used one.
const SESSIONS: usize = 50;
/// API tokens of one account. It can have as many API keys.
const API_TOKENS: usize = 50;
/// Bytes of an API token's name.
const NAME: usize = 100;
/// Characters that are kept of a User-Agent.
const USER_AGENT: usize = 200;

/// A token that is not stored yet.
pub(crate) struct NewToken {
    text: String,
    row: LoginToken,
}

impl NewToken {
    pub(super) fn session(account: u64, user_agent: &str, now_ms: u64) -> Result<Self, Status> {
        let printable = user_agent.chars().filter(|c| !c.is_control());
        let row = LoginToken {
            kind: LoginTokenKind::Session.into(),
            name: printable.take(USER_AGENT).collect(),
            expires_ms: now_ms + SESSION_MS,
            ..LoginToken::default()
        };
        Self::new(account, row, now_ms)
    }

    /// An API token. With a `lifetime_ms` of 0 it does not expire.
    pub(crate) fn api(
        account: u64,
        kind: LoginTokenKind,
        name: &str,
        lifetime_ms: u64,
        now_ms: u64,
    ) -> Result<Self, Status> {
        let name = name.trim();
        if name.is_empty() || name.len() > NAME || name.chars().any(char::is_control) {
            let why = format!("a token needs a name of at most {NAME} bytes");
            return Err(Status::invalid_argument(why));
        }
        let row = LoginToken {
            kind: kind.into(),
            name: name.to_owned(),
            expires_ms: match lifetime_ms {
                0 => 0,
                _ => now_ms.saturating_add(lifetime_ms),
            },
            ..LoginToken::default()
        };
        Self::new(account, row, now_ms)
    }

    fn new(account: u64, row: LoginToken, now_ms: u64) -> Result<Self, Status> {
        let text = format!("{PREFIX}{account}_{}", random_hex()?);
        let row = LoginToken {
            id: fastrand::u64(1..),
            hash: hash(&text),
            created_ms: now_ms,
            used_ms: now_ms,
            ..row
        };
        Ok(Self { text, row })
    }

    /// Ends a session early, if the login asks for that.
    pub(super) fn shortened_if(mut self, is_short: bool) -> Self {
        if is_short {
            self.row.expires_ms = self.row.created_ms + SHORT_MS;
        }
        self
    }

    /// Marks a session as begun with single sign-on.
    pub(super) fn signed_on(mut self) -> Self {
        self.row.sso = true;
        self.row.expires_ms = self.row.created_ms + SIGN_ON_MS;
        self
    }

    /// Keeps an API key across new passwords, if the request asks for that.
    pub(crate) fn outliving_password_if(mut self, outlives: bool) -> Self {
        self.row.outlives_password = outlives;
        self
    }

    pub(super) fn issued_to(mut self, client_address: &str) -> Self {
        self.row.client_address = client_address.to_owned();
        self
    }

    /// Adds it to an account's tokens, within their limits.
    pub(crate) fn add_to(&self, logins: &mut WebLogins) -> Result<IssuedToken, Status> {
        let tokens = &mut logins.tokens;
        let alike = tokens.iter();
        let alike = alike.filter(|token| plural(token) == plural(&self.row));
        if !is_session(&self.row) {
            if alike.count() >= API_TOKENS {
                let what = plural(&self.row);
                let why = format!("the account has {API_TOKENS} {what}; revoke one of them first");
                return Err(Status::failed_precondition(why));
            }
        } else if alike.clone().count() >= SESSIONS {
            let oldest = alike
                .min_by_key(|token| token.used_ms)
                .map(|token| token.id);
            tokens.retain(|token| Some(token.id) != oldest);
        }
        tokens.push(self.row.clone());
        Ok(IssuedToken {
            id: self.row.id,
            token: self.text.clone(),
            expires_ms: self.row.expires_ms,
            browser: String::new(),
        })
    }
}

/// 256 random bits.
pub(super) fn random_hex() -> Result<String, Status> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(internal)?;
    Ok(blake3::Hash::from_bytes(random).to_string())
}

/// The cookie that a browser sent, or a new one. All accounts that use the browser share it.
pub(super) fn browser_cookie(sent: &str) -> Result<String, Status> {
    match blake3::Hash::from_hex(sent) {
        Ok(_) => Ok(sent.to_owned()),
        Err(_) => random_hex(),
    }
}

/// What is stored of a token or a recovery code. Neither can be guessed, so a fast hash is enough.
pub(super) fn hash(secret: &str) -> Bytes {
    Bytes::copy_from_slice(blake3::hash(secret.as_bytes()).as_bytes())
}

/// The account that a token claims to belong to.
pub(super) fn account_of(token: &str) -> Option<u64> {
    let (account, secret) = token.strip_prefix(PREFIX)?.split_once('_')?;
    account.parse().ok().filter(|_| secret.len() == 64)
}

/// The row of a token, unless it has expired.
pub(super) fn find<'a>(logins: &'a WebLogins, token: &str, now_ms: u64) -> Option<&'a LoginToken> {
    // `Hash` compares in constant time.
    let wanted = blake3::hash(token.as_bytes());
    let found = logins.tokens.iter().find(|row| wanted == row.hash[..]);
    found.filter(|row| is_live(row, now_ms))
}

pub(crate) fn is_session(token: &LoginToken) -> bool {
    token.kind() == LoginTokenKind::Session
}

pub(crate) fn is_api_key(token: &LoginToken) -> bool {
    token.kind() == LoginTokenKind::Send
}

/// Whether the token carries its account's grant.
pub(crate) fn may_administer(token: &LoginToken) -> bool {
    is_session(token) || token.kind() == LoginTokenKind::Admin
}

/// The name of the tokens that share a limit with this one.
fn plural(token: &LoginToken) -> &'static str {
    match token.kind() {
        LoginTokenKind::Session => "sessions",
        LoginTokenKind::Send => "API keys",
        LoginTokenKind::Mail | LoginTokenKind::Admin | LoginTokenKind::Unspecified => "tokens",
    }
}

pub(super) fn is_live(token: &LoginToken, now_ms: u64) -> bool {
    let is_idle = is_session(token) && now_ms.saturating_sub(token.used_ms) >= IDLE_MS;
    !is_idle && (token.expires_ms == 0 || now_ms < token.expires_ms)
}

/// Whether a use is worth a commit: once an hour.
pub(super) fn is_use_due(token: &LoginToken, now_ms: u64) -> bool {
    now_ms.saturating_sub(token.used_ms) >= HOUR_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_when_idle_and_after_thirty_days() {
        let mut logins = WebLogins::default();
        let session = NewToken::session(7, "a\r\nb", 0).unwrap();
        let token = session.add_to(&mut logins).unwrap().token;
        assert_eq!(account_of(&token), Some(7));
        assert_eq!(find(&logins, &token, IDLE_MS - 1).unwrap().name, "ab");
        assert!(find(&logins, &token, IDLE_MS).is_none());
        assert!(!is_use_due(&logins.tokens[0], HOUR_MS - 1));
        assert!(is_use_due(&logins.tokens[0], HOUR_MS));
        logins.tokens[0].used_ms = SESSION_MS - 1;
        assert!(find(&logins, &token, SESSION_MS - 1).is_some());
        assert!(find(&logins, &token, SESSION_MS).is_none());
        assert!(find(&logins, &token.replace("_7_", "_07_"), 0).is_none());
    }

    #[test]
    fn an_api_token_expires_only_if_asked_to() {
        for (lifetime_ms, is_valid) in [(0, true), (SESSION_MS, false)] {
            let mut logins = WebLogins::default();
            let new = NewToken::api(7, LoginTokenKind::Mail, "ci", lifetime_ms, 0).unwrap();
            let token = new.add_to(&mut logins).unwrap().token;
            assert!(find(&logins, &token, SESSION_MS - 1).is_some());
            assert_eq!(find(&logins, &token, SESSION_MS).is_some(), is_valid);
        }
    }

    #[test]
    fn api_keys_have_their_own_limit() {
        let mut logins = WebLogins::default();
        let mut add = |kind| NewToken::api(7, kind, "ci", 0, 0)?.add_to(&mut logins);
        for _ in 0..API_TOKENS {
            add(LoginTokenKind::Send).unwrap();
        }
        let refused = add(LoginTokenKind::Send).unwrap_err();
        assert!(refused.message().contains("50 API keys"), "{refused}");
        add(LoginTokenKind::Mail).unwrap();
    }

    #[test]
    fn sessions_replace_the_least_recently_used_one_and_api_tokens_are_refused() {
        let mut logins = WebLogins::default();
        let api = || NewToken::api(7, LoginTokenKind::Mail, "ci", 0, 0).unwrap();
        for _ in 0..API_TOKENS {
            api().add_to(&mut logins).unwrap();
        }
        assert!(api().add_to(&mut logins).is_err());
        for now_ms in 1..=SESSIONS as u64 + 1 {
            let session = NewToken::session(7, "", now_ms).unwrap();
            session.add_to(&mut logins).unwrap();
        }
        assert_eq!(logins.tokens.len(), API_TOKENS + SESSIONS);
        assert_eq!(logins.tokens[API_TOKENS].created_ms, 2);
    }
}
