//! `bucket/` of an archive: a store whose bodies are in object storage, those objects, and a backup that pins them.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::mail::{Mailboxes, mailboxes};
use super::stores::{Running, Stores};
use super::system::append;
use super::{BACKUP, CONTENTS, Origin, System, unpack};
use crate::bucket::S3;
use crate::letter::letter;
use crate::process::binary;
use crate::program::run;
use crate::status::list;
use crate::wait::{seconds, until};
use crate::{ALICE, BOB};

const DIRECTORY: &str = "bucket";
const OBJECTS: &str = "objects";
const PREFIX: &str = "bodies";
const STORES: Stores = Stores {
    host: Ipv4Addr::new(127, 0, 20, 92),
    count: 1,
};
/// The arguments of APPEND for a message that is old enough to move.
const OLD: &str = "INBOX \"01-Feb-2020 10:00:00 +0000\"";

#[derive(Debug, Serialize, Deserialize)]
struct Packed {
    /// Bob's mail.
    mail: Mailboxes,
    /// The number of bodies in the objects.
    bodies: u64,
    /// The file in [`OBJECTS`] of each object.
    objects: BTreeMap<String, String>,
}

pub(super) async fn write(top: &Path) -> Result<()> {
    let directory = top.join(DIRECTORY);
    fs::create_dir_all(directory.join(OBJECTS))?;
    let s3 = S3::start().await?;
    let builder = s3
        .with_settings(STORES.builder(), PREFIX)
        .set("store.shards", 1)
        .set("store.inline_limit", "8 KiB")
        .set("store.chunk_size", "16 KiB")
        .set("object_storage.age", "1h")
        .set("object_storage.delete_within", "4s");
    let running = STORES.create(builder).await?;
    let system = System::Cluster(&running.cluster);
    system.until_risen().await?;
    let mut bob = system.imap(BOB).await?;
    append(&mut bob, OLD, "packed").await?;
    // Two chunks.
    bob.append(OLD, &letter("large@kept.test", ALICE, BOB, 18_000))
        .await?;
    append(&mut bob, "INBOX", "recent").await?;
    drop(bob);
    until_moved(system, 3).await?;
    // RocksDB flushes the write-ahead log to table files when it opens.
    running.cluster.down().await?;
    running.cluster.up(&[]).await?;

    append(&mut system.imap(BOB).await?, OLD, "packed-later").await?;
    let bodies = 4;
    until_moved(system, bodies).await?;
    let mail = mailboxes(system.address("imap")?, BOB).await?;
    let backup = directory.join(BACKUP).display().to_string();
    system.admin(&["backup", "create", &backup]).await?;
    STORES.save(running, &directory).await?;
    let mut objects = BTreeMap::new();
    for (number, entry) in s3.list(PREFIX).await?.into_iter().enumerate() {
        let file = number.to_string();
        fs::write(
            directory.join(OBJECTS).join(&file),
            s3.read(&entry.name).await?,
        )?;
        objects.insert(entry.name, file);
    }
    let packed = Packed {
        mail,
        bodies,
        objects,
    };
    Ok(fs::write(
        directory.join(CONTENTS),
        serde_json::to_vec(&packed)?,
    )?)
}

async fn until_moved(system: System<'_>, bodies: u64) -> Result<()> {
    let moved =
        async || (system.json("bucket status").await.ok()?["live_bodies"] == bodies).then_some(());
    until(
        &format!("the bucket has {bodies} bodies"),
        seconds(90),
        moved,
    )
    .await
}

/// A store checks the backup's objects. Without one, a backup of 0.2.0 passes with a warning.
async fn verify_backup(system: System<'_>, backup: &Path) -> Result<()> {
    let path = &*backup.to_string_lossy();
    let checked = system.admin(&["backup", "verify", path]).await?;
    ensure!(checked.contains("complete backup"), "{checked}");
    if fs::read_to_string(backup.join("manifest.json"))?.contains("\"0.2.0\"") {
        let binary = binary()?.display().to_string();
        let alone = run("env", &["-i", &binary, "backup", "verify", path]).await?;
        ensure!(alone.stderr.contains("not checked"), "{}", alone.stderr);
        ensure!(!alone.success()?.contains("complete"));
    }
    Ok(())
}

/// Uploads the objects of an archive, and reads their mail through a store.
pub async fn check(archive: &Path, origin: Origin, s3: &S3) -> Result<()> {
    let files = unpack(archive).await?;
    let directory = files.path().join(DIRECTORY);
    let then: Packed =
        serde_json::from_slice(&fs::read(directory.join(CONTENTS))?).context(CONTENTS)?;
    ensure!(!then.objects.is_empty(), "the archive has no object");
    for (name, file) in &then.objects {
        s3.write(name, fs::read(directory.join(OBJECTS).join(file))?)
            .await?;
    }
    // The recent message stays on disk, however old the archive is.
    let builder = s3
        .with_settings(STORES.builder(), PREFIX)
        .set("object_storage.age", "36500d");
    // The stores of 0.2.0 do not know their volumes. Later ones find that they were copied.
    let is_copy = directory.join("store-1/db/volume").exists();
    let running = match origin {
        Origin::Data => STORES.open(builder, &directory, files).await?,
        Origin::Backup => Running::restore(builder, &directory.join(BACKUP), files).await?,
    };
    let system = System::Cluster(&running.cluster);
    assert_eq!(mailboxes(system.address("imap")?, BOB).await?, then.mail);
    // Downloads each object, and compares its checksum.
    system.run("cluster verify").await?;
    match origin {
        Origin::Data => {
            if is_copy {
                system.run("bucket adopt").await?;
            }
            let status = system.json("bucket status").await?;
            ensure!(
                list(&status, "pins").len() == 1,
                "the backup has no pin: {status}"
            );
        }
        Origin::Backup => {
            verify_backup(system, &directory.join(BACKUP)).await?;
            system.run("bucket adopt").await?;
        }
    }
    until_moved(system, then.bodies).await?;
    system.until_converted().await?;
    assert_eq!(mailboxes(system.address("imap")?, BOB).await?, then.mail);
    running.cluster.down().await
}
