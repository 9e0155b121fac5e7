//! Reads bodies from packs. Only a frame whose tag is right becomes a body.

use std::ops::Range;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt as _, Shared};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use postino_bucket::Download;
use postino_proto::store::v1::{Pack, PackedBody};
use postino_seal::Cipher;
use postino_store_db::{BodyId, BodyStream, DbError, RemoteBodies, Snapshot, Space};
use postino_store_state::model::packs;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::absences::Absences;
use crate::cache::{self, Cache, Object};
use crate::link::{Defect, Link};
use crate::{frame, lock};

/// How long a blocking read waits. It is below `store_client.attempt_timeout`, so the node does not seem
/// silent. The download continues, and the client's next attempt joins it.
const WAIT: Duration = Duration::from_secs(3);
/// Threads that may wait for the bucket. The rest of tokio's 512 stay free for local mail.
const WAITING: usize = 128;
/// One request reads across unwanted bytes up to this many.
const GAP: u64 = 128 << 10;

const UNCONFIGURED: &str =
    "the message is in object storage, but this store has no object_storage.url";
const UNAVAILABLE: &str = "object storage is unavailable";

/// A range that is downloaded, or on its way.
type Promise = Shared<BoxFuture<'static, Result<Bytes, Failure>>>;

/// The object's defect, or `None` if the request failed for another reason.
type Failure = Option<Defect>;

/// Bodies that ascend in one pack, with small gaps.
pub(crate) struct Run {
    pub(crate) pack: Arc<Pack>,
    pub(crate) bodies: Vec<(BodyId, PackedBody)>,
}

impl Run {
    fn range(&self) -> Range<u64> {
        let start = self.bodies.first().map_or(0, |(_, place)| place.offset);
        start..self.bodies.last().map_or(0, |(_, place)| end_of(place))
    }

    pub(crate) fn is_continued_by(&self, place: &PackedBody) -> bool {
        let end = self.range().end;
        place.pack == self.pack.id && (end..=end.saturating_add(GAP)).contains(&place.offset)
    }
}

fn end_of(place: &PackedBody) -> u64 {
    place.offset.saturating_add(place.size.into())
}

/// Clones share the cache.
#[derive(Clone)]
pub(crate) struct Reader {
    source: Arc<OnceLock<Arc<Source>>>,
}

struct Source {
    link: Arc<Link>,
    cache: Mutex<Cache<Promise>>,
    absences: Mutex<Absences>,
    waiting: Semaphore,
    runtime: Handle,
}

impl Reader {
    pub(crate) fn new() -> Self {
        Self {
            source: Arc::default(),
        }
    }

    pub(crate) fn connect(&self, link: Arc<Link>, cache_size: u64) {
        self.source.get_or_init(|| {
            Arc::new(Source {
                link,
                cache: Mutex::new(Cache::new(cache_size)),
                absences: Mutex::default(),
                waiting: Semaphore::new(WAITING),
                runtime: Handle::current(),
            })
        });
    }

    /// Makes the next reads ask the bucket.
    pub(crate) fn clear_cache(&self) {
        if let Some(source) = self.source.get() {
            lock(&source.cache).clear();
        }
    }

    fn source(&self) -> Result<&Arc<Source>, DbError> {
        let source = self.source.get().ok_or_else(|| {
            tracing::error!("{UNCONFIGURED}");
            DbError::remote(UNCONFIGURED)
        })?;
        match source.link.outage() {
            Some(_) => Err(DbError::remote(UNAVAILABLE)),
            None => Ok(source),
        }
    }

    /// Streams the bodies of a run. A large one bypasses the cache, so that it is never in memory whole.
    pub(crate) fn read(&self, run: Run) -> Result<BodyStream, DbError> {
        check_not_lost(&run)?;
        let source = Arc::clone(self.source()?);
        let cipher = source.cipher(&run.pack)?;
        let range = run.range();
        let (pack, bodies) = (run.pack, run.bodies.into_iter());
        let download = (range.end - range.start > cache::WINDOW).then(|| {
            let (link, pack) = (Arc::clone(&source.link), Arc::clone(&pack));
            let range = Some(range.clone());
            stream::once(async move { link.download(&pack, range).await }).try_flatten()
        });
        let pieces = match download {
            Some(download) => Pieces::Streamed {
                download: download.boxed(),
                at: range.start,
                held: Bytes::new(),
            },
            None => Pieces::Cached(source.cover(&pack, range)),
        };
        let start = (source, pack, cipher, pieces, bodies);
        let bodies = stream::try_unfold(start, async |mut state| {
            let (source, pack, cipher, pieces, bodies) = &mut state;
            let Some((id, place)) = bodies.next() else {
                return Ok(None);
            };
            let frame = pieces.take(place.offset..end_of(&place)).await;
            let body = source.open(pack, cipher, (id, place), frame)?;
            Ok(Some(((id, body), state)))
        });
        Ok(bodies.boxed())
    }
}

