//! What ingress counts.

use std::time::Instant;

use postino_net::ListenersMetrics;
use postino_telemetry::metric::{
    Buckets, Busiest, Counter, Durations, Family, Labels, NAMED_CUSTOMERS, Outcomes,
};
use postino_telemetry::{Registry, Role};
use postino_types::Reply;

/// Metrics of ingress.
#[derive(Debug, Clone)]
pub(crate) struct Metrics {
    pub(crate) listeners: ListenersMetrics,
    /// How long commands took that are not answered from memory.
    pub(crate) auth: Durations,
    pub(crate) mail: Durations,
    pub(crate) rcpt: Durations,
    pub(crate) data: Durations,
    /// From the end of a letter to its reply.
    pub(crate) acceptance: Durations,
    pub(crate) rules: postino_rules::Metrics,
    accepted_bytes: Counter,
    /// Recipients of accepted messages.
    customers: Busiest<u64>,
    letters: Outcomes,
    letters_limited: Family<Labels<1>, Counter>,
    recipients: Outcomes,
    recipients_unresolved: Counter,
    logins: Family<Labels<1>, Counter>,
    /// By the first digit of their code, from 2.
    replies: [Counter; 4],
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub(crate) fn new(registry: &Registry) -> Self {
        let role = Role::Ingress;
        let commands = registry.durations(
            role,
            "command_duration_seconds",
            "Duration of SMTP commands that call other services",
            Buckets::ANSWERS,
        );
        let command = |name| commands.with(&[("command", name)]);
        let acceptance = registry.durations(
            role,
            "acceptance_duration_seconds",
            "Time from the end of a message to its reply",
            Buckets::ANSWERS,
        );
        let replies: Family<Labels<1>, Counter> = registry.register(
            role,
            "replies",
            "SMTP replies by the class of their code",
            Family::default(),
        );
        let reply = |class| replies.get_or_create_owned(&[("class", class)]);
        let outcomes = |name, help| Outcomes::new(registry, role, name, help, "accepted");
        Self {
            listeners: ListenersMetrics::new(registry, role, ""),
            auth: command("AUTH"),
            mail: command("MAIL"),
            rcpt: command("RCPT"),
            data: command("DATA"),
            acceptance: acceptance.with(&[]),
            rules: postino_rules::Metrics::register(registry, role),
            accepted_bytes: registry.register(
                role,
                "accepted_bytes",
                "Bytes of accepted messages",
                Counter::default(),
            ),
            customers: customers(registry),
            letters: outcomes("letters", "Incoming messages by outcome"),
            letters_limited: registry.register(
                role,
                "letters_limited",
                "Messages deferred by a network or user rate limit, or for lack of memory",
                Family::default(),
            ),
            recipients: outcomes("recipients", "RCPT commands by outcome"),
            recipients_unresolved: registry.register(
                role,
                "recipients_unresolved",
                "RCPT commands deferred because the recipient could not be resolved",
                Counter::default(),
            ),
            logins: registry.register(role, "logins", "SMTP logins by outcome", Family::default()),
            replies: ["2xx", "3xx", "4xx", "5xx"].map(reply),
        }
    }

    /// A letter was taken.
    pub(crate) fn letter_accepted(&self, octets: u64) {
        self.accepted_bytes.inc_by(octets);
        self.letters.count(None);
    }

    /// Counts the recipients of a customer's accepted message.
    pub(crate) fn accepted_from(&self, customer: &str, recipients: u64) {
        self.customers
            .count(customer, recipients, |sum| *sum += recipients);
    }

    /// A letter was refused after its sender was accepted, or put off since nobody could check that one.
    pub(crate) fn letter_refused(&self, reply: &Reply) {
        self.letters.count(Some(reply));
    }

    /// A letter broke a limit or a rule of the data phase.
    pub(crate) fn letter_faulty(&self) {
        self.letters.count_permanent();
    }

    /// A letter is one too many of its "network", "user" or "srs" address, for the "memory", or for
    /// a limit in `[inbound]`.
    pub(crate) fn letter_limited(&self, of: &'static str) {
        self.letters_limited.get_or_create(&[("of", of)]).inc();
    }

    pub(crate) fn recipient(&self, refusal: Option<&Reply>) {
        self.recipients.count(refusal);
        // RFC 5321 section 4.2.2: an error of ours. That of a full mailbox is 452.
        if refusal.is_some_and(|reply| reply.code() == 451) {
            self.recipients_unresolved.inc();
        }
    }

    /// A log-in that began then has ended.
    pub(crate) fn login(&self, outcome: &'static str, began: Instant) {
        self.auth.since(began);
        self.logins.get_or_create(&[("outcome", outcome)]).inc();
    }

    /// These lines go to a client.
    pub(crate) fn replied(&self, lines: &[u8]) {
        for line in lines.split(|octet| *octet == b'\n') {
            // Only the last line of a reply has a space there (RFC 5321 section 4.2.1).
            let &[digit @ b'2'..=b'5', _, _, b' ', ..] = line else {
                continue;
            };
            self.replies[usize::from(digit - b'2')].inc();
        }
    }
}

/// Adds the counter of recipients by customer to a registry.
fn customers(registry: &Registry) -> Busiest<u64> {
    let table = Busiest::new(NAMED_CUSTOMERS, u64::default);
    let written = table.clone();
    registry.source(move |exposition| {
        let mut samples = exposition.counter(
            "postino_ingress_customer_recipients",
            "Recipients of accepted messages, by sending customer; less frequent customers are counted as others",
        );
        written.read(|all| {
            for &(customer, recipients) in all {
                samples.put(&[("customer", customer)], recipients);
            }
        });
    });
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_mailbox_is_no_unresolved_recipient() {
        let metrics = Metrics::new(&Registry::new());
        metrics.recipient(None);
        for code in [451, 452, 550] {
            metrics.recipient(Some(&Reply::plain(code, "no")));
        }
        assert_eq!(metrics.recipients_unresolved.get(), 1);
    }

    #[test]
    fn each_reply_counts_once_and_by_its_class() {
        let metrics = Metrics::new(&Registry::new());
        metrics.replied(b"250-mx.example.org\r\n250-SIZE 250 \r\n250 PIPELINING\r\n");
        metrics.replied(b"250 2.1.0 ok\r\n550 5.1.1 no\r\n354 go on\r\n");
        let counts = metrics.replies.map(|class| class.get());
        assert_eq!(counts, [2, 1, 0, 1]);
    }
}
