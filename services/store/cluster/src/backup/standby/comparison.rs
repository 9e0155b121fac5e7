//! Compares a standby's packs with its bucket. A replicated bucket may lack the objects from before the replication
//! began. `keeping` watches the newer packs, whose bodies the store still has.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt as _;
use postino_bucket::Bucket;
use postino_proto::admin::v1::promotion_plan::Unpacking;
use postino_store_db::{Db, DbError};
use postino_store_state::model::packs;
use tokio::time::{Instant, sleep, timeout};

use super::follow::Follower;
use super::keeping::kept_packs;
use super::{POLL, Saved, broken};
use crate::Cluster;
use crate::backup::{BackupError, blocking};

/// The pause after a comparison that has found all objects, and after any other.
const DAILY: Duration = Duration::from_secs(24 * 3600);
const AGAIN: Duration = Duration::from_secs(300);
/// The timeout for the next entry of a listing.
const LISTING: Duration = Duration::from_secs(15);
/// The packs that are read at once.
const PAGE: usize = 1024;

/// The sizes of objects, by name.
type Objects = BTreeMap<String, u64>;

/// The packs whose mail a promoted cluster could not read.
#[derive(Clone, Default)]
pub(super) struct Unreadable {
    pub(super) count: u64,
    /// Empty if there are none.
    pub(super) why: String,
}

impl Cluster {
    /// Compares after each start and each base backup, and then daily. Never ends.
    pub(super) async fn watch_packs(&self) {
        let (mut compared, mut due) = (None, Instant::now());
        loop {
            sleep(POLL).await;
            let saved = self.standby().saved();
            let subject = Some((saved.base.clone(), self.standby().bucket.get().is_some()));
            if !saved.is_whole || saved.is_frozen || (subject == compared && Instant::now() < due) {
                continue;
            }
            let db = self.db().clone();
            let pause = match blocking(move || needed(&db, &saved, &[]).map_err(broken)).await {
                Ok(objects) => match self.compare_packs(objects).await.count {
                    0 => DAILY,
                    _ => AGAIN,
                },
                Err(error) => {
                    tracing::warn!(%error, "the standby cannot read its packs");
                    AGAIN
                }
            };
            (compared, due) = (subject, Instant::now() + pause);
        }
    }

    /// Also updates the status. An object counts as present only if a listing shows it with its size.
    async fn compare_packs(&self, mut objects: Objects) -> Unreadable {
        let total = objects.len();
        let listed = match self.standby().bucket.get() {
            Some(bucket) => remove_present(bucket, &mut objects).await,
            None => Err("object_storage.url is not set".to_owned()),
        };
        let count = objects.len() as u64;
        let why = match (objects.keys().next(), listed) {
            (None, _) => String::new(),
            (Some(first), Ok(())) => format!(
                "the standby's bucket lacks {count} of {total} packs, such as {first}, so their mail \
                 cannot be read"
            ),
            (Some(_), Err(error)) => {
                format!(
                    "{count} of {total} packs cannot be checked in the standby's bucket: {error}"
                )
            }
        };
        let unreadable = Unreadable { count, why };
        self.standby().state().unreadable = unreadable.clone();
        unreadable
    }
}

impl Follower {
    /// Compares now, for a plan with these unpackings.
    pub(super) fn unreadable_packs(
        &self,
        unpackings: &[Unpacking],
    ) -> Result<Unreadable, BackupError> {
        let objects = needed(self.db(), &self.saved(), unpackings).map_err(broken)?;
        Ok(self.runtime.block_on(self.cluster.compare_packs(objects)))
    }
}

/// The objects of the packs that are in use, or that `unpackings` return bodies to, except those with kept bodies.
fn needed(db: &Db, saved: &Saved, unpackings: &[Unpacking]) -> Result<Objects, DbError> {
    let mut objects = Objects::new();
    for shard in saved.shards() {
        let own = unpackings.iter().filter(|it| it.shard == shard.get());
        let formers = own.flat_map(|it| &it.bodies).filter_map(|it| it.former);
        let formers: BTreeSet<u64> = formers.map(|place| place.pack).collect();
        let (space, mut used, mut from) = (db.space(shard)?, BTreeMap::new(), 0);
        loop {
            let page = packs::page(db, space, from, PAGE)?;
            let Some(last) = page.last() else {
                break;
            };
            from = last.id + 1;
            for pack in page {
                if !pack.lost && (pack.live_bodies > 0 || formers.contains(&pack.id)) {
                    used.insert(pack.id, (packs::object_name(&pack), pack.size));
                }
            }
        }
        // Read last, because the store keeps a pack's bodies before it commits the pack.
        for id in kept_packs(db, space)? {
            used.remove(&id);
        }
        objects.extend(used.into_values());
    }
    Ok(objects)
}

async fn remove_present(bucket: &Bucket, objects: &mut Objects) -> Result<(), String> {
    let mut clusters = BTreeSet::new();
    for name in objects.keys() {
        clusters.extend(name.split('/').next().map(str::to_owned));
    }
    for cluster in clusters {
        let mut entries = bucket.list(&cluster);
        loop {
            match timeout(LISTING, entries.next()).await {
                Ok(Some(Ok(entry))) if objects.get(&entry.name) == Some(&entry.size) => {
                    objects.remove(&entry.name);
                }
                Ok(Some(Ok(_))) => {}
                Ok(Some(Err(error))) => return Err(error.to_string()),
                Ok(None) => break,
                Err(_) => return Err("it does not answer".to_owned()),
            }
        }
    }
    Ok(())
}
