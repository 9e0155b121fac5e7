//! What the answers mean: pure decisions, each with what was seen and what to do.

use std::net::IpAddr;

use postino_net::is_public;
use postino_routing::records::Answer;
use postino_routing::setup::{Line, SpfFault};
use postino_routing::zone::Data;

use super::Site;
use super::finding::{Finding, State};

/// The last line of the report. `unset` counts the records that DNS does not have as they are printed.
pub(super) fn verdict(findings: &[Finding], unset: usize) -> String {
    let count = |state| findings.iter().filter(|it| it.state == state).count();
    let counts = [
        ("failed checks", count(State::Bad)),
        ("unanswered checks", count(State::Unknown)),
        ("records to publish", unset),
    ];
    let open = counts.iter().filter(|(_, count)| *count > 0);
    let open = Vec::from_iter(open.map(|(what, count)| format!("{what}: {count}")));
    match open.is_empty() {
        true => "All checks passed, and all records are published.".to_owned(),
        false => format!(
            "NOT COMPLETE ({}). Follow the advice above, then run postino setup again.",
            open.join(", ")
        ),
    }
}

fn list(found: &[Data]) -> String {
    let texts: Vec<String> = found.iter().map(ToString::to_string).collect();
    texts.join(", ")
}

/// Who answers for the domain. `above` are the answers for it and for the domains above it, from the
/// domain up to the one below the root.
pub(super) fn name_servers(domain: &str, above: &[(String, Answer<Data>)]) -> Finding {
    const CHECK: &str = "name servers";
    let zone = above.iter().find_map(|(name, answer)| match answer {
        Answer::Found(found) => Some((name, list(found))),
        _ => None,
    });
    let own = above.first().map(|(_, answer)| answer);
    let silent = above.iter().find_map(|(_, answer)| match answer {
        Answer::Failed(why) => Some(why),
        _ => None,
    });
    match (own, zone) {
        (Some(Answer::Failed(why)), _) => Finding::unanswered(CHECK, why),
        (Some(Answer::NoName), Some((zone, servers))) => Finding::bad(
            CHECK,
            format!("{domain} does not exist; {zone} is served by {servers}"),
            format!("register {domain}, or add the records below to {zone} if it is yours"),
        ),
        (_, Some((zone, servers))) if zone == domain => Finding::good(CHECK, servers),
        (_, Some((zone, servers))) => Finding::good(CHECK, format!("those of {zone}: {servers}")),
        (_, None) => match silent {
            Some(why) => Finding::unanswered(CHECK, why),
            None => Finding::bad(
                CHECK,
                format!("no name server is authoritative for {domain}"),
                "register the domain, and set its name servers at the registrar",
            ),
        },
    }
}

/// Where a host is.
pub(super) fn address(site: &Site, host: &str, answer: &Answer<IpAddr>) -> Finding {
    let check = format!("address of {host}");
    // Of the others, only the DNS says it.
    let known: &[IpAddr] = match host == site.hostname {
        true => &site.addresses,
        false => &[],
    };
    let found = match answer {
        Answer::Found(found) => found,
        Answer::Failed(why) => return Finding::unanswered(check, why),
        Answer::NoRecords | Answer::NoName => {
            return Finding::bad(check, "none", "set its A or AAAA record");
        }
    };
    let texts: Vec<String> = found.iter().map(ToString::to_string).collect();
    let saw = texts.join(", ");
    let missing = known.iter().find(|address| !found.contains(address));
    let hidden = found.iter().find(|address| !is_public(**address));
    match (hidden, missing) {
        (Some(hidden), _) => Finding::bad(
            check,
            saw,
            format!(
                "{hidden} is not a public address: publish a public one; if it comes from this \
                 machine's /etc/hosts, select a name server with --dns"
            ),
        ),
        (None, Some(missing)) => Finding::bad(
            check,
            saw,
            format!("set its A or AAAA record: {missing} is missing"),
        ),
        (None, None) => Finding::good(check, saw),
    }
}

/// Where the domain's mail goes.
pub(super) fn mail(site: &Site, answer: &Answer<Data>) -> Finding {
    const CHECK: &str = "mail of the domain";
    let found = match answer {
        Answer::Found(found) => found,
        Answer::Failed(why) => return Finding::unanswered(CHECK, why),
        Answer::NoRecords | Answer::NoName => {
            return Finding::bad(CHECK, "no MX record", "set the record below");
        }
    };
    let hosts = found.iter().filter_map(|data| match data {
        Data::Mail(mx) => Some(mx),
        _ => None,
    });
    let first = hosts.clone().map(|mx| mx.preference).min();
    let ours = hosts.filter(|mx| mx.exchange == site.hostname);
    match ours.map(|mx| mx.preference).min() {
        // The lowest number is tried first (RFC 5321 section 5.1).
        Some(ours) if Some(ours) == first => Finding::good(CHECK, list(found)),
        Some(_) => Finding::bad(
            CHECK,
            list(found),
            "other MX hosts are preferred: remove their records when you are ready to receive mail here",
        ),
        None => Finding::bad(
            CHECK,
            list(found),
            "the MX record points elsewhere: set the record below when you are ready to receive \
             mail here",
        ),
    }
}

