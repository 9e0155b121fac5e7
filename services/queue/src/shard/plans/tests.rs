//! Plans, lines and flights together, on virtual time. Each recipient is a group of its own.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use futures::FutureExt;
use futures::future::{LocalBoxFuture, join_all};
use postino_proto::Flow;

use super::*;
use crate::QueueConfig;
use crate::shard::flight::Claim;
use crate::shard::lines::{Arrival, Limits, Turn, Verdict};

const SHARD: ShardId = ShardId::new(1);
const HORIZON: u64 = 50;
const LANES: [&str; 3] = ["a", "b", "blocked"];
/// This lane starts nothing until all other recipients are delivered.
const BLOCKED: usize = 2;

#[derive(Clone, Copy)]
struct Recipient {
    lane: usize,
    /// `None` once it is delivered.
    due_ms: Option<u64>,
    is_sending: bool,
}

struct World {
    now: u64,
    rng: fastrand::Rng,
    store: BTreeMap<QueueId, Vec<Recipient>>,
    events: VecDeque<(QueueId, u64)>,
    planned: VecDeque<(QueueId, Next)>,
    is_blocked: bool,
}

type Shared = RefCell<World>;

fn flow(id: QueueId) -> Flow {
    let sender = id.unix_millis() % 3;
    let bulk = sender == 0;
    Flow { sender, bulk }
}

/// A message's time in the index.
fn earliest(recipients: &[Recipient]) -> Option<u64> {
    recipients.iter().filter_map(|it| it.due_ms).min()
}

fn route_key(recipients: &[Recipient]) -> u64 {
    match recipients {
        [only] => only.lane as u64 + 1,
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

/// As `Desk::work`.
async fn work(world: &Shared, lines: &Arc<Lines>, wake: Wake) {
    let (id, is_review) = (wake.id, wake.is_review);
    let loader = wake.flight.load(is_review || wake.place.is_some()).await;
    delay(world).await;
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
    let due: Vec<u32> = due.filter(|it| !loader.in_flight.contains(it)).collect();
    let groups: Vec<&[u32]> = due.chunks(1).collect();
    let turns = lines.turns(id, wake.place, &groups, &loader.in_flight);
    let mut attempts = Vec::new();
    for (&recipient, turn) in due.iter().zip(turns) {
        if is_review || !matches!(turn, Turn::Waiting(_)) {
            let arrival = Arrival {
                id,
                recipient,
                flow: flow(id),
                lane: LANES[record[recipient as usize].lane],
                is_limited: true,
                interval_ms: None,
                route_key: route_key(&record),
                deadlines: Deadlines {
                    notice_ms: u64::MAX,
                    expiry_ms: u64::MAX,
                },
            };
            let claim = loader.claim(&[recipient], None);
            attempts.push(attempt(world, lines, arrival, turn, claim));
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
    claim: Claim<'_>,
) {
    delay(world).await;
    let now = world.borrow().now;
    let next = match lines.enter(&arrival, turn, now) {
        Verdict::Placed(place) => send(world, arrival, place).await,
        Verdict::Parked => Next::Done,
        _ => panic!("refused"),
    };
    if one_in(world, 4) {
        delay(world).await;
    }
    if claim.release() {
        plan_in(world, arrival.id, 0);
    }
    world.borrow_mut().planned.push_back((arrival.id, next));
}

async fn send(world: &Shared, arrival: Arrival<'_>, place: Place) -> Next {
    let (id, index) = (arrival.id, arrival.recipient as usize);
    while arrival.lane == LANES[BLOCKED] && world.borrow().is_blocked {
        futures::pending!();
    }
    delay(world).await;
    let now = world.borrow().now;
    if one_in(world, 10) {
        return Next::Postponed(now + 3);
    }
    let start = place.releaser();
    start();
    {
        let mut world = world.borrow_mut();
        let recipient = &mut world.store.get_mut(&id).expect("known")[index];
        assert!(!recipient.is_sending, "started twice");
        assert!(recipient.due_ms.is_some_and(|at| at <= now), "not due");
        recipient.is_sending = true;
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
    let schedule = QueueConfig::default().schedule();
    let mut plans = Plans::new(SHARD, Arc::clone(lines), schedule, 1_000, HORIZON);
    list(&world.borrow(), &mut plans, true);
    let mut tasks: Vec<(QueueId, LocalBoxFuture<'_, ()>)> = Vec::new();
    while world.borrow().now < until_ms {
        let is_pending = tick(&mut world.borrow_mut(), &mut plans);
        if !is_pending && tasks.is_empty() && plans.parked() == 0 {
            return true;
        }
        let now = world.borrow().now;
        while plans.has_work(now)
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

#[test]
fn no_recipient_is_started_twice_or_forgotten_and_no_place_leaks() {
    const ENTRIES: usize = 10_000;
    for seed in 0..12 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let mut store = BTreeMap::new();
        for n in 0..100 {
            let count = rng.usize(1..4);
            let recipients = (0..count).map(|_| Recipient {
                lane: rng.usize(..LANES.len()),
                due_ms: Some(0),
                is_sending: false,
            });
            let id = QueueId::mint(SHARD, n, 0).expect("fits");
            store.insert(id, recipients.collect::<Vec<_>>());
        }
        let lines = Lines::new(Limits {
            places: rng.usize(2..8),
            active: 4_000,
            entries: ENTRIES,
            grace_ms: 0,
        });
        let lost_ms = rng.u64(1..100);
        let world = RefCell::new(World {
            now: 0,
            rng,
            store,
            events: VecDeque::new(),
            planned: VecDeque::new(),
            is_blocked: true,
        });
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
        assert!(lines.lengths().is_empty(), "seed {seed}");
    }
}
