//! Plans, lines and flights together, on virtual time. Each recipient is a group of its own.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{LocalBoxFuture, join_all};

use super::*;
use crate::flight::Claim;
use crate::lines::{Arrival, Limits, Turn, Unrouted, Verdict};

const SHARD: ShardId = ShardId::new(1);
const HORIZON: u64 = 50;
const ENTRIES: usize = 10_000;
/// Stands for a mailbox. The other numbers are lanes.
const LOCAL: usize = 0;
/// From this lane on, nothing starts until all other recipients are delivered.
const BLOCKED: usize = 3;
/// From this lane on, an attempt starts, but gets no greeting until then.
const SILENT: usize = 1_000;
/// From this lane on, routing does not answer until then.
const DEAD_DNS: usize = 2_000;
const SCHEDULE: Schedule = Schedule {
    min_backoff: Duration::from_secs(300),
    max_backoff: Duration::from_secs(4_000),
    jitter: 0.0,
    lifetime: Duration::from_secs(400_000),
    delay_notice: None,
};

thread_local! {
    /// The world's time, for the guards of the lines.
    static NOW: Cell<u64> = const { Cell::new(0) };
}

#[derive(Clone, Copy)]
struct Recipient {
    lane: usize,
    /// `None` once it is delivered.
    due_ms: Option<u64>,
    is_sending: bool,
    first_start_ms: Option<u64>,
}

struct World {
    now: u64,
    rng: fastrand::Rng,
    store: BTreeMap<QueueId, Vec<Recipient>>,
    events: VecDeque<(QueueId, u64)>,
    planned: VecDeque<(QueueId, Next)>,
    is_blocked: bool,
    /// The most tasks at once.
    active: usize,
    reads: usize,
}

type Shared = RefCell<World>;

fn flow(id: QueueId) -> Flow {
    let sender = id.unix_millis() % 3;
    let bulk = sender == 0;
    Flow {
        customer: 0,
        sender,
        bulk,
    }
}

/// A message's time in the index.
fn earliest(recipients: &[Recipient]) -> Option<u64> {
    recipients.iter().filter_map(|it| it.due_ms).min()
}

fn route_key(recipients: &[Recipient]) -> u64 {
    match recipients {
        [only] => only.lane as u64,
        _ => 0,
    }
}

fn one_in(world: &Shared, cases: u32) -> bool {
    world.borrow_mut().rng.u32(..cases) == 0
}

fn plan_in(world: &Shared, id: QueueId, wait: u64) {
    let mut world = world.borrow_mut();
    let next = Next::Postponed(world.now + wait);
    world.planned.push_back((id, next));
}

async fn delay(world: &Shared) {
    while !one_in(world, 3) {
        futures::pending!();
    }
}

async fn unblocked(world: &Shared) {
    while world.borrow().is_blocked {
        futures::pending!();
    }
}

