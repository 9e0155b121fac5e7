//! The accounts of a shard that a periodic job must examine: those that have changed, and all of them
//! once after a restart, a change of leader or a snapshot.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use postino_store_cluster::shards::{Shards, broken};
use postino_store_db::{DbError, Family, Scan, Snapshot, Space};
use postino_store_state::model::account::{self, AccountRow};
use postino_store_state::model::{Range, blobs, decode, last_u64};
use postino_store_state::row_changes::{Table, Watch};
use postino_types::ShardId;
use tonic::Status;

/// Accounts that one read examines.
pub(crate) const PAGE: usize = 1000;
/// The full passes of all jobs and shards together read for one part in this many of the time.
const SHARE: u32 = 100;
/// They read this long before the first pause, so a small cluster has none.
const BURST: Duration = Duration::from_millis(100);
/// The most that one read counts, so that a stall of the disk or the process does not stop the passes.
const LONGEST: Duration = Duration::from_millis(300);

static PACE: Mutex<Pace> = Mutex::new(Pace { rested_at: None });

pub(crate) struct Worklist {
    shard: ShardId,
    watch: Watch,
    /// The job removes an account once it needs no more work.
    pub(crate) due: BTreeSet<u64>,
    /// The account at which the full pass continues.
    scan_from: Option<u64>,
}

impl Worklist {
    pub(crate) fn new(shards: &Shards, shard: ShardId) -> Self {
        Self {
            shard,
            watch: shards.watch(shard, Table::Accounts),
            due: BTreeSet::new(),
            scan_from: None,
        }
    }

    /// Makes the accounts due that have changed since the last call, or starts a full pass.
    pub(crate) fn refresh(&mut self) {
        match self.watch.take() {
            Some(changed) => self.due.extend(changed.accounts),
            None => self.start_scan(),
        }
    }

    pub(crate) fn start_scan(&mut self) {
        self.scan_from = Some(0);
    }

    pub(crate) fn is_scanning(&self) -> bool {
        self.scan_from.is_some()
    }

    /// Reads the next page of the full pass, and makes the accounts due that `select` picks. Returns
    /// them. The caller waits for [`pause`] first.
    pub(crate) async fn scan(
        &mut self,
        shards: &Shards,
        select: impl Fn(&mut Account<'_, '_>) -> Result<bool, DbError> + Send + 'static,
    ) -> Result<Vec<u64>, Status> {
        let Some(from) = self.scan_from else {
            return Ok(Vec::new());
        };
        let read = shards.look(self.shard, move |rows, space| {
            let began = Instant::now();
            let found = page(rows, space, from, PAGE, select);
            count_read(began.elapsed());
            found.map_err(broken)
        });
        let (ids, rest) = read.await?;
        self.scan_from = rest;
        self.due.extend(&ids);
        Ok(ids)
    }
}

/// An account that a full pass has reached.
pub(crate) struct Account<'a, 'b> {
    pub(crate) row: AccountRow,
    id: u64,
    space: Space,
    scan: &'a mut Scan<'b>,
}

impl Account<'_, '_> {
    /// Most accounts have no rows behind their blobs, so this seek also reaches the next account.
    pub(crate) fn has_blobs(&mut self) -> Result<bool, DbError> {
        let prefix = self.space.key().u64(self.id).u8(blobs::BLOB);
        let first = self.scan.skip_to(prefix.as_slice())?;
        Ok(first.is_some_and(|(key, _)| key.starts_with(prefix.as_slice())))
    }
}

/// Those of `limit` accounts from `from` on that `select` picks, and where the next page begins. One iterator
/// serves the page, and does not fill the block cache.
fn page(
    rows: &Snapshot<'_>,
    space: Space,
    mut from: u64,
    limit: usize,
    select: impl Fn(&mut Account<'_, '_>) -> Result<bool, DbError>,
) -> Result<(Vec<u64>, Option<u64>), DbError> {
    let mut scan = rows.scan_once(Family::Mailbox, Range::prefix(space.key()).key_range());
    let mut ids = Vec::new();
    for _ in 0..limit {
        let start = space.key().u64(from);
        let Some((key, value)) = scan.skip_to(start.as_slice())? else {
            return Ok((ids, None));
        };
        let id = last_u64(key.get(..start.as_slice().len()).unwrap_or_default())?;
        // An account's own row has the lowest tag.
        if key == account::account(space, id).as_slice() {
            let mut account = Account {
                row: decode(Bytes::copy_from_slice(value))?,
                id,
                space,
                scan: &mut scan,
            };
            if select(&mut account)? {
                ids.push(id);
            }
        }
        match id.checked_add(1) {
            Some(next) => from = next,
            None => return Ok((ids, None)),
        }
    }
    Ok((ids, Some(from)))
}

