//! Reads of the directory while shard 0 has no quorum.
//!
//! After a failed read, all stores are probed. A replica stands in only if no store reaches a leader
//! with quorum, and only until the next round of probes.

use std::sync::Mutex;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use postino_proto::store::v1::directory_question::About;
use postino_proto::store::v1::directory_reads_client::DirectoryReadsClient;
use postino_proto::store::v1::{ProbeDirectoryRequest, ProbeDirectoryResponse};
use postino_types::ShardId;
use tokio::time::{Instant, sleep, timeout_at};

use super::known::Answer;
use super::{DirectoryConfig, lock, request};
use crate::lane::Lane;
use crate::store::timed;
use crate::{CallError, Channel, StoreClient};

/// How long a store may take to answer a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a round waits for more answers once it has one. A store waits 500 ms for its leader.
const PROBE_ROUND: Duration = Duration::from_millis(600);
/// How long a read may take while several stores are skipped, before the others are probed.
const DOUBTFUL_READ: Duration = Duration::from_millis(250);
/// How long the result of a round of probes is used.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The replica that answers in place of the leader.
pub(super) struct StandIn {
    pub(super) endpoint: String,
    /// When the first read failed.
    pub(super) since: Instant,
}

struct Suspicion {
    since: Instant,
    /// When the last round of probes ended, and the replica that it chose.
    probed: Option<(Instant, Option<String>)>,
    is_logged: bool,
}

pub(super) struct Outage {
    stale_limit: Duration,
    suspicion: Mutex<Option<Suspicion>>,
    /// Held during a round of probes.
    probing: tokio::sync::Mutex<()>,
}

impl Outage {
    pub(super) fn new(config: &DirectoryConfig) -> Self {
        Self {
            stale_limit: config.stale_limit.get(),
            suspicion: Mutex::default(),
            probing: tokio::sync::Mutex::default(),
        }
    }

    pub(super) fn is_suspected(&self) -> bool {
        lock(&self.suspicion).is_some()
    }

    /// A read has failed.
    pub(super) fn suspect(&self) {
        if !self.stale_limit.is_zero() {
            lock(&self.suspicion).get_or_insert_with(|| Suspicion {
                since: Instant::now(),
                probed: None,
                is_logged: false,
            });
        }
    }

    /// A read has succeeded.
    pub(super) fn end(&self) {
        if lock(&self.suspicion).take().is_some_and(|it| it.is_logged) {
            tracing::info!("shard 0 has quorum again");
        }
    }
}

/// The most advanced replica that is young enough, unless a store has found a quorum.
fn choose(probes: Vec<(String, ProbeDirectoryResponse)>, limit: Duration) -> Option<String> {
    if probes.iter().any(|(_, probe)| probe.has_quorum) {
        return None;
    }
    let replicas = probes
        .into_iter()
        .filter_map(|(endpoint, probe)| Some((endpoint, probe.replica?)));
    let young = replicas.filter(|(_, replica)| Duration::from_millis(replica.age_ms) <= limit);
    young
        .max_by_key(|(_, replica)| replica.version)
        .map(|(endpoint, _)| endpoint)
}

impl StoreClient {
    /// Whether so many stores do not answer that shard 0 may lack more than a leader.
    pub(super) fn has_lost_several_stores(&self) -> bool {
        self.skipped_stores().len() > 1
    }

    /// Returns once that is so, but not at once.
    pub(super) async fn several_stores_lost(&self) {
        loop {
            sleep(DOUBTFUL_READ).await;
            if self.has_lost_several_stores() {
                return;
            }
        }
    }

    /// `None` if the leader is to be asked.
    pub(super) async fn stand_in(&self) -> Option<StandIn> {
        let outage = &self.0.directory.outage;
        if !outage.is_suspected() {
            return None;
        }
        let began = Instant::now();
        let _probing = outage.probing.lock().await;
        let probed = lock(&outage.suspicion).as_ref()?.probed.clone();
        let probed = match probed.filter(|(at, _)| at.elapsed() < PROBE_INTERVAL) {
            Some(probed) => probed,
            None => {
                let chosen = choose(self.probe_all().await, outage.stale_limit);
                (Instant::now(), chosen)
            }
        };
        // The probes are part of the outage.
        let outages = &self.0.outages;
        outages.extend(ShardId::CONTROL, std::time::Instant::now());
        self.waited_for(ShardId::CONTROL, began.elapsed());
        let mut suspicion = lock(&outage.suspicion);
        let suspicion = suspicion.as_mut()?;
        let endpoint = suspicion.probed.insert(probed).1.clone()?;
        if !std::mem::replace(&mut suspicion.is_logged, true) {
            tracing::warn!(
                endpoint,
                "shard 0 has no quorum: serving known accounts from a replica"
            );
        }
        let since = suspicion.since;
        Some(StandIn { endpoint, since })
    }

