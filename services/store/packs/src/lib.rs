//! Bodies in object storage. The crate's README describes the life of a pack.
//!
//! The leader of each mail shard runs one job (`job`). It finds old bodies (`walk`), writes them to packs
//! (`writer`, `frame`), and rewrites and deletes packs (`policy`, `cleaner`). Every node reads packs (`reader`,
//! `cache`) through one connection to the bucket (`link`). `service`, `verify` and `objects` serve operators
//! and backups.
//!
//! `lost` and `rescue` deal with bodies that cannot be read.
//! `owner`, `record`, `volumes` and `lineage` tell the cluster from its copies.

mod absences;
mod cache;
mod cleaner;
mod config;
mod frame;
mod job;
mod lineage;
mod link;
mod lost;
mod metrics;
mod objects;
mod owner;
mod policy;
mod reader;
mod record;
mod rescue;
mod service;
mod survey;
mod verify;
mod volumes;
mod walk;
mod writer;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use postino_bucket::Bucket;
use postino_proto::admin::v1::ShardPacks;
use postino_store_cluster::shards::Shards;
use postino_types::{Opaque, ShardId};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

pub use config::ObjectStorageConfig;
use link::Link;
pub use objects::open_frame;
use policy::Policy;
use reader::Reader;
use volumes::Volumes;

/// A node's part in object storage. Clones share it.
#[derive(Clone)]
pub struct Packs {
    inner: Opaque<Inner>,
}

struct Inner {
    shards: Shards,
    reader: Reader,
    /// `None` without a bucket.
    storage: watch::Sender<Option<Storage>>,
    /// Held while a pack is in memory.
    writing: Semaphore,
    /// What the last pass over each led shard found.
    surveys: Mutex<BTreeMap<ShardId, ShardPacks>>,
    /// What the nodes answered last, and when.
    volumes: tokio::sync::Mutex<Option<(Instant, Volumes)>>,
    started: Instant,
}

/// The bucket, and the rules for it.
#[derive(Clone)]
struct Storage {
    link: Arc<Link>,
    policy: Policy,
}

impl Packs {
    /// Without a bucket. Reads of bodies that are in one fail until [`Self::configure`].
    pub fn new(shards: Shards) -> Self {
        let reader = Reader::new();
        shards.db().read_remote_with(Arc::new(reader.clone()));
        Self {
            inner: Opaque::new(Inner {
                shards,
                reader,
                storage: watch::Sender::new(None),
                writing: Semaphore::new(1),
                surveys: Mutex::default(),
                volumes: tokio::sync::Mutex::default(),
                started: Instant::now(),
            }),
        }
    }

    /// Starts to use a bucket. Returns the task that watches its availability, which never ends.
    pub fn configure(
        &self,
        config: &ObjectStorageConfig,
        bucket: Bucket,
    ) -> futures::future::BoxFuture<'static, ()> {
        let link = Arc::new(Link::new(bucket));
        let cache_size = config.cache_size.get();
        self.inner.reader.connect(Arc::clone(&link), cache_size);
        self.inner.storage.send_replace(Some(Storage {
            link: Arc::clone(&link),
            policy: Policy::new(config),
        }));
        Box::pin(async move { link.watch().await })
    }

    fn shards(&self) -> &Shards {
        &self.inner.shards
    }

    fn storage(&self) -> Option<Storage> {
        self.inner.storage.borrow().clone()
    }

    /// This cluster's id, in hexadecimal digits.
    fn cluster(&self) -> Result<String, tonic::Status> {
        Ok(self.shards().node()?.identity().cluster.to_string())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
