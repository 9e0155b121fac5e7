//! Purges the Raft logs by age. Their commands hold subjects, addresses and uploads, which must leave the disk
//! within `store.bodies.erase_within` of a purge. The database needs the second half of that time.
//!
//! Each node times its own entries, so no other node's clock counts. The Meta row `log-ages/`, shard has the
//! [`Stretch`]es of a log: the first index and the time, 8 bytes each.

use std::collections::BTreeMap;
use std::time::Duration;

use postino_store_db::{Db, DbError, Family, Key, Read, last_u64};
use postino_store_raft::{Group, RaftNode};
use postino_store_state::model::archive;
use postino_types::ShardId;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Stretches that begin within one deadline, at most.
const STRETCHES: u64 = 16;
/// A log that cannot be purged gets no more.
const MOST_STRETCHES: usize = 64;
/// The bounds of the pause between two looks.
const PAUSE: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(60)];

/// Entries that arrived at about the same time. It ends where the next one begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stretch {
    first: u64,
    /// When the first arrived, in Unix seconds.
    since: u64,
}

/// A replica's log at one look.
#[derive(Debug, Clone, Copy)]
struct Sight {
    last: u64,
    /// Nothing up to here is left to erase.
    clean: u64,
    /// On a leader: the last entry that all followers have.
    replicated: Option<u64>,
}

/// The ages of one log's entries.
#[derive(Debug, Clone, Default)]
struct Ages {
    stretches: Vec<Stretch>,
    /// The last index at the previous look of this process.
    seen: Option<u64>,
}

impl Ages {
    /// Notes new and purged entries. Returns up to where the log should be purged. Times are in seconds.
    fn look(&mut self, log: Sight, now: u64, within: u64) -> Option<u64> {
        let seen = self.seen.replace(log.last).unwrap_or(log.last);
        let stretches = &mut self.stretches;
        // The log may have been truncated, and the clock may have been ahead.
        stretches.retain(|it| it.first <= log.last && log.clean < log.last);
        for stretch in stretches.iter_mut() {
            stretch.since = stretch.since.min(now);
        }
        let first = match stretches.last() {
            None => Some(log.clean + 1),
            Some(newest) if now - newest.since <= within / STRETCHES => None,
            Some(_) => (stretches.len() < MOST_STRETCHES).then_some(seen + 1),
        };
        let first = first.filter(|first| *first <= log.last);
        stretches.extend(first.map(|first| Stretch { first, since: now }));
        let begun = stretches.partition_point(|it| it.first <= log.clean + 1);
        stretches.drain(..begun.saturating_sub(1));

        let older_than = |age: u64| {
            let young = stretches.iter().find(|it| now - it.since < age);
            young.map_or(log.last, |it| it.first - 1)
        };
        let expired = older_than(within / 2).min(log.replicated.unwrap_or(u64::MAX));
        // A follower that still lacks these gets a snapshot.
        let upto = expired.max(older_than(within / 4 * 3));
        (upto > log.clean).then_some(upto)
    }

    fn decode(row: &[u8]) -> Result<Self, DbError> {
        let stretch = |pair: &[u8]| {
            let (first, since) = pair.split_at(pair.len() / 2);
            Ok(Stretch {
                first: last_u64(first)?,
                since: last_u64(since)?,
            })
        };
        let stretches: Result<_, DbError> = row.chunks(16).map(stretch).collect();
        Ok(Self {
            stretches: stretches?,
            seen: None,
        })
    }

    fn encode(&self) -> Vec<u8> {
        let numbers = self.stretches.iter().flat_map(|it| [it.first, it.since]);
        numbers.flat_map(u64::to_be_bytes).collect()
    }
}

fn key(shard: ShardId) -> Key {
    Key::new().bytes(b"log-ages/").u32(shard.get())
}

/// Purges this node's logs by age until it stops. Does nothing if `within` is zero.
#[postino_boxed::boxed]
pub async fn run(
    db: Db,
    nodes: watch::Receiver<Option<RaftNode>>,
    within: Duration,
    stop: CancellationToken,
) {
    let (pause, within) = ((within / 64).clamp(PAUSE[0], PAUSE[1]), within.as_secs());
    let mut logs = BTreeMap::new();
    while within > 0 && !stop.is_cancelled() {
        let groups = nodes.borrow().as_ref().map(RaftNode::groups);
        let Some(groups) = groups else {
            stop.run_until_cancelled(tokio::time::sleep(PAUSE[0])).await;
            continue;
        };
        let db = db.clone();
        let looked = postino_task::blocking(move || {
            look_at_all(&db, &groups, &mut logs, within);
            logs
        });
        logs = looked.await.unwrap_or_default();
        stop.run_until_cancelled(tokio::time::sleep(pause)).await;
    }
}

