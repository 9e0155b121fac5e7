//! `postino.admin.v1.LogArchive`.

use std::collections::BTreeMap;
use std::time::Duration;

use postino_proto::admin::v1::archive_status::{Interval, Shard, State};
use postino_proto::admin::v1::log_archive_client::LogArchiveClient;
use postino_proto::admin::v1::log_archive_server::LogArchive;
use postino_proto::admin::v1::{
    AdoptArchiveRequest, AdoptArchiveResponse, ArchiveStatus, GetArchiveStatusRequest,
    RecordArchiveCheckRequest, RecordArchiveCheckResponse, TakeArchiveBaseRequest,
    TakeArchiveBaseResponse,
};
use postino_proto::cluster::v1::{ArchiveStanding, NodeProgress};
use postino_store_cluster::backup::bases::owner_is_writing;
use postino_store_cluster::backup::log::{Archive, Claim};
use postino_store_raft::Group;
use postino_types::ShardId;
use tokio::time::timeout;
use tonic::{Request, Response, Status};

use crate::bases::Need;
use crate::blocking::failed;
use crate::{Archiver, detached, keys};

/// How long a status waits for the archive.
const READING: Duration = Duration::from_secs(15);
/// The timeouts of forwarded calls.
const STATUS: Duration = Duration::from_secs(20);
const ADOPTING: Duration = Duration::from_secs(110);

#[tonic::async_trait]
impl LogArchive for Archiver {
    async fn get_archive_status(
        &self,
        request: Request<GetArchiveStatusRequest>,
    ) -> Result<Response<ArchiveStatus>, Status> {
        let Some(archive) = self.archive() else {
            return Ok(Response::new(ArchiveStatus::default()));
        };
        let is_quick = request.get_ref().quick;
        let mut problem = None;
        let group = self.shards().group(ShardId::CONTROL).ok();
        if let Some(group) = group.filter(|it| !it.is_leader()) {
            match self.ask_leader(&group, request).await {
                Ok(status) => return Ok(status),
                Err(status) => problem = Some(status),
            }
        }
        let mut status = self.status(archive, is_quick).await;
        status.errors.extend(problem.map(|it| {
            format!(
                "the leader of shard 0, which takes the base backups, does not answer: {}",
                it.message()
            )
        }));
        Ok(Response::new(status))
    }

    async fn adopt_archive(
        &self,
        request: Request<AdoptArchiveRequest>,
    ) -> Result<Response<AdoptArchiveResponse>, Status> {
        let unset = || Status::failed_precondition("this store has no archive.url");
        let archive = self.archive().ok_or_else(unset)?;
        let group = self.shards().group(ShardId::CONTROL)?;
        if !group.is_leader() {
            let mut request = self.shards().forwarded(&group, request)?;
            request.set_timeout(ADOPTING);
            let mut leader = LogArchiveClient::new(self.shards().leader_channel(&group)?);
            return leader.adopt_archive(request).await;
        }
        let fence = request.into_inner().fence;
        let previous = newest_claim(archive).await?;
        let mut answer = AdoptArchiveResponse::default();
        let claim = match self.confirm().await {
            Ok(own) => own,
            // It has failed to read the claim, or has yet to judge it.
            Err(status)
                if matches!(
                    self.standing(),
                    ArchiveStanding::Owner | ArchiveStanding::Checking
                ) =>
            {
                return Err(Status::unavailable(status.message()));
            }
            Err(_) => {
                check_takeover(archive, previous.as_ref(), &fence).await?;
                answer.claimed = true;
                answer.previous_owner = previous.map(|it| it.cluster).unwrap_or_default();
                self.adopt().await?
            }
        };
        (answer.epoch, answer.history) = (claim.epoch, claim.history);
        Ok(Response::new(answer))
    }

