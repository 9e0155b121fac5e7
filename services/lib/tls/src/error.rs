//! What can be wrong with certificates and handshakes.

use std::path::PathBuf;

use crate::{FileError, Parties};

/// Why there is no TLS between two of our processes.
#[derive(Debug, thiserror::Error)]
pub enum MutualTlsError {
    /// A file is not there, or of no use.
    #[error(transparent)]
    File(#[from] FileError),
    /// Our own certificate names too little.
    #[error(
        "{path}: the certificate names {found}, and not {missing}: it needs the URI names \
         spiffe://{trust_domain}/ROLE of every role of this process"
    )]
    Unnamed {
        /// The file of the certificate.
        path: PathBuf,
        /// What it names.
        found: Parties,
        /// What it should name, too.
        missing: Parties,
        /// Of which the names have to be.
        trust_domain: String,
    },
    /// Our own certificate would be refused by everybody who trusts the same authorities.
    #[error("{path}: {reason}")]
    Refused {
        /// The file of the certificate.
        path: PathBuf,
        /// Why, and what to do.
        reason: String,
    },
    /// A certificate cannot be made.
    #[error("certificate: {0}")]
    Issue(String),
    /// The other side's certificate is valid, but names no party of our trust domain.
    #[error("the certificate names no role of this system")]
    Stranger,
    /// The handshake took too long.
    #[error("the TLS handshake took too long")]
    Timeout,
    /// The handshake failed, or the connection broke.
    #[error("TLS handshake: {0}")]
    Handshake(#[from] std::io::Error),
}