impl Source {
    fn cover(self: &Arc<Self>, pack: &Arc<Pack>, range: Range<u64>) -> Vec<(u64, Promise)> {
        let key = frame::fingerprint(pack);
        if let Some(defect) = lock(&self.absences).get(key, Instant::now()) {
            let failed = futures::future::ready(Err(Some(defect)));
            return vec![(range.start, failed.boxed().shared())];
        }
        let mut request = |range| {
            let (source, pack) = (Arc::clone(self), Arc::clone(pack));
            let task = self.runtime.spawn(async move {
                let read = source.link.get(&pack, range).await;
                let read = read.map_err(|error| Defect::of(&error));
                if let Err(failure) = read {
                    lock(&source.cache).forget(key);
                    if let Some(defect @ (Defect::Missing | Defect::Archived)) = failure {
                        lock(&source.absences).note(key, defect, Instant::now());
                    }
                }
                read
            });
            task.map(|read| read.unwrap_or(Err(None))).boxed().shared()
        };
        let size = pack.size;
        lock(&self.cache).cover(Object { key, size }, range, &mut request)
    }

    fn cipher(&self, pack: &Pack) -> Result<Cipher, DbError> {
        frame::cipher(pack).map_err(|_| DbError::corrupt("the key of a pack"))
    }

    /// The body in a frame.
    fn open(
        &self,
        pack: &Pack,
        cipher: &Cipher,
        (id, place): (BodyId, PackedBody),
        frame: Result<Vec<u8>, Failure>,
    ) -> Result<Bytes, DbError> {
        let frame = frame.map_err(|failure| match failure {
            Some(defect) => DbError::lost(defect.name()),
            None => DbError::remote(UNAVAILABLE),
        })?;
        frame::open(cipher, id, place, frame).map_err(|_| {
            lock(&self.cache).forget(frame::fingerprint(pack));
            self.link.report(pack, Defect::Damaged);
            DbError::lost(Defect::Damaged.name())
        })
    }

    /// Blocks until all ranges have arrived or failed.
    fn wait(&self, promises: Vec<Promise>) -> Result<(), DbError> {
        if promises
            .iter()
            .all(|promise| promise.clone().now_or_never().is_some())
        {
            return Ok(());
        }
        let busy = |_| DbError::remote("too many reads wait for object storage");
        let _turn = self.waiting.try_acquire().map_err(busy)?;
        let (done, waited) = mpsc::sync_channel(1);
        self.runtime.spawn(async move {
            for promise in promises {
                // The reader takes the outcome from its own clone.
                let _ = promise.await;
            }
            // The reader may have given up.
            let _ = done.send(());
        });
        let late = |_| DbError::remote("object storage is slow to answer");
        waited.recv_timeout(WAIT).map_err(late)
    }
}

/// The bytes of a run.
enum Pieces {
    Cached(Vec<(u64, Promise)>),
    Streamed {
        download: Download,
        /// The offset of `held`.
        at: u64,
        held: Bytes,
    },
}

impl Pieces {
    /// A range after the previous one. It is short if the object is.
    async fn take(&mut self, wanted: Range<u64>) -> Result<Vec<u8>, Failure> {
        let mut frame = Vec::with_capacity(usize::try_from(wanted.end - wanted.start).unwrap_or(0));
        match self {
            Self::Cached(promises) => {
                let first = promises.partition_point(|(start, _)| *start <= wanted.start);
                let promises = promises[first.saturating_sub(1)..].iter();
                for (start, promise) in promises.take_while(|(start, _)| *start < wanted.end) {
                    frame.extend_from_slice(overlap(&promise.clone().await?, *start, &wanted));
                }
            }
            Self::Streamed { download, at, held } => loop {
                frame.extend_from_slice(overlap(held, *at, &wanted));
                if *at + held.len() as u64 >= wanted.end {
                    break;
                }
                *at += std::mem::take(held).len() as u64;
                match download.try_next().await.map_err(|it| Defect::of(&it))? {
                    Some(next) => *held = next,
                    None => break,
                }
            },
        }
        Ok(frame)
    }
}

