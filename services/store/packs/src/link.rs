//! The node's requests to the bucket: their counts, whether it is up, and which objects are bad.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use postino_bucket::{Bucket, BucketError, Download, Entry};
use postino_proto::store::v1::Pack;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::{frame, lock};

/// The interval between probes while the bucket is up, and while it is down.
const PROBE_WHEN_UP: Duration = Duration::from_secs(60);
const PROBE_WHEN_DOWN: Duration = Duration::from_secs(1);
/// While a probe waits for its listing, it tries a read at this interval.
const SLOW_LISTING: Duration = Duration::from_secs(2);
/// The directory and the object that a probe asks for. Neither exists.
const PROBE: &str = "probe";

pub(crate) const OPERATIONS: [&str; 5] = ["get", "put", "delete", "list", "head"];
pub(crate) const OUTCOMES: [&str; 3] = ["ok", "missing", "failed"];

/// In the order of [`OPERATIONS`].
#[derive(Clone, Copy)]
enum Operation {
    Get,
    Put,
    Delete,
    List,
    Head,
}

/// What is wrong with an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Defect {
    Missing,
    Damaged,
    /// In a storage class that needs a restore.
    Archived,
}

impl Defect {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Missing => "missing",
            Self::Damaged => "damaged",
            Self::Archived => "archived",
        }
    }

    /// The defect that a failed read proves; `None` if the bucket is at fault.
    pub(crate) fn of(error: &BucketError) -> Option<Self> {
        match error {
            error if error.is_missing_bucket() => None,
            BucketError::NotFound(_) => Some(Self::Missing),
            // The server refuses a range beyond the end of a truncated object.
            BucketError::OutOfRange(_) => Some(Self::Damaged),
            error => error.is_archived().then_some(Self::Archived),
        }
    }
}

pub(crate) struct Link {
    bucket: Bucket,
    /// Why the last read failed; `None` while the bucket is up.
    outage: watch::Sender<Option<String>>,
    requests: [[AtomicU64; OUTCOMES.len()]; OPERATIONS.len()],
    pub(crate) moved_bytes: AtomicU64,
    /// The shards and ids of packs with a [`Defect`].
    bad: Mutex<BTreeSet<(u32, u64)>>,
}

impl Link {
    pub(crate) fn new(bucket: Bucket) -> Self {
        Self {
            bucket,
            outage: watch::Sender::new(None),
            requests: Default::default(),
            moved_bytes: AtomicU64::new(0),
            bad: Mutex::default(),
        }
    }

    /// The URL of an object, or of the bucket for an empty name.
    pub(crate) fn url(&self, name: &str) -> String {
        self.bucket.url().join(name).to_string()
    }

    /// Why the bucket counts as down. Readers fail at once meanwhile, so that they hold no thread.
    pub(crate) fn outage(&self) -> Option<String> {
        self.outage.borrow().clone()
    }

    /// Probes the bucket for ever. Only a probe ends an outage.
    pub(crate) async fn watch(&self) {
        let mut outage = self.outage.subscribe();
        loop {
            match self.probe().await {
                Ok(()) => {
                    if self.outage.send_replace(None).is_some() {
                        tracing::info!("the bucket is available again");
                    }
                    let _ = timeout(PROBE_WHEN_UP, outage.wait_for(Option::is_some)).await;
                }
                Err(BucketError::NotFound(_)) => {
                    let name = format!("the bucket {}", self.bucket.url().bucket());
                    self.begin_outage(&BucketError::NotFound(name));
                }
                Err(error) => self.begin_outage(&error),
            }
            sleep(PROBE_WHEN_DOWN).await;
        }
    }

    /// A listing comes first, because some policies deny the read of a missing object. A bucket whose
    /// listings are slow is up as long as it answers reads.
    async fn probe(&self) -> Result<(), BucketError> {
        let is_readable = || async {
            let read = self.bucket.ping(PROBE).await;
            self.count(Operation::Get, &read);
            read.is_ok()
        };
        let until_readable = async {
            sleep(SLOW_LISTING).await;
            while !is_readable().await {
                sleep(SLOW_LISTING).await;
            }
        };
        tokio::select! {
            listed = self.list(PROBE) => listed.map(drop),
            () = until_readable => Ok(()),
        }
    }

