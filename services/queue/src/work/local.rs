//! Filing letters into mailboxes of this cluster: exactly once, since the mailbox's shard
//! remembers (queue-id, recipient).

mod batch;
mod pace;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use postino_client::Stopwatch;
use postino_proto::mail::v1::{DelayStep, TraceContext};
use postino_proto::sieve::REJECTED;
use postino_proto::store::v1::{
    DeliverBegin, DeliverResult, DeliverStatus, DeliverTarget, FilterReport, FolderRole, Letter,
    ShardTargets,
};
use postino_scheduler::{Permit, Permits};
use postino_telemetry::propagate;
use postino_types::{EnhancedStatus, Flow, Reply, Scope};
use tokio::sync::{AcquireError, OnceCell, Semaphore, SemaphorePermit};

use self::batch::{Answers, Batches};
use crate::delay::recount;
use crate::ports::{CallError, Store};
use crate::remote::sites::Postponed;
use crate::work::group::{Group, GroupEnd};
use crate::work::record::flow;
use crate::work::result::RecipientResult;

/// Files letters.
pub(crate) struct Local {
    store: Arc<dyn Store>,
    batches: Arc<Batches>,
    permits: Arc<Permits>,
    memory: Memory,
    retry: Duration,
}

/// How a message's groups on several shards share calls. The first group that needs one starts it.
pub(crate) struct Joint {
    /// The recipients on each shard. Empty if the message is streamed.
    shards: BTreeMap<u32, Vec<u32>>,
    way: OnceCell<Way>,
}

enum Way {
    Batch(Answers),
    /// A large message shares no batch with others.
    Nodes(Vec<NodeCall>),
}

/// One call for the shards that a node leads. The first group that needs it makes it.
struct NodeCall {
    shards: Vec<u32>,
    /// `None` if the call has failed.
    results: OnceCell<Option<Vec<DeliverResult>>>,
}

/// A call's memory and permit.
type Turn<'a> = (Option<SemaphorePermit<'a>>, Permit);

/// A bound on what letters under way take: a large one flows through windows of some MiB at both
/// ends, whatever its size.
struct Memory {
    /// In KiB.
    room: Semaphore,
    all: u32,
    /// One message at a time waits for memory, so that senders take turns.
    next: Arc<Permits>,
}

/// What a letter takes at most while it flows.
const WINDOWS: u64 = 4 << 20;
/// Letters up to this size are not counted: they must not wait behind a large one.
const SMALL: u64 = 256 << 10;

impl Memory {
    fn new(octets: u64) -> Self {
        let all = u32::try_from(octets >> 10).unwrap_or(u32::MAX).max(1);
        Self {
            room: Semaphore::new(usize::try_from(all).unwrap_or(usize::MAX)),
            all,
            next: Permits::new(1),
        }
    }

    async fn take(
        &self,
        flow: Flow,
        octets: u64,
    ) -> Result<Option<SemaphorePermit<'_>>, AcquireError> {
        if octets <= SMALL {
            return Ok(None);
        }
        let share = u32::try_from(octets.min(WINDOWS) >> 10).unwrap_or(u32::MAX);
        let _next = self.next.acquire(flow).await;
        let taken = self.room.acquire_many(share.min(self.all)).await?;
        Ok(Some(taken))
    }
}

impl Local {
    /// Files up to `at_once` letters and `memory` octets at once; what fails inside the cluster is
    /// postponed by about `retry`.
    pub(crate) fn new(store: Arc<dyn Store>, at_once: usize, memory: u64, retry: Duration) -> Self {
        Self {
            batches: Batches::new(Arc::clone(&store), at_once),
            store,
            permits: Permits::new(at_once),
            memory: Memory::new(memory),
            retry,
        }
    }

    /// Adds a message to a batch. Otherwise plans a call for each node that leads several of its shards.
    async fn choose_way(&self, letter: &Letter, joint: &Joint) -> Way {
        let shards = Vec::from_iter(joint.shards.keys().copied());
        if letter.size <= SMALL {
            let (begin, targets) = (begin(letter, 0, &[]), joint.targets(letter, &shards));
            return Way::Batch(self.batches.add(flow(letter), begin, targets).await);
        }
        let mut nodes = self.store.by_leader(&shards);
        nodes.retain(|shards| shards.len() > 1);
        let call = |shards| NodeCall {
            shards,
            results: OnceCell::new(),
        };
        Way::Nodes(nodes.into_iter().map(call).collect())
    }

