//! The advice that depends on a parameter's value.

use std::net::IpAddr;

use crate::advice::Advice;
use crate::site::Given;
use crate::values::{self, DAY, MIB, duration, host, path, seconds, size, words};

/// The default of `ingress.spam.reject_score`.
pub(super) const REJECT_SCORE: i32 = 6;
/// The most entries of `ingress.spam.dns_lists`.
const DNS_LISTS: usize = 32;
/// A label of this length in a DNS list's zone is a subscriber's key.
const KEY_LENGTH: usize = 20;

pub(super) fn hostname(given: &Given<'_>) -> Option<Advice> {
    let advice = Advice::same("While both servers run, give Postino another name.");
    Some(advice.set_text("hostname", host(&given.value)?))
}

/// `virtual_transport` and its kind.
pub(super) fn mailbox_transport(given: &Given<'_>) -> Option<Advice> {
    let (name, value) = (given.setting.name.as_str(), given.value.as_str());
    let (kind, next_hop) = value.split_once(':').unwrap_or((value, ""));
    let is_here = [
        "unix:",
        "inet:localhost:",
        "inet:127.0.0.1:",
        "[127.0.0.1]:",
        "127.0.0.1:",
    ]
    .iter()
    .any(|it| next_hop.starts_with(it));
    let is_mailbox = match (name, kind) {
        ("mailbox_command", _) => words(value)
            .first()
            .is_some_and(|it| it.ends_with("/dovecot-lda") || it.ends_with("/dovecot/deliver")),
        ("local_transport", "local") | ("virtual_transport", "virtual") => true,
        ("local_transport", _) => {
            return Some(Advice::lacking(
                "The advice for mydestination and alias_maps assumes Postfix's local delivery. With another transport, \
                 the domains share no names, alias_maps does not apply, and the mail may be refused or leave this host.",
            ));
        }
        (_, "lmtp") => is_here,
        _ => kind == "dovecot",
    };
    Some(match is_mailbox {
        true => Advice::settled("Postino delivers to its own mailboxes."),
        false => Advice::lacking(
            "Postino delivers to its own mailboxes, and runs no delivery program. Use Sieve for filters, and \
             `routing.routes` for an SMTP or LMTP server that stays. See sieve.md and routing.md.",
        ),
    })
}

pub(super) fn default_transport(given: &Given<'_>) -> Option<Advice> {
    Some(match given.value.trim_end_matches(':') {
        "smtp" | "relay" => Advice::settled("Postino sends by SMTP."),
        value if value.starts_with("error") => {
            Advice::by_hand("A rule can refuse outgoing mail. See rules.md.")
                .run("rule add NAME --direction outgoing --reject")
        }
        _ => Advice::by_hand("Put the next hop into `routing.routes`. See routing.md."),
    })
}

pub(super) fn copy(given: &Given<'_>) -> Option<Advice> {
    let is_plain = |it: &str| {
        !it.is_empty()
            && it
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "._+-".contains(c))
    };
    let address = given
        .value
        .split_once('@')
        .filter(|(local, domain)| is_plain(local) && is_plain(domain));
    let address = address.map_or("ADDRESS", |_| given.value.as_str());
    let advice = Advice::same("The copy is a report with the message attached. See journal.md.");
    let advice = advice.but_if(address == "ADDRESS", "Give the address with its domain.");
    Some(advice.run(&format!("rule add journal --copy {address}")))
}

pub(super) fn source_address(given: &Given<'_>) -> Option<Advice> {
    let address: IpAddr = given.value.trim_matches(['[', ']']).parse().ok()?;
    let advice = Advice::by_hand(
        "Every queue host must have this address. List IPv4 and IPv6 in one pool. See queue.md.",
    );
    Some(advice.set(
        "queue.remote.source_pools.main.sources",
        format!("[{{ address = \"{address}\" }}]"),
    ))
}

pub(super) fn protocols(given: &Given<'_>) -> Option<Advice> {
    Some(match words(&given.value).as_slice() {
        [family @ ("ipv4" | "ipv6")] => {
            Advice::same("").set_text("routing.address_families", family)
        }
        _ => Advice::settled("Postino uses IPv4 and IPv6."),
    })
}

pub(super) fn interfaces(given: &Given<'_>) -> Option<Advice> {
    let is_local = |word: &&str| *word == "loopback-only" || values::is_loopback(word);
    Some(if given.value == "all" {
        Advice::settled("Each listener has its own address, such as `listen.smtp`.")
    } else if words(&given.value).iter().all(is_local) {
        Advice::by_hand("This server only sends. Turn off `listen.smtp`, and let the domain receive its mail elsewhere. See routing.md.")
            .run("domain send-only DOMAIN on")
    } else {
        Advice::by_hand(
            "Only clients that reach these addresses can connect. Give `listen.smtp` and the other listeners such an address.",
        )
    })
}

