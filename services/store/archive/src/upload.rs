//! The loop that writes this node's segments. It holds one segment at a time, and no view of the database while
//! it waits for the archive.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use postino_proto::cluster::v1::ArchiveStanding;
use postino_store_cluster::backup::log::Segment;
use postino_store_cluster::shards::internal;
use postino_types::ShardId;
use tokio::time::{Instant, sleep_until, timeout};
use tonic::Status;

use crate::duty::{Sight, Watch};
use crate::runs::{self, Order, Receipt};
use crate::survey::Survey;
use crate::{Archiver, detached};

/// In intervals: how long the archive or the log may stand still before a follower uploads.
const PATIENCE: f32 = 1.9;
/// In intervals: how often an idle node uploads.
const HEARTBEAT: f32 = 2.9;
/// In intervals: how old a shard's reach may be before its followers state it.
const STALE_REACH: u32 = 5;
/// In intervals: how long a node waits for the others to confirm its clock. Then it uploads without a reach.
const CLOCK_WAIT: u32 = 2;
/// How long a shard may take to confirm its reach.
const BARRIER: Duration = Duration::from_secs(1);
/// For this long after its start, a node that is no owner yet checks the claim at least every [`EAGER_PAUSE`].
const EAGER: Duration = Duration::from_secs(60);
const EAGER_PAUSE: Duration = Duration::from_secs(1);
/// How long the last upload may delay a shutdown.
const LAST_UPLOAD: Duration = Duration::from_secs(5);

/// What one upload leaves for the next.
pub(crate) struct Uploader {
    /// Tells this process from the node's earlier ones.
    token: u64,
    sequence: u64,
    started: Instant,
    /// When the last successful upload began.
    uploaded: Option<Instant>,
    watches: BTreeMap<u32, Watch>,
    /// The node stops: it uploads whatever it has, and does not wait for other nodes.
    is_stopping: bool,
}

impl Default for Uploader {
    fn default() -> Self {
        Self {
            token: u64::from_be_bytes(postino_seal::random()),
            sequence: 0,
            started: Instant::now(),
            uploaded: None,
            watches: BTreeMap::new(),
            is_stopping: false,
        }
    }
}

impl Archiver {
    /// Never returns, unless the node has no archive.
    pub(crate) async fn keep_uploading(&self) {
        if self.archive().is_none() {
            return;
        }
        let mut uploader = self.inner.uploader.lock().await;
        uploader.started = Instant::now();
        loop {
            let began = Instant::now();
            if self.round(&mut uploader).await {
                continue;
            }
            let mut pause = self.config().interval.get();
            if uploader.uploaded.is_none() && uploader.started.elapsed() < EAGER {
                pause = pause.min(EAGER_PAUSE);
            }
            tokio::select! {
                () = sleep_until(began + pause) => {}
                () = self.inner.upload_now.notified() => {}
            }
        }
    }

    /// Uploads what this node's replicas have applied and the archive lacks. Call it once [`Self::run`] was
    /// stopped, while the groups still run.
    #[postino_boxed::boxed]
    pub async fn finish(&self) {
        if self.standing() != ArchiveStanding::Owner {
            return;
        }
        let upload = async {
            let mut uploader = self.inner.uploader.lock().await;
            uploader.is_stopping = true;
            while self.round(&mut uploader).await {}
        };
        if timeout(LAST_UPLOAD, upload).await.is_err() {
            tracing::warn!("the last upload to the archive has not finished in time");
        }
    }

    /// Checks the claim and uploads at most one segment. Returns whether more is waiting.
    async fn round(&self, uploader: &mut Uploader) -> bool {
        self.book().busy_since = Some(Instant::now());
        let outcome = match self.check_owner().await {
            Ok(()) => self.upload(uploader).await,
            Err(status) => Err(status),
        };
        let mut book = self.book();
        book.busy_since = None;
        match outcome {
            Ok(has_more) => {
                if !std::mem::take(&mut book.error).is_empty() {
                    tracing::info!("the archive is available again");
                }
                has_more
            }
            Err(status) => {
                if book.error.is_empty() {
                    tracing::warn!(error = status.message(), "the archive is unavailable");
                }
                book.error = status.message().to_owned();
                self.inner.counters.errors.fetch_add(1, Ordering::Relaxed);
                false
            }
        }
    }