    /// The results of a shard's recipients from a joint call, if it has settled all of them.
    async fn filed_together(
        &self,
        letter: &Letter,
        joint: &Joint,
        shard: u32,
        recipients: &[u32],
    ) -> Option<Vec<DeliverResult>> {
        if joint.shards.get(&shard)? != recipients {
            return None;
        }
        Stopwatch::step(DelayStep::Turn);
        let way = joint
            .way
            .get_or_init(|| self.choose_way(letter, joint))
            .await;
        Stopwatch::step(DelayStep::Store);
        let results = match way {
            Way::Batch(answers) => answers.take(shard).await.map(|it| settled(&it, recipients)),
            Way::Nodes(calls) => {
                let call = calls.iter().find(|call| call.shards.contains(&shard))?;
                let deliver = || self.call_node(letter, joint.targets(letter, &call.shards));
                let results = call.results.get_or_init(deliver).await;
                results.as_ref().map(|it| settled(it, recipients))
            }
        };
        // The call may be that of another task or group, so its failure is counted here.
        if results.is_none() {
            recount(DelayStep::Failover, "");
        }
        results.flatten()
    }

    async fn call_node(
        &self,
        letter: &Letter,
        mut others: Vec<ShardTargets>,
    ) -> Option<Vec<DeliverResult>> {
        let _turn = self.turn(letter).await.ok()?;
        let ShardTargets { shard, targets } = others.remove(0);
        let begin = DeliverBegin {
            targets,
            others,
            ..begin(letter, shard, &[])
        };
        self.store.deliver(begin).await.ok()
    }

    /// Waits until a call may be made.
    async fn turn(&self, letter: &Letter) -> Result<Turn<'_>, CallError> {
        let closed = |error: AcquireError| CallError::Unavailable(error.to_string());
        let flow = flow(letter);
        Stopwatch::step(DelayStep::Turn);
        // The memory first: a large letter that waits must not hold up the small ones.
        let memory = self.memory.take(flow, letter.size).await.map_err(closed)?;
        let permit = self.permits.acquire(flow).await;
        Stopwatch::step(DelayStep::Store);
        Ok((memory, permit))
    }

    /// Files a letter for recipients whose mailboxes live on one shard. If a joint call leaves any of
    /// them open, the shard gets a call of its own.
    pub(crate) async fn deliver(
        &self,
        letter: &Letter,
        shard: u32,
        recipients: &[u32],
        joint: Option<&Joint>,
    ) -> GroupEnd {
        let began = Instant::now();
        let together = match joint {
            Some(joint) => self.filed_together(letter, joint, shard, recipients).await,
            None => None,
        };
        self.store.waited_for(shard, began.elapsed());
        let filed = match together {
            Some(results) => Ok(results),
            None => self.file(letter, shard, recipients).await,
        };
        match filed {
            Ok(results) => {
                let result = |&recipient: &u32| {
                    let found = results.iter().find(|result| result.recipient == recipient);
                    result_of(letter, recipient, found)
                };
                let mut end = GroupEnd::results(recipients.iter().map(result).collect());
                let cause = |result: &DeliverResult| Some((result.recipient, result.cause?));
                end.causes.extend(results.iter().filter_map(cause));
                end.filtered
                    .extend(results.into_iter().filter_map(|result| result.filter));
                end
            }
            // No leader for the moment: not the letter's fault, and no attempt of its count.
            Err(error) => {
                tracing::debug!(queue_id = letter.queue_id, %error, "local delivery deferred");
                let wait = self.retry.mul_f64(1.0 + 2.0 * fastrand::f64());
                GroupEnd::postponed(Postponed::briefly(wait))
            }
        }
    }

    /// Files a letter on the shard that the letter names; for mailboxes that have moved since it was
    /// accepted, on the shards where they are now. Each shard that a mailbox was on says where it
    /// went from there the last time, however often that was: none comes twice, unless it moves just
    /// now. A shard that refuses the letter gives no results; what others have filed counts.
    async fn file(
        &self,
        letter: &Letter,
        shard: u32,
        recipients: &[u32],
    ) -> Result<Vec<DeliverResult>, CallError> {
        let _turn = self.turn(letter).await?;
        let mut results = Vec::with_capacity(recipients.len());
        let mut places = BTreeMap::from([(shard, recipients.to_vec())]);
        let mut asked = BTreeSet::new();
        loop {
            let mut moved: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
            for (shard, recipients) in std::mem::take(&mut places) {
                if !recipients.iter().all(|&one| asked.insert((one, shard))) {
                    let why = "the mailbox moved too many times".to_owned();
                    return Err(CallError::Unavailable(why));
                }
                let filed = match self.store.deliver(begin(letter, shard, &recipients)).await {
                    Err(CallError::Refused(why)) => {
                        let queue_id = &letter.queue_id;
                        tracing::error!(queue_id, why, "the store refused a delivery");
                        continue;
                    }
                    answer => answer?,
                };
                for result in filed {
                    match result.status() {
                        DeliverStatus::Moved => {
                            moved
                                .entry(result.shard)
                                .or_default()
                                .push(result.recipient);
                        }
                        _ => results.push(result),
                    }
                }
            }
            if moved.is_empty() {
                return Ok(results);
            }
            places = moved;
        }
    }
}

