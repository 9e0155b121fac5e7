//! Voluntary application server identification (RFC 8292).

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use serde_json::json;

use crate::{CryptoError, HttpsUrl};

/// Seconds for which a token is valid. RFC 8292 section 2 allows 24 hours.
const LIFETIME: u64 = 12 * 3600;

/// The server's key. Browsers bind their subscriptions to it.
pub struct Vapid {
    key: EcdsaKeyPair,
    contact: String,
}

impl Vapid {
    /// A new private key, as PKCS #8.
    pub fn generate() -> Result<Vec<u8>, CryptoError> {
        let document = EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new())?;
        Ok(document.as_ref().to_vec())
    }

    /// Takes a key of [`Self::generate`], and a `mailto:` URI of the server's operator.
    pub fn new(pkcs8: &[u8], contact: String) -> Result<Self, CryptoError> {
        let key = EcdsaKeyPair::from_pkcs8(&ES256, pkcs8).map_err(|_| CryptoError)?;
        Ok(Self { key, contact })
    }

    /// The uncompressed point, in base64url.
    pub fn public_key(&self) -> String {
        BASE64.encode(self.key.public_key())
    }

    /// The `Authorization` field of a request at this time, in Unix seconds.
    pub fn authorization(&self, url: &HttpsUrl, now: u64) -> Result<String, CryptoError> {
        let audience = format!("https://{}", url.authority());
        let claims = json!({"aud": audience, "exp": now + LIFETIME, "sub": self.contact});
        let header = BASE64.encode(r#"{"typ":"JWT","alg":"ES256"}"#);
        let signed = format!("{header}.{}", BASE64.encode(claims.to_string()));
        let signature = BASE64.encode(self.key.sign(&SystemRandom::new(), signed.as_bytes())?);
        Ok(format!(
            "vapid t={signed}.{signature}, k={}",
            self.public_key()
        ))
    }
}
