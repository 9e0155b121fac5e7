//! The password hash algorithms of other mail servers: syntax, cost limits and verification.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use argon2::{PasswordHash, PasswordVerifier as _};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha_crypt::{PasswordHashRef, ShaCrypt};
use zeroize::Zeroizing;

use super::hash_form::foreign_scheme;
use super::imported::{HashError, from_hex};
use super::md5_crypt;

// Any client can make the server compute a stored hash, so each cost has a limit.
const SHA_CRYPT_ROUNDS: RangeInclusive<u32> = 1000..=1_000_000;
const BCRYPT_COST: RangeInclusive<u32> = 4..=14;
const PBKDF2_ROUNDS: RangeInclusive<u32> = 1..=2_000_000;
const ARGON2_KIB: RangeInclusive<u32> = 8..=256 * 1024;
const ARGON2_PASSES: RangeInclusive<u32> = 1..=10;

/// A message digest that is used as a password hash.
#[derive(Clone, Copy)]
pub(super) enum Digest {
    Md5,
    Sha(&'static digest::Algorithm),
}

impl Digest {
    /// Bytes of its output.
    pub(super) fn size(self) -> usize {
        match self {
            Self::Md5 => 16,
            Self::Sha(algorithm) => algorithm.output_len(),
        }
    }

    fn of(self, password: &[u8], salt: &[u8]) -> Vec<u8> {
        match self {
            Self::Md5 => md5_crypt::md5(&[password, salt]).to_vec(),
            Self::Sha(algorithm) => {
                let mut context = digest::Context::new(algorithm);
                context.update(password);
                context.update(salt);
                context.finish().as_ref().to_vec()
            }
        }
    }
}

/// A well-formed hash whose cost is within the limits.
#[derive(Clone)]
pub(super) enum Scheme {
    /// The digest of password and salt, followed by the salt, which may be empty.
    Digest(Digest, Vec<u8>),
    Md5Crypt {
        salt: String,
        checksum: String,
    },
    ShaCrypt(String),
    Bcrypt(String),
    /// passlib's bcrypt of a SHA-256 digest of the password.
    BcryptSha256 {
        /// Version 2 makes the digest an HMAC, whose key is the salt's text.
        key: Option<String>,
        bcrypt: String,
    },
    Argon2(String),
    Pbkdf2 {
        salt: String,
        rounds: NonZeroU32,
        key: Vec<u8>,
    },
}

impl Scheme {
    /// Reads `$id$…`, as crypt(3) and argon2 write it.
    pub(super) fn crypt(text: &str) -> Result<Self, HashError> {
        let fields: Vec<&str> = text.split('$').collect();
        match fields[..] {
            ["", "1", salt, checksum] if salt.len() <= 8 && is_checksum(checksum, 22) => {
                Ok(Self::Md5Crypt {
                    salt: salt.to_owned(),
                    checksum: checksum.to_owned(),
                })
            }
            ["", "5", ref rest @ ..] => Self::sha_crypt(text, rest, 43),
            ["", "6", ref rest @ ..] => Self::sha_crypt(text, rest, 86),
            ["", "2a" | "2b" | "2y", cost, rest] if is_checksum(rest, 53) => {
                checked_bcrypt(text.to_owned(), number(cost)?).map(Self::Bcrypt)
            }
            ["", "bcrypt-sha256", settings, salt, checksum]
                if is_checksum(salt, 22) && is_checksum(checksum, 31) =>
            {
                Self::bcrypt_sha256(settings, salt, checksum)
            }
            ["", "argon2i" | "argon2id", ..] => Self::argon2(text),
            ["", "1" | "2a" | "2b" | "2y" | "bcrypt-sha256", ..] => Err(HashError::Malformed),
            [only] if is_checksum(only, 13) => Err(HashError::Unsupported("DES-CRYPT")),
            _ => Err(foreign_scheme(text).map_or(HashError::Unknown, HashError::Unsupported)),
        }
    }

    /// `settings` is `2a,12` or `2b,12` in version 1, and `v=2,t=2b,r=12` in version 2.
    fn bcrypt_sha256(settings: &str, salt: &str, checksum: &str) -> Result<Self, HashError> {
        let (key, cost) = match settings.split(',').collect::<Vec<_>>()[..] {
            ["2a" | "2b", cost] => (None, Some(cost)),
            ["v=2", "t=2b", cost] => (Some(salt.to_owned()), cost.strip_prefix("r=")),
            _ => return Err(HashError::Unsupported("bcrypt-sha256 in this version")),
        };
        let cost = number(cost.ok_or(HashError::Malformed)?)?;
        // 2a and 2b differ only for input of more than 255 bytes.
        let bcrypt = checked_bcrypt(format!("$2b${cost:02}${salt}{checksum}"), cost)?;
        Ok(Self::BcryptSha256 { key, bcrypt })
    }

