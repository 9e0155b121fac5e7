//! Key records in DNS (RFC 6376 section 3.6.1).

/// Whether the TXT records found at a selector let receivers verify signatures of the key whose record
/// is `ours`. The order of tags and whitespace do not matter. Receivers may pick any of several
/// records, so all must fit (RFC 6376 section 3.6.2.2).
pub fn publishes<T: AsRef<str>>(found: &[T], ours: &str) -> bool {
    !found.is_empty() && found.iter().all(|record| fits(record.as_ref(), ours))
}

fn fits(found: &str, ours: &str) -> bool {
    let algorithm = |record| tag(record, "k").unwrap_or_else(|| "rsa".to_owned());
    let allows = |name, wanted: &[&str]| {
        tag(found, name).is_none_or(|list| list.split(':').any(|item| wanted.contains(&item)))
    };
    tag(found, "p").is_some_and(|key| Some(key) == tag(ours, "p"))
        && algorithm(found) == algorithm(ours)
        && allows("v", &["DKIM1"])
        && allows("h", &["sha256"])
        && allows("s", &["*", "email"])
}

/// The value of a tag, without whitespace.
fn tag(record: &str, name: &str) -> Option<String> {
    let mut tags = record.split(';').filter_map(|tag| tag.split_once('='));
    let (_, value) = tags.find(|(found, _)| found.trim() == name)?;
    Some(value.split_ascii_whitespace().collect())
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
