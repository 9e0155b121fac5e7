//! The one list of span names and attribute keys.
//!
//! `tracing` wants literals in its macros; what is written there is held against this list by the
//! end-to-end tests, which know no other name. A call of a service is a span of its own, named
//! `Service/Method`, in the client only if it fails or is slow. So is an IMAP command that asks
//! the store, named `imap.fetch` and the like.
//! A JMAP method is named like `jmap.Email/get`, a DAV request like `dav.PROPFIND`, and a request
//! of the send API like `send.emails`. A step of a message's delay is named like `delay.greeting`.
//! Keys that have an OpenTelemetry semantic convention use it. Addresses appear as domains only.

/// The `service.name` of the spans that say which failure has delayed a message, whichever role makes them.
pub const FAILURES: &str = "postino-failures";

/// Names of spans.
pub const NAMES: &[&str] = &[
    // An SMTP session, from greeting to close.
    "smtp.session",
    // SERVER. The root of a letter: from `MAIL` to the reply to its data.
    "smtp.transaction",
    // An SMTP `AUTH` exchange.
    "smtp.auth",
    // SPF, DKIM, DMARC and ARC verification of an incoming message.
    "mail.authenticate",
    // PRODUCER. Handing a letter to the spool.
    "send mail.queue",
    // One commit of a shard: proposed, replicated, applied.
    "raft.commit",
    // CONSUMER. One attempt of a letter at one site.
    "process mail.queue",
    // CONSUMER. Steps of the queue that deliver nothing: carrying out a rule or a release, expanding a
    // group, and resolving the targets of a redirect, a reply or an invitation.
    "mail.apply_rules",
    "mail.expand_group",
    "mail.resolve",
    // The outcome of one recipient, or the successes among very many; without duration.
    "mail.delivery",
    // Hosts for a domain.
    "mx.lookup",
    // The TLS requirements of a domain: its configured level, DANE and MTA-STS.
    "tls.policy",
    // CLIENT. A letter to one remote host.
    "smtp.deliver",
    // Hashing a message and making its DKIM signatures.
    "mail.sign",
    // The Sieve scripts of one recipient.
    "sieve.run",
    // Recording the outcome of an attempt.
    "settle mail.queue",
    // A notification made; a new trace, linked to the letter's.
    "create mail.dsn",
    // A change told to an IMAP session; linked to the letter's trace.
    "imap.notify",
    // One spam check: the client's reputation, greylisting, rspamd or a milter.
    "mail.spam_check",
    // Parsing and storing the aggregate reports of a message to a postmaster.
    "mail.read_report",
    // An aggregate report that is composed and queued; a new trace.
    "create mail.report",
    // PRODUCER. A scheduling message that a calendar sends; a new trace.
    "create mail.itip",
    // CONSUMER. A delivered scheduling message is applied to one recipient's calendar.
    "process mail.itip",
    // A wait for a failed process that other work has called: a batch, a lease, or a server that was called.
    "outage",
    // The links of a root span to other traces; its child, without duration.
    "link",
];