    async fn take_archive_base(
        &self,
        request: Request<TakeArchiveBaseRequest>,
    ) -> Result<Response<TakeArchiveBaseResponse>, Status> {
        self.reachable()?;
        let group = self.shards().group(ShardId::CONTROL)?;
        if !group.is_leader() {
            let mut request = self.shards().forwarded(&group, request)?;
            request.set_timeout(STATUS);
            let mut leader = LogArchiveClient::new(self.shards().leader_channel(&group)?);
            return leader.take_archive_base(request).await;
        }
        let since_ms = request.into_inner().since_ms;
        self.want_base(since_ms).await.map(Response::new)
    }

    async fn record_archive_check(
        &self,
        request: Request<RecordArchiveCheckRequest>,
    ) -> Result<Response<RecordArchiveCheckResponse>, Status> {
        self.reachable()?;
        let group = self.shards().group(ShardId::CONTROL)?;
        if !group.is_leader() {
            let mut request = self.shards().forwarded(&group, request)?;
            request.set_timeout(ADOPTING);
            let mut leader = LogArchiveClient::new(self.shards().leader_channel(&group)?);
            return leader.record_archive_check(request).await;
        }
        self.record_check(request.into_inner()).await?;
        Ok(Response::new(RecordArchiveCheckResponse {}))
    }
}

async fn newest_claim(archive: &Archive) -> Result<Option<Claim>, Status> {
    let archive = archive.clone();
    // Not UNAVAILABLE, which the command would repeat for minutes.
    let claim = detached(move || archive.newest_claim()).await;
    claim.map_err(|status| Status::failed_precondition(status.message()))
}

/// Fails if a new claim would stop a running cluster that the operator has not named.
async fn check_takeover(
    archive: &Archive,
    owner: Option<&Claim>,
    fence: &str,
) -> Result<(), Status> {
    let Some(owner) = owner else {
        return Ok(());
    };
    let id = &owner.cluster;
    if !fence.is_empty() && !fence.eq_ignore_ascii_case(id) {
        return Err(Status::failed_precondition(format!(
            "--fence names {fence:?}, but the archive belongs to cluster {id}"
        )));
    }
    if fence.is_empty() && owner_is_writing(archive, owner).await.map_err(failed)? {
        return Err(Status::failed_precondition(format!(
            "cluster {id} still writes to the archive. If this is a drill, do not adopt it. Otherwise \
             stop that cluster, or add --fence {id}, which stops its mail"
        )));
    }
    match newest_claim(archive).await?.as_ref() == Some(owner) {
        true => Ok(()),
        false => Err(Status::failed_precondition(
            "another cluster has just claimed the archive; see postino archive status",
        )),
    }
}

impl Archiver {
    async fn ask_leader(
        &self,
        group: &Group,
        request: Request<GetArchiveStatusRequest>,
    ) -> Result<Response<ArchiveStatus>, Status> {
        let mut request = self.shards().forwarded(group, request)?;
        request.set_timeout(STATUS);
        let mut leader = LogArchiveClient::new(self.shards().leader_channel(group)?);
        leader.get_archive_status(request).await
    }

