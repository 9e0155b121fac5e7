//! Removing addresses from free text, such as SMTP replies.

/// Stands for the local part of an address.
const HIDDEN: &str = "***";

/// The text with the local part of each address replaced. Domains stay.
pub(crate) fn without_local_parts(text: &str) -> String {
    let mut pieces = text.split('@');
    let mut redacted = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let start = local_part_start(&redacted);
        if start < redacted.len() {
            redacted.truncate(start);
            redacted.push_str(HIDDEN);
        }
        redacted.push('@');
        redacted.push_str(piece);
    }
    redacted
}

/// Where the local part begins with which `text` ends (RFC 5321 section 4.1.2).
fn local_part_start(text: &str) -> usize {
    if let Some(quoted) = text.strip_suffix('"') {
        let mut quotes = quoted.rmatch_indices('"').map(|(at, _)| at);
        return quotes
            .find(|at| !quoted[..*at].ends_with('\\'))
            .unwrap_or(0);
    }
    let is_local = |it: char| !it.is_ascii_whitespace() && !"<>()[],;:\"".contains(it);
    text.trim_end_matches(is_local).len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_parts_go_and_the_rest_stays() {
        for (text, expected) in [
            ("", ""),
            ("451 4.3.0 try later", "451 4.3.0 try later"),
            ("550 <bob@a.test>: unknown", "550 <***@a.test>: unknown"),
            ("a+b=c@a.test,o'neil@b.test", "***@a.test,***@b.test"),
            ("rfc822;jörg@bücher.test", "rfc822;***@bücher.test"),
            (r#"to <"a b"@a.test>"#, "to <***@a.test>"),
            (r#"to "a\" @b c"@a.test"#, "to ***@a.test"),
            (r#"to "bob@a.test""#, r#"to "***@a.test""#),
            ("meet @ noon", "meet @ noon"),
        ] {
            assert_eq!(without_local_parts(text), expected, "{text}");
        }
    }
}
