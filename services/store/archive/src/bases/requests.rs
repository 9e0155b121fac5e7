//! What `postino archive base` and `postino archive verify` ask of shard 0's leader.

use std::path::Path;

use postino_clock::now_ms;
use postino_proto::admin::v1::record_archive_check_request::Found;
use postino_proto::admin::v1::{RecordArchiveCheckRequest, TakeArchiveBaseResponse};
use postino_store_cluster::backup::Location;
use postino_store_cluster::backup::log::{Claim, Damage, Part};
use postino_types::ShardId;
use tonic::Status;

use super::Need;
use crate::{Archiver, detached};

impl Archiver {
    /// Asks the job for a base that is not older than `since_ms`, or than now if that is 0. The command repeats
    /// the call, so the request outlives a leader.
    pub(crate) async fn want_base(&self, since_ms: u64) -> Result<TakeArchiveBaseResponse, Status> {
        self.writable().await?;
        let (nodes, known) = (self.last_survey().await, self.known_bases());
        if self.need(&nodes, None) == Need::Unknown || !self.clock_is_agreed() {
            return Err(Status::unavailable(
                "not all shards are archived yet, or the stores' clocks differ; see postino \
                 archive status",
            ));
        }
        let is_new = since_ms == 0;
        let since_ms = if is_new { now_ms() } else { since_ms };
        known.change(|facts| {
            if is_new {
                facts.is_urged = true;
                facts.base_error.clear();
            }
            if facts.intact_base().is_none_or(|it| it.taken_ms < since_ms) {
                facts.wanted_ms = facts.wanted_ms.max(since_ms);
            }
        });
        let facts = known.facts();
        let base = facts.intact_base();
        let base = base.filter(|it| it.is_verified && it.taken_ms >= since_ms);
        Ok(TakeArchiveBaseResponse {
            since_ms,
            name: base.map(|it| it.name.clone()).unwrap_or_default(),
            base_ms: base.map_or(0, |it| it.taken_ms),
            error: facts.base_error.clone(),
        })
    }

    /// Records what a reader has found. The job then takes a base if the present cannot be restored.
    pub(crate) async fn record_check(
        &self,
        request: RecordArchiveCheckRequest,
    ) -> Result<(), Status> {
        let own = self.reachable()?.location();
        // A copy has the same histories.
        if Location::parse(Path::new(&request.url)).ok().as_ref() != Some(&own) {
            return Err(Status::failed_precondition(format!(
                "this cluster's archive is {own}, not {}",
                request.url
            )));
        }
        let (claim, nodes) = (self.writable().await?, self.survey().await);
        // No base could end a gap in entries that do not exist.
        let exists = |found: &Found| {
            let mut replicas = nodes.iter().flat_map(|node| &node.shards);
            found.history != claim.history
                || replicas.any(|it| it.shard == found.shard && it.applied >= found.index)
        };
        if !request.damage.iter().all(exists) {
            let why = "the damage is in log entries that this cluster does not have";
            return Err(Status::invalid_argument(why));
        }
        if request.intact {
            self.confirm_claim(&claim).await?;
            let archive = self.reachable()?;
            detached(move || archive.record_verified(now_ms())).await?;
        }
        let damage = request.damage.into_iter().map(damage_of).collect();
        self.record_damage(&claim, damage).await
    }

    async fn writable(&self) -> Result<Claim, Status> {
        if self.shards().is_closed(ShardId::CONTROL) {
            let why = "this cluster is demoted or fenced, and changes nothing in the archive";
            return Err(Status::failed_precondition(why));
        }
        match self.owned() {
            Some(claim) => Ok(claim),
            None => self.confirm().await,
        }
    }
}

fn damage_of(found: Found) -> Damage {
    let (shard, time_ms) = (found.shard, found.time_ms);
    let (part, resumed_ms) = match found.index {
        0 => (Part::Base { taken_ms: time_ms }, 0),
        index => (Part::Log { shard, index }, time_ms),
    };
    Damage {
        history: found.history,
        part,
        resumed_ms,
        what: format!("{} (found by postino archive verify)", found.what),
    }
}
