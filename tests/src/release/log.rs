//! Writing a log archive.

use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

use super::{System, date, now};
use crate::cluster::Builder;
use crate::wait::{seconds, until};

/// Archives into the directory `root`, and never prunes it.
pub(super) fn with_settings(builder: Builder, root: &Path) -> Builder {
    builder
        .set("archive.url", root.display())
        .set("archive.keep_for", "36500d")
        .set("archive.interval", "2s")
}

/// Waits until the archive has all changes so far. Returns a time for `--at` that is after them, and before
/// all later ones.
pub(super) async fn until_archived(system: System<'_>) -> Result<String> {
    let (second, mut status) = (now()? + 1, Value::Null);
    let has_reached = async || {
        status = system.json("archive status").await.ok()?;
        let is_past = status["reach_ms"].as_u64()? > second * 1000;
        (status["state"] == "archiving" && is_past).then_some(())
    };
    let reached = until("the log is archived", seconds(120), has_reached).await;
    reached.with_context(|| status.to_string())?;
    date(second).await
}
