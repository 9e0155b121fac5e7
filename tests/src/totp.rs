//! An authenticator app.

use std::time::UNIX_EPOCH;

use anyhow::{Context, Result};
use aws_lc_rs::hmac;

/// The code of a base32 secret, `ahead` steps from now (RFC 6238, RFC 4226 section 5.3).
pub fn code(secret: &str, ahead: u64) -> Result<String> {
    let (mut key, mut bits, mut count) = (Vec::new(), 0_usize, 0);
    for digit in secret.chars() {
        let value = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".find(digit);
        (bits, count) = (bits << 5 | value.context("base32")?, count + 5);
        if count >= 8 {
            count -= 8;
            key.push((bits >> count).to_le_bytes()[0]);
        }
    }
    let step = UNIX_EPOCH.elapsed()?.as_secs() / 30 + ahead;
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &key);
    let tag = hmac::sign(&key, &step.to_be_bytes());
    let place = usize::from(tag.as_ref()[19] & 15);
    let number = u32::from_be_bytes(tag.as_ref()[place..place + 4].try_into()?);
    Ok(format!("{:06}", (number & 0x7fff_ffff) % 1_000_000))
}
