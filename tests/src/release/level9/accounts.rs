//! Accounts that were imported in bulk, and a quota warning.

use std::fs;

use anyhow::{Result, ensure};
use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::*;

use crate::PASSWORD;
use crate::release::system::message;
use crate::release::{FAR, System};
use crate::wait::{seconds, until};

/// Has used more than 80 % of his quota.
pub(super) const IVAN: &str = "ivan@office.test";
/// An imported account that has logged in, which replaced its hash.
pub(super) const REHASHED: &str = "user0@office.test";
/// An imported account that has never logged in.
const UNUSED: &str = "user99@office.test";
/// The smallest import that is done in bulk.
const IMPORTED: usize = 100;

pub(super) async fn fill(system: System<'_>) -> Result<()> {
    let hash = BASE64_STANDARD.encode(digest(&SHA256, PASSWORD.as_bytes()));
    let lines = (0..IMPORTED).map(|n| format!("user{n}@office.test:{{SHA256}}{hash}\n"));
    let file = tempfile::NamedTempFile::new()?;
    fs::write(file.path(), String::from_iter(lines))?;
    system
        .admin(&["account", "import", &file.path().to_string_lossy()])
        .await?;
    system.imap(REHASHED).await?;

    system.add_account(IVAN).await?;
    system.run(&format!("account quota {IVAN} 10KiB")).await?;
    let mut ivan = system.imap(IVAN).await?;
    let large = message(FAR, IVAN, "large") + &"A filler.\r\n".repeat(750);
    ivan.append("INBOX", large.as_bytes()).await?;
    let warned = async || (ivan.count("INBOX").await.ok()? == 2).then_some(());
    until("a quota warning", seconds(60), warned).await
}

pub(super) async fn check(system: System<'_>) -> Result<()> {
    for user in [REHASHED, UNUSED] {
        system.imap(user).await?;
    }
    let count = system.imap(IVAN).await?.count("INBOX").await?;
    ensure!(count == 2, "the quota warning was repeated");
    Ok(())
}
