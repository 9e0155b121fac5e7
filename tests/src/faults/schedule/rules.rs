//! What each fault affects, and which faults may overlap.

use std::fmt;

use clap::ValueEnum as _;

use super::{Fault, Kind, STATELESS, Victim, Ways, store_name};

impl Kind {
    /// Whether a replica loses data. No other store may be damaged until it is repaired.
    pub fn destroys(self) -> bool {
        matches!(self, Self::Corrupt | Self::OldVolume | Self::OldVolumeCut)
    }

    /// Whether it matters only for mail that is read from table files.
    pub fn needs_tables(self) -> bool {
        matches!(self, Self::Eio | Self::Corrupt)
    }

    /// Whether it needs slow or stopped peers.
    pub fn needs_peers(self) -> bool {
        matches!(self, Self::Readers | Self::Receivers | Self::Uploaders)
    }

    /// The least number of stores that it needs. With fewer than three, a shard has one replica.
    pub fn stores(self) -> usize {
        match self {
            Self::Link => 2,
            _ if self.destroys() => 3,
            _ => 1,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

impl Victim {
    /// The names of the processes.
    pub fn names(self, stores: usize) -> Vec<String> {
        match self {
            Self::Store(number) => vec![store_name(number)],
            Self::Process(name) => vec![name.to_owned()],
            Self::Stores => (1..=stores).map(store_name).collect(),
        }
    }
}

impl Fault {
    /// The process whose state, clock or disk it changes. Network faults have none.
    fn victim(self, stores: usize) -> Option<Victim> {
        match self {
            Self::Kill(victim) | Self::Terminate(victim) | Self::Stop(victim) => Some(victim),
            Self::Clock(victim, _) => Some(victim),
            Self::Frozen(name) => Some(Victim::Process(name)),
            Self::Full(_) => Some(Victim::Store(stores)),
            Self::SlowSync(store, _) | Self::Hung(store) | Self::Eio(store) => {
                Some(Victim::Store(store))
            }
            Self::Corrupt(store) | Self::OldVolume(store, _) => Some(Victim::Store(store)),
            Self::Deaf(_) | Self::Mute(_) | Self::Slow(..) | Self::Stall(_) | Self::Cut(_) => None,
            Self::Reset(_) | Self::Port(_) | Self::Clients(_) | Self::Client(..) => None,
            Self::Link(..) | Self::Readers(_) | Self::Receivers(_) | Self::Uploaders(_) => None,
        }
    }

    /// The names of the processes whose state, clock or disk it changes.
    pub fn processes(self, stores: usize) -> Vec<String> {
        let victim = self.victim(stores);
        victim.map_or_else(Vec::new, |victim| victim.names(stores))
    }

    /// A quorum must do without one store of each list.
    pub fn impaired(self, stores: usize) -> Vec<Vec<usize>> {
        match self {
            Self::Deaf(store) | Self::Mute(store) | Self::Port(store) => vec![vec![store]],
            Self::Clients(store) | Self::Client(_, store) => vec![vec![store]],
            Self::Link(one, other) => vec![vec![one, other]],
            Self::Slow(ways, _) | Self::Stall(ways) | Self::Cut(ways) | Self::Reset(ways) => {
                match ways {
                    Ways::One(one, other) => vec![vec![one, other]],
                    Ways::From(store) | Ways::To(store) | Ways::Around(store) => vec![vec![store]],
                }
            }
            _ => match self.victim(stores) {
                Some(Victim::Store(store)) => vec![vec![store]],
                Some(Victim::Stores) => (1..=stores).map(|store| vec![store]).collect(),
                Some(Victim::Process(_)) | None => Vec::new(),
            },
        }
    }

    /// Whether `cluster status` must show it on a store, if it lasts.
    pub fn shows(self) -> bool {
        match self {
            // The store may work well enough.
            Self::Slow(..) | Self::Reset(_) | Self::Clock(..) => false,
            // The store knows only once it reads a corrupt block.
            Self::Corrupt(_) => false,
            // Routing calls only the replicas of shard 0 that it needs.
            Self::Client(name, _) => !name.starts_with("routing"),
            _ => true,
        }
    }

    /// Whether both may be active at once.
    pub fn may_overlap(self, other: Self, stores: usize) -> bool {
        let both = [self, other];
        let are = |kinds: &[Kind]| both.iter().all(|fault| kinds.contains(&fault.kind()));
        // These share routes, the proxy's state or the remote servers, so that one would undo the other.
        let share_a_mechanism = are(&[Kind::Deaf, Kind::Mute])
            || are(&[Kind::Slow, Kind::Stall, Kind::Cut, Kind::Reset])
            || are(&[Kind::Receivers]);
        let risk_a_copy = both.iter().any(|fault| fault.kind().destroys())
            && both.iter().all(|fault| !fault.impaired(stores).is_empty());
        let [ours, theirs] = both.map(|fault| fault.processes(stores));
        let share_a_process = ours.iter().any(|name| theirs.contains(name));
        let is_hit = |name: &&str| ours.iter().chain(&theirs).any(|hit| hit == name);
        let end_a_role = STATELESS.iter().any(|role| role.iter().all(is_hit));
        !(share_a_mechanism || risk_a_copy || share_a_process || end_a_role)
    }
}