    async fn status(&self, archive: &Archive, is_quick: bool) -> ArchiveStatus {
        let (own, facts) = (self.own_progress().await, self.known_bases().facts());
        let is_member = self.shards().node().is_ok();
        let nodes = match (is_member, is_quick) {
            (false, _) => Vec::new(),
            (true, true) => self.last_survey().await,
            (true, false) => self.survey().await,
        };
        let state = match own.standing() {
            _ if !is_member && self.config().standby => State::Standby,
            ArchiveStanding::Fenced => State::Fenced,
            ArchiveStanding::Unclaimed | ArchiveStanding::Foreign | ArchiveStanding::Lost => {
                State::Foreign
            }
            _ if facts.is_damaged() => State::Gap,
            _ if facts.base().is_none() => State::Starting,
            _ if self.need(&nodes, facts.base()) == Need::Gap => State::Gap,
            _ => State::Archiving,
        };
        let shards = shards(&nodes, self.shards().mail_shards().ok());
        let mut status = ArchiveStatus {
            state: state.into(),
            url: self.config().url.clone(),
            keep_for_ms: self.config().keep_for.as_millis(),
            epoch: own.epoch,
            history: own.history,
            owner: self.owned().map(|it| it.cluster).unwrap_or_default(),
            oldest_ms: facts.oldest_ms,
            base_ms: facts.intact_base().map_or(0, |base| base.taken_ms),
            base_started_ms: facts.started_ms,
            reach_ms: shards.iter().map(|it| it.reach_ms).min().unwrap_or(0),
            now_ms: postino_clock::now_ms(),
            intervals: Vec::new(),
            shards,
            errors: errors(&nodes, &self.config().url),
            reason: own.reason,
            checked_ms: facts.checked_ms,
            verified_ms: facts.verified_ms,
            checked_from_ms: facts.checked_from_ms,
            damage: facts.damage.iter().map(|it| it.what.clone()).collect(),
        };
        status.errors.extend(facts.overdue_check());
        // Only the job knows the newest base, and it runs on the leader.
        let is_guessed = state == State::Starting && facts.newest.is_none();
        let failures = [facts.base_error, facts.prune_error].into_iter();
        status.errors.extend(failures.filter(|it| !it.is_empty()));
        if !is_quick && let Err(error) = read(archive, &mut status).await {
            status
                .errors
                .push(format!("the archive cannot be read: {}", error.message()));
        } else if !is_quick && state == State::Archiving && status.intervals.is_empty() {
            let error = "no time can be restored: the archive has no intact base backup";
            status.errors.push(error.to_owned());
            self.inner.check_now.notify_one();
        }
        if is_guessed
            && status
                .intervals
                .iter()
                .any(|it| it.history == status.history)
        {
            status.set_state(State::Archiving);
        }
        status
    }
}

/// Adds what only the archive itself tells.
async fn read(archive: &Archive, status: &mut ArchiveStatus) -> Result<(), Status> {
    let archive = archive.clone();
    let reading = detached(move || match archive.newest_claim()? {
        Some(claim) => Ok(Some((claim, archive.window()?))),
        None => Ok(None),
    });
    let late = |_| Status::deadline_exceeded("it does not answer");
    let Some((claim, window)) = timeout(READING, reading).await.map_err(late)?? else {
        return Ok(());
    };
    (status.epoch, status.history, status.owner) = (claim.epoch, claim.history, claim.cluster);
    let intervals = window.intervals.into_iter().map(|it| Interval {
        from_ms: it.from_ms,
        until_ms: it.to_ms,
        history: it.history,
    });
    status.intervals = intervals.collect();
    Ok(())
}

/// Any replica may have uploaded a shard, so the furthest one counts.
fn shards(nodes: &[NodeProgress], mail_shards: Option<u32>) -> Vec<Shard> {
    let numbers = mail_shards.into_iter().flat_map(|count| 0..=count);
    let empty = |shard| Shard {
        shard,
        ..Shard::default()
    };
    let mut shards: Vec<Shard> = numbers.map(empty).collect();
    for replica in nodes.iter().flat_map(|node| &node.shards) {
        if let Some(shard) = shards.get_mut(replica.shard as usize) {
            shard.reach_ms = shard.reach_ms.max(replica.reach_ms);
            shard.backlog_bytes = shard.backlog_bytes.max(replica.backlog_bytes);
        }
    }
    shards
}

/// Each error once, with the nodes that have it.
fn errors(nodes: &[NodeProgress], url: &str) -> Vec<String> {
    let mut errors = BTreeMap::<String, Vec<String>>::new();
    for node in nodes {
        let error = match node.url == url {
            true => node.error.clone(),
            false => format!("its archive.url is {:?}", node.url),
        };
        let error = Some(error).filter(|it| !it.is_empty());
        for error in error.into_iter().chain(keys::unshared(node, nodes)) {
            errors.entry(error).or_default().push(node.node.to_string());
        }
    }
    let line =
        |(error, nodes): (String, Vec<String>)| format!("node {}: {error}", nodes.join(", "));
    errors.into_iter().map(line).collect()
}
