//! Opens a location that may hold a backup or a log archive.

use postino_seal::Keyring;

use super::log::Archive;
use super::storage::Storage;
use super::{BackupError, Location, Source, blocking, manifest};

/// What a location holds.
pub enum Opened {
    /// A finished backup.
    Backup(Source),
    /// A log archive, with the times that it can restore, in words.
    Archive(String),
    /// Neither of them, with the refusal of [`Source::open`].
    Neither(BackupError),
}

impl Opened {
    /// Fails for a backup that cannot be opened, as without its key.
    #[postino_boxed::boxed]
    pub async fn at(location: &Location, keys: Option<Keyring>) -> Result<Self, BackupError> {
        let refusal = match Source::open(location, keys).await {
            Err(refusal @ BackupError::Refused(_)) => refusal,
            opened => return opened.map(Self::Backup),
        };
        let (archive, storage) = (Archive::open(location, None)?, Storage::open(location)?);
        blocking(move || match restorable_times(&archive) {
            Ok(Some(times)) => Ok(Self::Archive(times)),
            Ok(None) if storage.get(manifest::NAME)?.is_none() => Ok(Self::Neither(refusal)),
            _ => Err(refusal),
        })
        .await
    }
}

/// `None` if it is no archive. Blocks.
fn restorable_times(archive: &Archive) -> Result<Option<String>, BackupError> {
    match archive.newest_claim()? {
        Some(_) => Ok(Some(archive.window()?.to_string())),
        None => Ok(None),
    }
}
