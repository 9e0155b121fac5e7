//! Whether the owner of an archive still runs. No clock is compared, since the observer's may be wrong.

use std::time::Duration;

use postino_store_backup::log::{Archive, Claim};
use tokio::time::{Instant, sleep};

use super::super::{BackupError, blocking};

/// An idle owner writes every 15 seconds.
const WATCH: Duration = Duration::from_secs(35);
const POLL: Duration = Duration::from_secs(2);

/// Watches the history of `claim` until a segment arrives, or long enough to know that none will. A demoted
/// owner does not count as writing.
#[postino_boxed::boxed]
pub async fn owner_is_writing(archive: &Archive, claim: &Claim) -> Result<bool, BackupError> {
    let (reader, history) = (archive.clone(), claim.history.clone());
    if blocking(move || reader.demotion(&history)).await?.is_some() {
        return Ok(false);
    }
    segments_arrive(archive, claim, Duration::ZERO).await
}

/// The same for any owner, of which the caller knows that it has been `silent` for some time.
pub(in crate::backup) async fn segments_arrive(
    archive: &Archive,
    claim: &Claim,
    silent: Duration,
) -> Result<bool, BackupError> {
    let first = segments(archive, claim).await?;
    let deadline = Instant::now() + WATCH.saturating_sub(silent);
    while Instant::now() < deadline {
        sleep(POLL).await;
        if segments(archive, claim).await? != first {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn segments(archive: &Archive, claim: &Claim) -> Result<Vec<String>, BackupError> {
    let (archive, history) = (archive.clone(), claim.history.clone());
    blocking(move || Ok(archive.recent(&history)?.segments)).await
}