pub(super) fn milters(given: &Given<'_>) -> Option<Advice> {
    let on_failure = match given.other("milter_default_action").as_deref() {
        Some("accept") => "accept",
        _ => "defer",
    };
    let (mut entries, mut is_whole) = (Vec::<String>::new(), true);
    for milter in words(&given.value) {
        let socket = words(milter.trim_matches(['{', '}']))
            .first()
            .copied()
            .unwrap_or_default();
        // OpenDKIM and OpenDMARC.
        if ["dkim", "dmarc", ":8891", ":8893"]
            .iter()
            .any(|it| socket.contains(it))
        {
            continue;
        }
        let address = match socket.split_once(':') {
            Some(("inet", rest)) => rest.rsplit_once(':').and_then(|(name, port)| {
                let port = port.parse::<u16>().ok().filter(|it| *it > 0)?;
                Some(format!("inet:{}:{port}", host(name)?))
            }),
            Some(("unix" | "local", rest)) => path(rest).map(|it| format!("unix:{it}")),
            _ => None,
        };
        is_whole &= address.is_some();
        entries.extend(
            address.map(|it| format!("{{ address = \"{it}\", on_failure = \"{on_failure}\" }}")),
        );
    }
    let mut advice = Advice::by_hand("Postino replaces OpenDKIM and OpenDMARC: import the keys of any milter that signs. See dkim.md.")
        .run("domain dkim import DOMAIN FILE --selector NAME");
    if !entries.is_empty() {
        advice = advice
            .but("Postino must reach the other milters. For rspamd, see also content-filters.md.")
            .set("ingress.milters", format!("[{}]", entries.join(", ")));
    }
    Some(match is_whole {
        true => advice,
        false => advice.but("Add the remaining milters to `ingress.milters`, with absolute paths."),
    })
}

/// An entry of `ingress.spam.dns_lists` for `ZONE` or `ZONE=FILTER`, without an access key.
pub(super) fn dns_list(list: &str, weight: i32) -> Option<String> {
    let (zone, filter) = list.split_once('=').unwrap_or((list, ""));
    let zone = host(zone).filter(|it| it.len() < 128)?;
    let labels: Vec<&str> = zone.split('.').collect();
    // Spamhaus and Abusix put the key first, whatever its length.
    let has_key = zone.ends_with(".dq.spamhaus.net") || zone.ends_with(".abusix.zone");
    let is_key = |at: usize| labels[at].len() >= KEY_LENGTH || (at == 0 && has_key);
    let shown: Vec<&str> = (0..labels.len())
        .map(|at| if is_key(at) { "KEY" } else { labels[at] })
        .collect();
    let is_range = |range: &str| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        matches!((first.parse::<u8>(), last.parse::<u8>()), (Ok(first), Ok(last)) if first <= last)
    };
    let is_set = |octet: &str| match octet.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(set) => set.split(';').all(is_range),
        None => octet.parse::<u8>().is_ok(),
    };
    let octets = filter.replace("..", "-");
    let is_valid = octets.starts_with("127.")
        && octets.split('.').count() == 4
        && octets.split('.').all(is_set);
    match filter {
        "" => Some(format!("{}*{weight}", shown.join("."))),
        _ => is_valid.then(|| format!("{}={filter}*{weight}", shown.join("."))),
    }
}

pub(super) fn dns_lists(lists: &[String]) -> Advice {
    let advice = Advice::same(
        "Put all DNS lists into one setting. A sum of 3 means Junk, and 6 a refusal. See spam.md.",
    );
    let advice = advice.set_list(
        "ingress.spam.dns_lists",
        &lists[..lists.len().min(DNS_LISTS)],
    );
    match (
        lists.len() > DNS_LISTS,
        lists.iter().any(|it| it.contains("KEY")),
    ) {
        (true, _) => advice.but("It takes only 32 lists."),
        (false, true) => advice.but("Replace KEY with your access key."),
        (false, false) => advice,
    }
}

/// Scales the weights, so that postscreen's threshold becomes ours.
pub(super) fn postscreen_lists(given: &Given<'_>) -> Option<Advice> {
    if given
        .other("postscreen_dnsbl_action")
        .is_none_or(|it| it == "ignore")
    {
        return Some(Advice::settled(
            "Without postscreen_dnsbl_action, it only writes to the log.",
        ));
    }
    let threshold = given
        .other("postscreen_dnsbl_threshold")
        .map_or(Some(1), |it| it.parse::<i32>().ok());
    let threshold = threshold.filter(|it| *it > 0)?;
    let entry = |site: &str| {
        let (list, weight) = site.split_once('*').unwrap_or((site, "1"));
        let weight = i32::from(weight.parse::<i8>().ok()?);
        let scaled = (weight.abs() * REJECT_SCORE / threshold).max(1);
        dns_list(list, scaled * weight.signum())
    };
    let lists: Option<Vec<String>> = words(&given.value).into_iter().map(entry).collect();
    let is_partial = |site: &&str| {
        let weight = site.split_once('*').map_or(Ok(1), |it| it.1.parse::<i32>());
        !weight.is_ok_and(|it| it >= threshold)
    };
    Some(dns_lists(&lists?).but_if(
        words(&given.value).iter().any(is_partial),
        "The weights are scaled and rounded, and a sum below postscreen's threshold can now mean Junk.",
    ))
}