    fn sha_crypt(text: &str, fields: &[&str], length: usize) -> Result<Self, HashError> {
        let (salt, checksum) = match *fields {
            [salt, checksum] if !salt.starts_with("rounds=") => (salt, checksum),
            [rounds, salt, checksum] => {
                let rounds = rounds.strip_prefix("rounds=").ok_or(HashError::Malformed)?;
                within("SHA-crypt rounds", number(rounds)?, SHA_CRYPT_ROUNDS)?;
                (salt, checksum)
            }
            _ => return Err(HashError::Malformed),
        };
        let readable = PasswordHashRef::new(text).is_ok();
        match readable && (1..=16).contains(&salt.len()) && is_checksum(checksum, length) {
            true => Ok(Self::ShaCrypt(text.to_owned())),
            false => Err(HashError::Malformed),
        }
    }

    fn argon2(text: &str) -> Result<Self, HashError> {
        let hash = PasswordHash::new(text).map_err(|_| HashError::Malformed)?;
        let params = argon2::Params::try_from(&hash).map_err(|_| HashError::Malformed)?;
        within("argon2 memory in KiB", params.m_cost(), ARGON2_KIB)?;
        within("argon2 passes", params.t_cost(), ARGON2_PASSES)?;
        match hash.hash.is_some() && hash.version.is_some() {
            true => Ok(Self::Argon2(text.to_owned())),
            false => Err(HashError::Malformed),
        }
    }

    /// Reads Dovecot's `$1$salt$rounds$hex`, which is PBKDF2 with HMAC-SHA-1.
    pub(super) fn pbkdf2(text: &str) -> Result<Self, HashError> {
        let fields: Vec<&str> = text.split('$').collect();
        let ["", "1", salt, rounds, key] = fields[..] else {
            return Err(HashError::Malformed);
        };
        let rounds = within("PBKDF2 rounds", number(rounds)?, PBKDF2_ROUNDS)?;
        let key = from_hex(key).filter(|key| key.len() == 20);
        Ok(Self::Pbkdf2 {
            salt: salt.to_owned(),
            rounds: NonZeroU32::new(rounds).ok_or(HashError::Malformed)?,
            key: key.ok_or(HashError::Malformed)?,
        })
    }

    /// Whether this is a hash of the password. Blocks while it is computed.
    pub(super) fn verify(&self, password: &[u8]) -> bool {
        match self {
            Self::Digest(digest, bytes) => {
                let (expected, salt) = bytes.split_at(digest.size());
                verify_slices_are_equal(&digest.of(password, salt), expected).is_ok()
            }
            Self::Md5Crypt { salt, checksum } => {
                let computed = md5_crypt::checksum(password, salt.as_bytes());
                verify_slices_are_equal(&computed, checksum.as_bytes()).is_ok()
            }
            Self::ShaCrypt(text) => PasswordHashRef::new(text).is_ok_and(|hash| {
                sha_crypt::PasswordVerifier::verify_password(&ShaCrypt::SHA512, password, hash)
                    .is_ok()
            }),
            Self::Bcrypt(text) => bcrypt::verify(password, text).unwrap_or(false),
            Self::BcryptSha256 { key, bcrypt: text } => {
                let input = Zeroizing::new(match key {
                    Some(key) => {
                        let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
                        STANDARD.encode(hmac::sign(&key, password))
                    }
                    None => STANDARD.encode(digest::digest(&digest::SHA256, password)),
                });
                bcrypt::verify(input.as_bytes(), text).unwrap_or(false)
            }
            // Algorithm, version and cost come from the hash.
            Self::Argon2(text) => PasswordHash::new(text).is_ok_and(|hash| {
                let argon2 = argon2::Argon2::default();
                argon2.verify_password(password, &hash).is_ok()
            }),
            Self::Pbkdf2 { salt, rounds, key } => {
                let sha1 = pbkdf2::PBKDF2_HMAC_SHA1;
                pbkdf2::verify(sha1, *rounds, salt.as_bytes(), password, key).is_ok()
            }
        }
    }
}

fn checked_bcrypt(text: String, cost: u32) -> Result<String, HashError> {
    within("bcrypt cost", cost, BCRYPT_COST)?;
    let parts = text.parse::<bcrypt::HashParts>();
    parts.map(|_| text).map_err(|_| HashError::Malformed)
}

fn is_checksum(text: &str, length: usize) -> bool {
    let in_alphabet = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'/');
    text.len() == length && text.bytes().all(in_alphabet)
}

fn number(text: &str) -> Result<u32, HashError> {
    text.parse().map_err(|_| HashError::Malformed)
}

fn within(name: &'static str, value: u32, range: RangeInclusive<u32>) -> Result<u32, HashError> {
    match range.contains(&value) {
        true => Ok(value),
        false => Err(HashError::Cost { name, value, range }),
    }
}
