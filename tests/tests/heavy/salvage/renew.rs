//! A single store: rolled back and renewed, encrypted, and with damaged files.

use std::fs;

use anyhow::{Context, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use postino_tests::status::list;
use postino_tests::{ALICE, Postino};
use serde_json::Value;
use tempfile::TempDir;

use super::{append, copy, files, json, mail, postino, refused, uid_validity};

#[tokio::test]
async fn a_store_that_was_rolled_back_is_renewed_also_after_an_interruption() -> Result<()> {
    let aside = TempDir::new()?;
    let (key, snapshot) = (aside.path().join("key"), aside.path().join("snapshot"));
    fs::write(&key, STANDARD.encode([1; 32]))?;
    let builder = Postino::builder().set("encryption.key_file", key.display());
    let mut server = builder.set("store.shards", 2).start().await?;
    let (data, store) = (server.data().to_owned(), server.data().join("store"));
    let first = append(server.imap(), ALICE).await?;
    let before = uid_validity(server.imap(), ALICE).await?;
    server.kill()?;
    copy(&store, &snapshot).await?;
    server.start_again().await?;
    append(server.imap(), ALICE).await?;
    server.stop().await?;
    fs::remove_dir_all(&store)?;
    fs::rename(&snapshot, &store)?;

    let renew = format!("cluster renew --data {}", data.display());
    refused(&renew, "--key-file").await?;
    let renew = format!("{renew} --key-file {}", key.display());
    let old_files = files(&store)?.into_values().collect::<Vec<_>>();
    let renewed = json(&renew).await?;
    let old = renewed["old"][0].as_str().context("the old directory")?;
    assert!(files(old.as_ref())?.into_values().eq(old_files));
    assert!(store.join("db/data-key").exists());

    // As after a crash between the two renames.
    let cluster = renewed["cluster"].as_str().context("an id")?;
    fs::rename(&store, data.join("store-renewed"))?;
    fs::write(data.join("renewing"), format!("{cluster} 1"))?;
    assert!(server.start_again().await.is_err());
    assert!(server.output().contains("renew was interrupted"));
    assert_eq!(json(&renew).await?["cluster"], cluster);

    server.start_again().await?;
    let second = append(server.imap(), ALICE).await?;
    assert!(mail(server.imap(), ALICE, "INBOX").await? == [first, second]);
    assert_ne!(uid_validity(server.imap(), ALICE).await?, before);
    Ok(())
}

#[tokio::test]
async fn a_damaged_table_file_gives_a_valid_backup_and_a_report() -> Result<()> {
    let mut server = Postino::builder().set("store.shards", 1).start().await?;
    server.until_risen().await?;
    append(server.imap(), ALICE).await?;
    // The second start writes the log to table files.
    server.stop().await?;
    server.start_again().await?;
    server.stop().await?;
    let (backups, mut reports) = (TempDir::new()?, Vec::new());
    let mut tables = files(&server.data().join("store/db"))?;
    tables.retain(|path, _| path.extension().is_some_and(|it| it == "sst"));
    for (number, (path, content)) in tables.into_iter().enumerate() {
        let mut damaged = content.clone();
        damaged[10] ^= 1;
        fs::write(&path, damaged)?;
        let backup = format!("{}/{number}", backups.path().display());
        let data = server.data().display();
        let output = postino(&format!("backup salvage {backup} --data {data} --json")).await?;
        let report: Value = serde_json::from_slice(&output.stdout).context(output.stderr)?;
        match report["error"].as_str() {
            // The file with the node's identity.
            Some(error) => assert!(error.contains("no directory has a usable store"), "{error}"),
            None => drop(json(&format!("backup verify {backup}")).await?),
        }
        let is_lost = !list(&report, "losses").is_empty() || !list(&report, "lost").is_empty();
        assert_eq!(output.code == 1, is_lost || report["error"].is_string());
        reports.push(report);
        fs::write(&path, content)?;
    }
    let mut lost = reports.iter().flat_map(|report| list(report, "lost"));
    assert!(
        lost.any(|it| it["account"] == ALICE && it["uid"] == 1),
        "{reports:#?}"
    );
    Ok(())
}