/// How long the next page of a full pass must wait.
pub(crate) fn pause() -> Duration {
    let pace = PACE.lock().unwrap_or_else(PoisonError::into_inner);
    pace.pause(Instant::now())
}

/// Adds a read of a full pass to the next [`pause`].
pub(crate) fn count_read(took: Duration) {
    let mut pace = PACE.lock().unwrap_or_else(PoisonError::into_inner);
    pace.add(Instant::now(), took);
}

/// Limits the share of time that full passes read.
struct Pace {
    /// When the pauses for all reads so far end.
    rested_at: Option<Instant>,
}

impl Pace {
    fn pause(&self, now: Instant) -> Duration {
        let rest = self.rested_at.unwrap_or(now).saturating_duration_since(now);
        rest.saturating_sub(BURST * SHARE)
    }

    fn add(&mut self, now: Instant, took: Duration) {
        let from = self.rested_at.unwrap_or(now).max(now);
        self.rested_at = Some(from + took.min(LONGEST) * SHARE);
    }
}

#[cfg(test)]
mod tests {
    use postino_store_db::{Db, DbSettings};
    use postino_store_state::model::encode;

    use super::*;

    #[test]
    fn pages_of_any_size_find_the_same_accounts() {
        let folder = tempfile::tempdir().unwrap();
        let db = Db::open(folder.path(), &DbSettings::default()).unwrap();
        let [space, other] = [1, 2].map(|it| db.space(ShardId::new(it)).unwrap());
        let row = AccountRow {
            octets: 1,
            ..AccountRow::default()
        };
        let mut batch = db.batch();
        for id in [1, 2, 3, 7, 9, u64::MAX] {
            let key = account::account(space, id);
            batch.put(Family::Mailbox, key, encode(&row));
        }
        // Account 3 has a row behind the place of blobs. Account 5 has no row of its own.
        for key in [
            account::credential(space, 1),
            blobs::blob(space, 2, 1),
            blobs::blob(space, 2, 2),
            blobs::chunk(space, 3, 1, 0),
            blobs::blob(space, 5, 1),
            blobs::blob(space, 9, 1),
            account::account(other, 4),
        ] {
            batch.put(Family::Mailbox, key, b"");
        }
        db.write(batch).unwrap();
        let rows = db.snapshot();
        for limit in 1..10 {
            let pass = |select: fn(&mut Account<'_, '_>) -> Result<bool, DbError>| {
                let (mut all, mut next) = (Vec::new(), Some(0));
                while let Some(from) = next {
                    let (ids, rest) = page(&rows, space, from, limit, select).unwrap();
                    all.extend(ids);
                    next = rest;
                }
                all
            };
            assert_eq!(pass(|it| Ok(it.row.octets == 1)), [1, 2, 3, 7, 9, u64::MAX]);
            assert_eq!(pass(|it| it.has_blobs()), [2, 9]);
        }
    }

    #[test]
    fn only_reads_beyond_the_burst_cause_a_pause() {
        let (mut pace, now) = (Pace { rested_at: None }, Instant::now());
        pace.add(now, BURST);
        assert_eq!(pace.pause(now), Duration::ZERO);
        pace.add(now, Duration::from_millis(5));
        assert_eq!(pace.pause(now), Duration::from_millis(500));
        // Idle time earns no more than the burst, and a stalled read counts as `LONGEST`.
        let later = now + Duration::from_secs(3600);
        pace.add(later, Duration::from_secs(60));
        assert_eq!(pace.pause(later), Duration::from_secs(20));
    }
}
