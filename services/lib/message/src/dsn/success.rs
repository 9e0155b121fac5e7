//! Recipients whose success is reported (RFC 3461 section 5.2).

use postino_types::EmailAddress;

/// A recipient with `NOTIFY=SUCCESS` that the message has reached, or was sent on to.
#[derive(Debug, Clone)]
pub struct Success<'a> {
    /// ORCPT as `type;address` (RFC 3461 section 4.2), decoded.
    pub original: Option<&'a str>,
    /// The address that the sender gave.
    pub address: &'a EmailAddress,
    /// Where the message is now.
    pub handed: Handed,
    /// The server that accepted it, and its reply; `None` if there is none, or it is confidential.
    pub remote: Option<(&'a str, &'a str)>,
}

/// The successful actions of RFC 3464 section 2.3.3.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Handed {
    /// The message is in a mailbox.
    Delivered,
    /// Another server has it, and will send no DSN for its success.
    Relayed,
}

impl Handed {
    /// The value of the `Action` field.
    pub(super) fn action(self) -> &'static str {
        match self {
            Self::Delivered => "delivered",
            Self::Relayed => "relayed",
        }
    }

    /// The same for a person.
    pub(super) fn sentence(self) -> &'static str {
        match self {
            Self::Delivered => "delivered to the mailbox",
            Self::Relayed => "relayed to another server, which will not confirm the delivery",
        }
    }
}
