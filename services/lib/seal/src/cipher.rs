//! Data keys, and the ciphers derived from them.

use std::fmt;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};
use zeroize::Zeroizing;

use crate::SealError;

/// Bytes that sealing adds.
pub const TAG: usize = 16;

/// A secret of 32 bytes. It is erased when dropped, and never printed.
#[derive(Clone)]
pub struct DataKey(Zeroizing<[u8; 32]>);

impl DataKey {
    /// A new key.
    pub fn random() -> Self {
        Self(Zeroizing::new(crate::random()))
    }

    /// The key with these bytes. Fails unless there are 32.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SealError> {
        let key = bytes.try_into().map_err(|_| SealError::Damaged)?;
        Ok(Self(Zeroizing::new(key)))
    }

    /// The bytes of the key.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }

    /// An independent key for a context, by HKDF-SHA-256 (RFC 5869) without salt.
    pub fn derive(&self, context: &[u8]) -> Self {
        let mut derived = Zeroizing::new([0; 32]);
        let extracted = Salt::new(HKDF_SHA256, &[]).extract(self.expose());
        let info = [context];
        let expanded = extracted.expand(&info, HKDF_SHA256);
        let filled = expanded.and_then(|key| key.fill(&mut *derived));
        filled.expect("32 bytes are one block of HKDF");
        Self(derived)
    }

    /// The cipher with the key that [`Self::derive`] gives for a context.
    pub fn cipher(&self, context: &[u8]) -> Cipher {
        let key = UnboundKey::new(&AES_256_GCM, self.derive(context).expose());
        Cipher(LessSafeKey::new(key.expect("the key has 32 bytes")))
    }
}

impl fmt::Debug for DataKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DataKey").finish_non_exhaustive()
    }
}

/// AES-256-GCM. The caller must never seal twice with one nonce under the same key and context.
pub struct Cipher(LessSafeKey);

impl Cipher {
    /// Encrypts `buffer[start..]` in place, and appends the tag. `associated` is authenticated too.
    pub fn seal(&self, nonce: u64, associated: &[u8], buffer: &mut Vec<u8>, start: usize) {
        let (nonce, associated) = (nonce_of(nonce), Aad::from(associated));
        let text = &mut buffer[start..];
        let tag = self.0.seal_in_place_separate_tag(nonce, associated, text);
        buffer.extend_from_slice(tag.expect("the text is below 64 GiB").as_ref());
    }

    /// Decrypts in place what [`Self::seal`] wrote, and returns the plaintext, which starts `sealed`.
    pub fn open<'a>(
        &self,
        nonce: u64,
        associated: &[u8],
        sealed: &'a mut [u8],
    ) -> Result<&'a mut [u8], SealError> {
        let (nonce, associated) = (nonce_of(nonce), Aad::from(associated));
        let opened = self.0.open_in_place(nonce, associated, sealed);
        opened.map_err(|_| SealError::Damaged)
    }
}

impl fmt::Debug for Cipher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cipher").finish_non_exhaustive()
    }
}

/// Four zero bytes, then the number, big-endian.
fn nonce_of(number: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&number.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cipher(context: &[u8]) -> Cipher {
        DataKey::from_bytes(&[7; 32]).unwrap().cipher(context)
    }

    fn sealed() -> Vec<u8> {
        let mut buffer = b"--mail".to_vec();
        cipher(b"test").seal(258, b"row", &mut buffer, 2);
        buffer.split_off(2)
    }

    /// The expected value is from Python's cryptography package.
    #[test]
    fn sealed_bytes_are_golden() {
        let hex = data_encoding::HEXLOWER.encode(&sealed());
        assert_eq!(hex, "3c87d9d4446ca43be507a773d6389e3789dc2e13");
    }

    #[test]
    fn data_opens_only_unchanged_and_in_its_place() {
        let open = |context: &[u8], nonce, associated: &[u8], mut data: Vec<u8>| {
            let opened = cipher(context).open(nonce, associated, &mut data);
            opened.map(|text| text.to_vec())
        };
        assert_eq!(open(b"test", 258, b"row", sealed()).unwrap(), b"mail");
        assert!(open(b"other", 258, b"row", sealed()).is_err());
        assert!(open(b"test", 259, b"row", sealed()).is_err());
        assert!(open(b"test", 258, b"another", sealed()).is_err());
        for place in 0..sealed().len() {
            let mut changed = sealed();
            changed[place] ^= 1;
            assert!(open(b"test", 258, b"row", changed).is_err());
            assert!(open(b"test", 258, b"row", sealed()[..place].to_vec()).is_err());
        }
    }
}
