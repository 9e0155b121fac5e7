//! The loop that tells the shards which this node leads how far they are archived. It never waits for the
//! archive, so a hung one still ends in a gap.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_store_cluster::shards::broken;
use postino_store_raft::Group;
use postino_store_state::levels;
use postino_store_state::model::archive;
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::Archiver;
use crate::survey::Survey;
use crate::verdict::Led;

/// How long one shard may hold up the next round.
const PROPOSAL: Duration = Duration::from_secs(3);

impl Archiver {
    /// Never returns.
    pub(crate) async fn keep_steering(&self) {
        loop {
            if self.archive().is_some() || self.has_archived_replica().await {
                self.steer().await;
            }
            tokio::select! {
                () = sleep(self.config().interval.get()) => {}
                () = self.inner.steer_now.notified() => {}
            }
        }
    }

    async fn has_archived_replica(&self) -> bool {
        let replicas = self.own_progress().await.shards;
        replicas.iter().any(|replica| !replica.history.is_empty())
    }

    async fn steer(&self) {
        let survey = self.ask_all().await;
        let groups = self.shards().node().map(|node| node.groups());
        let mut groups = groups.unwrap_or_default();
        groups.retain(|it| it.is_leader() && self.shards().level(it.shard()) >= levels::ARCHIVE);
        let mut steering = Vec::new();
        for group in &groups {
            steering.push(timeout(PROPOSAL, self.steer_shard(group, &survey)));
        }
        for outcome in join_all(steering).await {
            if let Ok(Err(status)) = outcome {
                tracing::debug!(%status, "the archived index is proposed later");
            }
        }
    }

    async fn steer_shard(&self, group: &Group, survey: &Survey) -> Result<(), Status> {
        if self.led(group).await?.command(survey).is_none() {
            return Ok(());
        }
        // A new leader may not have applied its predecessor's last command, which this one would undo.
        self.shards().leader_barrier(group).await?;
        let led = self.led(group).await?;
        let Some(command) = led.command(survey) else {
            return Ok(());
        };
        let is_start = command.history != led.state.history;
        let (shard, is_gap, is_end) = (led.shard, command.gap, command.off);
        let proposed = self.shards().propose(group, Kind::Archived(command), None);
        if matches!(proposed.await?.answer, Answer::Reaped(reaped) if reaped.more) {
            self.inner.steer_now.notify_one();
        }
        if is_gap {
            let bytes = led.backlog_bytes;
            tracing::warn!(shard, bytes, "gave up the backlog: the archive has a gap");
            self.inner.counters.gaps.fetch_add(1, Ordering::Relaxed);
        } else if is_end {
            tracing::info!(shard, "archiving has ended");
        } else if is_start {
            tracing::info!(shard, "archiving has started");
            self.upload_soon();
        }
        Ok(())
    }

    async fn led(&self, group: &Group) -> Result<Led, Status> {
        let shard = group.shard();
        let voters = group.status().voters;
        let read = self.shards().look(shard, move |view, space| {
            let state = archive::state(view, space).map_err(broken)?;
            Ok(Led {
                shard: shard.get(),
                backlog_bytes: state.backlog_bytes(),
                state,
                waits: archive::waits(view, space).map_err(broken)?,
                voters: voters.iter().map(|voter| voter.id.get()).collect(),
            })
        });
        read.await
    }
}
