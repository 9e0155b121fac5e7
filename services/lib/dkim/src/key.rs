//! Private keys: RSA (RFC 8301) and Ed25519 (RFC 8463).

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::digest;
use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use aws_lc_rs::error::{KeyRejected, Unspecified};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _, RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// The type of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Algorithm {
    /// RSA, which every receiver verifies.
    Rsa,
    /// Ed25519, which many receivers ignore.
    Ed25519,
}

impl Algorithm {
    /// Its name in the `k=` tag.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Rsa => "rsa",
            Self::Ed25519 => "ed25519",
        }
    }
}

impl FromStr for Algorithm {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let mut all = [Self::Rsa, Self::Ed25519].into_iter();
        all.find(|algorithm| text.eq_ignore_ascii_case(algorithm.as_str()))
            .ok_or(KeyError::Algorithm)
    }
}

/// Why a key cannot be read or used. No error is temporary, and none quotes the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// An unknown name of an algorithm.
    #[error("the algorithm is rsa or ed25519")]
    Algorithm,
    /// A public key, a certificate, or something else.
    #[error("no private key found: expected PKCS#8 or PKCS#1 PEM, or an Ed25519 key in base64")]
    Missing,
    /// More than one key.
    #[error("the file has more than one private key")]
    Several,
    /// It needs a passphrase.
    #[error("the key is encrypted: decrypt it with \"openssl pkey -in FILE\"")]
    Encrypted,
    /// An RSA key of a size that is not supported.
    #[error("an RSA key must have 2048 to 8192 bits")]
    Size,
    /// Damaged, or of another algorithm.
    #[error("the key is damaged, or is neither RSA nor Ed25519")]
    Invalid,
}

impl From<Unspecified> for KeyError {
    fn from(_: Unspecified) -> Self {
        Self::Invalid
    }
}

impl From<KeyRejected> for KeyError {
    fn from(rejected: KeyRejected) -> Self {
        match rejected.description_() {
            "TooSmall" | "TooLarge" => Self::Size,
            _ => Self::Invalid,
        }
    }
}

/// A private key. `Debug` shows only its algorithm.
pub struct SigningKey(pub(crate) Pair);

pub(crate) enum Pair {
    Rsa(RsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

impl SigningKey {
    /// A new key. RSA keys have 2048 bits, and take up to a second of CPU time.
    pub fn generate(algorithm: Algorithm) -> Result<Self, KeyError> {
        Ok(Self(match algorithm {
            Algorithm::Rsa => Pair::Rsa(RsaKeyPair::generate(KeySize::Rsa2048)?),
            Algorithm::Ed25519 => Pair::Ed25519(Ed25519KeyPair::generate()?),
        }))
    }

    /// Reads PKCS#8 DER.
    pub fn from_pkcs8(der: &[u8]) -> Result<Self, KeyError> {
        Ok(Self(match Ed25519KeyPair::from_pkcs8(der) {
            Ok(pair) => Pair::Ed25519(pair),
            Err(_) => Pair::Rsa(RsaKeyPair::from_pkcs8(der)?),
        }))
    }

    /// The private key as PKCS#8 DER.
    pub fn to_pkcs8(&self) -> Result<Vec<u8>, KeyError> {
        let der: Pkcs8V1Der<'_> = match &self.0 {
            Pair::Rsa(pair) => pair.as_der()?,
            Pair::Ed25519(pair) => pair.as_der()?,
        };
        Ok(der.as_ref().to_vec())
    }

    /// Its type.
    pub const fn algorithm(&self) -> Algorithm {
        match self.0 {
            Pair::Rsa(_) => Algorithm::Rsa,
            Pair::Ed25519(_) => Algorithm::Ed25519,
        }
    }

    /// The value of the TXT record that publishes it (RFC 6376 section 3.6.1).
    pub fn record(&self) -> Result<String, KeyError> {
        let public = match &self.0 {
            Pair::Rsa(pair) => STANDARD.encode(pair.public_key().as_der()?.as_ref()),
            // RFC 8463 section 4.2: the bare key.
            Pair::Ed25519(pair) => STANDARD.encode(pair.public_key()),
        };
        let algorithm = self.algorithm().as_str();
        Ok(format!("v=DKIM1; k={algorithm}; p={public}"))
    }

    /// The `b=` value for canonical header data, not yet in base64.
    pub(crate) fn sign_data(&self, data: &[u8]) -> Result<Vec<u8>, KeyError> {
        match &self.0 {
            Pair::Rsa(pair) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                pair.sign(
                    &RSA_PKCS1_SHA256,
                    &SystemRandom::new(),
                    data,
                    &mut signature,
                )?;
                Ok(signature)
            }
            // RFC 8463 section 3: PureEdDSA over the hash.
            Pair::Ed25519(pair) => {
                let hash = digest::digest(&digest::SHA256, data);
                Ok(pair.try_sign(hash.as_ref())?.as_ref().to_vec())
            }
        }
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SigningKey({})", self.algorithm().as_str())
    }
}
