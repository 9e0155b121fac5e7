//! The texts with which `postino.account.v1.WebLogin` answers UNAUTHENTICATED, and external logins.

use std::hash::{BuildHasher as _, RandomState};

use prost::Message as _;

use crate::admin::v1::{SsoProvider, SsoSettings};
use crate::store::v1::{Credential, Record};

/// The token is unknown, expired or revoked.
pub const INVALID_TOKEN: &str = "the token is not valid";
/// The password is right, and the account also needs a TOTP code.
pub const CODE_REQUIRED: &str = "a code is required";
/// The code is wrong or was used before.
pub const INVALID_CODE: &str = "the code is not valid";
/// The session's single sign-on is too old to replace the password.
pub const SIGN_ON_REQUIRED: &str = "a new single sign-on is required";

/// How far the stored time of an account's last login may be behind, in milliseconds.
pub const LAST_LOGIN_PRECISION_MS: u64 = 3_600_000;

/// How sessions and API tokens start, unlike the access tokens of a provider.
pub const TOKEN_PREFIX: &str = "postino_";

/// The key of the `RecordKind::Cluster` record that has the `SsoSettings`.
pub const SSO_SETTINGS: &str = "sso";

/// What an external credential has in place of a password hash, before a random id.
const EXTERNAL_HASH: &str = "{EXTERNAL}";

impl SsoSettings {
    /// Reads the record [`SSO_SETTINGS`]. Without one, all is off.
    pub fn from_record(record: Option<Record>) -> Result<Self, prost::DecodeError> {
        Self::decode(record.unwrap_or_default().value)
    }
}

impl SsoProvider {
    /// Reads a record of `RecordKind::Sso`.
    pub fn from_record(record: &Record) -> Result<Self, prost::DecodeError> {
        Self::decode(&*record.value)
    }

    /// Whether both are one registration at one provider, so that one login serves both domains.
    pub fn is_same_client(&self, other: &Self) -> bool {
        (&self.issuer, &self.client_id) == (&other.issuer, &other.client_id)
    }
}

impl Credential {
    /// The credential of an account without a password of its own. The domain's directory checks its
    /// passwords; without one, no password is accepted. Feature level 9.
    ///
    /// Each is unique, like a salted hash: restores and repeated calls recognize an account by it.
    pub fn external() -> Self {
        Self {
            password_hash: format!("{EXTERNAL_HASH}{:016x}", RandomState::new().hash_one(0)),
            ..Self::default()
        }
    }

    /// Whether the account has no password of its own.
    pub fn is_external(&self) -> bool {
        self.password_hash.starts_with(EXTERNAL_HASH)
    }
}
