//! Key files as OpenSSL, OpenDKIM and rspamd write them.

use aws_lc_rs::signature::{Ed25519KeyPair, RsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject as _;

use crate::key::{KeyError, Pair, SigningKey};

impl SigningKey {
    /// Reads a key file: PKCS#8 or PKCS#1 PEM, or rspamd's Ed25519 format (seed and public key in
    /// base64). Byte order marks, UTF-16, line ends, indentation and text around the PEM block do
    /// not matter.
    pub fn from_file(content: &[u8]) -> Result<Self, KeyError> {
        let text = normalized(content);
        let key = match text.contains("-----BEGIN ") {
            true => from_pem(&text)?,
            false => from_base64(&text)?,
        };
        // Some keys parse and cannot sign, such as those restricted to RSA-PSS.
        key.sign_data(b"")?;
        Ok(key)
    }
}

/// The trimmed, non-empty lines. A key is ASCII, so dropping all else undoes UTF-16 and its marks.
fn normalized(content: &[u8]) -> String {
    let ascii = content.iter().filter(|byte| matches!(byte, 1..=127));
    let text: String = ascii.map(|byte| char::from(*byte)).collect();
    let lines = text.split(['\r', '\n']).map(str::trim);
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    lines.join("\n") + "\n"
}

fn from_pem(text: &str) -> Result<SigningKey, KeyError> {
    if text.contains("BEGIN ENCRYPTED") || text.contains("Proc-Type: 4,ENCRYPTED") {
        return Err(KeyError::Encrypted);
    }
    let keys: Result<Vec<_>, _> = PrivateKeyDer::pem_slice_iter(text.as_bytes()).collect();
    match keys.map_err(|_| KeyError::Invalid)?.as_slice() {
        [] => Err(KeyError::Missing),
        [PrivateKeyDer::Pkcs8(der)] => SigningKey::from_pkcs8(der.secret_pkcs8_der()),
        [PrivateKeyDer::Pkcs1(der)] => {
            let pair = RsaKeyPair::from_der(der.secret_pkcs1_der())?;
            Ok(SigningKey(Pair::Rsa(pair)))
        }
        [_] => Err(KeyError::Invalid),
        _ => Err(KeyError::Several),
    }
}

/// A bare seed is refused: it cannot be told from a public key.
fn from_base64(text: &str) -> Result<SigningKey, KeyError> {
    let bytes = STANDARD.decode(text.replace('\n', "")).ok();
    let bytes = bytes.filter(|bytes| bytes.len() == 64);
    let bytes = bytes.ok_or(KeyError::Missing)?;
    let pair = Ed25519KeyPair::from_seed_and_public_key(&bytes[..32], &bytes[32..])?;
    Ok(SigningKey(Pair::Ed25519(pair)))
}
