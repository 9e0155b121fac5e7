//! Key records in DNS (RFC 6376 section 3.6.1).

use crate::{KeyUse, PublishedKey};

/// Whether the TXT records found at a selector let receivers verify signatures of the key whose record
/// is `ours`. The order of tags and whitespace do not matter. Receivers may pick any of several
/// records, so all must fit (RFC 6376 section 3.6.2.2).
pub fn publishes<T: AsRef<str>>(found: &[T], ours: &str) -> bool {
    !found.is_empty() && found.iter().all(|record| fits(record.as_ref(), ours))
}

fn fits(found: &str, ours: &str) -> bool {
    let key = |record| PublishedKey::parse(record, KeyUse::Email).map(|it| (it.algorithm, it.data));
    key(found).is_ok_and(|found| Ok(found) == key(ours))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: &str = "v=DKIM1; k=rsa; p=AbCd==";

    #[test]
    fn a_record_is_compared_by_meaning() {
        for (found, expected) in [
            (OURS, true),
            ("p=Ab Cd==", true),
            ("v=DKIM1;h=sha1:sha256;s=email;t=s; p = AbCd== ;", true),
            ("v=DKIM1; k=rsa; p=abcd==", false),
            ("v=DKIM1; k=rsa; p=AbC", false),
            ("v=DKIM1; k=rsa; p=", false),
            ("v=DKIM1; k=ed25519; p=AbCd==", false),
            ("v=DKIM1; h=sha1; p=AbCd==", false),
            ("v=DKIM2; p=AbCd==", false),
            ("v=spf1 -all", false),
        ] {
            assert_eq!(publishes(&[found], OURS), expected, "{found}");
        }
        assert!(!publishes::<&str>(&[], OURS));
        assert!(!publishes(&[OURS, "p=other"], OURS));
    }
}