pub(super) fn postscreen_access(given: &Given<'_>) -> Option<Advice> {
    Some(match given.value.as_str() {
        "permit_mynetworks" => Advice::settled("The relay listener replaces it: see mynetworks."),
        _ => Advice::by_hand(
            "Put the tables' networks into `ingress.spam.allow_networks` and `ingress.spam.deny_networks`.",
        ),
    })
}

/// `non_smtpd_milters`
pub(super) fn local_milters(given: &Given<'_>) -> Option<Advice> {
    Some(
        match given
            .other("smtpd_milters")
            .is_some_and(|it| words(&it) == words(&given.value))
        {
            true => Advice::settled("It is part of the advice for smtpd_milters."),
            false => Advice::by_hand(
                "Mail from local programs gets the same milters as all other mail (`ingress.milters`). Import the keys of a milter that signs. See dkim.md.",
            ),
        },
    )
}

pub(super) fn reply_code(given: &Given<'_>) -> Option<Advice> {
    Some(match given.value.parse::<u16>().ok()? {
        500..600 => Advice::settled("Postino refuses this mail for good too."),
        _ => {
            Advice::lacking("Postino refuses this mail for good, so its sender does not try again.")
        }
    })
}

pub(super) fn message_size(given: &Given<'_>) -> Option<Advice> {
    let bytes = values::bytes(&given.value)?;
    if bytes < 64 << 10 {
        return Some(Advice::by_hand(
            "Postino always has a limit, of at least 64 KiB (`ingress.max_size`).",
        ));
    }
    let advice = Advice::same("").set_text("ingress.max_size", size(bytes));
    Some(match bytes > 64 * MIB {
        true => advice
            .set_text("store.message_limit", size(bytes))
            .set_text("access.imap.max_append", size(bytes)),
        false => advice,
    })
}

pub(super) fn recipient_limit(given: &Given<'_>) -> Option<Advice> {
    let limit = given.value.parse::<u32>().ok()?.max(1);
    let advice = Advice::same("").set("ingress.max_recipients", limit.max(100));
    Some(match limit {
        ..100 => advice.but("RFC 5321 requires at least 100. To restrain users, see the sending limits in accounts.md."),
        100..=1000 => advice,
        _ => advice.set("ingress.max_targets", limit).set("store.recipients_limit", limit),
    })
}

pub(super) fn mailbox_size(given: &Given<'_>) -> Option<Advice> {
    Some(match values::bytes(&given.value)? {
        0 => Advice::off(),
        _ => Advice::by_hand(
            "It limits one file. To limit accounts, set `store.quota_size` before you create them.",
        ),
    })
}

pub(super) fn lifetime(given: &Given<'_>) -> Option<Advice> {
    let lifetime = seconds(&given.value, DAY).filter(|it| *it > 0)?;
    // Postino refuses a few minutes as a probable slip for months.
    let text = match lifetime {
        ..3600 => format!("{lifetime}s"),
        _ => duration(lifetime),
    };
    let advice = Advice::same("").set_text("queue.lifetime", text);
    Some(match lifetime > 13 * DAY {
        true => advice.set_text("store.filed_ttl", duration(lifetime + DAY)),
        false => advice,
    })
}

pub(super) fn backoff(given: &Given<'_>) -> Option<Advice> {
    let read = |name: &str, default: u64| {
        given
            .other(name)
            .map_or(Some(default), |it| seconds(&it, 1))
    };
    let least = read("minimal_backoff_time", 300).filter(|it| *it > 0)?;
    let most = read("maximal_backoff_time", 4000)?.max(least);
    let advice = Advice::same("").set_text("queue.min_backoff", duration(least));
    Some(advice.set_text("queue.max_backoff", duration(most)))
}

pub(super) fn delay_warning(given: &Given<'_>) -> Option<Advice> {
    Some(match seconds(&given.value, 3600)? {
        0 => Advice::off(),
        time => Advice::same("").set_text("queue.delay_notice", duration(time)),
    })
}

/// A limit for which 0 means none.
pub(super) fn client_limit(given: &Given<'_>) -> Option<Advice> {
    let limit: u32 = given.value.parse().ok()?;
    let (key, is_rate) = match given.setting.name.as_str() {
        "smtpd_client_connection_count_limit" => ("net.per_address", false),
        "smtpd_client_connection_rate_limit" => ("ingress.rates.network_connections", true),
        _ => ("ingress.rates.network_messages", true),
    };
    let unit = given
        .other("anvil_rate_time_unit")
        .map_or(Some(60), |it| seconds(&it, 1));
    let limit = match is_rate {
        true => u32::try_from((u64::from(limit) * 60).div_ceil(unit.filter(|it| *it > 0)?)).ok()?,
        false => limit,
    };
    Some(match (limit, is_rate) {
        (0, _) => Advice::off(),
        (_, true) => Advice::same("The limit is per minute. See configure.md.").set(key, limit),
        (_, false) => {
            Advice::by_hand("The limit also applies to IMAP, POP3 and the web.").set(key, limit)
        }
    })
}

pub(super) fn helo_name(given: &Given<'_>) -> Option<Advice> {
    Some(Advice::same("").set_text("public.helo", host(&given.value)?))
}
