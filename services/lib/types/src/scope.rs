//! Whom a refusal by another server concerns.

/// The scope of a refusal, from the narrowest to the widest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scope {
    /// One recipient's address.
    Recipient,
    /// One message.
    Message,
    /// One sender's mail.
    Sender,
    /// All mail from one of our addresses.
    Source,
    /// One host of a site.
    Host,
    /// All mail for a site.
    Site,
}

impl Scope {
    /// The name in commands and in the manual.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Recipient => "recipient",
            Self::Message => "message",
            Self::Sender => "sender",
            Self::Source => "source",
            Self::Host => "host",
            Self::Site => "site",
        }
    }
}
