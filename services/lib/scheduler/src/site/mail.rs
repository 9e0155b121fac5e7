//! What a site is told about a delivery, and what it answers.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::time::Duration;

use postino_types::{EmailAddress, EnhancedStatus, Flow, Reply, ReversePath, Scope};

/// A message with the recipients of one transaction. Addresses are kept as hashes.
#[derive(Debug, Clone, Default)]
pub struct Mail {
    /// The flow whose turns the message uses.
    pub flow: Flow,
    /// Its address in a source pool.
    pub source: Option<IpAddr>,
    /// Its lifetime is over, so a pause would bounce it without an attempt.
    pub is_expiring: bool,
    pub(super) message: u64,
    /// The envelope sender.
    pub(super) address: u64,
    pub(super) recipients: Vec<u64>,
}

impl Mail {
    /// A message without a source address. `id` must be the same in each attempt.
    pub fn new<'a>(
        id: impl Hash,
        flow: Flow,
        sender: &ReversePath,
        recipients: impl Iterator<Item = &'a EmailAddress>,
    ) -> Self {
        Self {
            flow,
            message: key(id),
            address: key((flow.sender, sender.address())),
            recipients: recipients.map(key).collect(),
            ..Self::default()
        }
    }
}

pub(super) fn key(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// A temporary failure that may show a limit or an outage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The kind of limit or outage that the failure suggests.
    pub kind: Kind,
    /// The first guess, from the SMTP stage.
    pub scope: Scope,
    /// The reply that reports the failure.
    pub reply: Reply,
    /// The envelope sender of the refused message.
    pub sender: ReversePath,
    /// The recipients that got the reply.
    pub recipients: Vec<EmailAddress>,
    /// Whether the message's last attempt ended with such a reply too.
    pub is_repeat: bool,
}

/// What a [`Refusal`] says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// No host gave a session, and fewer connections would not help.
    NoSession,
    /// A new connection failed, or the site says that there are too many.
    Connection,
    /// Mail comes too fast. The limit may be on anything.
    Rate,
    /// Mail comes too fast, and the stage or the wording rules out a limit on one recipient.
    ClientRate,
    /// Any other 4xx reply to MAIL on a new connection.
    Sender,
    /// Any other 421 reply after MAIL.
    Closing,
    /// A transaction ended without a reply.
    Dropped,
}

impl Kind {
    /// Whether the site says that mail comes too fast.
    pub fn is_rate(self) -> bool {
        matches!(self, Self::Rate | Self::ClientRate)
    }
}

/// What becomes of a refused message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The message waits for another turn, and counts no attempt.
    Again,
    /// The attempt has failed.
    Defer,
}

/// What keeps the messages that wait at a site from starting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bottleneck {
    /// The site has as many deliveries as it may have.
    Connections,
    /// A configured or a learnt rate.
    Rate,
    /// The site gets no mail for a while.
    Pause,
    /// A sender that the site has refused gets one delivery at a time.
    Sender,
    /// All connections of the process are in use.
    Process,
}

/// No attempt is made now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Postponed {
    /// There may be one after this time.
    pub wait: Duration,
    /// Why the message waits for longer than a moment.
    pub reason: Option<Reply>,
    /// Whom the pause concerns. Without this and a reason, the cause is inside the cluster.
    pub scope: Option<Scope>,
}

impl Postponed {
    /// For a moment, because of something inside the cluster.
    pub fn briefly(wait: Duration) -> Self {
        Self {
            wait,
            reason: None,
            scope: None,
        }
    }

    /// For a moment, because too many messages wait for the site.
    pub fn crowded(wait: Duration) -> Self {
        Self {
            scope: Some(Scope::Site),
            ..Self::briefly(wait)
        }
    }

    /// For a pause at another process.
    pub fn paused_elsewhere(wait: Duration) -> Self {
        Self::after(wait, None, "failures reported by another process")
    }

    /// For a pause that several sites share. The failed host's name may show whom another sender writes to.
    #[must_use]
    pub fn without_hosts(self) -> Self {
        let reason = self.reason.map(|it| {
            let text = super::pause::without_names(&it.lines().join(" "), &[]);
            Reply::from_lines(it.code(), it.status(), vec![text])
        });
        Self { reason, ..self }
    }

    pub(super) fn after(wait: Duration, scope: Option<Scope>, reply: &str) -> Self {
        let whom = match scope {
            Some(Scope::Sender) => " for this sender",
            _ => "",
        };
        let text = format!("delivery to the site is paused{whom} after: {reply}");
        Self {
            wait,
            reason: Some(Reply::new(451, EnhancedStatus::temporary(4, 1), text)),
            scope,
        }
    }
}
