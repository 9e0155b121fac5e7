//! Protocol errors.

/// The milter has sent something that cannot be carried out. The session is unusable afterwards.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The length of a packet is 0 or above the limit.
    #[error("the milter sent a packet of {0} bytes")]
    Length(usize),
    /// The packet with this code is malformed.
    #[error("the milter sent a malformed {0:?} packet")]
    Malformed(char),
    /// The packet with this code is unknown, or not allowed at this step.
    #[error("the milter sent an unexpected {0:?} packet")]
    Unexpected(char),
    /// The milter speaks another version of the protocol.
    #[error("the milter speaks protocol version {0}; versions 2 to 6 are supported")]
    Version(u32),
    /// The milter requires protocol options that were not offered.
    #[error("the milter requires the unsupported protocol options {0:#x}")]
    Options(u32),
    /// The milter wants to change the sender or the recipients.
    #[error("the milter wants to change the envelope, which is not supported")]
    EnvelopeChange,
}
