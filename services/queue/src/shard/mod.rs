//! Working one shard under its lease: what is due is started, what ends is planned again.

pub(crate) mod asked;
pub(crate) mod ended;
pub(crate) mod lease;
pub(crate) mod leases;
pub(crate) mod listing;
pub mod peers;
pub(crate) mod settle;
pub(crate) mod unsettled;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use postino_clock::now_ms;
use postino_scheduler::plans::{Next, Plans};
use postino_types::QueueId;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::{self, JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

use self::ended::Unfinished;
use self::listing::{Listed, News, Part, Reader};
use self::settle::{SettleSettings, Settler};
use self::unsettled::Predecessors;
use crate::delay::Waits;
use crate::lease::Lease;
use crate::work::{Desk, Holder, Scope};
use postino_scheduler::schedule::millis;

/// While many messages are parked, the whole index is listed only once in this many horizons.
const FULL_LISTING_HORIZONS: u64 = 10;

/// Settings of a shard's work.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShardSettings {
    /// How far ahead letters are kept in memory.
    pub(crate) horizon: Duration,
    /// Letters read at once.
    pub(crate) page: u32,
    /// Waiting letters in memory.
    pub(crate) waiting: usize,
    /// Time for what is under way when the shard is given back.
    pub(crate) handover: Duration,
    /// Wait after a call that failed.
    pub(crate) retry: Duration,
    /// Recording outcomes.
    pub(crate) settle: SettleSettings,
}

/// Works a shard until its lease is lost, or its tenure is leaving and what was begun has ended.
pub(crate) async fn work_shard(
    desk: Arc<Desk>,
    active: Arc<Semaphore>,
    settings: ShardSettings,
    lease: Lease,
    predecessors: Predecessors,
) -> Unfinished {
    let leave = lease.tenure.leaving().clone();
    let (settler, settling) = Settler::new(
        Arc::clone(&desk.store),
        lease.clone(),
        predecessors.clone(),
        settings.settle,
        desk.metrics.clone(),
    );
    let mut side_tasks = JoinSet::new();
    side_tasks.spawn(postino_telemetry::in_current_role(settling));
    let (news, events) = mpsc::channel(64);
    let waits = Arc::new(Waits::new(lease.vacancy));
    let reader = Reader {
        store: Arc::clone(&desk.store),
        lease: lease.clone(),
        settings,
        news,
        waits: Arc::clone(&waits),
    };
    let reader = Arc::new(reader);
    let following = Arc::clone(&reader).follow();
    let following = side_tasks.spawn(postino_telemetry::in_current_role(following));
    let lines = Arc::clone(&desk.remote.lines);
    let woken = lines.open(lease.shard, lease.epoch.get());
    let horizon_ms = millis(settings.horizon);
    let plans = Plans::new(
        lease.shard,
        lines,
        desk.schedule,
        settings.waiting,
        horizon_ms,
    );
    let (planner, planned) = mpsc::unbounded_channel();
    let holder = Holder {
        lease: lease.clone(),
        predecessors,
        settler,
        planner,
        waits,
    };
    let mut shard = Shard {
        desk,
        active,
        settings,
        lease,
        holder: Arc::new(holder),
        reader,
        plans,
        planned,
        letters: JoinSet::new(),
        tasks: HashMap::new(),
        counted: (0, 0),
        blocked_ms: None,
        covered: None,
        needs_hints: true,
        handover: None,
    };
    shard.run(events, &woken, &leave).await;
    shard.close_lines();
    following.abort();
    shard.finish().await;
    Unfinished {
        flights: shard.plans.flights(),
        _messages: std::mem::take(&mut shard.letters),
        _settler: side_tasks,
    }
}

