//! Which bodies of an earlier backup, or of an earlier run, belong to the cluster's history.
//!
//! Bodies are named by log index, and a clone or a rolled-back store uses those indexes again. So each run
//! commits a random mark to every mail shard, before it reads bodies and again after its cut. A shard that
//! has a run's mark shares its log with that run up to the mark.

use std::sync::OnceLock;
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use postino_proto::Fault;
use postino_proto::admin::v1::MarkHistoryRequest;
use postino_proto::admin::v1::bucket_client::BucketClient;
use postino_proto::store::v1::HistoryMark;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};

use super::nodes::{Nodes, channel, is_unknown_method};
use super::{ANSWER, BackupError, asked};

/// Shards that are marked at once.
const AT_ONCE: usize = 32;
/// How long a shard may be without a leader.
const ELECTION: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(200);

/// A shard's marks; `None` if its feature level has none.
type Marks = Option<Vec<HistoryMark>>;

/// The history of the cluster that a run reads. The default is for rows that come from no running cluster.
#[derive(Default)]
pub(super) struct Lineage {
    /// The volumes of its nodes.
    pub(super) volumes: Vec<String>,
    token: u64,
    /// What the shards had before this run, from shard 1 on.
    before: OnceLock<Vec<Marks>>,
}

impl Lineage {
    pub(super) fn new(nodes: &Nodes) -> Self {
        Self {
            volumes: nodes.volumes(),
            token: u64::from_be_bytes(postino_seal::random()).max(1),
            before: OnceLock::new(),
        }
    }

    /// The mark of this run; 0 if not every shard has it.
    pub(super) fn mark(&self) -> u64 {
        let before = self.before.get();
        match before.is_some_and(|shards| shards.iter().all(Option::is_some)) {
            true => self.token,
            false => 0,
        }
    }

    /// The log entry up to which a shard has the history that the run with this mark saw.
    pub(super) fn shared_upto(&self, shard: u32, mark: u64) -> u64 {
        let Some(before) = self.before.get() else {
            return u64::MAX;
        };
        // Shard 0 has no marks, and no bodies.
        let place = (shard as usize).checked_sub(1);
        match place.and_then(|place| before.get(place)) {
            Some(Some(marks)) => {
                let found = marks.iter().find(|it| it.token == mark);
                found.map_or(0, |it| it.index)
            }
            Some(None) if mark == 0 => u64::MAX,
            _ => 0,
        }
    }

    /// Marks the shards, unless an earlier attempt of this run has.
    pub(super) async fn begin(&self, nodes: &Nodes) -> Result<(), BackupError> {
        if self.before.get().is_none() {
            let before = self.mark_shards(nodes, nodes.shard_count()).await?;
            self.before.get_or_init(|| before);
        }
        Ok(())
    }

    /// Moves the marks behind a cut of this many shards, shard 0 included.
    pub(super) async fn cover(&self, nodes: &Nodes, count: usize) -> Result<(), BackupError> {
        let last = u32::try_from(count.saturating_sub(1)).unwrap_or(u32::MAX);
        self.mark_shards(nodes, last).await.map(drop)
    }

    async fn mark_shards(&self, nodes: &Nodes, last: u32) -> Result<Vec<Marks>, BackupError> {
        let before = self.before.get().map_or(&[][..], Vec::as_slice);
        let mut calls = Vec::new();
        for shard in 1..=last {
            let request = MarkHistoryRequest {
                shard,
                token: self.token,
                again: before.get(shard as usize - 1).is_some_and(Option::is_some),
            };
            calls.push(call(nodes, request).boxed());
        }
        stream::iter(calls).buffered(AT_ONCE).try_collect().await
    }
}

/// The marks of shard 1, which stands for all where only a decision depends on them, and no body.
pub(super) async fn marks(nodes: &Nodes) -> Result<Marks, BackupError> {
    let request = MarkHistoryRequest {
        shard: 1,
        token: 0,
        again: false,
    };
    call(nodes, request).await
}

/// Asks one node after another, the shard's leader first.
async fn call(nodes: &Nodes, request: MarkHistoryRequest) -> Result<Marks, BackupError> {
    let (shard, deadline) = (request.shard, Instant::now() + ELECTION);
    let mut endpoints = nodes.endpoints();
    let replicas = nodes.replicas(shard);
    endpoints.sort_by_key(|at| replicas.first().map(|node| &node.endpoint) != Some(at));
    let mut failure = Status::unavailable("no store answers");
    for (tried, endpoint) in endpoints.iter().cycle().enumerate() {
        // A node that hangs uses up the time, so a second one is always asked.
        if tried > 1 && Instant::now() >= deadline {
            break;
        }
        failure = match call_at(nodes, endpoint, request).await {
            Ok(None) if request.again => return Err(rolled_back(shard)),
            Ok(marks) => return Ok(marks),
            Err(status) if request.again && is_refusal(&status) => return Err(rolled_back(shard)),
            Err(status) => status,
        };
        sleep(PAUSE).await;
    }
    Err(BackupError::node(format!("shard {shard}"))(failure))
}

async fn call_at(
    nodes: &Nodes,
    endpoint: &str,
    request: MarkHistoryRequest,
) -> Result<Marks, Status> {
    let mut client = BucketClient::new(channel(&nodes.channels, endpoint)?);
    match timeout(ANSWER, client.mark_history(asked(request))).await {
        Ok(Ok(answer)) => {
            let answer = answer.into_inner();
            Ok(answer.supported.then_some(answer.marks))
        }
        // An older node keeps the feature level down.
        Ok(Err(status)) if is_unknown_method(&status) => Ok(None),
        Ok(Err(status)) => Err(status),
        Err(_) => Err(Status::unavailable(format!("{endpoint} does not answer"))),
    }
}

fn is_refusal(status: &Status) -> bool {
    status.code() == Code::FailedPrecondition && Fault::of(status).is_none()
}

fn rolled_back(shard: u32) -> BackupError {
    BackupError::Refused(format!("shard {shard} was rolled back during the backup"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(before: Vec<Marks>) -> Lineage {
        Lineage {
            volumes: Vec::new(),
            token: 9,
            before: before.into(),
        }
    }

    #[test]
    fn only_a_mark_in_the_shard_proves_a_shared_history() {
        let marks = vec![HistoryMark {
            token: 7,
            index: 40,
        }];
        let lineage = on(vec![Some(marks.clone()), None]);
        for (shard, mark, expected) in [
            (0, 7, 0),
            (1, 7, 40),
            (1, 8, 0),
            (1, 0, 0),
            (2, 0, u64::MAX),
            (2, 7, 0),
            (3, 7, 0),
        ] {
            assert_eq!(lineage.shared_upto(shard, mark), expected, "{shard} {mark}");
        }
        assert_eq!(lineage.mark(), 0);
        assert_eq!(on(vec![Some(marks)]).mark(), 9);
    }
}
