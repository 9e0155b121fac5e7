//! Reads a message body at the pace of its reader, without delaying other calls.
//!
//! All calls to a store share one HTTP/2 window, and an unread stream holds a part of it. So only a few
//! downloads get a stream for the whole body, and only while their readers are fast. The others request
//! ranges, which a task reads at once. A range grows with the reader's speed, within the [`Pool`].
//!
//! A download whose reader falls behind drops its stream or range, and later requests those bytes again.
//! It then holds one piece at most, and nothing in the store. A slow reader that does not stop keeps a
//! range of one chunk, because the store reads a whole chunk for any part of it.

mod pool;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{StreamExt, stream};
use postino_telemetry::outage;
use tokio::sync::{Mutex, OwnedSemaphorePermit};
use tokio::time::{Instant, sleep};
use tracing::Instrument;

use crate::{BodyStream, CallError, failover};
use pool::Pace;
pub(crate) use pool::Pool;

/// What a reader gets at once until it has proved fast, and the smallest range.
const PIECE: u64 = 64 << 10;
/// The size of a stored chunk. A fast reader gets it whole, which saves a copy and most task switches.
const CHUNK: usize = 256 << 10;
/// Socket buffers take this much at once, so a reader proves its speed only after it.
const BUFFERED: u64 = 1 << 20;
/// A reader that is not slow gets this much of a body's end as one range. A second call would cost the store
/// another lookup, and another read of the chunk at the cut.
const LAST_RANGE: u64 = 3 << 19;
/// A reader is fast if it spends less than this on a piece.
const PIECE_TIME: Duration = Duration::from_millis(50);
/// The credit of a new download. It makes the first range 512 KiB.
const FIRST_CREDIT: Duration = Duration::from_millis(350);
/// The longest pause of a reader that has not stopped. It makes the largest range 2 MiB.
const MAX_CREDIT: Duration = Duration::from_millis(1550);
/// How often a download checks whether its reader has fallen behind.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The bytes that one call requests.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Range {
    pub(crate) offset: u64,
    /// 0: to the end.
    pub(crate) length: u64,
    /// The email that an earlier response named, or 0.
    pub(crate) email: u64,
    pub(crate) is_first: bool,
}

/// The response to one call.
pub(crate) struct Opened {
    pub(crate) chunks: BodyStream,
    pub(crate) length: Option<u64>,
    pub(crate) email: Option<u64>,
}

/// Makes one call.
pub(crate) type Open =
    Arc<dyn Fn(Range) -> BoxFuture<'static, Result<Opened, CallError>> + Send + Sync>;

/// Where a range ends; `u64::MAX` for a length of 0.
fn end_of(offset: u64, length: u64) -> u64 {
    match length {
        0 => u64::MAX,
        length => offset.saturating_add(length),
    }
}

/// Downloads `length` bytes (0: all) from `offset`. Fails at once if the first call does.
pub(crate) async fn start(
    pool: Pool,
    open: Open,
    offset: u64,
    length: u64,
) -> Result<BodyStream, CallError> {
    let mut download = Download::new(pool, open, offset, length);
    download.request().await?;
    download.idle_since = Instant::now();
    let download = Arc::new(Mutex::new(download));
    postino_task::spawn(watch(Arc::downgrade(&download)));
    let pieces = stream::unfold(download, |download| async move {
        let mut locked = download.lock().await;
        let piece = locked.next().await;
        drop(locked);
        piece.transpose().map(|piece| (piece, download))
    });
    Ok(pieces.boxed())
}

/// Takes back the stream or memory of a reader that has used up its credit.
async fn watch(download: Weak<Mutex<Download>>) {
    loop {
        sleep(CHECK_INTERVAL).await;
        let Some(shared) = download.upgrade() else {
            return;
        };
        // It is locked while the reader waits for the store.
        if let Ok(mut idle) = shared.try_lock()
            && idle.held.permit.is_some()
            && idle.idle_since.elapsed() > idle.longest_pause()
        {
            idle.held = Held::default();
        }
    }
}

