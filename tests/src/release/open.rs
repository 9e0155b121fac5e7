//! Starting this build on an archive.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, Result};

use super::{BACKUP, CONTENTS, Contents, builder};
use crate::program::run;
use crate::{Cluster, Postino};

/// Starts this build on the data of an archive, and says what was seen when that was written. Mail for
/// [`FAR`] goes to `next`.
pub async fn open(archive: &Path, next: SocketAddr) -> Result<(Postino, Contents)> {
    let postino = builder()
        .arguments(["--route", &format!("remote.test={next}")])
        .unpack(archive)
        .start()
        .await?;
    let contents = fs::read(postino.data().join(CONTENTS))?;
    let contents = serde_json::from_slice(&contents).context(CONTENTS)?;
    Ok((postino, contents))
}

/// Restores the backup of an archive into a new cluster, and says what was seen when it was written.
/// `None` for an archive without a backup. Mail for [`FAR`] goes to `next`.
pub async fn restore(
    archive: &Path,
    stores: usize,
    next: SocketAddr,
) -> Result<Option<(Cluster, Contents)>> {
    let directory = tempfile::tempdir()?;
    let (file, to) = (
        archive.to_string_lossy(),
        directory.path().to_string_lossy(),
    );
    let unpack = ["--extract", "--file", &file, "--directory", &to];
    run("tar", &unpack).await?.success()?;
    let backup = directory.path().join(BACKUP);
    if !backup.exists() {
        return Ok(None);
    }
    let contents = fs::read(directory.path().join(CONTENTS))?;
    let contents = serde_json::from_slice(&contents).context(CONTENTS)?;
    let cluster = Cluster::builder()
        .stores(stores)
        .restore(&backup)
        .set("listen.web", "127.0.0.1:0")
        .set("web.console", true)
        .set("queue.lifetime", "36500d")
        .set("store.filed_ttl", "36600d")
        .arguments(["--route", &format!("remote.test={next}")]);
    Ok(Some((cluster.start().await?, contents)))
}
