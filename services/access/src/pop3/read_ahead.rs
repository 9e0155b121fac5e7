//! Reads small messages before the client asks for them, while it goes through the maildrop in either direction.
//!
//! A task reads each batch to its end, so that no stream from the store waits for a slow client. The session reads
//! any message that a batch lacks by itself, and so learns of errors.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::{FutureExt, MaybeDone, RemoteHandle, maybe_done};
use postino_pop3::Message;
use postino_proto::store::v1::FetchRequest;
use postino_proto::uid_set;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::account::MailAccount;
use crate::store_error::StoreError;

/// Bytes that all sessions of a process may read ahead.
pub(super) const MEMORY: usize = 32 << 20;
/// Batches of one session: one is sent while the store reads the others.
const BATCHES: usize = 3;
/// Limits of a batch's target size, in bytes.
const MIN_BATCH: u64 = 64 << 10;
const MAX_BATCH: u64 = 1 << 20;
/// Batches grow while the client finishes each within this time, and shrink otherwise.
const FAST: Duration = Duration::from_secs(1);
/// Larger messages are streamed.
const MAX_MESSAGE: u64 = 256 << 10;
/// Bytes that a message takes beside its text.
const OVERHEAD: u64 = 256;
/// The largest step between message numbers that still counts as reading in order.
const MAX_STEP: usize = 4;
/// A batch ends after this time, so that a message in unreachable object storage does not hold up its neighbours.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Messages by UID.
type Bodies = BTreeMap<u32, Bytes>;

/// Dropping it ends its task.
struct Batch {
    span: Range<usize>,
    began: Instant,
    bodies: MaybeDone<RemoteHandle<Bodies>>,
    _memory: OwnedSemaphorePermit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Direction {
    Up,
    Down,
}

/// The batches of one session.
pub(super) struct ReadAhead {
    account: MailAccount,
    mailbox: u64,
    /// In ascending order of UID. Spans and `last` are indexes into it.
    messages: Vec<Message>,
    last: Option<usize>,
    direction: Option<Direction>,
    batch_size: u64,
    batches: VecDeque<Batch>,
}

impl ReadAhead {
    pub(super) fn new(account: MailAccount, mailbox: u64, messages: Vec<Message>) -> Self {
        Self {
            account,
            mailbox,
            messages,
            last: None,
            direction: None,
            batch_size: MIN_BATCH,
            batches: VecDeque::new(),
        }
    }

    /// The whole message, if a batch has it. The wait can be dropped without loss.
    pub(super) async fn get(&mut self, message: Message) -> Option<Bytes> {
        let index = self.index(message)?;
        let mut batches = self.batches.iter_mut();
        let batch = batches.find(|batch| batch.span.contains(&index))?;
        (&mut batch.bodies).await;
        let bodies = Pin::new(&mut batch.bodies).output_mut()?;
        let body = bodies.get(&message.uid.get())?;
        (body.len() as u64 == message.size).then(|| body.clone())
    }

    /// Records that the client has read `message`, and starts the batches that follow it.
    pub(super) async fn advance(&mut self, message: Message, memory: &Arc<Semaphore>) {
        // RETR often follows TOP for the same message.
        let Some(index) = self.index(message).filter(|it| Some(*it) != self.last) else {
            return;
        };
        let direction = self.last.replace(index).and_then(|last| step(last, index));
        if std::mem::replace(&mut self.direction, direction) != direction {
            self.batches.clear();
            self.batch_size = MIN_BATCH;
        }
        let Some(direction) = direction else {
            return;
        };
        while let Some(done) = self.batches.front().filter(|it| !it.span.contains(&index)) {
            self.batch_size = match done.began.elapsed() < FAST {
                true => (self.batch_size * 4).min(MAX_BATCH),
                false => (self.batch_size / 4).max(MIN_BATCH),
            };
            self.batches.pop_front();
        }
        while self.batches.len() < BATCHES {
            let last = self.batches.back();
            let after = last.map_or(index..index + 1, |batch| batch.span.clone());
            let span = next_span(&self.messages, after, direction, self.batch_size);
            let Some(batch) = self.start(span, memory) else {
                self.batch_size = MIN_BATCH;
                break;
            };
            self.batches.push_back(batch);
            // A new task would wait for this thread until the session has nothing left to send.
            tokio::task::yield_now().await;
        }
    }

