//! Which fault comes when: made from a seed, so that a run can be repeated.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use clap::ValueEnum;
use fastrand::Rng;

mod rules;
mod timing;

pub use timing::{Pace, needed, plan};

/// The two processes of each role other than the store.
pub const STATELESS: [[&str; 2]; 4] = [
    ["queue-1", "queue-2"],
    ["ingress-1", "ingress-2"],
    ["access-1", "access-2"],
    ["routing-1", "routing-2"],
];

/// The name of a store's process.
pub fn store_name(number: usize) -> String {
    format!("store-{number}")
}

/// What may happen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Kind {
    /// `kill -9` of a process, or of all stores at once, as by a power cut.
    Kill,
    /// SIGTERM.
    Terminate,
    /// SIGSTOP, and SIGCONT later.
    Stop,
    /// No other host's packets reach a store.
    Deaf,
    /// None of a store's packets reach another host.
    Mute,
    /// What stores send to each other takes long.
    Slow,
    /// What stores send to each other is held back, and comes all at once.
    Stall,
    /// What one store sends to another is lost, while the other way works.
    Cut,
    /// Connections between stores are reset, again and again.
    Reset,
    /// The wall clock of a process jumps, and jumps back later.
    Clock,
    /// A store's disk has too little room.
    Full,
    /// Each sync of a store takes 1.5 to 4 s.
    SlowSync,
    /// A store's syncs do not return.
    Hung,
    /// Reads of a store's files fail with EIO.
    Eio,
    /// Bits flip in a store's table files.
    Corrupt,
    /// A store restarts on an earlier snapshot of its volume.
    OldVolume,
    /// The same, and another store is cut off from the snapshot until the restart.
    OldVolumeCut,
    /// Packets to a store's port are dropped, while its own connections work.
    Port,
    /// No routing, queue, ingress or access process reaches one store.
    Clients,
    /// One such process does not reach one store.
    Client,
    /// The link between the leader of shard 0 and one other store is cut.
    Link,
    /// SIGSTOP of a routing, a queue, an ingress and an access process, one after the other.
    Frozen,
    /// IMAP and HTTP clients read a large message slowly, or stop reading.
    Readers,
    /// Remote SMTP servers read a large message slowly, or stop reading.
    Receivers,
    /// IMAP, SMTP and HTTP clients send a part of a large message, slowly or at once, and then nothing.
    Uploaders,
}

/// How fast peers move a large message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Speed {
    /// About 160 kB a second each.
    Slow,
    /// Not at all.
    Stopped,
}

/// Who it happens to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Victim {
    /// The store of this number, from 1.
    Store(usize),
    /// All stores at once.
    Stores,
    /// Another process, by its name.
    Process(&'static str),
}

/// Ways between stores, by their numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ways {
    /// From one store to another.
    One(usize, usize),
    /// From one store to all others.
    From(usize),
    /// From all others to one store.
    To(usize),
    /// From one store to all others, and back.
    Around(usize),
}

impl Ways {
    /// Whether the way from one store to another is one of them.
    pub fn has(self, from: usize, to: usize) -> bool {
        match self {
            Self::One(a, b) => (a, b) == (from, to),
            Self::From(a) => a == from,
            Self::To(b) => b == to,
            Self::Around(a) => a == from || a == to,
        }
    }
}

/// How much room is left on a full disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Left {
    /// Half of what the store keeps free.
    Half,
    /// An eighth of it.
    Eighth,
    /// None. The store must stop rather than lose anything.
    Nothing,
}

