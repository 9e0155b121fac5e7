//! The password hash algorithms of other mail servers: syntax, cost limits and verification.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use argon2::password_hash::{PasswordHash, PasswordVerifier as _};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::{digest, pbkdf2};
use sha_crypt::{PasswordHashRef, ShaCrypt};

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
                within("bcrypt cost", number(cost)?, BCRYPT_COST)?;
                let parts = text.parse::<bcrypt::HashParts>();
                parts.map_err(|_| HashError::Malformed)?;
                Ok(Self::Bcrypt(text.to_owned()))
            }
            ["", "argon2i" | "argon2id", ..] => Self::argon2(text),
            ["", "1" | "2a" | "2b" | "2y", ..] => Err(HashError::Malformed),
            ["", "y", ..] => Err(HashError::Unsupported("yescrypt")),
            [only] if is_checksum(only, 13) => Err(HashError::Unsupported("DES-CRYPT")),
            _ => Err(HashError::Unknown),
        }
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
