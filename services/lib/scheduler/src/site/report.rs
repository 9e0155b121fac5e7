//! What operators see of a site.

use std::net::IpAddr;
use std::time::Duration;

use postino_types::Scope;
use tokio::time::Instant;

use super::Refusal;

/// The state of one site.
#[derive(Debug, Clone, PartialEq)]
pub struct SiteReport {
    pub name: String,
    pub running: u32,
    pub waiting: usize,
    /// Deliveries that may run at once now.
    pub connections: u32,
    pub messages_per_connection: Option<u32>,
    /// The lower of the configured and the learnt rate.
    pub per_minute: Option<f64>,
    /// The pause for all senders and sources.
    pub paused_for: Option<Duration>,
    pub reasons: Vec<Learnt>,
}

/// A limit, and the reply from which it was learnt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Learnt {
    /// As `LimitReason.limit` in `status.proto`.
    pub limit: &'static str,
    pub source: Option<IpAddr>,
    pub cause: Cause,
}

/// A reply, whom it concerns, and when it came.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    pub reply: String,
    pub scope: Scope,
    /// The refused recipient or sender. Empty for a wider scope.
    pub address: String,
    pub at: Instant,
}

impl Cause {
    pub(super) fn new(refusal: &Refusal, scope: Scope, at: Instant) -> Self {
        let address = match scope {
            Scope::Recipient | Scope::Message => {
                refusal.recipients.first().map(ToString::to_string)
            }
            Scope::Sender => Some(refusal.sender.to_string()),
            Scope::Source | Scope::Host | Scope::Site => None,
        };
        Self {
            reply: refusal.reply.to_string(),
            scope,
            address: address.unwrap_or_default(),
            at,
        }
    }
}
