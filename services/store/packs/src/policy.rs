//! When bodies move, and when packs are rewritten and deleted. It does no I/O.

use std::collections::BTreeSet;

use postino_proto::store::v1::{Pack, PackPin};

use crate::ObjectStorageConfig;

const SECOND: u64 = 1000;
const HOUR: u64 = 3600 * SECOND;

/// The settings, and the times that follow from them, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Policy {
    age: u64,
    /// Between two passes over a shard.
    pub(crate) interval: u64,
    /// Between two listings of a shard's objects.
    pub(crate) sweep_interval: u64,
    /// A dead pack stays this long for reads that are under way.
    grace: u64,
    /// A pack is rewritten once it has had garbage for this long.
    rewrite_after: u64,
}

/// Who else needs a shard's packs.
#[derive(Debug, Default)]
pub(crate) struct Claims {
    /// This cluster.
    pub(crate) cluster: String,
    pub(crate) adopted: BTreeSet<String>,
    pub(crate) pins: Vec<PackPin>,
}

/// What happens to a pack next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Its upload is not committed.
    Open,
    Keep,
    Rewrite,
    /// Another cluster wrote it, and may still use it.
    Foreign,
    /// Dead, but a backup needs it.
    Pinned,
    /// Dead, and within the grace period.
    Lingering,
    Delete,
}

impl Claims {
    pub(crate) fn owns(&self, pack: &Pack) -> bool {
        pack.cluster == self.cluster || self.adopted.contains(&pack.cluster)
    }

    /// Once this is false for a dead pack, it stays false: a later pin starts after the tombstone.
    fn pins(&self, pack: &Pack) -> bool {
        self.pins.iter().any(|pin| self.covers(pin, pack))
    }

    fn covers(&self, pin: &PackPin, pack: &Pack) -> bool {
        pack.size > 0
            && pack.dead_index > pin.from
            && (pin.upto == 0 || pack.begun_index <= pin.upto)
            // A restored backup has its own pin still open, but needs no pack of this cluster.
            && (pin.cluster == self.cluster || pack.cluster != self.cluster)
    }

    /// Whether the pack's object must exist, for the shard or for a backup of this cluster. A restored pin
    /// may be of a backup that the original has pruned since, with its objects.
    pub(crate) fn needs(&self, pack: &Pack) -> bool {
        let mut own = self.pins.iter().filter(|pin| pin.cluster == self.cluster);
        !pack.lost && (pack.live_bodies > 0 || own.any(|pin| self.covers(pin, pack)))
    }
}

impl Policy {
    pub(crate) fn new(config: &ObjectStorageConfig) -> Self {
        let (age, within) = (config.age.as_millis(), config.delete_within.as_millis());
        let interval = (age.min(within) / 10).clamp(SECOND, HOUR);
        let grace = (within / 4).min(HOUR);
        Self {
            age,
            interval,
            sweep_interval: (within / 4).min(24 * HOUR),
            grace,
            // The last quarter is for the work itself.
            rewrite_after: (within / 4 * 3).saturating_sub(grace + 2 * interval),
        }
    }

    /// The date up to which messages move. It advances by a quarter of the age at a time, so that many
    /// messages of a mailbox share a pack. Shards advance at different times.
    pub(crate) fn cutoff(&self, shard: u32, now_ms: u64) -> i64 {
        let step = (self.age / 4).max(1);
        let phase = step / 64 * (u64::from(shard) * 27 % 64);
        let oldest = now_ms.saturating_sub(self.age);
        let cutoff = oldest.saturating_sub((oldest + phase) % step);
        i64::try_from(cutoff).unwrap_or(i64::MAX)
    }

