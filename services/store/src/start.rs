//! The options and errors of [`crate::Store::start_with`].

use postino_seal::Keyring;
use postino_store_db::KeyError;

use crate::{RecoveryConfig, StoreError};

/// What a store starts with, beside its [`crate::StoreConfig`].
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct StartOptions {
    /// The master keys for encryption at rest; `None` turns it off.
    pub keyring: Option<Keyring>,
    /// How long deleted mail and removed accounts are kept.
    pub recovery: RecoveryConfig,
}

/// Why the store could not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The keys do not open the database. No file was changed.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// Any other reason.
    #[error(transparent)]
    Store(#[from] StoreError),
}