/// As `Desk::work`.
async fn work(world: &Shared, lines: &Arc<Lines>, wake: Wake) {
    let (id, is_review) = (wake.id, wake.is_review);
    let loader = wake.flight.load(is_review || wake.place.is_some()).await;
    delay(world).await;
    world.borrow_mut().reads += 1;
    let record = world.borrow().store[&id].clone();
    delay(world).await;
    drop(wake.reading);
    if one_in(world, 20) {
        if is_review {
            lines.forget(id);
        }
        plan_in(world, id, 5);
        return;
    }
    let now = world.borrow().now;
    let times = record.iter().filter_map(|it| it.due_ms);
    if let Some(later) = times.filter(|at| *at > now).min() {
        let plan = (id, Next::Scheduled(later));
        world.borrow_mut().planned.push_back(plan);
    }
    let is_due = |index: &u32| record[*index as usize].due_ms.is_some_and(|at| at <= now);
    let due = (0..record.len() as u32).filter(is_due);
    let due = due.filter(|it| !loader.in_flight.contains(it));
    let (local, due): (Vec<u32>, Vec<u32>) = due.partition(|it| record[*it as usize].lane == LOCAL);
    let take_seat = || wake.seat.or_else(|| lines.try_seat(flow(id)));
    let seat = (!due.is_empty()).then(take_seat).flatten();
    let lanes: Vec<String> = record.iter().map(|it| it.lane.to_string()).collect();
    let groups: Vec<&[u32]> = due.chunks(1).collect();
    let turns = lines.turns(id, wake.place, &groups, &loader.in_flight);
    let mut attempts = Vec::new();
    let local = local.iter().map(|it| (it, Turn::New));
    for (&recipient, turn) in due.iter().zip(turns).chain(local) {
        if is_review || !matches!(turn, Turn::Waiting(_)) {
            let arrival = Arrival {
                id,
                recipient,
                flow: flow(id),
                lane: &lanes[recipient as usize],
                is_limited: true,
                interval_ms: None,
                route_key: route_key(&record),
                deadlines: Deadlines {
                    notice_ms: u64::MAX,
                    expiry_ms: u64::MAX,
                },
            };
            let claim = loader.claim(&[recipient], None);
            attempts.push(attempt(world, lines, arrival, turn, seat.as_ref(), claim));
        }
    }
    drop(loader);
    join_all(attempts).await;
}

async fn attempt(
    world: &Shared,
    lines: &Arc<Lines>,
    arrival: Arrival<'_>,
    turn: Turn,
    seat: Option<&Seat>,
    claim: Claim<'_>,
) {
    delay(world).await;
    let lane = world.borrow().store[&arrival.id][arrival.recipient as usize].lane;
    let next = if lane == LOCAL {
        send(world, arrival, lane, None).await
    } else if seat.is_none() {
        let message = Unrouted {
            id: arrival.id,
            flow: arrival.flow,
            route_key: arrival.route_key,
            notice_ms: u64::MAX,
        };
        assert_eq!(
            lines.park_unrouted(message, turn, NOW.get()),
            Verdict::Parked
        );
        Next::Done
    } else {
        if lane >= DEAD_DNS {
            unblocked(world).await;
        }
        match lines.enter(&arrival, turn, NOW.get()) {
            Verdict::Placed(place) => send(world, arrival, lane, Some(place)).await,
            Verdict::Parked => Next::Done,
            _ => panic!("refused"),
        }
    };
    if one_in(world, 4) {
        delay(world).await;
    }
    if claim.release() {
        plan_in(world, arrival.id, 0);
    }
    world.borrow_mut().planned.push_back((arrival.id, next));
}

async fn send(world: &Shared, arrival: Arrival<'_>, lane: usize, place: Option<Place>) -> Next {
    let (id, index) = (arrival.id, arrival.recipient as usize);
    if (BLOCKED..SILENT).contains(&lane) {
        unblocked(world).await;
    }
    delay(world).await;
    let now = world.borrow().now;
    if one_in(world, 10) {
        return Next::Postponed(now + 3);
    }
    if let Some(start) = place.as_ref().map(Place::releaser) {
        start();
    }
    {
        let mut world = world.borrow_mut();
        let recipient = &mut world.store.get_mut(&id).expect("known")[index];
        assert!(!recipient.is_sending, "started twice");
        assert!(recipient.due_ms.is_some_and(|at| at <= now), "not due");
        recipient.is_sending = true;
        recipient.first_start_ms.get_or_insert(now);
    }
    if lane >= SILENT {
        unblocked(world).await;
    }
    delay(world).await;
    settle(&mut world.borrow_mut(), id, index)
}

/// Records a delivery or a deferral, as the store does.
fn settle(world: &mut World, id: QueueId, index: usize) -> Next {
    let again_ms = world.now + world.rng.u64(1..3 * HORIZON);
    let again_ms = (world.rng.u32(..4) == 0).then_some(again_ms);
    let record = world.store.get_mut(&id).expect("known");
    let before = earliest(record);
    record[index].due_ms = again_ms;
    record[index].is_sending = false;
    if let Some(after) = earliest(record).filter(|after| Some(*after) != before) {
        world.events.push_back((id, after));
    }
    again_ms.map_or(Next::Done, Next::Scheduled)
}

