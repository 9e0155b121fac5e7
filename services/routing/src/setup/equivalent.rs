//! Whether the records in DNS do the job of the one that we suggest. Operators tighten policies and add
//! senders, which is no fault.

use postino_sender_policy::{dmarc, spf};

use crate::zone::Data;

/// Whether `found`, all records of the name for the same purpose, serve as `wanted`.
pub(super) fn serves(wanted: &Data, found: &[&Data]) -> bool {
    match wanted {
        Data::Text(wanted) => {
            let texts = found.iter().filter_map(|data| match data {
                Data::Text(text) => Some(text.as_str()),
                _ => None,
            });
            serves_as_text(wanted, &texts.collect::<Vec<_>>())
        }
        Data::Mail(wanted) => {
            let hosts = found.iter().filter_map(|data| match data {
                Data::Mail(mx) => Some(mx),
                _ => None,
            });
            // RFC 5321 section 5.1: the lowest preference is tried first.
            let first = hosts.clone().map(|mx| mx.preference).min();
            let mut preferred = hosts.filter(|mx| Some(mx.preference) == first);
            preferred.any(|mx| mx.exchange == wanted.exchange)
        }
        Data::Service(wanted) => found.iter().any(|data| {
            matches!(data, Data::Service(it) if it.port == wanted.port && it.target == wanted.target)
        }),
        _ => found.contains(&wanted),
    }
}

/// Whether a record publishes a DKIM key.
pub(super) fn is_dkim(data: &Data) -> bool {
    matches!(data, Data::Text(text) if text.starts_with("v=DKIM1"))
}

fn serves_as_text(wanted: &str, found: &[&str]) -> bool {
    if wanted.starts_with("v=DKIM1") {
        return postino_dkim::publishes(found, wanted);
    }
    // Two policies are as bad as none: RFC 7208 section 4.5, RFC 7489 section 6.6.3, RFC 8460 section 3.
    let [found] = found else {
        return false;
    };
    let lower = found.to_ascii_lowercase();
    let tag = |name: &str| {
        let mut tags = lower.split(';').filter_map(|tag| tag.split_once('='));
        tags.find(|tag| tag.0.trim() == name)
            .map(|tag| tag.1.trim())
    };
    if wanted.starts_with("v=spf1") {
        let ours = mechanisms(wanted);
        let theirs = mechanisms(&lower);
        spf::is_valid(found) && ours.iter().all(|mechanism| theirs.contains(mechanism))
    } else if let Some(id) = wanted.strip_prefix("v=STSv1; id=") {
        // With another id, senders keep an outdated policy.
        found.starts_with("v=STSv1") && tag("id") == Some(id)
    } else if wanted.starts_with("path=") {
        found.trim_end_matches('/') == wanted.trim_end_matches('/')
    } else if wanted.starts_with("v=DMARC1") {
        dmarc::Record::parse(found).is_some_and(|record| record.has_valid_policy)
    } else {
        found.starts_with("v=TLSRPTv1") && tag("rua").is_some_and(|to| !to.is_empty())
    }
}

/// The terms of an SPF record that are evaluated: those before `all` (RFC 7208 section 5.1).
pub(super) fn mechanisms(record: &str) -> Vec<&str> {
    let terms = record.split(' ').map(|term| term.trim_start_matches('+'));
    terms
        .take_while(|term| term.trim_start_matches(['-', '~', '?']) != "all")
        .collect()
}

#[cfg(test)]
mod tests {
    use crate::records::MxRecord;

    use super::*;

    #[test]
    fn a_stricter_or_wider_policy_serves_and_a_second_one_does_not() {
        let (spf, dmarc) = ("v=spf1 mx a:out.a.test ~all", "v=DMARC1; p=none; rua=x");
        let tls = "v=TLSRPTv1; rua=mailto:a@a.test";
        for (wanted, found, expected) in [
            (
                spf,
                &["v=spf1 +MX include:b.test a:out.a.test -all"][..],
                true,
            ),
            (spf, &["v=spf1 mx ~all"], false),
            (spf, &["v=spf1 mx -all a:out.a.test"], false),
            (spf, &["v=spf1 -mx a:out.a.test ~all"], false),
            (spf, &[spf, "v=spf1 -all"], false),
            (spf, &["v=spf1 mx a:out.a.test ip:192.0.2.1 ~all"], false),
            (dmarc, &["v=DMARC1;p=reject"], true),
            (dmarc, &["v=DMARC1; p=reject; fo=1,d"], true),
            (dmarc, &["v=DMARC1; p=reject; sp=block"], false),
            (dmarc, &["v=DMARC1; sp=reject"], false),
            (tls, &["v=TLSRPTv1; rua=https://b.test"], true),
            (tls, &["v=TLSRPTv1"], false),
            ("path=/dav/", &["path=/dav"], true),
            ("path=/dav/", &["path=/remote.php/dav/"], false),
            ("v=STSv1; id=a1", &["v=STSv1;id=a1;"], true),
            ("v=STSv1; id=a1", &["v=STSv1; id=a2"], false),
            ("v=DKIM1; k=rsa; p=AbCd", &["p=Ab Cd"], true),
            ("v=DKIM1; k=rsa; p=AbCd", &["v=DKIM1; k=rsa; p=Ab"], false),
        ] {
            assert_eq!(serves_as_text(wanted, found), expected, "{found:?}");
        }
    }

    #[test]
    fn our_host_must_be_the_preferred_mx() {
        let mx = |preference, host: &str| {
            Data::Mail(MxRecord {
                preference,
                exchange: host.to_owned(),
            })
        };
        assert!(serves(&mx(10, "ours"), &[&mx(1, "ours"), &mx(5, "other")]));
        assert!(!serves(
            &mx(10, "ours"),
            &[&mx(10, "ours"), &mx(5, "other")]
        ));
    }
}
