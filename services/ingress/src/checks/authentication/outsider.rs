//! Whether an internal server only passes on an outsider's message, whatever its From field claims.
//!
//! `Received` fields are read from the top, up to the first login or public address. A sender's own fields
//! are below that one.

use std::net::IpAddr;

use postino_message::{fields, without_comments};
use postino_net::is_public;
use postino_proto::split;

use super::reported::addresses_in;
use crate::inbound::{InboundConfig, Peer};

/// The protocols of a client that has logged in (RFC 3848, RFC 6531), and Outlook's.
const LOGINS: [&str; 6] = [
    "esmtpa",
    "esmtpsa",
    "utf8smtpa",
    "utf8smtpsa",
    "asmtp",
    "mapi",
];

pub(crate) fn has_sent(header: &[u8], config: &InboundConfig) -> bool {
    let values = |name: &'static str| {
        let named = fields(header).filter(move |field| field.is(name));
        named.map(|field| String::from_utf8_lossy(&field.unfolded()).to_ascii_lowercase())
    };
    if values(split::FIELD).any(|mark| split::is_outside(&mark)) {
        return true;
    }
    // Exchange removes the first from outsiders' mail, and Microsoft 365 also the second.
    let [in_exchange, in_cloud] = [
        "X-MS-Exchange-Organization-AuthAs",
        "X-MS-Exchange-CrossTenant-AuthAs",
    ]
    .map(|name| {
        values(name)
            .next()
            .is_some_and(|it| it.trim() == "internal")
    });
    for received in values("Received") {
        let words = without_comments(received.as_bytes());
        let words = String::from_utf8_lossy(&words).replace(';', " ");
        // The first two are "from" and a name that the client chooses.
        let clauses = words.split_ascii_whitespace().skip(2);
        let clauses: Vec<&str> = clauses.take_while(|word| *word != "for").collect();
        let after = |name: &str| {
            let pair = clauses.windows(2).find(|pair| pair[0] == name);
            pair.map_or("", |pair| pair[1])
        };
        let is_vouched = in_exchange || (in_cloud && after("by").ends_with(".outlook.com"));
        if LOGINS.contains(&after("with")) || (after("with") == "microsoft" && is_vouched) {
            return false;
        }
        let received = received.replace('\t', " ");
        let client = received.rsplit_once(" by ").map_or("", |(from, _)| from);
        let is_outside = |it: IpAddr| is_public(it) && config.peer_at(it) != Peer::Internal;
        if addresses_in(client).into_iter().any(is_outside) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hop_from_a_public_address_needs_a_login() {
        let hop = |client: &str, rest: &str| {
            format!(
                "Received: from pc (pc [{client}])\r\n\tby old.test (Postfix) with {rest}; date\r\n"
            )
        };
        let (far, near) = ("198.51.100.1", "10.0.0.7");
        let internal = "X-MS-Exchange-Organization-AuthAs: Internal\r\n";
        let cloud = "X-MS-Exchange-CrossTenant-AuthAs: Internal\r\n";
        for (header, expected) in [
            (String::new(), false),
            (hop(near, "ESMTP"), false),
            (hop("100.64.0.7", "ESMTP"), false),
            (hop(far, "ESMTPSA"), false),
            (hop(far, "ESMTP (a \\) with ESMTPA b)"), true),
            (hop(far, "ESMTPS"), true),
            (hop("IPv6:2001:db8::1", "ESMTP"), true),
            (hop("127.0.0.1", "ESMTP") + &hop(far, "ESMTP"), true),
            (hop(far, "ESMTP") + &hop(near, "ESMTPSA"), true),
            (hop(far, "ESMTP for <\"a+ with esmtpa b\"@a.test>"), true),
            (hop(far, "ESMTP") + internal, true),
            (hop(far, "Microsoft SMTP Server") + internal, false),
            (hop(far, "Microsoft SMTP Server") + cloud, true),
            (
                hop(near, "ESMTP") + "X-Postino-Split: outside A b\r\n",
                true,
            ),
            (
                hop(near, "ESMTP") + "X-Postino-Split: inside A b\r\n",
                false,
            ),
        ] {
            let found = has_sent(header.as_bytes(), &InboundConfig::default());
            assert_eq!(found, expected, "{header}");
        }
    }
}