/// Only the first listing of a lease has the messages that are due: no later one may hide a forgotten recipient.
fn list(world: &World, plans: &mut Plans, is_first: bool) {
    let until_ms = world.now + HORIZON;
    plans.agenda.extend(until_ms);
    let rows = world.store.iter().filter_map(|(&id, record)| {
        let due_ms = earliest(record).filter(|at| *at <= until_ms)?;
        let hints = is_first.then_some((flow(id), route_key(record)));
        (is_first || due_ms > world.now).then_some(Due { id, due_ms, hints })
    });
    plans.listed(rows.collect(), world.now);
}

/// Lets a millisecond pass, in which events and plans may arrive. False if all recipients are delivered.
fn tick(world: &mut World, plans: &mut Plans) -> bool {
    world.now += 1;
    NOW.set(world.now);
    if world.now.is_multiple_of(10) {
        list(world, plans, false);
    }
    // An operator's command that leaves the due time as it is. Later ones would hide a forgotten recipient.
    let id = QueueId::mint(SHARD, world.rng.u64(..400), 0).expect("fits");
    if let Some(record) = world.store.get(&id)
        && let Some(due_ms) = earliest(record)
        && world.now < 300
    {
        world.events.push_back((id, due_ms));
    }
    if world.rng.bool() {
        for (id, due_ms) in world.events.drain(..) {
            plans.told(id, due_ms, world.now);
        }
    }
    if world.rng.bool() {
        for (id, next) in world.planned.drain(..) {
            plans.plan(id, next);
        }
    }
    let recipients = world.store.values().flatten();
    let pending = recipients.filter(|it| it.due_ms.is_some());
    let first_lane = pending.map(|it| it.lane).min();
    world.is_blocked = first_lane.is_some_and(|lane| lane < BLOCKED);
    first_lane.is_some()
}

