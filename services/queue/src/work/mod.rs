//! One letter: its due recipients are tried in groups, and the outcomes recorded.

pub(crate) mod backlog;
pub(crate) mod cancelled;
mod conclusion;
pub(crate) mod group;
pub(crate) mod local;
pub(crate) mod outcome;
mod quota;
pub(crate) mod record;
pub(crate) mod result;
pub(crate) mod state;
pub(crate) mod untried;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use postino_client::Stopwatch;
use postino_clock::now_ms;
use postino_proto::mail::v1::DelayStep;
use postino_proto::store::v1::{Letter, NewLetter};
use postino_scheduler::Permits;
use postino_scheduler::flight::{Claim, Loader, Withdrawal};
use postino_scheduler::lines::{Place, Turn};
use postino_scheduler::plans::{Next, Wake};
use postino_telemetry::mark;
use postino_types::{EnhancedStatus, QueueId, Reply};
use tokio::sync::mpsc;
use tracing::{Instrument, Span};

use self::backlog::Backlog;
use self::group::{Group, GroupEnd, groups, later};
use self::local::{Joint, Local};
use self::record::{flow, is_wanted, state_of};
use self::untried::{expired, left_waiting, parked, suspended, unanswered};
use crate::asked::Asked;
use crate::delay::{Cause, Timing, Visit, Waits};
use crate::derived::ids::Parent;
use crate::derived::notify::Notifier;
use crate::derived::reclaim;
use crate::derived::resubmit::resubmit;
use crate::derived::whole::Reserved;
use crate::lease::{Lease, Tenure};
use crate::ports::Store;
use crate::remote::sites::Postponed;
use crate::remote::{Delivery, Prefetched, Remote};
use crate::shard::settle::Settler;
use crate::shard::unsettled::Predecessors;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::spans::{attempt_span, record_postponed};
use crate::work::result::RecipientResult;
use postino_scheduler::schedule::{Schedule, millis};

/// Which recipients of a message are tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    All,
    /// The shard is about to pass to another process, which a new remote attempt would delay.
    Local,
}

/// What the tasks of one shard share.
pub(crate) struct Holder {
    pub(crate) lease: Lease,
    pub(crate) predecessors: Predecessors,
    pub(crate) settler: Settler,
    /// Takes the next time of a group while other groups of its message still run.
    pub(crate) planner: mpsc::UnboundedSender<(QueueId, Next)>,
    pub(crate) waits: Arc<Waits>,
}

impl Holder {
    fn plan(&self, id: QueueId, next: Next) {
        if next != Next::Done {
            // The receiver ends only with the shard.
            let _ = self.planner.send((id, next));
        }
    }
}

/// What works letters needs; shared by all shards of the process.
pub(crate) struct Desk {
    /// The store.
    pub(crate) store: Arc<dyn Store>,
    /// Filing into mailboxes.
    pub(crate) local: Local,
    /// Sending to other servers.
    pub(crate) remote: Arc<Remote>,
    /// How many messages wait for dead sites.
    pub(crate) backlog: Backlog,
    /// Limits the lists of group members in memory.
    pub(crate) expansions: Arc<Permits>,
    /// Telling senders.
    pub(crate) notifier: Notifier,
    /// The value of `store.recipients_limit`.
    pub(crate) recipients_limit: usize,
    /// When to try again.
    pub(crate) schedule: Schedule,
    /// Wait after a failure inside the cluster.
    pub(crate) internal_retry: Duration,
    /// Retries that start this soon after acceptance belong to the letter's own trace.
    pub(crate) one_trace: Duration,
    /// Counters.
    pub(crate) metrics: Metrics,
}