struct Shard {
    desk: Arc<Desk>,
    active: Arc<Semaphore>,
    settings: ShardSettings,
    lease: Lease,
    holder: Arc<Holder>,
    reader: Arc<Reader>,
    plans: Plans,
    /// The next times of groups whose tasks still run.
    planned: mpsc::UnboundedReceiver<(QueueId, Next)>,
    letters: JoinSet<Next>,
    /// Which letter each task of `letters` works on: one that panics cannot say it itself.
    tasks: HashMap<task::Id, QueueId>,
    /// What the gauges were told: waiting and working letters.
    counted: (i64, i64),
    /// Since when there has been work of which none could start, in Unix milliseconds.
    blocked_ms: Option<u64>,
    covered: Option<Covered>,
    /// Whether events may have been lost since the last listing from the start.
    needs_hints: bool,
    handover: Option<Handover>,
}

/// The last listing, if it and those before it have covered the whole index. Times are Unix milliseconds.
#[derive(Clone, Copy)]
struct Covered {
    began_ms: u64,
    until_ms: u64,
    /// When the whole index is listed again.
    full_again_ms: u64,
}

/// The shard is being given back. Local deliveries go on while earlier attempts finish.
struct Handover {
    deadline: Instant,
    /// The tasks that began before it, and still run.
    earlier: HashSet<task::Id>,
}

impl Shard {
    async fn run(
        &mut self,
        mut events: mpsc::Receiver<News>,
        woken: &Notify,
        leave: &CancellationToken,
    ) {
        let mut listing: Option<task::JoinHandle<Option<Listed>>> = None;
        let mut list_again = Instant::now();
        // After a failure, not at once.
        let mut list_not_before = list_again;
        let mut is_following = false;
        let lost = self.lease.tenure.lost().clone();
        let activity = self.lease.tenure.activity().clone();
        while self
            .handover
            .as_ref()
            .is_none_or(|it| !it.earlier.is_empty())
        {
            let room = self.start_due();
            if room == Room::Free && self.letters.is_empty() {
                activity.end_work();
            }
            self.blocked_ms = match room {
                Room::Free => None,
                Room::Full | Room::AfterRenewal => self.blocked_ms.or(Some(now_ms())),
            };
            self.count();
            let may_list = listing.is_none() && self.handover.is_none();
            if may_list && Instant::now() >= list_not_before && self.wants_listing(list_again) {
                listing = Some(self.list());
                list_again = Instant::now() + self.settings.horizon / 2;
            }
            let awaits_listing = listing.is_none() && self.handover.is_none();
            let awaits_permit = room == Room::Full || self.plans.has_reviews();
            let due = self.plans.next_due_ms().filter(|_| room == Room::Free);
            let deadline = self.handover.as_ref().map(|it| it.deadline);
            tokio::select! {
                () = leave.cancelled(), if deadline.is_none() => self.begin_handover(),
                () = sleep_until(deadline.unwrap_or(list_again)), if deadline.is_some() => break,
                () = lost.cancelled() => break,
                () = until_ms(due) => {}
                () = sleep_until(list_again.max(list_not_before)), if awaits_listing => {}
                // Room for another letter may be made by another shard.
                () = sleep(Duration::from_millis(50)), if awaits_permit => {}
                () = activity.awake(), if room == Room::AfterRenewal => {}
                () = woken.notified() => {}
                Some((id, next)) = self.planned.recv() => self.plans.plan(id, next),
                Some(ended) = self.letters.join_next_with_id() => self.ended(ended),
                Some(news) = events.recv() => match news {
                    News::Letters(letters) => {
                        let now = now_ms();
                        for due in letters {
                            self.plans.told(due.id, due.due_ms, now);
                        }
                    }
                    News::Recent(letters) => self.plans.listed(letters, now_ms()),
                    News::Gap => {
                        // The first listing began before the events did, and would only be repeated.
                        if let Some(first) = listing.take_if(|_| !is_following) {
                            first.abort();
                        }
                        is_following = true;
                        self.covered = None;
                        self.needs_hints = true;
                        list_again = Instant::now();
                    }
                },
                listed = finished(&mut listing) => {
                    listing = None;
                    if self.handover.is_none() && !self.listed(listed) {
                        self.needs_hints = true;
                        list_not_before = Instant::now() + self.settings.retry;
                        list_again = list_not_before;
                    }
                }
            }
        }
        if let Some(listing) = listing {
            listing.abort();
        }
    }