    #[postino_boxed::boxed]
    async fn probe_all(&self) -> Vec<(String, ProbeDirectoryResponse)> {
        let probe = |channel: Channel, limit| async move {
            let request = timed(ProbeDirectoryRequest {}, limit);
            let mut stub = DirectoryReadsClient::new(channel);
            stub.probe(request).await.map(tonic::Response::into_inner)
        };
        let (probe, mut pending) = (&probe, FuturesUnordered::new());
        let mut endpoints = self.lock_view().endpoints();
        if self.reaches_any_store() {
            endpoints.retain(|endpoint| !self.is_skipped(endpoint));
        }
        for endpoint in endpoints {
            pending.push(async move {
                let answer = self
                    .attempt(Lane::Calls, &endpoint, PROBE_TIMEOUT, probe)
                    .await;
                answer.ok().map(|answer| (endpoint, answer))
            });
        }
        let mut probes = Vec::new();
        let began = Instant::now();
        let end = |is_first| began + if is_first { PROBE_TIMEOUT } else { PROBE_ROUND };
        while let Ok(Some(answer)) = timeout_at(end(probes.is_empty()), pending.next()).await {
            probes.extend(answer);
            if probes.last().is_some_and(|(_, probe)| probe.has_quorum) {
                break;
            }
        }
        probes
    }

    /// The answers to the first questions, from the replica at `endpoint`. They are not cached.
    pub(super) async fn read_stale(
        &self,
        endpoint: &str,
        questions: &[About],
    ) -> Result<Vec<Answer>, CallError> {
        let read = |channel, limit| {
            let mut request = request(0, questions);
            request.stale = true;
            self.send_read(channel, timed(request, limit))
        };
        let unavailable = |why| CallError::Unavailable(format!("shard 0 has no quorum, and {why}"));
        let response = self
            .attempt(Lane::Calls, endpoint, self.quick().attempt, &read)
            .await;
        let response = response.map_err(|_| unavailable("its replica does not answer"))?;
        let known = &self.0.directory.known;
        let mut answered = questions.iter().zip(&response.answers);
        if answered.any(|(it, answer)| known.is_behind(it, &answer.subjects, response.version)) {
            return Err(unavailable("its replica lacks a change"));
        }
        let mut answers = response.answers;
        let mut accounts = answers.iter().flat_map(|answer| &answer.login_account);
        if accounts.any(|found| found.entry.is_none()) {
            return Err(unavailable("its replica does not know the account"));
        }
        for found in answers.iter_mut().flat_map(|answer| &mut answer.address) {
            found.stale = true;
        }
        Ok(answers.into_iter().map(Answer::from).collect())
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::store::v1::DirectoryReplica;

    use super::*;

    #[test]
    fn a_replica_stands_in_only_without_quorum_and_while_it_is_young() {
        let replica = |name: &str, version, age_ms| {
            let replica = Some(DirectoryReplica { version, age_ms });
            (
                name.to_owned(),
                ProbeDirectoryResponse {
                    has_quorum: false,
                    replica,
                },
            )
        };
        let mut probes = vec![
            replica("a", 7, 900),
            replica("b", 8, 950),
            replica("c", 3, 5000),
        ];
        assert_eq!(
            choose(probes.clone(), Duration::from_secs(1)).as_deref(),
            Some("b")
        );
        assert_eq!(choose(probes.clone(), Duration::from_millis(899)), None);
        // The replicas are only cut off.
        probes.push((
            "d".to_owned(),
            ProbeDirectoryResponse {
                has_quorum: true,
                replica: None,
            },
        ));
        assert_eq!(choose(probes, Duration::from_secs(1)), None);
    }
}