/// Keys of attributes.
pub const KEYS: &[&str] = &[
    // `Message-ID` of the letter; on the spans that people search.
    "email.message_id",
    // Queue-id of the letter; on the spans that people search.
    "mail.queue_id",
    // Addresses, only where `telemetry.addresses` is on.
    "mail.sender",
    "mail.recipient",
    // Domain of the reverse-path.
    "mail.sender_domain",
    // Domain of a recipient.
    "mail.recipient_domain",
    // Number of recipients.
    "mail.recipients",
    // Octets of the letter.
    "mail.size",
    // The mail flow rules that matched.
    "mail.rules",
    // Number of the attempt, from 1.
    "mail.attempt",
    // Milliseconds from `MAIL` to an outcome. Its parts have keys such as `mail.delay.greeting_ms`.
    "mail.delay_ms",
    // Of a span such as `delay.site_limit`: which limit, filter or kind of hold.
    "mail.delay_detail",
    // The set of hosts that the attempt goes to.
    "mail.site",
    // What became of it: accepted, refused, abandoned, delivered, deferred, bounced, postponed; of a
    // host, also unavailable; of a log-in: accepted, rejected, unavailable; of a recipient, also
    // quarantined, discarded, cancelled, forwarded.
    "mail.outcome",
    // Of `mail.delivery`: inbox, junk, folder, remote; filter, quarantine; sender, operator.
    "mail.outcome_detail",
    // "junk" if that is the verdict of all spam checks together.
    "spam.verdict",
    // The signing domain and the selectors of DKIM signatures.
    "dkim.domain",
    "dkim.selectors",
    // Authentication results (RFC 8601): pass, fail, none, temperror and so on.
    "mail.spf",
    "mail.dkim",
    "mail.arc",
    "mail.dmarc",
    // SMTP reply code.
    "smtp.reply_code",
    // The whole SMTP reply. Addresses in it follow `telemetry.addresses`.
    "smtp.reply_text",
    // Why a message was deferred, bounced or refused. Addresses in it follow `telemetry.addresses`.
    "mail.reason",
    // The time of the next attempt (RFC 3339).
    "mail.next_retry",
    // How the client spoke: ESMTP, ESMTPS, ESMTPA, ESMTPSA (RFC 3848).
    "smtp.protocol",
    // The spam check: lists, reputation, greylist, rspamd or milter.
    "spam.check",
    // Its result: pass, junk, discard, defer, reject, skipped or error.
    "spam.result",
    // The score that it gave.
    "spam.score",
    // The actions of a recipient's scripts, each with its script, line and rule; and a runtime error.
    "sieve.actions",
    "sieve.error",
    // Raft group.
    "raft.group",
    // Raft term.
    "raft.term",
    // Raft log index.
    "raft.index",
    // Microseconds of the sync that made the commit durable.
    "raft.fsync_us",
    // The role whose code made the span.
    "postino.role",
    // Account id.
    "postino.account",
    // The shard of a call or an outage.
    "postino.shard",
    // `HOST:PORT` of the process that has failed, or of a shard's lost leader; and its node id.
    "postino.failed_peer",
    "postino.failed_node",
    // Of `outage`: the milliseconds of the wait that fall into it.
    "postino.outage_ms",
    // How many failed attempts of a call a span stands for.
    "postino.attempts",
    // The error of the first of them.
    "postino.error",
    // The node id of the store at `server.address`.
    "postino.node",
    // Address of the client (semantic convention).
    "client.address",
    // The trace id in an authenticated or relay client's `traceparent`.
    "client.trace_id",
    // The error of a JMAP method, and the status of a DAV response (semantic conventions).
    "error.type",
    "http.response.status_code",
    // Host on the other side (semantic convention).
    "server.address",
    // Port on the other side (semantic convention).
    "server.port",
    // The IP address and port of a remote host or of a routing process, and ours (semantic conventions).
    "network.peer.address",
    "network.peer.port",
    "network.local.address",
    "network.local.port",
    // TLS version (semantic convention).
    "tls.protocol.version",
    // The TLS level of the first host: none, may, encrypt, verify, mta-sts, dane.
    "tls.level",
    // A call of a service (semantic conventions).
    "rpc.system",
    "rpc.service",
    "rpc.method",
    "rpc.grpc.status_code",
];

/// Whether a span may have this name.
pub fn is_name(name: &str) -> bool {
    NAMES.contains(&name)
        || is_call(name)
        || is_imap_command(name)
        || is_web_request(name)
        || name.strip_prefix("delay.").is_some_and(is_step)
}

/// Whether a span may have an attribute of this key.
pub fn is_key(key: &str) -> bool {
    let part = key.strip_prefix("mail.delay.");
    KEYS.contains(&key)
        || part
            .and_then(|it| it.strip_suffix("_ms"))
            .is_some_and(is_step)
}

/// A step of a delay, such as `site_limit`.
fn is_step(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|it| it.is_ascii_lowercase() || it == b'_')
}

/// `Service/Method`.
fn is_call(name: &str) -> bool {
    let is_word = |word: &str| {
        word.starts_with(|first: char| first.is_ascii_uppercase())
            && word.chars().all(|other| other.is_ascii_alphanumeric())
    };
    name.split_once('/')
        .is_some_and(|(service, method)| is_word(service) && is_word(method))
}

/// `jmap.Type/method`, `dav.METHOD` or `send.route`.
fn is_web_request(name: &str) -> bool {
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|it| it.is_ascii_alphabetic());
    match name.split_once('.') {
        Some(("jmap", method)) => method
            .split_once('/')
            .is_some_and(|(kind, verb)| is_word(kind) && is_word(verb)),
        Some(("dav" | "send", method)) => is_word(method),
        _ => false,
    }
}

/// `imap.command`
fn is_imap_command(name: &str) -> bool {
    let command = name.strip_prefix("imap.").unwrap_or_default();
    !command.is_empty() && command.bytes().all(|letter| letter.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_listed_or_a_call_or_a_command() {
        for name in ["send mail.queue", "MailStore/Deliver", "imap.fetch"] {
            assert!(is_name(name), "{name:?}");
        }
        for other in [
            "send",
            "mailstore/deliver",
            "MailStore/",
            "A/B/C",
            "",
            "imap.",
            "imap.A",
        ] {
            assert!(!is_name(other), "{other:?}");
        }
    }
}