/// What happens, until it is undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// See [`Kind::Kill`].
    Kill(Victim),
    /// See [`Kind::Terminate`].
    Terminate(Victim),
    /// See [`Kind::Stop`].
    Stop(Victim),
    /// See [`Kind::Deaf`].
    Deaf(usize),
    /// See [`Kind::Mute`].
    Mute(usize),
    /// By so long; each piece by up to half as long again.
    Slow(Ways, Duration),
    /// See [`Kind::Stall`].
    Stall(Ways),
    /// See [`Kind::Cut`].
    Cut(Ways),
    /// See [`Kind::Reset`].
    Reset(Ways),
    /// By so many seconds.
    Clock(Victim, i64),
    /// The disk of the store that has one of its own.
    Full(Left),
    /// The store, and the delay of each sync.
    SlowSync(usize, Duration),
    /// See [`Kind::Hung`].
    Hung(usize),
    /// See [`Kind::Eio`].
    Eio(usize),
    /// See [`Kind::Corrupt`].
    Corrupt(usize),
    /// The store, and the one that is cut off meanwhile.
    OldVolume(usize, Option<usize>),
    /// See [`Kind::Port`].
    Port(usize),
    /// See [`Kind::Clients`].
    Clients(usize),
    /// The process, and the store.
    Client(&'static str, usize),
    /// The two stores. When it begins, both are shifted so that the first leads shard 0.
    Link(usize, usize),
    /// See [`Kind::Frozen`].
    Frozen(&'static str),
    /// See [`Kind::Readers`].
    Readers(Speed),
    /// See [`Kind::Receivers`].
    Receivers(Speed),
    /// See [`Kind::Uploaders`].
    Uploaders(Speed),
}

impl Fault {
    /// What kind of fault it is.
    pub fn kind(self) -> Kind {
        match self {
            Self::Kill(_) => Kind::Kill,
            Self::Terminate(_) => Kind::Terminate,
            Self::Stop(_) => Kind::Stop,
            Self::Deaf(_) => Kind::Deaf,
            Self::Mute(_) => Kind::Mute,
            Self::Slow(..) => Kind::Slow,
            Self::Stall(_) => Kind::Stall,
            Self::Cut(_) => Kind::Cut,
            Self::Reset(_) => Kind::Reset,
            Self::Clock(..) => Kind::Clock,
            Self::Full(_) => Kind::Full,
            Self::SlowSync(..) => Kind::SlowSync,
            Self::Hung(_) => Kind::Hung,
            Self::Eio(_) => Kind::Eio,
            Self::Corrupt(_) => Kind::Corrupt,
            Self::OldVolume(_, None) => Kind::OldVolume,
            Self::OldVolume(_, Some(_)) => Kind::OldVolumeCut,
            Self::Port(_) => Kind::Port,
            Self::Clients(_) => Kind::Clients,
            Self::Client(..) => Kind::Client,
            Self::Link(..) => Kind::Link,
            Self::Frozen(_) => Kind::Frozen,
            Self::Readers(_) => Kind::Readers,
            Self::Receivers(_) => Kind::Receivers,
            Self::Uploaders(_) => Kind::Uploaders,
        }
    }
}

/// One fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// Quiet time before it.
    pub after: Duration,
    /// What.
    pub fault: Fault,
    /// How long until it is undone.
    pub lasting: Duration,
    /// A second fault, which begins while this one lasts.
    pub second: Option<Second>,
}

/// A fault that overlaps another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Second {
    /// The time from the start of the first fault.
    pub after: Duration,
    /// The fault.
    pub fault: Fault,
    /// Its duration.
    pub lasting: Duration,
}

impl Step {
    /// Its one or two faults.
    pub fn faults(&self) -> impl Iterator<Item = Fault> {
        std::iter::once(self.fault).chain(self.second.map(|second| second.fault))
    }
}

/// The furthest that a clock jumps, seconds: every other one by an hour, as daylight saving has it, the
/// others by more than any letter lives, or is remembered.
const FURTHEST: [i64; 2] = [3600, 60 * 86_400];

/// Quiet time before a fault, milliseconds.
const QUIET: Range<u64> = 300..2500;

/// How long a brief fault lasts, milliseconds.
fn lasting(kind: Kind) -> Range<u64> {
    match kind {
        // A store looks at its disk once a second.
        Kind::Full => 2500..6000,
        // A process reads its clock's file once a second.
        Kind::Clock => 1500..6000,
        // Mail must flow after the snapshot.
        Kind::OldVolume | Kind::OldVolumeCut => 3000..6000,
        // The peers must log in, and fill their buffers.
        Kind::Readers | Kind::Receivers | Kind::Uploaders => 3000..6000,
        _ => 200..5500,
    }
}

/// How often each of these kinds came.
pub fn count(kinds: &[Kind], steps: &[Step]) -> BTreeMap<Kind, usize> {
    let of = |kind: &Kind| {
        let faults = steps.iter().flat_map(Step::faults);
        faults.filter(|fault| fault.kind() == *kind).count()
    };
    kinds.iter().map(|kind| (*kind, of(kind))).collect()
}