impl Joint {
    /// For the local groups among these.
    pub(crate) fn of(letter: &Letter, groups: &[Group]) -> Self {
        let local = groups.iter().filter_map(|group| match group {
            Group::Local { shard, recipients } if *shard != 0 && !letter.parts.is_empty() => {
                Some((*shard, recipients.clone()))
            }
            _ => None,
        });
        Self {
            shards: local.collect(),
            way: OnceCell::new(),
        }
    }

    fn targets(&self, letter: &Letter, shards: &[u32]) -> Vec<ShardTargets> {
        let of = |&shard: &u32| ShardTargets {
            shard,
            targets: targets(letter, &self.shards[&shard]),
        };
        shards.iter().map(of).collect()
    }
}

/// The results of these recipients, if each has one and none has moved.
fn settled(results: &[DeliverResult], recipients: &[u32]) -> Option<Vec<DeliverResult>> {
    let own = results.iter().filter(|result| {
        result.status() != DeliverStatus::Moved && recipients.contains(&result.recipient)
    });
    Some(own.cloned().collect::<Vec<_>>()).filter(|own| own.len() == recipients.len())
}

/// A request that belongs to the current span.
fn begin(letter: &Letter, shard: u32, recipients: &[u32]) -> DeliverBegin {
    let (traceparent, tracestate) = propagate::to_record();
    let trace = (!traceparent.is_empty()).then_some(TraceContext {
        traceparent,
        tracestate,
    });
    DeliverBegin {
        shard,
        queue_id: letter.queue_id.clone(),
        targets: targets(letter, recipients),
        email: letter.email.clone(),
        size: letter.size,
        parts: letter.parts.clone(),
        others: Vec::new(),
        trace,
    }
}

fn targets(letter: &Letter, recipients: &[u32]) -> Vec<DeliverTarget> {
    let Some(envelope) = &letter.envelope else {
        return Vec::new();
    };
    let destination = envelope.destinations(letter.email.as_ref());
    let target = |&recipient: &u32| {
        let local = envelope.recipient(recipient)?.local.as_ref()?;
        let mut destination = destination(recipient);
        if letter.remote_held {
            destination.get_or_insert_default().restored = true;
        }
        Some(DeliverTarget {
            recipient,
            account: local.account,
            destination,
        })
    };
    recipients.iter().filter_map(target).collect()
}

fn result_of(letter: &Letter, recipient: u32, found: Option<&DeliverResult>) -> RecipientResult {
    if let Some(report) = found.and_then(|result| result.filter.as_ref()) {
        return RecipientResult::new(recipient, &filtered_reply(report), report.record());
    }
    let status = found.map(DeliverResult::status);
    let reply = reply(status);
    match (status, &letter.envelope) {
        (Some(DeliverStatus::Filed | DeliverStatus::Duplicate), Some(envelope)) => {
            let folder = FolderRole::of_usual(envelope.usual_mailbox());
            RecipientResult::new(recipient, &reply, folder)
        }
        (Some(DeliverStatus::NoAccount), _) => {
            RecipientResult::ours(recipient, &reply).with_scope(Scope::Recipient)
        }
        _ => RecipientResult::ours(recipient, &reply),
    }
}

fn reply(status: Option<DeliverStatus>) -> Reply {
    match status {
        Some(DeliverStatus::Filed | DeliverStatus::Duplicate) => {
            Reply::new(250, EnhancedStatus::success(1, 5), "filed in the mailbox")
        }
        // The account was removed after the letter was accepted.
        Some(DeliverStatus::NoAccount) => {
            Reply::new(550, EnhancedStatus::permanent(1, 1), "no such user here")
        }
        Some(DeliverStatus::UnknownAccount) => Reply::new(
            451,
            EnhancedStatus::temporary(2, 0),
            "the mailbox is missing from its shard, and awaits repair",
        ),
        Some(DeliverStatus::Unspecified | DeliverStatus::Moved) | None => internal_error(),
    }
}

/// A DSN may quote this reply, so it has nothing of the report but a rejection's text.
fn filtered_reply(report: &FilterReport) -> Reply {
    match report.rejection.as_str() {
        "" => reply(Some(DeliverStatus::Filed)),
        reason => Reply::new(
            550,
            EnhancedStatus::permanent(7, 1),
            format!("{REJECTED}{reason}"),
        ),
    }
}

fn internal_error() -> Reply {
    Reply::new(
        451,
        EnhancedStatus::temporary(3, 0),
        "the mailbox store refused the message",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mail_for_an_account_that_its_shard_lacks_is_deferred() {
        let reply = reply(Some(DeliverStatus::UnknownAccount)).to_string();
        assert!(reply.starts_with("451 4.2.0 "), "{reply}");
    }
}
