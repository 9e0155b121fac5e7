//! Reading a backup back: nothing is missing, nothing has changed.

use std::path::Path;
use std::sync::Arc;

use super::manifest::{Manifest, ShardFile};
use super::references::References;
use super::rows::ShardRows;
use super::{BackupError, Tell, Told, size};

/// Reads the backup in `directory`: the sums and counts of all files, and that every body that a row
/// refers to is there.
#[postino_boxed::boxed]
pub async fn verify(directory: &Path, tell: &'static Tell) -> Result<Manifest, BackupError> {
    let directory = directory.to_owned();
    let read = tokio::task::spawn_blocking(move || read_back(&directory, tell));
    read.await.map_err(BackupError::broken)?
}

/// The same. Blocks.
pub fn read_back(directory: &Path, tell: &Tell) -> Result<Manifest, BackupError> {
    let manifest = Arc::new(Manifest::read(directory)?);
    tell(Told::Begin(manifest.total().1 + manifest.earlier_bytes()));
    for file in &manifest.shards {
        let mut window = References::new();
        pass(directory, &manifest, file, &mut window, tell)?;
        while let Some(next) = window.following() {
            window = next;
            // Bytes that were counted before.
            pass(directory, &manifest, file, &mut window, &|_| {})?;
        }
        tell(Told::Line(&format!(
            "shard {}: {} rows, {} bytes verified",
            file.shard, file.rows, file.bytes
        )));
    }
    Ok(Arc::unwrap_or_clone(manifest))
}

/// Goes through a shard once, and looks at the references of one window.
fn pass(
    directory: &Path,
    manifest: &Arc<Manifest>,
    file: &ShardFile,
    window: &mut References,
    tell: &Tell,
) -> Result<(), BackupError> {
    let mut shard = ShardRows::open(directory, manifest, file)?;
    while let Some(page) = shard.next()? {
        tell(Told::Bytes(size(&page.rows)));
        for row in &page.rows.rows {
            let noted = window.row(page.family, &row.key, &row.value);
            noted.map_err(|what| shard.damaged(what))?;
        }
    }
    window.end().map_err(|what| shard.damaged(what))
}
