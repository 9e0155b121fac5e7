//! The domains that a reader may see in `From`.

use postino_message::{AddressItem, addresses, fields};
use postino_proto::routing::v1::FromProblem;
use postino_types::Domain;

/// Each domain costs several DNS queries.
const MAX_DOMAINS: usize = 5;

/// The distinct domains of all `From` fields. `also` has the addresses that a second parser found:
/// mail clients disagree on broken fields, and a forger must not get to choose.
pub(super) fn domains(header: &[u8], also: &[String]) -> (Vec<Domain>, FromProblem) {
    let mut domains = Vec::new();
    let mut add = |text: &str| {
        let domain = text.parse::<Domain>().ok().filter(|d| !d.is_literal())?;
        if domains.len() <= MAX_DOMAINS && !domains.contains(&domain) {
            domains.push(domain);
        }
        Some(())
    };
    let (mut count, mut invalid, mut has_at) = (0, false, false);
    for field in fields(header).filter(|field| field.is("From")) {
        count += 1;
        has_at |= field.decoded().contains('@');
        for item in addresses(&field.unfolded()) {
            // A name with an unquoted comma reads as an address without a domain.
            if let AddressItem::Mailbox(mailbox) = item
                && let Some(domain) = mailbox.domain
            {
                invalid |= add(&String::from_utf8_lossy(&domain)).is_none();
            }
        }
    }
    for (_, domain) in also.iter().filter_map(|address| address.rsplit_once('@')) {
        add(domain);
    }
    let problem = match domains.len() {
        found if found > MAX_DOMAINS => return (Vec::new(), FromProblem::TooManyDomains),
        _ if count > 1 => FromProblem::SeveralFields,
        // `MAILER-DAEMON`, `<>` or an empty group: no domain is claimed, so no policy applies.
        0 if count == 1 && !has_at => FromProblem::None,
        found if found == 0 || count == 0 || invalid => FromProblem::Invalid,
        _ => FromProblem::None,
    };
    (domains, problem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_domain_is_found_or_the_field_is_flagged() {
        use FromProblem::{Invalid, None, SeveralFields, TooManyDomains};
        for (header, expected, problem) in [
            ("From: Doe, Jo <jo@A.test.>", "a.test", None),
            (
                "FROM :\r\n \"x@b.test\" <jo@a.test> (y@c.test)",
                "a.test",
                None,
            ),
            (
                "From: g: a@a.test, b@b.test, c@a.test;",
                "a.test b.test",
                None,
            ),
            ("From: a@bücher.test", "xn--bcher-kva.test", None),
            (
                "From: a@a.test\r\nno field\r\nFrom: b@b.test",
                "a.test b.test",
                SeveralFields,
            ),
            ("From: a@a.test, b@b..test", "a.test", Invalid),
            ("From: a@[192.0.2.1]", "", Invalid),
            ("From: nobody:;", "", None),
            ("From: MAILER-DAEMON (Mail System)", "", None),
            ("From: \"ceo@a.test\"", "", Invalid),
            ("Subject: a@a.test", "", Invalid),
            (
                "From: a@a.t, a@b.t, a@c.t, a@d.t, a@e.t, a@f.t",
                "",
                TooManyDomains,
            ),
        ] {
            let (found, flagged) = domains(header.as_bytes(), &[]);
            let found: Vec<_> = found.iter().map(Domain::as_str).collect();
            assert_eq!(
                (found.join(" ").as_str(), flagged),
                (expected, problem),
                "{header}"
            );
        }
    }
}
