//! Secrets that never print.

use std::fmt;

/// A secret text, such as a password. It has no `Display`, and its `Debug` shows nothing of it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(Box<str>);

impl Secret {
    /// Takes the secret in.
    pub fn new(secret: impl Into<Box<str>>) -> Self {
        Self(secret.into())
    }

    /// A password as a mail client sent it. Octets that are not UTF-8 are read as Latin-1, with the
    /// additions of Windows-1252, such as the euro sign.
    pub fn from_octets(octets: &[u8]) -> Self {
        const WINDOWS: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";
        let character = |&octet: &u8| {
            let index = octet.checked_sub(0x80).map(usize::from);
            let added = index.and_then(|index| WINDOWS.chars().nth(index));
            added.unwrap_or(char::from(octet))
        };
        match std::str::from_utf8(octets) {
            Ok(text) => Self::new(text),
            Err(_) => Self(octets.iter().map(character).collect()),
        }
    }

    /// The secret itself; the caller must not print or store it.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_that_is_not_utf8_is_latin1() {
        for octets in ["Grüße€Ÿ\u{a0}ÿ".as_bytes(), b"Gr\xfc\xdfe\x80\x9f\xa0\xff"] {
            assert_eq!(Secret::from_octets(octets).expose(), "Grüße€Ÿ\u{a0}ÿ");
        }
    }

    #[test]
    fn a_secret_does_not_print() {
        assert_eq!(format!("{:?}", Secret::new("postino")), "Secret(…)");
    }
}