/// One fault of each kind, and one frozen process of each role.
fn turn(random: &mut Rng, stores: usize, kinds: &[Kind]) -> Vec<Step> {
    let mut kinds = kinds.to_vec();
    random.shuffle(&mut kinds);
    let mut steps = Vec::new();
    while let Some(kind) = kinds.pop() {
        if kind != Kind::Frozen {
            steps.push(step(random, kind, stores));
            continue;
        }
        for role in STATELESS {
            steps.push(Step {
                fault: Fault::Frozen(role[random.usize(..role.len())]),
                ..step(random, kind, stores)
            });
        }
    }
    steps
}

fn step(random: &mut Rng, kind: Kind, stores: usize) -> Step {
    let fault = match kind {
        Kind::Kill => Fault::Kill(match random.u32(..4) {
            0 => Victim::Stores,
            _ => victim(random, stores),
        }),
        Kind::Terminate => Fault::Terminate(victim(random, stores)),
        Kind::Stop => Fault::Stop(victim(random, stores)),
        Kind::Deaf => Fault::Deaf(random.usize(1..=stores)),
        Kind::Mute => Fault::Mute(random.usize(1..=stores)),
        Kind::Slow => Fault::Slow(ways(random, stores), millis(random, 20..1500)),
        Kind::Stall => Fault::Stall(ways(random, stores)),
        Kind::Cut => Fault::Cut(ways(random, stores)),
        Kind::Reset => Fault::Reset(ways(random, stores)),
        Kind::Clock => {
            let furthest = FURTHEST[random.usize(..FURTHEST.len())];
            let seconds = match random.bool() {
                true => random.i64(1..=furthest),
                false => -random.i64(1..=furthest),
            };
            Fault::Clock(victim(random, stores), seconds)
        }
        Kind::Full => Fault::Full(match random.u32(..3) {
            0 => Left::Half,
            1 => Left::Eighth,
            _ => Left::Nothing,
        }),
        Kind::SlowSync => Fault::SlowSync(random.usize(1..=stores), millis(random, 1500..4000)),
        Kind::Hung => Fault::Hung(random.usize(1..=stores)),
        Kind::Eio => Fault::Eio(random.usize(1..=stores)),
        Kind::Corrupt => Fault::Corrupt(random.usize(1..=stores)),
        Kind::OldVolume => Fault::OldVolume(random.usize(1..=stores), None),
        Kind::OldVolumeCut => {
            let (old, cut) = two(random, stores);
            Fault::OldVolume(old, Some(cut))
        }
        Kind::Port => Fault::Port(random.usize(1..=stores)),
        Kind::Clients => Fault::Clients(random.usize(1..=stores)),
        Kind::Client => Fault::Client(stateless(random), random.usize(1..=stores)),
        Kind::Link => {
            let (one, other) = two(random, stores);
            Fault::Link(one, other)
        }
        Kind::Frozen => Fault::Frozen(stateless(random)),
        Kind::Readers => Fault::Readers(speed(random)),
        Kind::Receivers => Fault::Receivers(speed(random)),
        Kind::Uploaders => Fault::Uploaders(speed(random)),
    };
    Step {
        after: millis(random, QUIET),
        fault,
        lasting: millis(random, lasting(kind)),
        second: None,
    }
}

/// Two different stores.
fn two(random: &mut Rng, stores: usize) -> (usize, usize) {
    let one = random.usize(..stores);
    (one + 1, (one + random.usize(1..stores)) % stores + 1)
}

fn stateless(random: &mut Rng) -> &'static str {
    let names = STATELESS.as_flattened();
    names[random.usize(..names.len())]
}

fn speed(random: &mut Rng) -> Speed {
    match random.bool() {
        true => Speed::Slow,
        false => Speed::Stopped,
    }
}

fn millis(random: &mut Rng, range: Range<u64>) -> Duration {
    Duration::from_millis(random.u64(range))
}

fn victim(random: &mut Rng, stores: usize) -> Victim {
    // The load is on the first of each role.
    let others = STATELESS.map(|[first, _]| first);
    match random.u32(..3) {
        0 => Victim::Process(others[random.usize(..others.len())]),
        _ => Victim::Store(random.usize(1..=stores)),
    }
}

fn ways(random: &mut Rng, stores: usize) -> Ways {
    let one = random.usize(1..=stores);
    match random.u32(..4) {
        0 if stores > 1 => {
            let other = random.usize(1..stores);
            Ways::One(one, if other < one { other } else { other + 1 })
        }
        1 => Ways::From(one),
        2 => Ways::To(one),
        _ => Ways::Around(one),
    }
}

#[cfg(test)]
mod tests;
