//! The marker of a planned demotion. It tells the standby that the archive has all of the primary's mail.

use std::time::Duration;

use postino_store_cluster::backup::log::{Catalog, Demotion, Positions, Tails, time_text};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::bases::{Need, archived_since};
use crate::survey::Survey;
use crate::{Archiver, detached};

/// How long one call waits for the uploads: above the longest `archive.interval`, below the client's timeout.
const WAIT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(200);

/// How far the log is known to follow a base backup without a hole.
pub(crate) struct Checked {
    history: String,
    positions: Positions,
    time_ms: u64,
}

impl Archiver {
    /// Fails unless the archive leads from a base backup to the present without a gap. It reads the header of each
    /// segment since that base.
    #[postino_boxed::boxed]
    pub async fn check_followable(&self, history: &str) -> Result<(), Status> {
        let base = self.check_base(history, &self.ask_all().await).await?;
        let checked = self.check_log(base, &[]).await?;
        self.book().checked = Some(checked);
        Ok(())
    }

    /// Returns the end of the newest base.
    async fn check_base(&self, history: &str, survey: &Survey) -> Result<Checked, Status> {
        let (archive, name) = (self.reachable()?, history.to_owned());
        let base = detached(move || archive.bases(&name)).await?.pop();
        let since = archived_since(&survey.nodes, history);
        match base.filter(|it| Need::after(&it.positions, &since) == Need::Nothing) {
            Some(base) => Ok(Checked {
                history: base.history,
                positions: base.positions,
                time_ms: base.taken_ms,
            }),
            None => Err(Status::failed_precondition(
                "the archive needs a new base backup before a standby can follow it, and only an \
                 open cluster takes one; see postino archive status",
            )),
        }
    }

    /// Fails if the log after `from` has a hole, or does not reach `ends`.
    async fn check_log(&self, from: Checked, ends: &[u64]) -> Result<Checked, Status> {
        let (mut catalog, start_ms) = (Catalog::new(self.reachable()?), from.time_ms);
        let history = from.history.clone();
        let read = move || catalog.advance(&from.history, &from.positions, start_ms, Tails::Omit);
        let reached = detached(read).await?;
        let (positions, time_ms) = (reached.positions(), reached.time_ms.max(start_ms));
        let index = |shard: u32| positions.get(&shard).map_or(0, |place| place.index);
        let is_short = (0..).zip(ends).any(|(shard, end)| index(shard) < *end);
        if is_short || reached.gap_ms.is_some() {
            return Err(Status::failed_precondition(format!(
                "the archive lacks a segment after {}, so it needs a new base backup before a standby \
                 can follow it. Run postino archive base; a closed cluster first needs postino cluster \
                 demote --cancel",
                time_text(reached.gap_ms.unwrap_or(time_ms))
            )));
        }
        Ok(Checked {
            history,
            positions,
            time_ms,
        })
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
        let base = self.check_base(history, &survey).await?;
        // Mail waits now, so the part that was checked before the shards closed is not read again.
        let checked = self.book().checked.take();
        let from = checked.filter(|it| it.history == history).unwrap_or(base);
        self.check_log(from, ends).await?;
        let (archive, history) = (self.reachable()?, history.to_owned());
        detached(move || archive.demote(&history, &demotion)).await?;
        Ok(Vec::new())
    }

    /// Deletes the marker. Fails unless the newest claim is this cluster's, before and after.
    #[postino_boxed::boxed]
    pub async fn clear_demotion(&self) -> Result<(), Status> {
        let (archive, own) = (self.reachable()?, self.confirm().await?);
        let (epoch, history) = (own.epoch, own.history);
        self.book().checked = None;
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
