//! The score for authentication and reputation. Alone, it needs two independent signs for Junk.

use std::net::IpAddr;

use postino_proto::routing::v1::{LookUpClientRequest, NameStatus};
use postino_types::Domain;

use super::client_dns::ClientDns;
use super::config::SpamConfig;
use super::reasons::{Reason, Reasons};
use super::score::Helo;
use crate::checks::Client;

/// Mail goes to Junk at this score.
pub(crate) const JUNK_SCORE: u8 = 4;

/// Only the highest weight of each group counts: forwarding alone can break SPF, DKIM and DMARC.
const GROUPS: [&[(Reason, u8)]; 3] = [
    &[
        (Reason::DmarcFail, 2),
        (Reason::SpfFail, 2),
        (Reason::DkimFail, 1),
    ],
    &[(Reason::NoReverseDns, 2)],
    &[(Reason::InvalidHelo, 2), (Reason::UnknownHelo, 1)],
];

/// Each of these means Junk, whatever the score.
pub(crate) const FORGERIES: [Reason; 2] = [Reason::UnusedDomain, Reason::ForgedName];

pub(crate) fn score(reasons: &Reasons) -> u8 {
    of_groups(reasons) + u8::from(reasons.contains(&Reason::UnreachableDomain))
}

fn of_groups(reasons: &Reasons) -> u8 {
    let highest = |group: &[(Reason, u8)]| {
        let found = group.iter().filter(|(reason, _)| reasons.contains(reason));
        found.map(|(_, weight)| *weight).max()
    };
    GROUPS.into_iter().filter_map(highest).sum()
}

/// What these signs add to the score of the content, in log-odds. An unreachable sender adds nothing:
/// receipts often have one, and their content is already close to spam.
pub(crate) fn log_odds(reasons: &Reasons) -> f32 {
    let listed = 2 * u8::from(reasons.contains(&Reason::DnsList));
    0.5 * f32::from(of_groups(reasons) + listed)
}

/// Whether a client gets the score. The operator's own weights replace it.
pub(crate) fn applies(config: &SpamConfig, client: IpAddr) -> bool {
    let own = [
        config.no_reverse_dns,
        config.invalid_helo,
        config.unknown_helo,
    ];
    is_judged(config, client) && own == [0; 3]
}

/// Whether failures count against a client. A private address may be that of a load balancer.
pub(crate) fn is_judged(config: &SpamConfig, client: IpAddr) -> bool {
    let client = client.to_canonical();
    let is_private = match client {
        // RFC 6598: some Kubernetes networks use 100.64.0.0/10.
        IpAddr::V4(ip) => {
            ip.is_private() || ip.is_link_local() || matches!(ip.octets(), [100, 64..=127, ..])
        }
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
    };
    !is_private && !postino_net::is_within(&config.allow_networks, client)
}

/// What is wrong with a client's reverse DNS and HELO name. A lookup that fails finds nothing.
pub(crate) async fn inspect(dns: &ClientDns, client: &Client, hostname: &Domain) -> Reasons {
    let address = client.address.ip().to_canonical();
    let helo = Helo::classify(&client.helo, address, hostname);
    let request = LookUpClientRequest {
        address: address.to_string(),
        reverse_dns: true,
        helo: match &helo {
            Helo::Name(name) => name.to_string(),
            Helo::Literal | Helo::Invalid => String::new(),
        },
        ..LookUpClientRequest::default()
    };
    let found = dns.look_up(request).await.unwrap_or_default();
    let signs = [
        (found.reverse_dns() == NameStatus::Missing).then_some(Reason::NoReverseDns),
        (helo == Helo::Invalid).then_some(Reason::InvalidHelo),
        (found.helo() == NameStatus::Missing).then_some(Reason::UnknownHelo),
    ];
    signs.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn junk_takes_two_independent_signs() {
        use Reason::*;
        let is_junk = |reasons: &[Reason]| score(&reasons.iter().copied().collect()) >= JUNK_SCORE;
        assert!(!is_junk(&[DmarcFail, SpfFail, DkimFail, UnknownHelo]));
        assert!(!is_junk(&[NoReverseDns, UnknownHelo]));
        assert!(!is_junk(&[DmarcFail, SpfFail, UnreachableDomain]));
        assert!(is_junk(&[NoReverseDns, UnknownHelo, UnreachableDomain]));
        assert!(is_junk(&[NoReverseDns, InvalidHelo]));
        assert!(is_junk(&[SpfFail, NoReverseDns]));
        assert!(is_junk(&[DmarcFail, InvalidHelo]));
    }

    #[test]
    fn each_group_adds_to_the_content() {
        use Reason::*;
        let added = |reasons: &[Reason]| log_odds(&reasons.iter().copied().collect());
        let found = [
            added(&[]),
            added(&[SpfFail, DmarcFail, UnreachableDomain]),
            added(&[SpfFail, DnsList]),
        ];
        assert_eq!(found, [0.0, 1.0, 2.0]);
    }

    #[test]
    fn only_public_clients_are_scored_and_only_without_own_weights() {
        let mut config = SpamConfig::default();
        let ip = |text: &str| text.parse().expect("an address");
        for exempt in [
            "127.0.0.1",
            "10.1.2.3",
            "::ffff:192.168.0.1",
            "100.64.0.1",
            "fd00::1",
        ] {
            assert!(!applies(&config, ip(exempt)), "{exempt}");
        }
        assert!(applies(&config, ip("192.0.2.1")));
        config.invalid_helo = 1;
        assert!(!applies(&config, ip("192.0.2.1")));
    }
}