/// Works under one lease. True if everything was done before the lease ended at `until_ms`.
fn hold_lease(world: &Shared, lines: &Arc<Lines>, epoch: u64, until_ms: u64) -> bool {
    lines.open(SHARD, epoch);
    let mut plans = Plans::new(SHARD, Arc::clone(lines), SCHEDULE, 1_000, HORIZON);
    list(&world.borrow(), &mut plans, true);
    let mut tasks: Vec<(QueueId, LocalBoxFuture<'_, ()>)> = Vec::new();
    while world.borrow().now < until_ms {
        let is_pending = tick(&mut world.borrow_mut(), &mut plans);
        if !is_pending && tasks.is_empty() && plans.parked() == 0 {
            return true;
        }
        let now = world.borrow().now;
        while tasks.len() < world.borrow().active
            && plans.has_work(now)
            && let Some(wake) = plans.next_wake(now)
        {
            tasks.push((wake.id, work(world, lines, wake).boxed_local()));
        }
        tasks.retain_mut(|(id, task)| {
            let has_ended = task.as_mut().now_or_never().is_some();
            if has_ended {
                plans.ended(*id, Next::Done, now);
            }
            !has_ended
        });
    }
    lines.close(SHARD, epoch);
    false
}

/// A world in which message n is due for recipients in the lanes `messages[n]`.
fn world(
    rng: fastrand::Rng,
    messages: Vec<Vec<usize>>,
    places: usize,
    active: usize,
) -> (Shared, Arc<Lines>) {
    let recipient = |lane| Recipient {
        lane,
        due_ms: Some(0),
        is_sending: false,
        first_start_ms: None,
    };
    let store = (0..).zip(messages).map(|(n, lanes)| {
        let id = QueueId::mint(SHARD, n, 0).expect("fits");
        (id, lanes.into_iter().map(recipient).collect())
    });
    let world = World {
        now: 0,
        rng,
        store: store.collect(),
        events: VecDeque::new(),
        planned: VecDeque::new(),
        is_blocked: true,
        active,
        reads: 0,
    };
    let limits = Limits {
        places,
        active,
        entries: ENTRIES,
        grace_ms: 0,
    };
    (RefCell::new(world), Lines::new(limits, || NOW.get()))
}

fn free_seats(lines: &Arc<Lines>) -> usize {
    let flows = (0..).map(|sender| Flow {
        customer: 0,
        sender,
        bulk: false,
    });
    let seats: Vec<Seat> = flows.map_while(|flow| lines.try_seat(flow)).collect();
    seats.len()
}

#[test]
fn silent_destinations_delay_neither_local_mail_nor_other_senders() {
    /// By this time the flood has been read, and waits.
    const LATER_MS: u64 = 400;
    for (seed, size) in (0..).zip([90, 90, 90, 900]) {
        let mut rng = fastrand::Rng::with_seed(seed);
        // Two flows flood, one of them marked as bulk. Some of their messages also have a local recipient.
        let message = |n: usize| {
            let bad = [BLOCKED, SILENT, DEAD_DNS][rng.usize(..3)] + rng.usize(..size / 3);
            match n % 3 {
                2 if n < 30 => vec![rng.usize(..BLOCKED)],
                2 => Vec::new(),
                _ if n < 10 || n + 10 > size => vec![bad, LOCAL],
                _ => vec![bad],
            }
        };
        let messages = (0..size).map(message).collect();
        let (world, lines) = world(rng, messages, 20, 60);
        for recipient in world.borrow_mut().store.values_mut().flatten() {
            if recipient.lane < BLOCKED {
                recipient.due_ms = Some(LATER_MS);
            }
        }
        assert!(hold_lease(&world, &lines, 1, 20_000), "seed {seed}");
        let world = world.into_inner();
        let good = world
            .store
            .values()
            .flatten()
            .filter(|it| it.lane < BLOCKED);
        let last_ms = good.filter_map(|it| it.first_start_ms).max();
        assert!(last_ms < Some(LATER_MS + 100), "seed {seed}: {last_ms:?}");
        assert!(world.reads < 4 * size, "seed {seed}: {} reads", world.reads);
        assert_eq!((lines.free_entries(), free_seats(&lines)), (ENTRIES, 45));
    }
}

#[test]
fn no_recipient_is_started_twice_or_forgotten_and_no_place_leaks() {
    for seed in 0..18 {
        let mut rng = fastrand::Rng::with_seed(seed);
        // With few seats, a blocked lane would stop its senders' other mail.
        let (active, lanes) = match seed < 12 {
            true => (4_000, BLOCKED + 1),
            false => (rng.usize(2..16), BLOCKED),
        };
        let message = |_| (0..rng.usize(1..4)).map(|_| rng.usize(..lanes)).collect();
        let messages = (0..100).map(message).collect();
        let (places, lost_ms) = (rng.usize(2..8), rng.u64(1..100));
        let (world, lines) = world(rng, messages, places, active);
        hold_lease(&world, &lines, 1, lost_ms);
        assert_eq!(lines.free_entries(), ENTRIES, "seed {seed}");
        {
            let mut world = world.borrow_mut();
            world.events.clear();
            world.planned.clear();
            for recipient in world.store.values_mut().flatten() {
                recipient.is_sending = false;
            }
        }
        assert!(hold_lease(&world, &lines, 2, 20_000), "seed {seed}");
        assert_eq!(lines.free_entries(), ENTRIES, "seed {seed}");
        assert_eq!(free_seats(&lines), active * 3 / 4, "seed {seed}");
        assert!(lines.lengths().is_empty(), "seed {seed}");
    }
}

#[test]
fn the_earliest_time_counts() {
    let next = Next::Done
        .earlier(Next::Scheduled(20))
        .earlier(Next::Postponed(10));
    assert_eq!(next, Next::Postponed(10));
    assert_eq!(Next::Done.earlier(Next::Done), Next::Done);
}
