//! The options and errors of [`crate::Store::start_with`].

use postino_seal::Keyring;
use postino_store_db::KeyError;

use crate::{ArchiveConfig, RecoveryConfig, StoreError};

/// What a store starts with, beside its [`crate::StoreConfig`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct StartOptions {
    /// The master keys for encryption at rest; `None` turns it off.
    pub keyring: Option<Keyring>,
    /// How long deleted mail and removed accounts are kept.
    pub recovery: RecoveryConfig,
    /// The log archive.
    pub archive: ArchiveConfig,
}

/// Why the store could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The keys do not open the database. No file was changed.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The keys or credentials of the log archive cannot be read.
    #[error("archive: {0}")]
    Archive(crate::backup::BackupError),
    /// Any other reason.
    #[error(transparent)]
    Store(#[from] StoreError),
}
