//! Recognises a refusal that is caused by our plain text connection, not by the message.

use postino_types::{EnhancedStatus, Reply};

/// Whether a permanent reply asks for TLS. Few servers use the 530 of RFC 3207 section 4, so the
/// enhanced status and the text count as well.
pub(super) fn demands_tls(reply: &Reply) -> bool {
    // RFC 5248 section 2.4: "encryption needed", and the same for a login.
    let statuses = [10, 11].map(|detail| Some(EnhancedStatus::permanent(7, detail)));
    let text = reply.lines().join(" ").to_ascii_lowercase();
    // An address or a host name in the text is no hint.
    let words = text.split_whitespace().filter(|word| !word.contains('@'));
    let mut words = words.map(|word| word.trim_matches(|c: char| !c.is_ascii_alphanumeric()));
    reply.code() >= 500
        && (matches!(reply.code(), 523 | 530 | 538)
            || statuses.contains(&reply.status())
            || words.any(is_about_tls))
}

fn is_about_tls(word: &str) -> bool {
    let is_version = |rest: &str| !rest.contains(|c: char| c.is_ascii_alphabetic() && c != 'v');
    word.split(['/', '-', '_']).any(|part| {
        part.strip_prefix("tls").is_some_and(is_version)
            || matches!(
                part,
                "starttls"
                    | "ssl"
                    | "encryption"
                    | "encrypted"
                    | "unencrypted"
                    | "secure"
                    | "insecure"
                    | "plaintext"
                    | "cleartext"
            )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_demand_for_tls_is_told_from_other_refusals() {
        for (code, text, expected) in [
            (530, "no", true),
            (550, "TLS required", true),
            (554, "Must issue a STARTTLS command first.", true),
            (550, "Use TLSv1.2 or later", true),
            (550, "<a@b.test>: only SSL/TLS connections", true),
            (550, "Encryption is required", true),
            (550, "No such user", false),
            (550, "<tls@b.test>: unknown at tls.b.test", false),
            (450, "TLS required", false),
        ] {
            assert_eq!(demands_tls(&Reply::plain(code, text)), expected, "{text}");
        }
        let status = EnhancedStatus::permanent(7, 10);
        assert!(demands_tls(&Reply::new(550, status, "no")));
    }
}
