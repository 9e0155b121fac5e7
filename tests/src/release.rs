//! Data directories of releases, kept so that every later build can show that it reads them.
//!
//! An archive in `tests/releases/` holds the data directory of a small system, a backup of it (except
//! the oldest archive), and what clients saw when it was written. Every later build must show the same.

mod dkim;
mod features;
mod identities;
mod logins;
mod mail;
mod open;
mod scheduled;
mod sieve;
mod system;
mod write;

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use features::Features;
pub use mail::{Message, see};
pub use open::{open, restore};
pub use system::{System, arrived};
pub use write::write;

use crate::Postino;
use crate::process::top;
use crate::single::Builder;

/// An account beside those of the demo.
pub const CAROL: &str = "carol@kept.test";
/// Somebody who could not be reached when the data was written.
pub const FAR: &str = "far@remote.test";
/// What is in an archive besides the store.
const CONTENTS: &str = "contents.json";
/// The backup's directory in an archive.
const BACKUP: &str = "backup";

/// What was seen when the data was written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    /// By account and mailbox.
    pub mail: BTreeMap<String, BTreeMap<String, Vec<Message>>>,
    /// What "domain list", "account list" and "alias list" say.
    pub directory: Vec<Value>,
    /// The letter to [`FAR`] that waits in the queue, as it was sent.
    pub waiting: String,
    /// An app password of [`CAROL`]; the oldest archive has none.
    #[serde(default)]
    pub app_password: Option<String>,
    /// Archives before feature level 8 have none.
    #[serde(default)]
    pub features: Option<Features>,
}

/// The archives of all releases.
pub fn archives() -> Result<Vec<PathBuf>> {
    let folder = top().join("tests/releases");
    let entries = fs::read_dir(&folder).with_context(|| {
        format!(
            "{}: tests/release.sh writes the first one",
            folder.display()
        )
    })?;
    let mut all = Vec::new();
    for entry in entries {
        all.push(entry?.path());
    }
    all.retain(|path| path.extension().is_some_and(|end| end == "gz"));
    all.sort();
    Ok(all)
}

/// A system whose data can lie in any place: what it calls itself is in there, and is looked for in
/// its own process only.
fn builder() -> Builder {
    Postino::builder()
        .arguments(["--web", "127.0.0.1:0"])
        .set("grpc.advertise", "release.postino.test:2090")
        .set("store.shards", 2)
        // A letter that waited for years is still to be tried.
        .set("queue.lifetime", "36500d")
        .set("store.filed_ttl", "36600d")
        // And one of just now soon.
        .set("queue.min_backoff", "1s")
}
