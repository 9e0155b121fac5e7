//! The calls that grant, renew and release a shard's lease, and the checks of its epoch.

use std::time::Duration;

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AcquireLeaseCommand, AcquireLeaseRequest, AcquireLeaseResponse, ReleaseLeaseCommand,
    ReleaseLeaseRequest, RenewLeaseRequest, RenewLeaseResponse,
};
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_db::{Family, Snapshot, Space};
use postino_store_raft::Group;
use postino_store_state::model::Rows;
use postino_store_state::model::spool::{self as rows, LeaseRow};
use tokio::time::Instant;
use tonic::Status;

use super::is_draining;
use crate::SpoolService;

impl SpoolService {
    async fn lease_row(&self, group: &Group) -> Result<LeaseRow, Status> {
        self.shards.read_small(group, read_lease).await
    }

    /// Whether this node has confirmed the lease as leader, and still hears from a quorum. An idle holder
    /// then gets answers without a read barrier, which would wake a quiet Raft group.
    pub(crate) fn leads_lease(&self, group: &Group, epoch: u64) -> bool {
        let term = group.leadership().borrow().term;
        self.leases.is_known(group.shard(), term, epoch) && group.is_followed()
    }

    fn lease_ttl(&self, ttl_ms: u64) -> Duration {
        Duration::from_millis(ttl_ms).min(self.config.lease_limit.get())
    }

    pub(crate) async fn grant_lease(
        &self,
        request: AcquireLeaseRequest,
    ) -> Result<AcquireLeaseResponse, Status> {
        if request.holder.is_empty() {
            return Err(Status::invalid_argument("a lease needs a holder"));
        }
        let group = self.shards.mail(request.shard)?;
        let shard = group.shard();
        let term = group.leadership().borrow().term;
        let row = self.lease_row(&group).await?;
        let remaining = self.leases.remaining(shard, term, &row, Instant::now());
        let reports = &self.leases.reports;
        if !remaining.is_zero() && row.holder != request.holder {
            reports.answered(&row, Instant::now());
            return Ok(AcquireLeaseResponse {
                granted: false,
                lease_epoch: row.epoch,
                holder: row.holder,
                remaining_ms: u64::try_from(remaining.as_millis()).unwrap_or(u64::MAX),
                unsettled: Vec::new(),
                vacant_ms: None,
            });
        }
        reports.replaced(shard, &row, Instant::now());
        // Before the commit, during which the reports could expire.
        let unsettled = reports.of_others(shard, &request.holder, Instant::now());
        let ttl = self.lease_ttl(request.ttl_ms);
        let command = AcquireLeaseCommand {
            holder: request.holder,
            ttl_ms: u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX),
            expected_epoch: row.epoch,
        };
        let committed = self
            .shards
            .propose(&group, Kind::AcquireLease(command), None);
        let answer = match committed.await?.answer {
            Answer::Lease(answer) => answer,
            answer => return unexpected(&answer),
        };
        let vacant = self
            .leases
            .vacant_for(shard, term, row.epoch, Instant::now());
        if answer.granted {
            self.leases
                .renew(shard, term, answer.lease_epoch, ttl, Instant::now());
        }
        Ok(AcquireLeaseResponse {
            unsettled,
            vacant_ms: vacant.and_then(|it| u64::try_from(it.as_millis()).ok()),
            granted: answer.granted,
            lease_epoch: answer.lease_epoch,
            holder: answer.holder,
            remaining_ms: if answer.granted {
                0
            } else {
                self.lease_ttl(u64::MAX).as_millis() as u64
            },
        })
    }

    pub(crate) async fn extend_lease(
        &self,
        request: RenewLeaseRequest,
    ) -> Result<RenewLeaseResponse, Status> {
        let group = self.shards.mail(request.shard)?;
        let (shard, reports) = (group.shard(), &self.leases.reports);
        let ttl = self.lease_ttl(request.ttl_ms);
        let has_ended = request.unsettled.is_some();
        if let Some(unsettled) = request.unsettled {
            // This needs no quorum, so the report is there when the quorum returns.
            reports.note(shard, &request.holder, unsettled, ttl, Instant::now());
        }
        let row = match request.idle && self.leads_lease(&group, request.lease_epoch) {
            true => self.shards.look_small(group.shard(), read_lease).await?,
            false => self.lease_row(&group).await?,
        };
        let term = group.leadership().borrow().term;
        let now = Instant::now();
        reports.answered(&row, now);
        if has_ended && row.epoch == request.lease_epoch && row.holder == request.holder {
            // Only in memory: a new leader lacks the report, and must wait for the next one.
            let left = Duration::ZERO;
            self.leases.renew(shard, term, row.epoch, left, now);
        }
        let closure = self.shards.closure(group.shard())?;
        let closing = closure.is_some();
        let held = row.epoch == request.lease_epoch
            && closure.is_none_or(|it| is_draining(it, postino_clock::now_ms()))
            && row.holder == request.holder
            && !self
                .leases
                .remaining(group.shard(), term, &row, now)
                .is_zero();
        if held {
            self.leases.renew(group.shard(), term, row.epoch, ttl, now);
        }
        Ok(RenewLeaseResponse {
            held,
            closing,
            unsettled: reports.of_others(shard, &request.holder, now),
        })
    }

    pub(crate) async fn end_lease(&self, request: ReleaseLeaseRequest) -> Result<(), Status> {
        let group = self.shards.mail(request.shard)?;
        let command = ReleaseLeaseCommand {
            holder: request.holder,
            lease_epoch: request.lease_epoch,
        };
        self.shards
            .propose(&group, Kind::ReleaseLease(command), None)
            .await?;
        self.leases
            .released(group.shard(), request.lease_epoch, Instant::now());
        Ok(())
    }
}

pub(crate) fn read_lease(snapshot: &Snapshot<'_>, space: Space) -> Result<LeaseRow, Status> {
    let row = snapshot.row(Family::Spool, rows::lease(space));
    Ok(row.map_err(broken)?.unwrap_or_default())
}

/// Fails unless this is the epoch of record.
pub(crate) fn check_epoch(rows: &impl Rows, space: Space, epoch: u64) -> Result<(), Status> {
    let row: Option<LeaseRow> = rows
        .row(Family::Spool, rows::lease(space))
        .map_err(broken)?;
    let current = row.unwrap_or_default();
    match current.epoch == epoch && !current.holder.is_empty() {
        true => Ok(()),
        false => {
            let message = format!("the lease of the shard has epoch {}", current.epoch);
            Err(Fault::new(FaultKind::LeaseLost, message).into())
        }
    }
}