    fn index(&self, message: Message) -> Option<usize> {
        let found = self
            .messages
            .binary_search_by_key(&message.uid, |it| it.uid);
        found.ok()
    }

    /// `None` if the span has no small message, or if the memory is in use.
    fn start(&self, span: Range<usize>, memory: &Arc<Semaphore>) -> Option<Batch> {
        let messages = self.messages[span.clone()].iter();
        let small = messages.filter(|message| message.size <= MAX_MESSAGE);
        let size: u64 = small.clone().map(|message| message.size + OVERHEAD).sum();
        let size = u32::try_from(size).ok().filter(|size| *size > 0)?;
        let memory = Arc::clone(memory).try_acquire_many_owned(size).ok()?;
        let request = FetchRequest {
            mailbox: self.mailbox,
            uids: uid_set::encode(&small.map(|message| message.uid.get()).collect()),
            max_body: MAX_MESSAGE,
            ..FetchRequest::default()
        };
        let (task, bodies) = read(self.account.clone(), request).remote_handle();
        postino_task::spawn(postino_telemetry::in_current_role(task));
        Some(Batch {
            span,
            began: Instant::now(),
            bodies: maybe_done(bodies),
            _memory: memory,
        })
    }
}

/// `None` for a jump.
fn step(from: usize, to: usize) -> Option<Direction> {
    (from.abs_diff(to) <= MAX_STEP).then_some(match from < to {
        true => Direction::Up,
        false => Direction::Down,
    })
}

/// The messages next to `after`, up to the one that reaches `size` bytes.
fn next_span(
    messages: &[Message],
    after: Range<usize>,
    direction: Direction,
    size: u64,
) -> Range<usize> {
    let mut taken = 0;
    let fits = |message: &&Message| {
        let has_room = taken < size;
        taken += message.size + OVERHEAD;
        has_room
    };
    let Range { start, end } = after;
    match direction {
        Direction::Up => end..end + messages[end..].iter().take_while(fits).count(),
        Direction::Down => start - messages[..start].iter().rev().take_while(fits).count()..start,
    }
}

/// The messages that arrive before an error or the timeout.
async fn read(account: MailAccount, request: FetchRequest) -> Bodies {
    let mut bodies = Bodies::new();
    let reading = async {
        let mut pages = account.fetch_long(request).await?;
        while let Some(page) = pages.message().await? {
            for (row, email) in page.rows.unwrap_or_default().iter().zip(page.emails) {
                bodies.extend(email.body.map(|body| (row.uid, body)));
            }
        }
        Ok::<(), StoreError>(())
    };
    if let Ok(Err(error)) = timeout(TIMEOUT, reading).await {
        tracing::debug!(%error, "messages could not be read ahead");
    }
    bodies
}

#[cfg(test)]
mod tests {
    use postino_types::Uid;

    use super::*;

    #[test]
    fn a_span_ends_at_its_size_or_with_the_maildrop() {
        let uid = Uid::new(1).expect("not 0");
        let messages = [0, 0, 0, 0, 0, 0, 5000, 0].map(|size| Message { uid, size });
        for (after, direction, expected) in [
            (0..1, Direction::Up, 1..5),
            (1..5, Direction::Up, 5..7),
            (5..7, Direction::Up, 7..8),
            (7..8, Direction::Up, 8..8),
            (7..8, Direction::Down, 6..7),
            (6..7, Direction::Down, 2..6),
            (2..6, Direction::Down, 0..2),
            (0..2, Direction::Down, 0..0),
        ] {
            let span = next_span(&messages, after, direction, 4 * OVERHEAD);
            assert_eq!(span, expected);
        }
    }
}
