//! The file that says that the volume is an old copy. The node writes it, or an operator who restores a volume.

use std::fs::{self, File};
use std::io;

use postino_store_db::Db;

/// Its name, in the database's directory.
const NAME: &str = "old-volume";
/// Added to the highest sync number that a peer has heard. Other peers may have heard a higher one.
const MARGIN: u64 = 1 << 32;

/// Whether the file exists.
pub(crate) fn exists(db: &Db) -> io::Result<bool> {
    db.path().join(NAME).try_exists()
}

/// Writes the file. Then numbers the syncs above those of the lost time, of which a peer has `heard`, so that the
/// same proof does not come again at the next start.
pub(crate) fn write(db: &Db, heard: u64) -> io::Result<()> {
    File::create(db.path().join(NAME))?.sync_all()?;
    File::open(db.path())?.sync_all()?;
    db.number_syncs_from(heard.saturating_add(MARGIN));
    Ok(())
}

/// Removes the file, once what the node has caught up on is durable.
pub(crate) fn remove(db: &Db) -> io::Result<()> {
    db.sync_wal()?;
    match fs::remove_file(db.path().join(NAME)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
