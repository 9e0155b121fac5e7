//! The marker of a planned demotion. It tells the standby that the archive has all of the primary's mail.

use std::time::Duration;

use postino_store_cluster::backup::log::{Catalog, Demotion, time_text};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::bases::{Need, archived_since};
use crate::survey::Survey;
use crate::{Archiver, detached};

/// How long one call waits for the uploads: above the longest `archive.interval`, below the client's timeout.
const WAIT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(200);
/// How far back a demotion reads headers. The periodic check has recorded the holes in the older log.
const RECENT_MS: u64 = 600_000;

impl Archiver {
    /// Fails unless the archive leads from a base backup to the present without a gap.
    #[postino_boxed::boxed]
    pub async fn check_followable(&self, history: &str) -> Result<(), Status> {
        self.check_log(history, &self.ask_all().await, &[]).await
    }

    /// Also fails if the log does not reach `ends`.
    async fn check_log(&self, history: &str, survey: &Survey, ends: &[u64]) -> Result<(), Status> {
        let (archive, name) = (self.reachable()?, history.to_owned());
        let base = detached(move || archive.bases(&name)).await?.pop();
        let since = archived_since(&survey.nodes, history);
        let Some(base) = base.filter(|it| Need::after(&it.positions, &since) == Need::Nothing)
        else {
            return Err(Status::failed_precondition(
                "the archive needs a new base backup before a standby can follow it, and only an \
                 open cluster takes one; see postino archive status",
            ));
        };
        let (mut catalog, ends) = (Catalog::new(self.reachable()?), ends.to_vec());
        let since_ms = postino_clock::now_ms().saturating_sub(RECENT_MS);
        match detached(move || catalog.recent_hole(&base, since_ms, &ends)).await? {
            Some(time_ms) => Err(Status::failed_precondition(format!(
                "the archive lacks a segment near {}, so it needs a new base backup before a standby \
                 can follow it. Run postino archive base; a closed cluster first needs postino cluster \
                 demote --cancel",
                time_text(time_ms)
            ))),
            None => Ok(()),
        }
    }

    /// Writes the marker once the archive reaches `ends`, the log indexes of the shards from 0. Returns the
    /// shards that it does not reach in time.
    #[postino_boxed::boxed]
    pub async fn mark_demoted(
        &self,
        history: &str,
        ends: &[u64],
        undrained: &[u32],
    ) -> Result<Vec<u32>, Status> {
        let demotion = Demotion {
            time_ms: postino_clock::now_ms(),
            ends: (0..).zip(ends.iter().copied()).collect(),
            undrained: undrained.to_vec(),
        };
        // A sealed log still grows a little, so the same ends must be awaited for longer than an upload takes.
        let deadline = Instant::now() + WAIT;
        let survey = loop {
            let (survey, mut behind) = (self.ask_all().await, Vec::new());
            for (shard, end) in &demotion.ends {
                behind.extend((survey.uploaded(history, *shard) < *end).then_some(*shard));
            }
            if behind.is_empty() {
                break survey;
            } else if Instant::now() >= deadline {
                return Ok(behind);
            }
            sleep(POLL).await;
        };
        self.check_log(history, &survey, ends).await?;
        let (archive, history) = (self.reachable()?, history.to_owned());
        detached(move || archive.demote(&history, &demotion)).await?;
        Ok(Vec::new())
    }

    /// Deletes the marker. Fails unless the newest claim is this cluster's, before and after.
    #[postino_boxed::boxed]
    pub async fn clear_demotion(&self) -> Result<(), Status> {
        let (archive, own) = (self.reachable()?, self.confirm().await?);
        let (epoch, history) = (own.epoch, own.history);
        let cleared = detached(move || {
            archive.clear_demotion(&history)?;
            archive.is_promoting(&history)
        });
        // A promotion that has read the marker wants the next epoch, and only one cluster gets that.
        if cleared.await? {
            self.claim(epoch + 1, &self.ask_all().await).await?;
            self.upload_soon();
        }
        self.confirm().await.map(drop)
    }
}
