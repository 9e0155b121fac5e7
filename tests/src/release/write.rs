//! Writing an archive.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::{BACKUP, CAROL, CONTENTS, Contents, Features, System, builder, mail, see};
use crate::program::run;

/// The most that an archive may have: the repository keeps them all.
const LARGEST: u64 = 1 << 20;

/// Writes the data directory of this build into an archive.
pub async fn write(archive: &Path) -> Result<()> {
    fs::create_dir_all(archive.parent().context("a folder")?)?;
    let mut postino = builder()
        // Small bodies go with their command, larger ones ahead of it: both kinds are to be there.
        .set("store.inline_limit", "8 KiB")
        .set("store.chunk_size", "16 KiB")
        .arguments(["--route", "remote.test=127.0.0.1:1"])
        .start()
        .await?;
    let waiting = mail::fill(&postino).await?;
    let features = Features::fill(System::Single(&postino)).await?;
    let add = ["account", "app-password", "add", CAROL, "phone"];
    let contents = Contents {
        waiting,
        app_password: Some(postino.done(&add).await?.trim().to_owned()),
        features: Some(features.clone()),
        ..see(System::Single(&postino)).await?
    };
    let backup = postino.data().join(BACKUP).display().to_string();
    postino.done(&["backup", "create", &backup]).await?;
    postino.stop().await?;
    features.ensure_nothing_is_due()?;
    let data = postino.data();
    fs::write(data.join(CONTENTS), serde_json::to_vec_pretty(&contents)?)?;
    let (data, file) = (data.display().to_string(), archive.display().to_string());
    let arguments = [
        "--create",
        "--gzip",
        "--owner=0",
        "--group=0",
        "--numeric-owner",
        "--exclude=LOG*",
        "--exclude=LOCK",
        "--exclude=ballast",
        "--file",
        &file,
        "--directory",
        &data,
        "store",
        "demo-accounts",
        BACKUP,
        CONTENTS,
    ];
    run("tar", &arguments).await?.success()?;
    let size = fs::metadata(archive)?.len();
    ensure!(size < LARGEST, "{file} has {size} octets");
    Ok(())
}
