//! One-click unsubscribe (RFC 8058): which messages offer it.

use postino_message::{Field, fields};

use crate::sender_check::our_results;

const URLS: &str = "List-Unsubscribe";
const POST: &str = "List-Unsubscribe-Post";

/// The HTTPS URL that unsubscribes, from the header of a message that we delivered. `None` unless a DKIM
/// signature that was valid on arrival covers both fields (RFC 8058 section 4).
pub fn one_click_url(header: &[u8]) -> Option<String> {
    let header: Vec<_> = fields(header).collect();
    // A signature covers the last field of a name, so anyone could have added another.
    let only = |name| {
        let mut named = header.iter().filter(|field| field.is(name));
        named.next().filter(|_| named.next().is_none()).map(compact)
    };
    if !only(POST)?.eq_ignore_ascii_case("List-Unsubscribe=One-Click") || !is_signed(&header) {
        return None;
    }
    let urls = only(URLS)?;
    let mut urls = urls
        .split('<')
        .skip(1)
        .filter_map(|it| Some(it.split_once('>')?.0));
    let is_https = |url: &&str| {
        url.get(..8)
            .is_some_and(|it| it.eq_ignore_ascii_case("https://"))
    };
    urls.find(is_https).map(str::to_owned)
}

/// The value without white space, which means nothing in these fields (RFC 2369 section 2).
fn compact(field: &Field<'_>) -> String {
    let value = String::from_utf8_lossy(field.raw);
    value.split_ascii_whitespace().collect()
}

fn is_signed(header: &[Field<'_>]) -> bool {
    let signatures = header.iter().filter(|field| field.is("DKIM-Signature"));
    let signatures: Vec<_> = signatures
        .map(|it| compact(it).to_ascii_lowercase())
        .collect();
    let results = our_results(header).unwrap_or_default();
    results.split(';').any(|result| {
        let word = |name| {
            result
                .split_whitespace()
                .find_map(|it| it.strip_prefix(name))
        };
        let (Some("pass"), Some(domain), Some(selector)) =
            (word("dkim="), word("header.d="), word("header.s="))
        else {
            return false;
        };
        // The result does not say which of the signatures by this key passed.
        let by_key = signatures.iter().filter(|it| {
            tag(it, "d=").any(|it| it == domain) && tag(it, "s=").any(|it| it == selector)
        });
        let by_key: Vec<_> = by_key.collect();
        !by_key.is_empty() && by_key.iter().all(|it| covers(it, URLS) && covers(it, POST))
    })
}

fn tag<'a>(signature: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    signature
        .split(';')
        .filter_map(move |it| it.strip_prefix(name))
}

fn covers(signature: &str, field: &str) -> bool {
    let mut names = tag(signature, "h=").flat_map(|list| list.split(':'));
    names.any(|name| name.eq_ignore_ascii_case(field))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "Authentication-Results: mx;\r\n\tdkim=pass header.d=a.test header.s=k\r\n\
        Received: from a\r\n\
        DKIM-Signature: v=1; d=A.test; s=k; h=From : List-Unsubscribe:\r\n list-unsubscribe-post; b=x\r\n\
        List-Unsubscribe: <mailto:u@a.test>, <http://a.test/>,\r\n <https://a.test/u?\r\n id=7>\r\n\
        List-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n";

    #[test]
    fn both_fields_must_be_signed() {
        let url = one_click_url(HEADER.as_bytes());
        assert_eq!(url.as_deref(), Some("https://a.test/u?id=7"));
        for (old, new) in [
            ("dkim=pass", "dkim=fail"),
            ("dkim=pass", "dkim=fail (dkim=pass)"),
            ("header.s=k", "header.s=other"),
            ("Authentication-", "Received: from b\r\nAuthentication-"),
            (" list-unsubscribe-post;", " subject;"),
            (": List-Unsubscribe:", ":"),
            ("DKIM-", "List-Unsubscribe: <https://b.test/>\r\nDKIM-"),
            ("DKIM-", "DKIM-Signature: d=a.test; s=k; h=from\r\nDKIM-"),
            ("One-Click", "Two-Clicks"),
            ("https:", "http:"),
        ] {
            assert_eq!(
                one_click_url(HEADER.replace(old, new).as_bytes()),
                None,
                "{new}"
            );
        }
    }
}