fn look_at_all(db: &Db, groups: &[Group], logs: &mut BTreeMap<ShardId, Ages>, within: u64) {
    let (now, mut expired) = (postino_clock::now_ms() / 1000, Vec::new());
    for group in groups {
        match look(db, group, logs, now, within) {
            Ok(upto) => expired.extend(upto.map(|upto| (group, upto))),
            Err(error) => {
                tracing::warn!(shard = %group.shard(), %error, "the log cannot be purged by age");
            }
        }
    }
    // Before the purges, whose deadline runs from this time.
    let oldest = logs.values().filter_map(|it| it.stretches.first());
    db.set_oldest_log_entry(oldest.map(|it| it.since).min());
    for (group, upto) in expired {
        group.expire_log(upto);
    }
}

fn look(
    db: &Db,
    group: &Group,
    logs: &mut BTreeMap<ShardId, Ages>,
    now: u64,
    within: u64,
) -> Result<Option<u64>, DbError> {
    let (shard, status) = (group.shard(), group.status());
    let mut log = Sight {
        last: status.last_index,
        clean: status.purged_index,
        replicated: status.progress.iter().map(|it| it.matched).min(),
    };
    if log.clean < log.last {
        // The archive keeps a shard's last change, and its own commands after that, until the next change.
        let archive = archive::state(db, db.space(shard)?)?;
        if archive.is_on() && !archive.is_behind() && log.clean + 1 >= archive.upto {
            log.clean = log.clean.max(status.applied_index);
        }
    }
    let mut ages = match logs.get(&shard) {
        Some(ages) => ages.clone(),
        None => Ages::decode(&db.get(Family::Meta, key(shard))?.unwrap_or_default())?,
    };
    let before = ages.stretches.clone();
    let upto = ages.look(log, now, within);
    if ages.stretches != before {
        let mut batch = db.batch();
        batch.put(Family::Meta, key(shard), ages.encode());
        db.write(batch)?;
    }
    logs.insert(shard, ages);
    Ok(upto)
}

#[cfg(test)]
mod tests {
    use super::*;

    const WITHIN: u64 = 160;
    const YEAR: u64 = 365 * 86_400;

    fn log(clean: u64, last: u64) -> Sight {
        Sight {
            last,
            clean,
            replicated: None,
        }
    }

    #[test]
    fn each_entry_of_a_busy_log_goes_after_about_half_the_deadline_also_across_restarts() {
        let (mut ages, mut clean) = (Ages::default(), 0);
        // Entry N arrives in second N.
        for now in 1..1000 {
            if now % 37 == 0 {
                ages = Ages::decode(&ages.encode()).unwrap();
            }
            clean = ages.look(log(clean, now), now, WITHIN).unwrap_or(clean);
            assert!(now - clean <= WITHIN / 2 + 1, "{clean} at {now}");
            assert!(clean == 0 || now - clean >= WITHIN * 6 / 16, "{now}");
            assert!(ages.stretches.len() <= 10);
        }
    }

    #[test]
    fn an_idle_log_is_emptied_once_and_then_needs_nothing() {
        let mut ages = Ages::default();
        assert_eq!(ages.look(log(0, 7), 100, WITHIN), None);
        assert_eq!(ages.look(log(0, 7), 179, WITHIN), None);
        assert_eq!(ages.look(log(0, 7), 180, WITHIN), Some(7));
        for now in [181, YEAR] {
            assert_eq!(ages.look(log(7, 7), now, WITHIN), None);
            assert!(ages.stretches.is_empty());
        }
        assert_eq!(ages.look(log(7, 8), YEAR + 1, WITHIN), None);
    }

    #[test]
    fn a_follower_is_waited_for_but_not_until_the_deadline() {
        let mut ages = Ages::default();
        let mut look = |clean, now| {
            let replicated = Some(3);
            ages.look(
                Sight {
                    replicated,
                    ..log(clean, 7)
                },
                now,
                WITHIN,
            )
        };
        let purges = [look(0, 100), look(0, 180), look(3, 219), look(3, 220)];
        assert_eq!(purges, [None, Some(3), None, Some(7)]);
    }

    #[test]
    fn a_log_that_is_kept_shows_its_age_and_has_few_stretches() {
        let mut ages = Ages::default();
        for now in 1..10_000 {
            ages.look(log(0, now), now, WITHIN);
        }
        assert_eq!(ages.stretches[0], Stretch { first: 1, since: 1 });
        assert_eq!(ages.stretches.len(), MOST_STRETCHES);
    }

    #[test]
    fn a_wrong_clock_neither_delays_a_purge_nor_takes_newer_entries() {
        let mut ages = Ages::default();
        assert_eq!(ages.look(log(0, 7), 100, WITHIN), None);
        assert_eq!(ages.look(log(0, 9), YEAR, WITHIN), Some(7));
        assert_eq!(ages.look(log(7, 9), 110, WITHIN), None);
        assert_eq!(ages.look(log(7, 9), 190, WITHIN), Some(9));
    }

    #[test]
    fn the_row_is_golden() {
        let row = b"\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02";
        let ages = Ages::decode(row).unwrap();
        assert_eq!(ages.stretches, [Stretch { first: 1, since: 2 }]);
        assert_eq!(ages.encode(), row);
        assert_eq!(key(ShardId::new(3)).as_slice(), b"log-ages/\0\0\0\x03");
        assert!(Ages::decode(&row[..9]).is_err());
    }
}