    fn close_lines(&self) {
        let lines = &self.desk.remote.lines;
        lines.close(self.lease.shard, self.lease.epoch.get());
    }

    fn begin_handover(&mut self) {
        // First, so that no parked message of this shard gets the places that are freed next.
        self.close_lines();
        self.lease.tenure.leaving().cancel();
        self.handover = Some(Handover {
            deadline: Instant::now() + self.settings.handover,
            earlier: self.tasks.keys().copied().collect(),
        });
    }

    /// Starts the letters that are due, as far as there is room.
    fn start_due(&mut self) -> Room {
        while self.plans.has_work(now_ms()) {
            if !self.lease.tenure.activity().begin_work() {
                return Room::AfterRenewal;
            }
            if !self.lease.tenure.holds(Instant::now()) {
                return Room::Full;
            }
            let Ok(permit) = Arc::clone(&self.active).try_acquire_owned() else {
                return Room::Full;
            };
            let Some(wake) = self.plans.next_wake(now_ms()) else {
                break;
            };
            self.blocked_ms = None;
            let id = wake.id;
            let (desk, holder) = (Arc::clone(&self.desk), Arc::clone(&self.holder));
            let scope = match self.handover {
                Some(_) => Scope::Local,
                None => Scope::All,
            };
            let work = postino_telemetry::in_current_role(async move {
                let next = desk.work(wake, scope, &holder).await;
                drop(permit);
                next
            });
            let task = self.letters.spawn(work).id();
            self.tasks.insert(task, id);
        }
        Room::Free
    }

    fn ended(&mut self, ended: Result<(task::Id, Next), JoinError>) {
        let (task, next) = match ended {
            Ok((task, next)) => (task, Ok(next)),
            Err(error) => (error.id(), Err(error)),
        };
        if let Some(handover) = &mut self.handover {
            handover.earlier.remove(&task);
        }
        let Some(id) = self.tasks.remove(&task) else {
            return;
        };
        let now = now_ms();
        // What had no outcome recorded is due in the store as before, and is tried again.
        let next = next.unwrap_or_else(|error| {
            tracing::error!(queue_id = %id, %error, "processing of a message was aborted");
            Next::Postponed(now.saturating_add(millis(self.desk.schedule.min_backoff)))
        });
        self.plans.ended(id, next, now);
    }

    fn wants_listing(&self, list_again: Instant) -> bool {
        let agenda = &self.plans.agenda;
        let half_empty = agenda.waiting() < self.settings.waiting / 2;
        let half = millis(self.settings.horizon / 2);
        let near = agenda.horizon_ms() < now_ms().saturating_add(half);
        Instant::now() >= list_again || (half_empty && near)
    }