struct Download {
    pool: Pool,
    open: Open,
    /// Of the next byte for the reader.
    offset: u64,
    /// The offset from which a reader with full credit counts as fast.
    proved_at: u64,
    /// `u64::MAX` while it is not known.
    end: u64,
    email: u64,
    is_first: bool,
    held: Held,
    /// How far the reader is ahead of one that takes [`PIECE_TIME`] for each piece.
    credit: Duration,
    /// The reader's last pause was longer than [`MAX_CREDIT`].
    had_stopped: bool,
    /// When the reader got its last piece.
    idle_since: Instant,
}

/// The bytes from the download's offset on. They can be dropped at any time.
#[derive(Default)]
struct Held {
    /// Copies of the parts of one chunk. They come before `chunks`.
    pieces: VecDeque<Bytes>,
    chunks: VecDeque<Bytes>,
    stream: Option<Call>,
    /// For the stream, or for the memory of the pieces and chunks.
    permit: Option<OwnedSemaphorePermit>,
}

impl Held {
    /// The next bytes that are in memory. Their share of the pool is returned.
    fn take(&mut self, is_fast: bool) -> Option<Bytes> {
        if self.pieces.is_empty() {
            let chunk = self.chunks.pop_front()?;
            if is_fast && chunk.len() <= CHUNK {
                self.pieces.push_back(chunk);
            } else {
                // A slice would keep the whole chunk in memory while the reader stalls.
                let copies = chunk.chunks(PIECE as usize).map(Bytes::copy_from_slice);
                self.pieces.extend(copies);
            }
        }
        let piece = self.pieces.pop_front()?;
        if let (None, Some(permit)) = (&self.stream, &mut self.permit) {
            drop(permit.split(piece.len()));
        }
        Some(piece)
    }
}

impl Download {
    fn new(pool: Pool, open: Open, offset: u64, length: u64) -> Self {
        Self {
            pool,
            open,
            offset,
            proved_at: offset.saturating_add(BUFFERED),
            end: end_of(offset, length),
            email: 0,
            is_first: true,
            held: Held::default(),
            credit: FIRST_CREDIT,
            had_stopped: false,
            idle_since: Instant::now(),
        }
    }

    /// How long the reader may pause and keep what is held for it.
    fn longest_pause(&self) -> Duration {
        match (&self.held.stream, &self.held.permit) {
            (None, Some(memory)) if memory.num_permits() <= CHUNK => MAX_CREDIT,
            _ => self.credit,
        }
    }

    async fn next(&mut self) -> Result<Option<Bytes>, CallError> {
        let pause = self.idle_since.elapsed();
        let credit = (self.credit + PIECE_TIME).saturating_sub(pause);
        (self.credit, self.had_stopped) = (credit.min(MAX_CREDIT), pause > MAX_CREDIT);
        // The reader may decode each piece. Other tasks must not wait until it has done so for a whole range.
        if !(self.held.pieces.is_empty() && self.held.chunks.is_empty()) {
            tokio::task::yield_now().await;
        }
        let piece = self.piece().await;
        self.idle_since = Instant::now();
        piece
    }

    async fn piece(&mut self) -> Result<Option<Bytes>, CallError> {
        loop {
            let is_fast = self.credit == MAX_CREDIT && self.offset >= self.proved_at;
            if let Some(piece) = self.held.take(is_fast) {
                self.offset += piece.len() as u64;
                return Ok(Some(piece));
            }
            match &mut self.held.stream {
                Some(call) => match call.next().await? {
                    Step::Chunk(chunk) => self.held.chunks.push_back(chunk),
                    Step::Broken => self.held = Held::default(),
                    Step::Complete => (self.end, self.held) = (self.offset, Held::default()),
                },
                None if self.offset >= self.end => return Ok(None),
                None => self.request().await?,
            }
        }
    }

