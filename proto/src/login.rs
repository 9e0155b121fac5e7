//! The texts with which `postino.account.v1.WebLogin` answers UNAUTHENTICATED.

/// The token is unknown, expired or revoked.
pub const INVALID_TOKEN: &str = "the token is not valid";
/// The password is right, and the account also needs a TOTP code.
pub const CODE_REQUIRED: &str = "a code is required";
/// The code is wrong or was used before.
pub const INVALID_CODE: &str = "the code is not valid";

/// How far the stored time of an account's last login may be behind, in milliseconds.
pub const LAST_LOGIN_PRECISION_MS: u64 = 3_600_000;