/// The name of an address from which mail leaves: many servers take no mail from one without, or whose
/// name does not lead back to it.
pub(super) fn reverse(host: &str, address: IpAddr, answer: &Answer<Data>) -> Finding {
    let check = format!("name of {address}");
    let next = || {
        format!(
            "ask the provider of the address to set its PTR record to {host}: other servers reject \
            mail without it"
        )
    };
    match answer {
        Answer::Found(found) if found.contains(&Data::Pointer(host.to_owned())) => {
            Finding::good(check, list(found))
        }
        Answer::Found(found) => Finding::bad(check, list(found), next()),
        Answer::NoRecords | Answer::NoName => Finding::bad(check, "none", next()),
        Answer::Failed(why) => Finding::unanswered(check, why),
    }
}

/// Whether the name of a source pool's address leads back to it.
pub(super) fn forward(host: &str, address: IpAddr, answer: &Answer<IpAddr>) -> Finding {
    let check = format!("source {address}");
    match answer {
        Answer::Failed(why) => Finding::unanswered(check, why),
        _ if answer.records().contains(&address) => Finding::good(check, host),
        _ => Finding::bad(
            check,
            format!("{host} does not have this address"),
            "give the source a helo name of its own, and publish that name's A or AAAA record",
        ),
    }
}

/// Whether others can bring mail: the greeting on port 25 of the host, or why there was none.
pub(super) fn incoming(site: &Site, greeting: &Result<String, String>) -> Finding {
    let check = format!("way in to {}:25", site.hostname);
    match greeting {
        Ok(greeting) => Finding::good(check, greeting),
        Err(why) => Finding::bad(
            check,
            why,
            "incoming mail needs port 25: listen on it (listen.smtp) and open it in the firewall; \
             a router or cluster may hide the address from its own network, so also test from \
             outside",
        ),
    }
}

/// Whether the server calls itself what the records call it, by its greeting (RFC 5321 section 4.2).
pub(super) fn name_of_server(site: &Site, other_mx: &[String], greeting: &str) -> Finding {
    const CHECK: &str = "name of the server";
    let host = &site.hostname;
    let name = greeting.get(4..).and_then(|text| text.split(' ').next());
    let name = name.unwrap_or_default();
    match other_mx
        .iter()
        .chain([host])
        .any(|it| name.eq_ignore_ascii_case(it))
    {
        true => Finding::good(CHECK, name),
        false => Finding::bad(
            CHECK,
            name,
            format!(
                "other servers check that the name matches: set hostname = \"{host}\" for all \
                 processes, or repeat this with --hostname and the intended name"
            ),
        ),
    }
}

/// Why the published SPF record does not do the job of `wanted`.
pub(super) fn spf(wanted: &Line, fault: &SpfFault) -> Finding {
    let (check, saw) = (format!("SPF of {}", wanted.owner()), fault.to_string());
    let next = format!("start from {}, and add only senders in use", wanted.data());
    match fault {
        SpfFault::Dns(_) => Finding::unanswered(check, &saw),
        _ => Finding::bad(check, saw, next),
    }
}

#[cfg(test)]
mod tests {
    use postino_routing::records::MxRecord;

    use super::*;

    const HOST: &str = "mail.a.test";

    fn site(addresses: &[[u8; 4]]) -> Site {
        let addresses = addresses.iter().copied().map(IpAddr::from).collect();
        Site::new("a.test".into(), HOST.into(), addresses)
    }

    #[track_caller]
    fn is(finding: &Finding, state: State, saw: &str, next: &str) {
        assert_eq!(finding.state, state, "{finding:?}");
        assert!(
            finding.saw.contains(saw) && finding.next.contains(next),
            "{finding:?}"
        );
        assert_eq!(finding.next.is_empty(), state == State::Good, "{finding:?}");
    }

    #[test]
    fn the_verdict_counts_what_is_left_to_do() {
        let findings = [
            Finding::good("a", ""),
            Finding::bad("b", "", ""),
            Finding::unanswered("c", ""),
        ];
        assert!(verdict(&findings[..1], 0).starts_with("All checks passed"));
        assert!(verdict(&findings[..1], 2).starts_with("NOT COMPLETE (records to publish: 2)"));
        assert!(verdict(&findings, 0).contains("(failed checks: 1, unanswered checks: 1)"));
    }

