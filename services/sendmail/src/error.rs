//! Failures, by their exit codes in sysexits.h.

/// Why the command failed. The text names the cause.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// `EX_USAGE`
    #[error("{0}")]
    Usage(String),
    /// `EX_DATAERR`: the message or an address is malformed, or the server refused the content.
    #[error("{0}")]
    Data(String),
    /// `EX_NOUSER`: the server refused a recipient.
    #[error("{0}")]
    Recipient(String),
    /// `EX_IOERR`
    #[error("{0}")]
    Io(String),
    /// `EX_TEMPFAIL`: the message is neither submitted nor spooled. The caller may try again.
    #[error("{0}")]
    Temporary(String),
    /// `EX_NOPERM`: the server refused the sender, or the user may not read the spool.
    #[error("{0}")]
    Permission(String),
    /// `EX_CONFIG`
    #[error("{0}")]
    Settings(String),
}

impl Error {
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) => 64,
            Self::Data(_) => 65,
            Self::Recipient(_) => 67,
            Self::Io(_) => 74,
            Self::Temporary(_) => 75,
            Self::Permission(_) => 77,
            Self::Settings(_) => 78,
        }
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        Self::Io(error.to_string())
    }
}
