//! MD5-crypt (`$1$`), to check imported hashes only.

use md5::{Digest as _, Md5};

/// The alphabet of crypt(3).
const ALPHABET: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// The order in which the digest's bytes are encoded, least significant first.
const ORDER: [usize; 16] = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11];

/// The 22 characters after the salt.
pub(super) fn checksum(password: &[u8], salt: &[u8]) -> Vec<u8> {
    let alternate = md5(&[password, salt, password]);
    let repeated = alternate.iter().copied().cycle().take(password.len());
    let mut tail: Vec<u8> = repeated.collect();
    let mut length = password.len();
    while length > 0 {
        tail.push(if length & 1 == 1 { 0 } else { password[0] });
        length >>= 1;
    }
    let mut digest = md5(&[password, b"$1$", salt, &tail]);
    for round in 0..1000 {
        let (first, last) = match round % 2 {
            0 => (&digest[..], password),
            _ => (password, &digest[..]),
        };
        let salt = if round % 3 == 0 { &[] } else { salt };
        let again = if round % 7 == 0 { &[] } else { password };
        digest = md5(&[first, salt, again, last]);
    }
    let bits = ORDER.map(|index| digest[index]);
    let bits = u128::from_le_bytes(bits);
    let character = |index: u32| ALPHABET[((bits >> (6 * index)) & 63) as usize];
    (0..22).map(character).collect()
}

/// The digest of the concatenated parts.
pub(super) fn md5(parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = Md5::new();
    for part in parts {
        hasher.update(part);
    }
    hasher.finalize().into()
}