    fn begin_outage(&self, error: &BucketError) {
        if self.outage.send_replace(Some(error.to_string())).is_none() {
            tracing::warn!(%error, "the bucket is unavailable; old mail cannot be read");
        }
    }

    pub(crate) async fn get(&self, pack: &Pack, range: Range<u64>) -> Result<Bytes, BucketError> {
        let read = self.bucket.get_range(&frame::name(pack), range).await;
        self.judged(pack, read).await
    }

    pub(crate) async fn download(
        &self,
        pack: &Pack,
        range: Option<Range<u64>>,
    ) -> Result<Download, BucketError> {
        let read = self.bucket.download(&frame::name(pack), range).await;
        self.judged(pack, read).await
    }

    /// Finds out whether a failed read is the object's fault or the bucket's.
    async fn judged<T>(
        &self,
        pack: &Pack,
        mut read: Result<T, BucketError>,
    ) -> Result<T, BucketError> {
        self.count(Operation::Get, &read);
        let is_known = lock(&self.bad).contains(&(pack.shard, pack.id));
        // A bucket that does not exist gives the same error as a missing object.
        if !is_known
            && matches!(read, Err(BucketError::NotFound(_)))
            && let Err(error) = self.probe().await
        {
            let (object, reason) = (self.url(""), error.to_string());
            read = Err(BucketError::Failed { object, reason });
        }
        if let Err(error) = &read {
            match Defect::of(error) {
                Some(defect) => self.report(pack, defect),
                None => self.begin_outage(error),
            }
        }
        read
    }

    pub(crate) async fn put(&self, pack: &Pack, content: Bytes) -> Result<(), BucketError> {
        self.put_named(&frame::name(pack), content).await
    }

    pub(crate) async fn put_named(&self, name: &str, content: Bytes) -> Result<(), BucketError> {
        let put = self.bucket.put(name, content).await;
        self.count(Operation::Put, &put);
        put
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), BucketError> {
        let deleted = self.bucket.delete(name).await;
        self.count(Operation::Delete, &deleted);
        deleted
    }

    pub(crate) async fn size(&self, pack: &Pack) -> Result<Option<u64>, BucketError> {
        let size = self.bucket.size(&frame::name(pack)).await;
        self.count(Operation::Head, &size);
        size
    }

    pub(crate) async fn list(&self, directory: &str) -> Result<Vec<Entry>, BucketError> {
        let listed = self.bucket.list(directory).try_collect().await;
        self.count(Operation::List, &listed);
        listed
    }

    fn count<T>(&self, operation: Operation, result: &Result<T, BucketError>) {
        let outcome = match result {
            Ok(_) => 0,
            Err(BucketError::NotFound(_)) => 1,
            Err(_) => 2,
        };
        self.requests[operation as usize][outcome].fetch_add(1, Ordering::Relaxed);
    }

    /// The number of requests, by the positions in [`OPERATIONS`] and [`OUTCOMES`].
    pub(crate) fn requests(&self, operation: usize, outcome: usize) -> u64 {
        self.requests[operation][outcome].load(Ordering::Relaxed)
    }

    /// Records a bad object, and logs it once.
    pub(crate) fn report(&self, pack: &Pack, defect: Defect) {
        if lock(&self.bad).insert((pack.shard, pack.id)) {
            let (object, state) = (self.url(&frame::name(pack)), defect.name());
            tracing::error!(object, state, "an object in the bucket cannot be read");
        }
    }

    /// Forgets the defect of an object that is intact again, or no longer needed.
    pub(crate) fn clear(&self, shard: u32, pack: u64) {
        lock(&self.bad).remove(&(shard, pack));
    }

    /// The ids of a shard's bad packs.
    pub(crate) fn bad(&self, shard: u32) -> BTreeSet<u64> {
        let bad = lock(&self.bad);
        let of_shard = bad.range((shard, 0)..=(shard, u64::MAX));
        of_shard.map(|(_, id)| *id).collect()
    }
}
