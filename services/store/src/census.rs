//! How many letters wait in the spools of the shards that this node leads, and for how long.
//!
//! Counted from the due-time index, again and again: a count that commands kept up would cost every
//! letter a write, for a number that somebody looks at twice a minute.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use postino_clock::now_ms;
use postino_store_cluster::shards::{Shards, broken};
use postino_store_db::{DbError, Family, Snapshot, Space};
use postino_store_raft::Group;
use postino_store_state::model::applications::EventQueue;
use postino_store_state::model::quarantine::{self, QuarantineRow};
use postino_store_state::model::spool;
use postino_store_state::model::{Range, decode};
use postino_types::ShardId;
use tonic::Status;

/// The pause after a count is so many times as long as the count took: in a queue of millions it costs
/// 2 % of a processor.
const PAUSE: u32 = 50;

/// Letters that are not settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Backlog {
    /// All of them.
    pub(crate) letters: u64,
    /// Messages with a quarantined recipient. Without another pending one, they are not among `letters`.
    pub(crate) quarantined: u64,
    /// Those whose time has come.
    pub(crate) due: u64,
    /// When the oldest was accepted, Unix milliseconds.
    pub(crate) oldest_ms: Option<u64>,
    /// When the time of the first one that is due came, Unix milliseconds.
    pub(crate) due_since_ms: Option<u64>,
    /// Shards that let nothing leave for other servers since they were restored.
    pub(crate) held_shards: u64,
    /// Events that wait for the webhooks of accounts.
    pub(crate) events: u64,
    /// The time of the oldest of them, as `WebhookBacklog` estimates it.
    pub(crate) oldest_event_ms: Option<u64>,
}

/// The backlogs of the shards that this node leads.
#[derive(Default)]
pub(crate) struct Census(Mutex<BTreeMap<ShardId, Backlog>>);

impl Census {
    /// All shards together; `None` if this node leads none, or has not counted any yet.
    pub(crate) fn total(&self) -> Option<Backlog> {
        self.lock().values().copied().reduce(Backlog::and)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ShardId, Backlog>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Backlog {
    fn and(self, other: Self) -> Self {
        let earlier = |one: Option<u64>, other: Option<u64>| match (one, other) {
            (Some(one), Some(other)) => Some(one.min(other)),
            (one, other) => one.or(other),
        };
        Self {
            letters: self.letters + other.letters,
            quarantined: self.quarantined + other.quarantined,
            due: self.due + other.due,
            oldest_ms: earlier(self.oldest_ms, other.oldest_ms),
            due_since_ms: earlier(self.due_since_ms, other.due_since_ms),
            held_shards: self.held_shards + other.held_shards,
            events: self.events + other.events,
            oldest_event_ms: earlier(self.oldest_event_ms, other.oldest_event_ms),
        }
    }

    fn read(snapshot: &Snapshot<'_>, space: Space, now_ms: u64) -> Result<Self, DbError> {
        let mut all = Self {
            held_shards: u64::from(spool::is_remote_held(snapshot, space)?),
            ..Self::default()
        };
        let index: Range = spool::dues(space);
        let mut rows = snapshot.scan_once(Family::Spool, index.key_range());
        while let Some((key, _)) = rows.advance()? {
            let (due_ms, id) = spool::parse_due(key)?;
            let is_due = due_ms <= now_ms;
            // A held or suspended message is not late, and a scheduled one ages from its release.
            let is_older = all
                .oldest_ms
                .is_none_or(|oldest_ms| id.unix_millis() < oldest_ms);
            let oldest_ms = match is_older && due_ms != postino_proto::NEVER_MS {
                true => match spool::release_ms(snapshot, space, &id)? {
                    release_ms if release_ms > now_ms => None,
                    release_ms => Some(release_ms.max(id.unix_millis())),
                },
                false => None,
            };
            all = all.and(Self {
                letters: 1,
                due: u64::from(is_due),
                oldest_ms,
                due_since_ms: is_due.then_some(due_ms),
                ..Self::default()
            });
        }
        for queue in EventQueue::all(snapshot, space)? {
            all = all.and(Self {
                events: queue.row.count,
                oldest_event_ms: Some(queue.backlog(snapshot)?.oldest_ms).filter(|it| *it > 0),
                ..Self::default()
            });
        }
        let mut rows = snapshot.scan_once(Family::Spool, quarantine::all(space).key_range());
        while let Some((_, row)) = rows.advance()? {
            let row: QuarantineRow = decode(bytes::Bytes::copy_from_slice(row))?;
            all.quarantined += 1;
            all.letters = all.letters.saturating_sub(u64::from(!row.queued));
        }
        Ok(all)
    }
}

/// Takes a shard out of the census when its lead is over.
struct Counted {
    census: Arc<Census>,
    shard: ShardId,
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.census.lock().remove(&self.shard);
    }
}

/// Counts the letters of a shard for as long as this node leads it; the future is dropped then.
pub(crate) async fn keep(census: &Arc<Census>, shards: &Shards, group: &Group, pause: Duration) {
    let counted = Counted {
        census: Arc::clone(census),
        shard: group.shard(),
    };
    loop {
        let began = Instant::now();
        match count(shards, group.shard()).await {
            Ok(backlog) => {
                counted.census.lock().insert(counted.shard, backlog);
            }
            Err(status) => {
                tracing::debug!(shard = %counted.shard, %status, "cannot count the queued messages");
            }
        }
        tokio::time::sleep(pause.max(began.elapsed() * PAUSE)).await;
    }
}

async fn count(shards: &Shards, shard: ShardId) -> Result<Backlog, Status> {
    let now_ms = now_ms();
    let read = move |snapshot: &Snapshot<'_>, space| {
        Backlog::read(snapshot, space, now_ms).map_err(broken)
    };
    shards.look(shard, read).await
}

#[cfg(test)]
mod tests {
    use postino_types::QueueId;

    use super::*;
    use postino_store_db::{Db, DbSettings};

    #[test]
    fn letters_are_counted_by_age_and_by_what_is_due() {
        let directory = tempfile::tempdir().unwrap();
        let db = Db::open(directory.path(), &DbSettings::default()).unwrap();
        let space = Space::new(ShardId::new(1), 1);
        let mut batch = db.batch();
        for (accepted_ms, due_ms) in [(300, 900), (100, 2_000), (200, 700)] {
            let id = QueueId::mint(space.shard(), accepted_ms, 7).unwrap();
            batch.put(Family::Spool, spool::due(space, due_ms, &id), b"\x01");
        }
        // Another shard's.
        let other = Space::new(ShardId::new(2), 1);
        let id = QueueId::mint(other.shard(), 1, 7).unwrap();
        batch.put(Family::Spool, spool::due(other, 1, &id), b"\x01");
        db.write(batch).unwrap();

        let read = |now_ms| Backlog::read(&db.snapshot(), space, now_ms).unwrap();
        let expected = Backlog {
            letters: 3,
            quarantined: 0,
            due: 2,
            oldest_ms: Some(100),
            due_since_ms: Some(700),
            held_shards: 0,
            events: 0,
            oldest_event_ms: None,
        };
        assert_eq!(read(1_000), expected);
        let early = read(699);
        assert_eq!((early.due, early.due_since_ms), (0, None));
    }
}