    /// Starts a listing. Parked messages stay due in the index; if there are many, it begins behind them.
    fn list(&mut self) -> task::JoinHandle<Option<Listed>> {
        let (now, horizon_ms) = (now_ms(), millis(self.settings.horizon));
        self.plans.review_late(now);
        let until_ms = now.saturating_add(horizon_ms);
        let resume_ms = self.plans.agenda.read_from_ms(now);
        let parked = self.plans.parked();
        let covered = self.covered.filter(|it| {
            resume_ms == 0
                && it.until_ms == self.plans.agenda.horizon_ms()
                && now < it.full_again_ms
                && parked >= self.settings.page as usize
        });
        let full_again_ms = now.saturating_add(horizon_ms.saturating_mul(FULL_LISTING_HORIZONS));
        self.covered = (resume_ms == 0).then_some(Covered {
            began_ms: now,
            until_ms,
            full_again_ms: covered.map_or(full_again_ms, |it| it.full_again_ms),
        });
        // Events that come while the index is read must not be taken for distant ones.
        self.plans.agenda.extend(until_ms);
        let describe = self.needs_hints || resume_ms != 0;
        self.needs_hints &= resume_ms != 0;
        let free = match describe {
            true => self.desk.remote.lines.free_entries(),
            false => 0,
        };
        // Letters that are worked on stand in the index, too.
        let known = self.plans.active() + parked;
        let part = Part {
            from_ms: covered.map_or(resume_ms, |it| it.began_ms.saturating_sub(horizon_ms)),
            until_ms,
            most: self
                .settings
                .waiting
                .saturating_add(known)
                .saturating_add(free),
            describe,
        };
        let reader = Arc::clone(&self.reader);
        let listing = async move { reader.list(part).await };
        tokio::spawn(postino_telemetry::in_current_role(listing))
    }

    /// Takes in what was read; false if it has to be read again.
    fn listed(&mut self, listed: Option<Listed>) -> bool {
        let Some(listed) = listed else {
            self.plans.agenda.retract(0);
            return false;
        };
        self.plans.agenda.retract(listed.complete_until_ms);
        if let Some(began_ms) = listed.whole_at_ms {
            self.plans.review_missing(&listed.letters, began_ms);
        }
        self.plans.listed(listed.letters, now_ms());
        listed.failed.is_none()
    }

    /// Waits for what is under way, until the handover times out or the lease is lost.
    async fn finish(&mut self) {
        let lost = self.lease.tenure.lost().clone();
        let deadline = self.handover.as_ref().map(|it| it.deadline);
        let deadline = deadline.unwrap_or_else(|| Instant::now() + self.settings.handover);
        let rest = async { while self.letters.join_next().await.is_some() {} };
        tokio::select! {
            ended = timeout_at(deadline, rest) => {
                if ended.is_err() {
                    tracing::warn!("the handover has timed out; replies are still awaited");
                }
            }
            () = lost.cancelled() => {}
        }
    }

    fn count(&mut self) {
        let now = (
            as_gauge(self.plans.agenda.waiting() + self.plans.parked()),
            as_gauge(self.plans.active()),
        );
        self.desk.metrics.waiting.inc_by(now.0 - self.counted.0);
        self.desk.metrics.active.inc_by(now.1 - self.counted.1);
        self.counted = now;
        // Without a letter that is due, this comes round for the next listing.
        let listing_ms = now_ms().saturating_add(millis(self.settings.horizon));
        let next_ms = self.plans.next_due_ms().unwrap_or(u64::MAX);
        let next_ms = next_ms.min(self.blocked_ms.unwrap_or(u64::MAX));
        let next_times = &self.desk.metrics.next_times;
        next_times.set(self.lease.shard, next_ms.min(listing_ms));
    }
}

impl Drop for Shard {
    fn drop(&mut self) {
        self.close_lines();
        self.desk.metrics.waiting.inc_by(-self.counted.0);
        self.desk.metrics.active.inc_by(-self.counted.1);
        self.desk.metrics.next_times.remove(self.lease.shard);
    }
}

/// Whether another letter may be started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Room {
    Free,
    Full,
    /// The lease needs a confirmed renewal first.
    AfterRenewal,
}

fn as_gauge(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

async fn until_ms(due_ms: Option<u64>) {
    match due_ms {
        Some(due_ms) => sleep(Duration::from_millis(due_ms.saturating_sub(now_ms()))).await,
        None => std::future::pending().await,
    }
}

async fn finished(listing: &mut Option<task::JoinHandle<Option<Listed>>>) -> Option<Listed> {
    match listing {
        Some(listing) => listing.await.ok().flatten(),
        None => std::future::pending().await,
    }
}