impl Desk {
    /// Reads a message, and tries the due recipients that are neither in flight nor parked. Each group plans its
    /// next time when it ends; that of the last one is returned.
    pub(crate) async fn work(&self, wake: Wake, scope: Scope, holder: &Holder) -> Next {
        let Wake {
            id,
            flight,
            asked_ms,
            place,
            seat,
            is_review,
            reading,
        } = wake;
        let mut loader = flight.load(is_review || place.is_some()).await;
        let unsettled = holder.predecessors.claimed(id);
        loader.in_flight.extend(unsettled.iter().flatten());
        let lost = holder.lease.tenure.lost();
        let call = Stopwatch::start(DelayStep::Store);
        let Some(due) = lost
            .run_until_cancelled(call.timing(self.store.due(id)))
            .await
        else {
            return Next::Done;
        };
        drop(reading);
        let read = holder.waits.read(id, asked_ms, &call.read());
        let failed = || {
            let in_lane_until_ms = place.as_ref().and_then(Place::in_lane_until_ms);
            holder.waits.failed(id, &read, in_lane_until_ms);
        };
        let (letter, content) = match due {
            Ok(Some(due)) => due,
            Ok(None) => {
                self.remote.lines.forget(id);
                loader.withdraw_unless(|_, _| false);
                return Next::Done;
            }
            Err(error) => {
                tracing::debug!(queue_id = %id, %error, "a due message cannot be read yet");
                failed();
                if is_review {
                    // The next read is no review, and would pass over the parked groups.
                    self.remote.lines.forget(id);
                }
                return Next::Postponed(now_ms() + millis(self.internal_retry));
            }
        };
        let is_claimed = unsettled.as_ref().is_none_or(|it| !it.is_empty());
        if is_claimed {
            failed();
        }
        loader.withdraw_unless(|recipient, next_hop| is_wanted(&letter, recipient, next_hop));
        let now = now_ms();
        let transaction = self.remote.config.recipients;
        let mut groups = groups(&letter, now, transaction, &loader.in_flight);
        let take_seat = || seat.or_else(|| self.remote.lines.try_seat(flow(&letter)));
        let seat = groups
            .iter()
            .any(Group::is_remote)
            .then(take_seat)
            .flatten();
        let job = Job {
            id,
            letter: &letter,
            prefetched: content.map(Prefetched::new),
            joint: Joint::of(&letter, &groups),
            asked: asked_ms.map(Asked::at),
            has_seat: seat.is_some(),
            is_review,
            lease: &holder.lease,
            settler: &holder.settler,
            visit: Visit::new(id, &letter, read, &holder.waits, self.one_trace),
        };
        let mut next = later(&letter, now);
        if is_claimed {
            next = next.earlier(Next::Postponed(now + millis(self.internal_retry)));
        }
        if (scope == Scope::Local || unsettled.is_none()) && groups.iter().any(Group::is_remote) {
            groups.retain(|group| !group.is_remote());
            next = next.earlier(Next::Postponed(now + millis(self.schedule.min_backoff)));
        }
        let mut ends = FuturesUnordered::new();
        for claimed in self.claim(&job, loader, groups, place) {
            ends.push(self.group_alone(&job, claimed));
        }
        while !ends.is_empty() {
            holder.plan(id, next);
            next = ends.next().await.unwrap_or(Next::Done);
        }
        next
    }