/// The part of `data`, which is at offset `start`, that is within `wanted`.
fn overlap<'a>(data: &'a [u8], start: u64, wanted: &Range<u64>) -> &'a [u8] {
    let within = |offset: u64| offset.saturating_sub(start).min(data.len() as u64) as usize;
    &data[within(wanted.start)..within(wanted.end)]
}

fn check_not_lost(run: &Run) -> Result<(), DbError> {
    match (run.pack.lost, run.pack.former.is_empty()) {
        (false, _) => Ok(()),
        (true, true) => Err(DbError::lost("lost")),
        (true, false) => Err(DbError::lost("moved")),
    }
}

/// Adds a body to the last run, or starts one. Returns false if the body is in no pack.
pub(crate) fn locate(
    view: &Snapshot<'_>,
    space: Space,
    id: BodyId,
    runs: &mut Vec<Run>,
) -> Result<bool, DbError> {
    let Some(place) = packs::find_packed(view, space, id)? else {
        return Ok(false);
    };
    let pack = match runs.last_mut() {
        Some(run) if run.is_continued_by(&place) => {
            run.bodies.push((id, place));
            return Ok(true);
        }
        Some(run) if run.pack.id == place.pack => Arc::clone(&run.pack),
        _ => {
            let pack = packs::find(view, space, place.pack)?;
            Arc::new(pack.ok_or_else(|| DbError::corrupt("a body without its pack"))?)
        }
    };
    let bodies = vec![(id, place)];
    runs.push(Run { pack, bodies });
    Ok(true)
}

impl RemoteBodies for Reader {
    fn get(
        &self,
        view: &Snapshot<'_>,
        space: Space,
        ids: &[BodyId],
    ) -> Result<Vec<Option<Bytes>>, DbError> {
        let mut runs = Vec::new();
        let packed = ids.iter().map(|id| locate(view, space, *id, &mut runs));
        let packed: Vec<bool> = packed.collect::<Result<_, _>>()?;
        if runs.is_empty() {
            return Ok(vec![None; ids.len()]);
        }
        runs.iter().try_for_each(check_not_lost)?;
        let source = self.source()?;
        let cover = |run: &Run| source.cover(&run.pack, run.range());
        let covers: Vec<_> = runs.iter().map(cover).collect();
        source.wait(covers.iter().flatten().map(|it| it.1.clone()).collect())?;
        let mut bodies = Vec::with_capacity(ids.len());
        for (run, cover) in runs.into_iter().zip(covers) {
            let (cipher, mut pieces) = (source.cipher(&run.pack)?, Pieces::Cached(cover));
            for (id, place) in run.bodies {
                let frame = pieces.take(place.offset..end_of(&place)).now_or_never();
                let frame = frame.unwrap_or(Err(None));
                bodies.push(source.open(&run.pack, &cipher, (id, place), frame)?);
            }
        }
        let mut bodies = bodies.into_iter();
        let next = |is_packed: bool| is_packed.then(|| bodies.next()).flatten();
        Ok(packed.into_iter().map(next).collect())
    }

    fn prefetch(
        &self,
        view: &Snapshot<'_>,
        space: Space,
        ids: &mut dyn Iterator<Item = BodyId>,
    ) -> Result<(), DbError> {
        let Some(source) = self.source.get().filter(|it| it.link.outage().is_none()) else {
            return Ok(());
        };
        let mut runs = Vec::new();
        for id in ids {
            locate(view, space, id, &mut runs)?;
        }
        for run in runs.iter().filter(|run| !run.pack.lost) {
            source.cover(&run.pack, run.range());
        }
        Ok(())
    }

    fn stream(
        &self,
        view: &Snapshot<'_>,
        space: Space,
        ids: &mut dyn Iterator<Item = BodyId>,
    ) -> Result<Option<BodyStream>, DbError> {
        let mut runs = Vec::new();
        for id in ids {
            if !locate(view, space, id, &mut runs)? || runs.len() > 1 {
                break;
            }
        }
        runs.into_iter()
            .next()
            .map(|run| self.read(run))
            .transpose()
    }

    fn is_suspect(
        &self,
        view: &Snapshot<'_>,
        space: Space,
        ids: &mut dyn Iterator<Item = BodyId>,
    ) -> Result<bool, DbError> {
        let mut runs = Vec::new();
        for id in ids {
            locate(view, space, id, &mut runs)?;
        }
        let bad = self.source.get().map(|it| it.link.bad(space.shard().get()));
        let bad = bad.unwrap_or_default();
        let mut packs = runs.iter().map(|run| &run.pack);
        Ok(packs.any(|pack| pack.lost || bad.contains(&pack.id)))
    }
}
