//! The SASL mechanism XOAUTH2, as Google and Microsoft document it.

use postino_types::Secret;

/// The initial response, before base64. `user` must not contain control characters.
///
/// A server that rejects the token may send a challenge, which [`xoauth2_error`] reads. The client must
/// answer it with an empty line to get the final reply.
pub fn xoauth2(user: &str, token: &Secret) -> Secret {
    let token = token.expose();
    Secret::new(format!("user={user}\x01auth=Bearer {token}\x01\x01"))
}

/// The error in a challenge, after base64 decoding, as one line for the operator.
pub fn xoauth2_error(challenge: &[u8]) -> String {
    crate::one_line(&String::from_utf8_lossy(challenge))
}