    async fn upload(&self, uploader: &mut Uploader) -> Result<bool, Status> {
        let (began, interval) = (Instant::now(), self.config().interval.get());
        let may_wait = !uploader.is_stopping && began < uploader.started + interval * CLOCK_WAIT;
        let claim = self.owned().filter(|_| self.clock_is_agreed() || !may_wait);
        let Some(history) = claim.map(|claim| claim.history) else {
            return Ok(false);
        };
        self.check_key(&history).await?;
        let survey = self.with_last_answers(self.own_progress().await);
        let mut orders = self.orders(uploader, &history, &survey);
        if orders.is_empty() {
            return Ok(false);
        }
        // Under a backlog, each shard comes first in its turn.
        let turn = uploader.sequence % orders.len() as u64;
        orders.rotate_left(turn as usize);
        if self.clock_is_agreed() {
            let asks = |order: &&mut Order| order.sight.is_leader || !uploader.is_stopping;
            let asking = orders.iter_mut().filter(asks).collect::<Vec<_>>();
            self.confirm_reach(asking).await;
        }
        let db = self.shards().db().clone();
        let contents = postino_task::blocking(move || runs::read(&db, &orders)).await;
        let contents = contents.map_err(internal)?;
        for (shard, lacks_after) in contents.lacks {
            self.book().shards.entry(shard).or_default().lacks_after = lacks_after;
        }
        if contents.runs.is_empty() {
            return Ok(false);
        }
        uploader.sequence += 1;
        let segment = Segment {
            history: history.clone(),
            writer: format!("{}_{:016x}", survey.own().node, uploader.token),
            sequence: uploader.sequence,
            time_ms: postino_clock::now_ms(),
            runs: contents.runs,
        };
        let archive = self.reachable()?;
        let bytes = detached(move || archive.upload(segment)).await?.bytes;
        let counters = &self.inner.counters;
        counters.segments.fetch_add(1, Ordering::Relaxed);
        counters.bytes.fetch_add(bytes, Ordering::Relaxed);
        uploader.uploaded = Some(began);
        self.record(uploader, &history, &contents.receipts);
        self.inner.steer_now.notify_one();
        Ok(contents.is_cut_short || contents.receipts.iter().any(|it| it.has_more))
    }

    /// What this node should upload now; nothing if it has no news and no heartbeat is due.
    fn orders(&self, uploader: &mut Uploader, history: &str, survey: &Survey) -> Vec<Order> {
        let (now, interval) = (Instant::now(), self.config().interval.get());
        let is_due = |at: Instant| now >= at + interval.mul_f32(HEARTBEAT);
        // Without a reach, a heartbeat would only add a name whose time may be wrong.
        let states_reach = !uploader.is_stopping && self.clock_is_agreed();
        let is_heartbeat = states_reach && uploader.uploaded.is_none_or(is_due);
        let (mut orders, mut has_news) = (Vec::new(), false);
        for replica in survey
            .own()
            .shards
            .iter()
            .filter(|it| it.history == history)
        {
            let shard = replica.shard;
            let Ok(status) = self
                .shards()
                .group(ShardId::new(shard))
                .map(|it| it.status())
            else {
                continue;
            };
            let uploaded = survey.uploaded(history, shard);
            let sight = Sight {
                is_leader: status.leadership.is_leader,
                archived: uploaded.max(replica.archived),
                applied: replica.applied,
                last: status.last_index,
            };
            let watch = uploader.watches.entry(shard).or_default();
            let duty = watch.look(sight, now, interval.mul_f32(PATIENCE));
            let reach_ms = survey.reach_ms(history, shard);
            let age = Duration::from_millis(survey.own().clock_ms.saturating_sub(reach_ms));
            // The leader may have no archive, or no quorum.
            let stands_in = is_heartbeat && reach_ms > 0 && age > interval * STALE_REACH;
            let is_mine = duty.committed || stands_in || uploader.is_stopping;
            if !is_mine || sight.applied < sight.archived {
                continue;
            }
            has_news |= duty.tail || uploaded < sight.applied;
            let led = self.book().led.get(&shard).copied();
            let past_term = led.filter(|led| *led < status.leadership.term);
            orders.push(Order {
                shard,
                sight,
                uploaded,
                reach_ms,
                barrier: None,
                with_tail: duty.tail,
                past_term: past_term.unwrap_or(0),
            });
        }
        if !has_news && !is_heartbeat {
            orders.clear();
        }
        orders
    }

    /// Asks each shard's quorum up to which index it has committed now.
    async fn confirm_reach(&self, orders: Vec<&mut Order>) {
        let now_ms = postino_clock::now_ms();
        let barriers: Vec<_> = orders.iter().map(|it| self.barrier(it.shard)).collect();
        for (order, index) in orders.into_iter().zip(join_all(barriers).await) {
            order.barrier = index.map(|index| (index, now_ms));
        }
    }

    async fn barrier(&self, shard: u32) -> Option<u64> {
        let group = self.shards().group(ShardId::new(shard)).ok()?;
        let index = timeout(BARRIER, self.shards().barrier(&group)).await;
        // The only member of a shard may name an older index.
        Some(index.ok()?.ok()?.max(group.status().applied_index))
    }

    fn record(&self, uploader: &mut Uploader, history: &str, receipts: &[Receipt]) {
        let mut book = self.book();
        if book.claim.as_ref().is_none_or(|it| it.history != history) {
            return;
        }
        for receipt in receipts {
            let sent = book.shards.entry(receipt.shard).or_default();
            sent.uploaded = sent.uploaded.max(receipt.last);
            sent.reach_ms = sent.reach_ms.max(receipt.reach_ms);
            let watch = uploader.watches.entry(receipt.shard).or_default();
            watch.uploaded(receipt.has_more);
            if receipt.has_tail {
                watch.uploaded_tail(receipt.sight);
            }
        }
    }
}
