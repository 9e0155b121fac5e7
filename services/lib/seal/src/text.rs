//! Small text files that are sealed whole, such as private keys.
//!
//! Such a file is one line: `postino-sealed`, the master key's id, a wrapped data key and the ciphertext.
//! The last two are base64. The data key is used once, so the nonce can be 0.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::{DataKey, Keyring, SealError};

const START: &str = "postino-sealed ";

impl Keyring {
    /// The content of a file that holds `text`, and opens only for the same `purpose`.
    pub fn seal_text(&self, text: &str, purpose: &str) -> String {
        let (key, mut sealed) = (DataKey::random(), text.as_bytes().to_vec());
        key.cipher(b"text").seal(0, &[], &mut sealed, 0);
        let wrapped = STANDARD.encode(self.wrap(&key, purpose));
        let sealed = STANDARD.encode(sealed);
        format!("{START}{} {wrapped} {sealed}\n", self.id())
    }

    /// The reverse of [`Self::seal_text`]. A file that was never sealed is returned as it is.
    pub fn open_text(&self, file: &str, purpose: &str) -> Result<String, SealError> {
        let Some(line) = file.strip_prefix(START) else {
            return Ok(file.to_owned());
        };
        let mut parts = line.split_ascii_whitespace().skip(1);
        let mut next = || {
            let part = parts.next().and_then(|part| STANDARD.decode(part).ok());
            part.ok_or(SealError::Damaged)
        };
        let (key, mut sealed) = (self.unwrap(&next()?, purpose)?, next()?);
        let text = key.cipher(b"text").open(0, &[], &mut sealed)?;
        String::from_utf8(text.to_vec()).map_err(|_| SealError::Damaged)
    }

    /// Whether a file is sealed with the current master key.
    pub fn has_sealed(&self, file: &str) -> bool {
        file.starts_with(&format!("{START}{} ", self.id()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(byte: u8) -> DataKey {
        DataKey::from_bytes(&[byte; 32]).unwrap()
    }

    /// The file is from Python's cryptography package.
    #[test]
    fn a_sealed_file_is_golden() {
        let file = "postino-sealed 2dc60a2030cdcfa3 AS3GCiAwzc+jAAECAwQFBgcICQoLDA0OD7TzuLqP\
            5cXzVxqUZGwvdmIOfCnViJ8sGsO3XTVRbVfnETKGp593EjZzY4JrF/6xaw== \
            5bYfrlxFlxrGAfR1YC9wyc5EyQ==\n";
        let keyring = Keyring::new(key(1), vec![]);
        assert!(keyring.has_sealed(file));
        assert_eq!(keyring.open_text(file, "tls").unwrap(), "key");
    }

    #[test]
    fn a_sealed_file_needs_its_master_key_and_purpose() {
        let old = Keyring::new(key(1), vec![]);
        let file = old.seal_text("private key", "tls");
        let rotating = Keyring::new(key(2), vec![key(1)]);
        assert_eq!(rotating.open_text(&file, "tls").unwrap(), "private key");
        assert!(old.has_sealed(&file) && !rotating.has_sealed(&file));
        assert!(old.open_text(&file, "acme").is_err());
        assert!(old.open_text(&file[..file.len() - 5], "tls").is_err());
        assert!(
            Keyring::new(key(2), vec![])
                .open_text(&file, "tls")
                .is_err()
        );
        assert_eq!(old.open_text("plain", "tls").unwrap(), "plain");
    }
}
