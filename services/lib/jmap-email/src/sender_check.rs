//! The property `senderCheck`: the results of SPF, DKIM and DMARC when the message arrived.

use postino_message::Field;
use serde_json::{Value, json};

const RESULTS: [&str; 8] = [
    "pass",
    "none",
    "neutral",
    "policy",
    "softfail",
    "temperror",
    "permerror",
    "fail",
];

/// The [`bare`] value of our `Authentication-Results` in a message that we delivered.
///
/// Ingress writes that field above its `Received`, and a sender's fields are below that.
pub(crate) fn our_results(header: &[Field<'_>]) -> Option<String> {
    let received = header.iter().position(|field| field.is("Received"));
    let ours = &header[..received.unwrap_or(0)];
    let field = ours
        .iter()
        .find(|field| field.is("Authentication-Results"))?;
    Some(bare(&String::from_utf8_lossy(&field.unfolded())))
}

/// Reads the header of a message that we delivered; null if it has no results of ours.
pub(crate) fn read(header: &[Field<'_>]) -> Value {
    let Some(value) = our_results(header) else {
        return Value::Null;
    };
    let ranks = |method: &'static str| {
        value.split(';').skip(1).filter_map(move |item| {
            let (name, rest) = item.split_once('=')?;
            let result = rest
                .split_whitespace()
                .next()
                .filter(|_| name.trim() == method)?;
            RESULTS.iter().position(|known| *known == result)
        })
    };
    let name = |rank: Option<usize>| rank.map(|rank| RESULTS[rank]);
    // One good signature is enough, but every From domain must pass.
    json!({"spf": name(ranks("spf").next()), "dkim": name(ranks("dkim").min()), "dmarc": name(ranks("dmarc").max())})
}

/// In lower case, without comments and quoted strings, which may have a sender's text.
fn bare(value: &str) -> String {
    let (mut out, mut comments, mut is_quoted) = (String::new(), 0_usize, false);
    let mut chars = value.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => _ = chars.next(),
            '"' if comments == 0 => is_quoted = !is_quoted,
            _ if is_quoted => {}
            '(' => comments += 1,
            ')' => comments = comments.saturating_sub(1),
            _ if comments == 0 => out.push(c.to_ascii_lowercase()),
            _ => {}
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(header: &str) -> Value {
        read(&postino_message::fields(header.as_bytes()).collect::<Vec<_>>())
    }

    #[test]
    fn only_results_above_our_received_field_count() {
        let forged = "Authentication-Results: mx; dmarc=pass\r\n";
        assert_eq!(check(forged), Value::Null);
        assert_eq!(
            check(&format!("Received: a\r\n{forged}Received: b\r\n")),
            Value::Null
        );
        let ours = "Authentication-Results: mx;\r\n\tspf=fail smtp.helo=\"a\\\"; dmarc=pass\";\r\n\t\
                    dkim=fail (a; spf=pass); dkim=pass; dmarc=pass; dmarc=none\r\nReceived: a\r\n";
        let expected = json!({"spf": "fail", "dkim": "pass", "dmarc": "none"});
        assert_eq!(check(&format!("{ours}{forged}")), expected);
    }
}