    /// Claims the groups that this task tries, and lets the next task load the message.
    fn claim<'a>(
        &self,
        job: &Job<'_>,
        loader: Loader<'a>,
        groups: Vec<Group>,
        place: Option<Place>,
    ) -> Vec<Claimed<'a>> {
        let remote = groups.iter().filter(|group| group.is_remote());
        let remote: Vec<&[u32]> = remote.map(Group::recipients).collect();
        let lines = &self.remote.lines;
        let turns = lines.turns(job.id, place, &remote, &loader.in_flight);
        let mut turns = turns.into_iter();
        let mut claimed = Vec::with_capacity(groups.len());
        for group in groups {
            let (turn, tenure, withdrawal) = if group.is_remote() {
                let turn = turns.next().unwrap_or(Turn::New);
                if matches!(turn, Turn::Waiting(_)) && !job.is_review {
                    continue;
                }
                let tenure = job.lease.tenure.clone();
                let tenure = tenure.leaving_with(job.lease.tenure.leaving());
                let first = group.recipients().first();
                let state = first.and_then(|first| state_of(job.letter, *first));
                let withdrawal = Withdrawal {
                    token: tenure.leaving().clone(),
                    next_hop: state.map(|it| it.next_hop.clone()).unwrap_or_default(),
                };
                (turn, tenure, Some(withdrawal))
            } else {
                (Turn::New, job.lease.tenure.clone(), None)
            };
            claimed.push(Claimed {
                claim: loader.claim(group.recipients(), withdrawal),
                group,
                turn,
                tenure,
            });
        }
        claimed
    }

    /// Tries one group. If that panics, the other groups must not go with it: an outcome that is being
    /// recorded would be forgotten here, and its recipients tried, and their sender told, again.
    async fn group_alone(&self, job: &Job<'_>, claimed: Claimed<'_>) -> Next {
        let Claimed {
            group,
            turn,
            tenure,
            claim,
        } = claimed;
        let is_remote = group.is_remote();
        let attempt = AssertUnwindSafe(self.group(job, group, turn, &tenure)).catch_unwind();
        let ended = tokio::select! {
            biased;
            // Only a remote attempt cannot be repeated without harm.
            () = tenure.lost().cancelled(), if !is_remote => return Next::Done,
            ended = attempt => ended,
        };
        let next = ended.unwrap_or_else(|_| {
            tracing::error!(queue_id = %job.id, "processing of part of a message was aborted");
            Next::Postponed(now_ms() + millis(self.schedule.min_backoff))
        });
        match claim.release() {
            true => next.earlier(Next::Postponed(now_ms())),
            false => next,
        }
    }

    /// Tries one group and records its outcome, under its own span.
    async fn group(&self, job: &Job<'_>, group: Group, turn: Turn, tenure: &Tenure) -> Next {
        if job.letter.remote_held && group.is_remote() {
            // Nor does its time run out. Whoever releases it has the queue told.
            return Next::Postponed(now_ms() + millis(self.schedule.min_backoff));
        }
        let span = attempt_span(job.id, job.letter, &group, self.one_trace);
        let timing = job.visit.time(group.recipients(), turn.in_lane_until_ms());
        let attempt = async {
            if matches!(turn, Turn::New) {
                self.charge_outages(job, &group);
            }
            let (began, began_ms) = (Instant::now(), now_ms());
            let is_unresolved = job
                .letter
                .envelope
                .as_ref()
                .is_some_and(|it| it.is_unresolved());
            if is_unresolved || !group.is_remote() {
                Stopwatch::step(DelayStep::Store);
            }
            let mut memory = None;
            let (mut end, resubmitted) = match &group {
                Group::Remote { recipients, .. } if is_unresolved => {
                    Box::pin(self.resolve(job, recipients, &mut memory)).await
                }
                Group::Local {
                    shard: 0,
                    recipients,
                } => {
                    Box::pin(self.fan_out(job.id, job.letter, recipients, job.settler, &timing))
                        .await
                }
                Group::Treated { recipients } => {
                    Box::pin(self.treat(job.id, job.letter, recipients)).await
                }
                group => {
                    let mut end = match self.attempt(job, group, turn, tenure).await {
                        Delivery::Ended(end) => end,
                        Delivery::Parked(reason) => {
                            return Box::pin(self.wait_in_line(job, &timing, group, &reason)).await;
                        }
                    };
                    let mut child = None;
                    if reclaim::applies(job.letter, group) {
                        Stopwatch::step(DelayStep::Store);
                        let parent = self.parent(job.id, job.letter);
                        child = Box::pin(self.reclaim(parent, group.recipients(), &mut end)).await;
                    }
                    (end, child)
                }
            };
            let now = now_ms();
            // A lifetime that ended during the wait still leaves one attempt.
            if let Some(expired) = expired(&self.schedule, job.letter, &group, &end, began_ms) {
                end.results.extend(expired);
                end.postponed = None;
            }
            let deferred = self
                .backlog
                .defer(&self.schedule, job.letter, &group, &end, now);
            let postponed = match &end.postponed {
                Some(_) if deferred.is_some() => Next::Done,
                Some(postponed) => Next::Postponed(now + millis(postponed.wait).max(1)),
                None => Next::Done,
            };
            let mut decided = deferred
                .unwrap_or_else(|| suspended(&self.schedule, job.letter, &group, &end, now));
            decided.extend(unanswered(&self.schedule, job.letter, &group, &end, now));
            let left = left_waiting(&group, &end, &decided);
            let remember = || {
                if let Some((recipients, cause)) = &left {
                    timing.wait(recipients, *cause);
                }
            };
            if end.results.is_empty() && decided.is_empty() {
                record_postponed(end.postponed.as_ref(), now);
                remember();
                return postponed;
            }
            if let Some(to) = group.to().filter(|_| !is_unresolved) {
                self.metrics.attempted(to, job.letter, &end.results, began);
            }
            let ended = self.conclude(job, &timing, end, decided, resubmitted).await;
            remember();
            ended.earlier(postponed)
        };
        timing.stopwatch.timing(attempt.instrument(span)).await
    }

    /// Names the outages that have kept a due group from starting: that of the message's shard, which this process
    /// must follow and read, and that of its mailboxes, which postpones it. A group from a line has waited for its site.
    fn charge_outages(&self, job: &Job<'_>, group: &Group) {
        let first = group.recipients().first();
        let Some(state) = first.and_then(|first| state_of(job.letter, *first)) else {
            return;
        };
        let wait = Duration::from_millis(now_ms().saturating_sub(state.next_attempt_ms));
        let own = job.id.shard().get();
        self.store.waited_for(own, wait);
        if let Group::Local { shard, .. } = group
            && *shard != own
        {
            self.store.waited_for(*shard, wait);
        }
    }

    /// Records a delay notice for a parked group, if one is due. Its line wakes it. A group that was withdrawn
    /// from its site for the notice has no entry, and comes up again because it stays due.
    async fn wait_in_line(
        &self,
        job: &Job<'_>,
        timing: &Timing<'_>,
        group: &Group,
        reason: &Reply,
    ) -> Next {
        let now = now_ms();
        let decided = parked(&self.schedule, job.letter, group, reason, now);
        if decided.is_empty() {
            record_postponed(None, now);
            mark::text(&Span::current(), "mail.reason", reason);
            let cause = if job.has_seat {
                Cause::LINE
            } else {
                Cause::TURN
            };
            timing.wait(group.recipients(), cause);
            return Next::Done;
        }
        let end = GroupEnd::results(Vec::new());
        self.conclude(job, timing, end, decided, None).await
    }

    pub(crate) fn parent<'a>(&self, id: QueueId, letter: &'a Letter) -> Parent<'a> {
        Parent {
            id,
            letter,
            lifetime: self.schedule.lifetime,
        }
    }

    /// The attempt for a redirect or a vacation reply whose recipients are bare addresses.
    async fn resolve(
        &self,
        job: &Job<'_>,
        recipients: &[u32],
        memory: &mut Reserved,
    ) -> (GroupEnd, Option<NewLetter>) {
        let services = (&*self.store, &*self.notifier.routing, &self.metrics);
        let limit = self.recipients_limit;
        let parent = self.parent(job.id, job.letter);
        match resubmit(services, parent, recipients, limit, memory).await {
            Ok((results, new)) => (GroupEnd::results(results), new),
            Err(error) => {
                tracing::debug!(queue_id = %job.id, %error, "recipients cannot be resolved yet");
                (
                    GroupEnd::postponed(Postponed::briefly(self.internal_retry)),
                    None,
                )
            }
        }
    }

    async fn attempt(&self, job: &Job<'_>, group: &Group, turn: Turn, tenure: &Tenure) -> Delivery {
        let end = match group {
            Group::Local { shard, recipients } => {
                self.deliver_locally(job, *shard, recipients).await
            }
            Group::Remote { domain, recipients } if !job.has_seat => {
                let remote = &self.remote;
                return remote.park_unrouted(job.id, job.letter, domain, recipients, turn);
            }
            Group::Remote { domain, recipients } => {
                let letter = (job.letter, job.prefetched.clone());
                let (remote, turn) = (&self.remote, (turn, job.asked));
                return remote
                    .deliver(job.id, letter, domain, recipients, tenure, turn)
                    .await;
            }
            // `group` has passed them to `treat`.
            Group::Treated { .. } => GroupEnd::postponed(Postponed::briefly(self.internal_retry)),
            Group::Broken { recipients } => {
                let reply = Reply::new(553, EnhancedStatus::permanent(1, 3), "not an address");
                refused(recipients, &reply)
            }
            Group::Cancelled { recipients } => {
                let results = recipients
                    .iter()
                    .map(|&one| cancelled::result(job.letter, one));
                GroupEnd::results(results.collect())
            }
        };
        Delivery::Ended(end)
    }
}

struct Job<'a> {
    id: QueueId,
    letter: &'a Letter,
    prefetched: Option<Prefetched>,
    joint: Joint,
    asked: Option<Asked>,
    /// Without a seat, its remote groups are parked before they are routed.
    has_seat: bool,
    is_review: bool,
    lease: &'a Lease,
    settler: &'a Settler,
    visit: Visit<'a>,
}

/// A group that one task tries.
struct Claimed<'a> {
    group: Group,
    turn: Turn,
    tenure: Tenure,
    claim: Claim<'a>,
}

/// The end of a group that is given up without asking anybody.
fn refused(recipients: &[u32], reply: &Reply) -> GroupEnd {
    let results = recipients
        .iter()
        .map(|&one| RecipientResult::ours(one, reply));
    GroupEnd::results(results.collect())
}