    /// Opens a stream for the rest of the body, or reads the next range.
    async fn request(&mut self) -> Result<(), CallError> {
        self.held = Held::default();
        let rest = self.end - self.offset;
        let earned = range_length(self.credit);
        let pace = match earned <= CHUNK as u64 {
            true => Pace::Slow,
            false => Pace::Fast,
        };
        let least = if self.had_stopped {
            PIECE
        } else {
            CHUNK as u64
        };
        let wanted = earned.max(least).min(rest);
        let mut range = Range {
            offset: self.offset,
            length: if self.end == u64::MAX { 0 } else { rest },
            email: self.email,
            is_first: std::mem::take(&mut self.is_first),
        };
        let may_stream = wanted < rest && (range.is_first || self.credit == MAX_CREDIT);
        if may_stream && let Some(permit) = self.pool.stream() {
            let opening = (self.open)(range);
            let call = Call::new(opening.await?);
            self.email = call.opened.email.unwrap_or(self.email);
            if let Some(length) = call.opened.length {
                self.end = self.offset.saturating_add(length);
            }
            (self.held.stream, self.held.permit) = (Some(call), Some(permit));
            self.credit = MAX_CREDIT;
            return Ok(());
        }
        let takes_rest = rest <= LAST_RANGE && pace == Pace::Fast && self.pool.is_ample();
        let wanted = if takes_rest { rest } else { wanted };
        let (length, permit) = self.pool.range(wanted, pace);
        range.length = length;
        let reading = outage::collect(receive((self.open)(range)));
        // A task reads the response, since the reader may stop polling. Later ranges take turns, and
        // stay out of the reader's trace.
        let task = match range.is_first {
            true => postino_task::spawn(reading.in_current_span()),
            false => {
                let pool = self.pool.clone();
                postino_task::spawn(async move { pool.in_turn(pace, Box::pin(reading)).await })
            }
        };
        let ended = task.await;
        let (read, met) = ended.map_err(|error| CallError::Unavailable(error.to_string()))?;
        failover::waited(met);
        let read = read?;
        self.email = read.email.unwrap_or(self.email);
        if read.is_complete && read.length < length {
            self.end = self.offset + read.length;
        }
        self.held.chunks = read.chunks;
        self.held.permit = permit.filter(|_| read.length > PIECE);
        Ok(())
    }
}

/// One piece, and one more for each [`PIECE_TIME`] of credit. So a fast reader doubles its range each time.
fn range_length(credit: Duration) -> u64 {
    PIECE * (1 + (credit.as_millis() / PIECE_TIME.as_millis()) as u64)
}

/// A response that is being read.
struct Call {
    opened: Opened,
    received: u64,
}

enum Step {
    /// Never empty.
    Chunk(Bytes),
    /// The call failed after some bytes. Another call continues, or reports the reason.
    Broken,
    Complete,
}

impl Call {
    fn new(opened: Opened) -> Self {
        Self {
            opened,
            received: 0,
        }
    }

    async fn next(&mut self) -> Result<Step, CallError> {
        let error = loop {
            match self.opened.chunks.next().await {
                Some(Ok(chunk)) if chunk.is_empty() => {}
                Some(Ok(chunk)) => {
                    self.received += chunk.len() as u64;
                    return Ok(Step::Chunk(chunk));
                }
                Some(Err(error)) => break error,
                None if self.received < self.opened.length.unwrap_or(0) => {
                    break CallError::Unavailable("the message body ended early".to_owned());
                }
                None => return Ok(Step::Complete),
            }
        };
        match self.received {
            0 => Err(error),
            _ => Ok(Step::Broken),
        }
    }
}

/// A range in memory.
struct Received {
    chunks: VecDeque<Bytes>,
    length: u64,
    is_complete: bool,
    email: Option<u64>,
}

async fn receive(
    opening: BoxFuture<'static, Result<Opened, CallError>>,
) -> Result<Received, CallError> {
    let mut call = Call::new(opening.await?);
    let mut chunks = VecDeque::new();
    let is_complete = loop {
        match call.next().await? {
            Step::Chunk(chunk) => chunks.push_back(chunk),
            Step::Broken => break false,
            Step::Complete => break true,
        }
    };
    Ok(Received {
        chunks,
        length: call.received,
        is_complete,
        email: call.opened.email,
    })
}
