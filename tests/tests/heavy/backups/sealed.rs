//! Backups of an encrypted cluster.

use std::fs;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::{ALICE, Cluster};
use tempfile::TempDir;

use super::{append, backup, files, refused};

const MARKERS: [&str; 4] = ["SUBJECT-MARKER", "TEXT-MARKER", "argon2", ALICE];
/// RFC 8878 section 3.1.1.
const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// Adds the markers in these bytes, and in every Zstandard frame within them.
fn search(bytes: &[u8], found: &mut Vec<&'static str>) {
    for start in 0..bytes.len() {
        found.extend(
            MARKERS
                .iter()
                .filter(|it| bytes[start..].starts_with(it.as_bytes())),
        );
        if bytes[start..].starts_with(&ZSTD_MAGIC)
            && let Ok(decoder) = zstd::Decoder::with_buffer(&bytes[start..])
        {
            let mut content = Vec::new();
            // What it gave before an error counts too.
            let _ = decoder.single_frame().read_to_end(&mut content);
            search(&content, found);
        }
    }
}

fn readable(backup: &Path) -> Result<Vec<&'static str>> {
    let mut found = Vec::new();
    for path in files(backup)? {
        search(&fs::read(path)?, &mut found);
    }
    Ok(MARKERS
        .into_iter()
        .filter(|marker| found.contains(marker))
        .collect())
}

#[tokio::test]
async fn nothing_is_readable_in_the_backup_of_an_encrypted_cluster() -> Result<()> {
    let directory = TempDir::with_prefix("postino-backup-")?;
    let [old, new, plain, first, second] = ["old.key", "new.key", "plain", "first", "second"]
        .map(|name| directory.path().join(name).display().to_string());
    fs::write(&old, STANDARD.encode([1; 32]))?;
    fs::write(&new, STANDARD.encode([2; 32]))?;
    let message = format!(
        "Subject: SUBJECT-MARKER\r\n\r\n{}",
        "TEXT-MARKER\r\n".repeat(100)
    );
    let mail = [message.into_bytes()];

    // The search works.
    let cluster = Cluster::builder().stores(1).start().await?;
    append(&cluster, ALICE, &mail).await?;
    backup(&cluster, &format!("create {plain}")).await?;
    assert_eq!(readable(Path::new(&plain))?, MARKERS);
    drop(cluster);

    let cluster = Cluster::builder()
        .set("encryption.key_file", &old)
        .start()
        .await?;
    append(&cluster, ALICE, &mail).await?;
    refused(&cluster, &format!("create {first}"), "--key-file").await?;
    ensure!(!Path::new(&first).exists());
    let created = backup(&cluster, &format!("create {first} --key-file {old}")).await?;
    ensure!(created["encrypted"] == true, "{created}");
    assert_eq!(readable(Path::new(&first))?, [""; 0]);
    refused(&cluster, &format!("verify {first}"), "is encrypted").await?;
    refused(
        &cluster,
        &format!("verify {first} --key-file {new}"),
        "the given key is",
    )
    .await?;

    let rotate = format!("create {second} --incremental {first} --key-file {new}");
    refused(&cluster, &rotate, "--previous-key-file").await?;
    let rotated = backup(&cluster, &format!("{rotate} --previous-key-file {old}")).await?;
    ensure!(rotated["incremental"] == true, "{rotated}");
    backup(&cluster, &format!("verify {second} --key-file {new}")).await?;
    assert_eq!(readable(Path::new(&second))?, [""; 0]);
    let listed = backup(&cluster, &format!("list {}", directory.path().display())).await?;
    ensure!(listed[2]["id"] == rotated["id"], "{listed}");
    Ok(())
}