    #[test]
    fn a_domain_needs_somebody_who_answers_for_it() {
        let served = || Answer::Found(vec![Data::NameServer("ns.test".into())]);
        let judge = |own: Answer<Data>, above: Answer<Data>| {
            name_servers(
                "a.b.test",
                &[("a.b.test".into(), own), ("b.test".into(), above)],
            )
        };
        let own = judge(served(), Answer::NoRecords);
        is(&own, State::Good, "ns.test.", "");
        let above = judge(Answer::NoRecords, served());
        is(&above, State::Good, "those of b.test: ns.test.", "");
        let nowhere = judge(Answer::NoName, served());
        is(&nowhere, State::Bad, "does not exist", "register a.b.test");
        let nobody = judge(Answer::NoName, Answer::NoName);
        is(&nobody, State::Bad, "no name server", "registrar");
        let silent = || Answer::Failed("timeout".into());
        for unsure in [
            judge(silent(), served()),
            judge(Answer::NoRecords, silent()),
        ] {
            is(&unsure, State::Unknown, "timeout", "--dns");
        }
    }

    #[test]
    fn a_host_needs_a_public_address() {
        let found = |last| Answer::Found(vec![IpAddr::from([192, 0, 2, last])]);
        is(
            &address(&site(&[[192, 0, 2, 1]]), HOST, &found(1)),
            State::Good,
            "192.0.2.1",
            "",
        );
        is(
            &address(&site(&[[192, 0, 2, 1]]), HOST, &found(2)),
            State::Bad,
            "192.0.2.2",
            "192.0.2.1 is",
        );
        is(
            &address(&site(&[[192, 0, 2, 1]]), "imap.a.test", &found(2)),
            State::Good,
            "192.0.2.2",
            "",
        );
        is(
            &address(&site(&[]), HOST, &Answer::NoName),
            State::Bad,
            "none",
            "A or AAAA",
        );
        let inner = Answer::Found(vec![IpAddr::from([10, 0, 0, 1])]);
        is(
            &address(&site(&[]), HOST, &inner),
            State::Bad,
            "10.0.0.1",
            "not a public address",
        );
        for hidden in ["100.64.0.1", "127.0.0.1", "::1", "fd00::1", "fe80::1"] {
            assert!(!is_public(hidden.parse().expect("an address")), "{hidden}");
        }
        for open in ["100.128.0.1", "192.0.2.1", "2001:db8::1"] {
            assert!(is_public(open.parse().expect("an address")), "{open}");
        }
    }

    #[test]
    fn others_come_by_port_25_and_find_the_name_that_they_expect() {
        let site = site(&[[192, 0, 2, 1]]);
        let greeting = "220 MAIL.a.test ESMTP Postino".to_owned();
        is(
            &name_of_server(&site, &[], &greeting),
            State::Good,
            "MAIL",
            "",
        );
        is(&incoming(&site, &Ok(greeting)), State::Good, "220", "");
        let silent = incoming(&site, &Err("refused".into()));
        is(&silent, State::Bad, "refused", "listen.smtp");
        for greeting in ["220 box ESMTP", "220-box hello", "220"] {
            let other = name_of_server(&site, &[], greeting);
            is(&other, State::Bad, "", "hostname = \"mail.a.test\"");
        }
    }

    #[test]
    fn mail_must_go_here_and_the_address_must_say_so() {
        let mx = |host: &str| {
            let exchange = host.to_owned();
            Answer::Found(vec![Data::Mail(MxRecord {
                preference: 5,
                exchange,
            })])
        };
        is(
            &mail(&site(&[]), &mx("mail.a.test")),
            State::Good,
            "5 mail.a.test.",
            "",
        );
        is(
            &mail(&site(&[]), &mx("mx.b.test")),
            State::Bad,
            "5 mx.b.test.",
            "elsewhere",
        );
        let both = |ours, other| {
            let mx = |preference, host: &str| {
                let exchange = host.to_owned();
                Data::Mail(MxRecord {
                    preference,
                    exchange,
                })
            };
            let found = vec![mx(ours, "mail.a.test"), mx(other, "mx.b.test")];
            mail(&site(&[]), &Answer::Found(found))
        };
        is(&both(10, 10), State::Good, "mx.b.test", "");
        is(
            &both(10, 1),
            State::Bad,
            "1 mx.b.test.",
            "other MX hosts are preferred",
        );
        is(
            &mail(&site(&[]), &Answer::NoRecords),
            State::Bad,
            "no MX",
            "set the record",
        );
        let named = |name: &str| {
            let answer = Answer::Found(vec![Data::Pointer(name.into())]);
            reverse(HOST, [192, 0, 2, 1].into(), &answer)
        };
        is(&named("mail.a.test"), State::Good, "mail.a.test.", "");
        is(
            &named("host-1.provider.test"),
            State::Bad,
            "host-1",
            "PTR record to mail.a.test",
        );
    }
}