    pub(crate) fn fate(&self, pack: &Pack, claims: &Claims, now_ms: u64) -> Fate {
        // A time that is this far in the future came from a wrong clock.
        let has_passed = |since: u64, wait: u64| now_ms.abs_diff(since) >= wait;
        if pack.open {
            return Fate::Open;
        }
        if pack.lost {
            return Fate::Keep;
        }
        if !claims.owns(pack) {
            return Fate::Foreign;
        }
        if pack.dead_index > 0 {
            let is_pinned = pack.lent || claims.pins(pack);
            return match (is_pinned, has_passed(pack.dead_ms, self.grace)) {
                (true, _) => Fate::Pinned,
                (false, true) => Fate::Delete,
                (false, false) => Fate::Lingering,
            };
        }
        let wait = match pack.live_bytes <= pack.size / 2 {
            true => self.grace.min(self.rewrite_after),
            false => self.rewrite_after,
        };
        match pack.garbage_since_ms > 0 && has_passed(pack.garbage_since_ms, wait) {
            true => Fate::Rewrite,
            false => Fate::Keep,
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_config::Duration;

    use super::*;

    const DAY: u64 = 24 * HOUR;
    const NOW: u64 = 20_000 * DAY;

    fn policy() -> Policy {
        Policy::new(&ObjectStorageConfig::default())
    }

    fn claims(pins: &[(&str, u64, u64)]) -> Claims {
        let pin = |&(cluster, from, upto): &(&str, u64, u64)| PackPin {
            cluster: cluster.into(),
            from,
            upto,
            ..PackPin::default()
        };
        Claims {
            cluster: "own".into(),
            adopted: ["adopted".to_owned()].into(),
            pins: pins.iter().map(pin).collect(),
        }
    }

    /// In use from log index 10 to 20.
    fn dead(cluster: &str) -> Pack {
        Pack {
            cluster: cluster.into(),
            size: 100,
            begun_index: 10,
            dead_index: 20,
            dead_ms: NOW - DAY,
            ..Pack::default()
        }
    }

    #[test]
    fn a_dead_pack_is_deleted_only_if_it_is_ours_and_no_backup_needs_it() {
        for (cluster, pin, expected) in [
            ("own", ("own", 5, 9), Fate::Delete),
            ("own", ("own", 5, 10), Fate::Pinned),
            ("own", ("own", 5, 0), Fate::Pinned),
            ("own", ("own", 19, 30), Fate::Pinned),
            ("own", ("own", 21, 0), Fate::Delete),
            ("own", ("adopted", 5, 0), Fate::Delete),
            ("adopted", ("adopted", 5, 0), Fate::Pinned),
            ("adopted", ("own", 15, 16), Fate::Pinned),
            ("adopted", ("own", 21, 22), Fate::Delete),
            ("other", ("own", 21, 22), Fate::Foreign),
        ] {
            let fate = policy().fate(&dead(cluster), &claims(&[pin]), NOW);
            assert_eq!(fate, expected, "{cluster} {pin:?}");
        }
        let soon = policy().fate(&dead("own"), &claims(&[]), NOW - DAY + 1000);
        assert_eq!(soon, Fate::Lingering);
        let abandoned = Pack {
            size: 0,
            ..dead("own")
        };
        assert!(!claims(&[("own", 5, 0)]).needs(&abandoned));
        assert!(claims(&[("own", 5, 0)]).needs(&dead("other")));
        assert!(!claims(&[("other", 5, 0)]).needs(&dead("other")));
    }

    #[test]
    fn a_pack_is_rewritten_when_half_empty_or_in_time_for_the_limit() {
        let fate = |live_bytes, garbage_since_ms| {
            let pack = Pack {
                dead_index: 0,
                live_bytes,
                garbage_since_ms,
                ..dead("own")
            };
            policy().fate(&pack, &claims(&[]), NOW)
        };
        assert_eq!(fate(100, 0), Fate::Keep);
        assert_eq!(fate(99, NOW - 20 * DAY), Fate::Keep);
        assert_eq!(fate(99, NOW - 23 * DAY), Fate::Rewrite);
        assert_eq!(fate(50, NOW - 1000), Fate::Keep);
        assert_eq!(fate(50, NOW - HOUR), Fate::Rewrite);
    }

    #[test]
    fn the_waits_add_up_to_less_than_the_limit() {
        for seconds in [4, 10, 60, 3600, 86_400, 30 * 86_400] {
            let policy = Policy::new(&ObjectStorageConfig {
                delete_within: Duration::secs(seconds),
                ..ObjectStorageConfig::default()
            });
            let waits = policy.rewrite_after + policy.grace + 2 * policy.interval;
            assert!(waits <= seconds * SECOND / 4 * 3, "{policy:?}");
        }
    }

    #[test]
    fn a_message_moves_between_its_age_and_a_quarter_more() {
        for (shard, hours) in (1..70).zip((0..).step_by(7)) {
            let now = NOW + hours * HOUR;
            let age = now - policy().cutoff(shard, now).unsigned_abs();
            assert!((30 * DAY..30 * DAY / 4 * 5).contains(&age), "{age}");
        }
    }
}
