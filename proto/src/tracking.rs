//! Names and parts of tracking events.

use std::net::SocketAddr;

use bytes::Bytes;

use crate::mail::v1::{Delay, Envelope, Recipient, TraceContext};
use crate::store::v1::{FilterReport, FolderRole, TrackingEvent, TrackingKind};

/// Recipients in one stored event.
const RECIPIENTS: usize = 100;

impl TrackingKind {
    /// The kinds that a reader gets without asking for more: neither `Cancelled` nor `Complained`.
    pub const ALL: [Self; 7] = [
        Self::Accepted,
        Self::Refused,
        Self::Deferred,
        Self::Delivered,
        Self::Bounced,
        Self::TlsFailed,
        Self::Discarded,
    ];

    /// The kind's name in logs and in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unspecified => "unknown",
            Self::Accepted => "accepted",
            Self::Refused => "refused",
            Self::Deferred => "deferred",
            Self::Delivered => "delivered",
            Self::Bounced => "bounced",
            Self::TlsFailed => "tls_failed",
            Self::Discarded => "discarded",
            Self::Cancelled => "cancelled",
            Self::Complained => "complained",
            Self::SlowCommit => "slow_commit",
        }
    }
}

impl Envelope {
    /// Whether a message continues its parent's timeline. The sender knows only the parent's queue id.
    pub fn continues_parent(&self) -> bool {
        !self.child_of.is_empty() && !self.is_journal_copy()
    }

    /// The mailbox that events name, unless a script has chosen another.
    pub fn usual_mailbox(&self) -> &'static str {
        if self.spam { "Junk" } else { "INBOX" }
    }
}

impl TraceContext {
    /// The trace id in hexadecimal digits; empty if there is none.
    pub fn trace_id(&self) -> &str {
        self.traceparent.split('-').nth(1).unwrap_or_default()
    }

    /// Whether the trace was being exported when this context was stored.
    pub fn is_sampled(&self) -> bool {
        self.traceparent.ends_with("-01")
    }

    /// The page of a trace in Jaeger; `None` if either argument is empty.
    pub fn url(jaeger_url: &str, trace_id: &str) -> Option<String> {
        let is_known = !jaeger_url.is_empty() && !trace_id.is_empty();
        is_known.then(|| format!("{}/trace/{trace_id}", jaeger_url.trim_end_matches('/')))
    }
}

impl TrackingEvent {
    /// An event with what the envelope says of a message.
    pub fn about(queue_id: &str, envelope: &Envelope) -> Self {
        let origin = envelope.origin.as_ref();
        let client = origin.and_then(|origin| origin.client_address.parse::<SocketAddr>().ok());
        let client = client.map(|client| client.ip().to_canonical().to_string());
        let queue_id = match envelope.continues_parent() {
            true => envelope.child_of.clone(),
            false => queue_id.to_owned(),
        };
        Self {
            first_queue_id: match envelope.first_queue_id == queue_id {
                true => String::new(),
                false => envelope.first_queue_id.clone(),
            },
            queue_id,
            client: client.unwrap_or_default(),
            sender: Some(envelope.reverse_path.clone()),
            message_id: envelope.message_id.clone(),
            ..Self::default()
        }
    }

    /// For an acceptance: the event of the delivery to `target` in the same commit.
    pub fn filed(&self, target: &Recipient, mailbox: &str, report: Option<&FilterReport>) -> Self {
        let mut delivery = Self {
            kind: TrackingKind::Delivered.into(),
            queue_id: self.queue_id.clone(),
            trace_id: self.trace_id.clone(),
            client: self.client.clone(),
            sender: self.sender.clone(),
            message_id: self.message_id.clone(),
            reason: "250 2.1.5 filed in the mailbox".to_owned(),
            mailbox: mailbox.to_owned(),
            record: Some(FolderRole::of_usual(mailbox).into()),
            ..Self::default()
        };
        if let Some(report) = report {
            if !report.summary.is_empty() {
                delivery.reason = format!("250 2.1.5 {}", report.text());
            }
            delivery.describe_filter(report);
        }
        delivery.with_recipient(target)
    }

    /// Passes the event to `store` as the history keeps it: in parts if it has many recipients.
    pub fn into_stored(mut self, mut store: impl FnMut(Self)) {
        // The history feeds the webhook, and the console's lists and counts.
        if crate::probe::owns(&self) {
            return;
        }
        if self.recipients.len() <= RECIPIENTS {
            return store(self);
        }
        let aliases = std::mem::take(&mut self.aliases);
        for recipients in std::mem::take(&mut self.recipients).chunks(RECIPIENTS) {
            let aliases = aliases.iter();
            let aliases = aliases.filter(|it| recipients.contains(&it.recipient));
            store(Self {
                aliases: aliases.cloned().collect(),
                recipients: recipients.to_vec(),
                ..self.clone()
            });
        }
    }

    /// The addresses to which aliases and forwarding lead the recipients.
    pub fn targets(&self) -> impl Iterator<Item = &String> {
        self.aliases.iter().flat_map(|alias| &alias.targets)
    }

    /// The queue id that the client got.
    pub fn first_id(&self) -> &str {
        match self.first_queue_id.is_empty() {
            true => &self.queue_id,
            false => &self.first_queue_id,
        }
    }

    /// The time from `MAIL` to this outcome. Events from before 0.7.0 have none.
    pub fn delay(&self) -> Option<&Delay> {
        self.record.as_ref()?.delay.as_ref()
    }

    /// The event as `Accept` and `Settle` carry it.
    pub fn to_bytes(&self) -> Bytes {
        prost::Message::encode_to_vec(self).into()
    }

    /// Whether the event is the acceptance of a message.
    pub fn is_acceptance(&self) -> bool {
        self.kind() == TrackingKind::Accepted
    }

    /// Bytes that the event takes in a list of events, at most.
    pub fn wire_size(&self) -> usize {
        prost::Message::encoded_len(self) + 4
    }

    /// The same event, about one recipient.
    #[must_use]
    pub fn with_recipient(mut self, recipient: &Recipient) -> Self {
        self.recipients = vec![recipient.address.clone()];
        if !recipient.original.eq_ignore_ascii_case(&recipient.address) {
            self.original_recipient.clone_from(&recipient.original);
        }
        self
    }
}
