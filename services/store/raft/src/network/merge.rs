//! Merges the appends for one follower where a short wait costs no commit any time.
//!
//! openraft sends each new commit index in an append of its own; here it waits for the next entry. Entries
//! for a [spare](super::spare) follower wait too. openraft accepts one response for several requests.
//! A read on a follower ends both waits.

use std::time::Duration;

use futures::stream::Fuse;
use futures::{FutureExt as _, Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;

use crate::runtime::{self, Instant, timeout_at};
use crate::tail;
use crate::types::{Config, LogId};

type Request = AppendEntriesRequest<Config>;

/// How long a commit index waits for an entry.
const COMMIT_WAIT: Duration = Duration::from_millis(150);
/// Spare followers get their entries at multiples of this, so that those of all shards share a frame.
const BATCH_PERIOD: Duration = Duration::from_millis(150);
/// Requests of this size are sent as they are.
const BYTES: usize = 256 << 10;

struct Merger<S, F> {
    input: Fuse<S>,
    /// A request that was read and did not fit the one before.
    next: Option<Request>,
    is_spare: F,
    reads: Reads,
}

/// Whether a read on the follower may be waiting for a request.
struct Reads {
    /// The highest index that a read on any follower was told to wait for.
    awaited: watch::Receiver<u64>,
    /// The last index that the requests so far let this follower apply.
    told: u64,
}

impl Reads {
    /// Waits until the deadline, or until a read needs more than the follower was told.
    async fn hold(&mut self, deadline: Instant) {
        let told = self.told;
        let needed = self.awaited.wait_for(|awaited| *awaited > told);
        // Either way the wait is over.
        let _ = timeout_at(deadline, needed).await;
    }

    fn sent(&mut self, request: &Request) {
        let index = |id: Option<LogId>| id.map_or(0, |id| id.index);
        self.told = index(request.leader_commit).min(index(last(request)));
    }
}

/// The requests of `input`, merged. `is_spare` is asked with the index before a request's entries.
pub(super) fn merged(
    input: impl Stream<Item = Request> + Unpin,
    is_spare: impl Fn(u64) -> bool,
    awaited: watch::Receiver<u64>,
) -> impl Stream<Item = Request> {
    let merger = Merger {
        input: input.fuse(),
        next: None,
        is_spare,
        reads: Reads { awaited, told: 0 },
    };
    futures::stream::unfold(merger, |mut merger| async move {
        let request = merger.request().await?;
        merger.reads.sent(&request);
        Some((request, merger))
    })
}

impl<S: Stream<Item = Request> + Unpin, F: Fn(u64) -> bool> Merger<S, F> {
    async fn request(&mut self) -> Option<Request> {
        let mut request = match self.next.take() {
            Some(request) => request,
            None => self.input.next().await?,
        };
        let deadline = runtime::now() + COMMIT_WAIT;
        // A heartbeat is a stream of one request, so it does not wait.
        while request.entries.is_empty() {
            let next = tokio::select! {
                biased;
                next = self.input.next() => next,
                () = self.reads.hold(deadline) => None,
            };
            if !self.add(&mut request, next) {
                return Some(request);
            }
        }
        let previous = request.prev_log_id.map_or(0, |id| id.index);
        if !BATCH_PERIOD.is_zero() && (self.is_spare)(previous) && self.add_ready(&mut request) {
            self.reads.hold(next_batch()).await;
            self.add_ready(&mut request);
        }
        Some(request)
    }

    /// Adds the requests that need no waiting. Returns whether more could be added later.
    fn add_ready(&mut self, request: &mut Request) -> bool {
        while let Some(next) = self.input.next().now_or_never() {
            if !self.add(request, next) {
                return false;
            }
        }
        size(request) < BYTES
    }

    /// Adds `next` to `request` if it continues it and fits; otherwise it is sent next.
    fn add(&mut self, request: &mut Request, next: Option<Request>) -> bool {
        let Some(next) = next else { return false };
        let continues = next.vote == request.vote && next.prev_log_id == last(request);
        if !continues || !(request.entries.is_empty() || size(request) + size(&next) <= BYTES) {
            self.next = Some(next);
            return false;
        }
        request.leader_commit = next.leader_commit;
        request.entries.extend(next.entries);
        true
    }
}

fn size(request: &Request) -> usize {
    request.entries.iter().map(tail::size).sum()
}

/// Where the follower's log matches after this request.
pub(crate) fn last(request: &Request) -> Option<LogId> {
    let entry = request.entries.last();
    entry.map_or(request.prev_log_id, |entry| Some(entry.log_id))
}

fn next_batch() -> Instant {
    let (origin, now) = (runtime::origin(), runtime::now());
    let into = (now - origin).as_nanos() % BATCH_PERIOD.as_nanos();
    now + BATCH_PERIOD - Duration::from_nanos(u64::try_from(into).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use futures::stream;

    use super::*;
    use crate::tail::tests::entries;
    use crate::types::{CommittedLeaderId, Vote};

    fn request(indexes: Range<u64>, commit: u64, bytes: usize) -> Request {
        let id = |index| Some(LogId::new(CommittedLeaderId::new(1), index));
        Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: id(indexes.start - 1),
            leader_commit: id(commit),
            entries: entries(indexes, bytes),
        }
    }

    /// The first requests that leave, as ranges of indexes with their commit index.
    async fn sent(input: Vec<Request>, is_spare: bool, count: usize) -> Vec<(Range<u64>, u64)> {
        let input = stream::iter(input).chain(stream::pending());
        let describe = |request: Request| {
            let (previous, last) = (request.prev_log_id.unwrap(), last(&request).unwrap());
            let commit = request.leader_commit.unwrap().index;
            (previous.index + 1..last.index + 1, commit)
        };
        let (_reads, awaited) = watch::channel(0);
        let output = merged(input, |_| is_spare, awaited).map(describe);
        output.take(count).collect().await
    }

    fn usual() -> Vec<Request> {
        let requests = [(2..3, 1), (3..3, 2), (3..5, 2), (5..5, 3), (5..5, 4)];
        let requests = requests.into_iter();
        requests
            .map(|(indexes, commit)| request(indexes, commit, 10))
            .collect()
    }

    #[tokio::test]
    async fn a_commit_index_goes_with_the_next_entry_or_alone_after_a_wait() {
        assert_eq!(
            sent(usual(), false, 3).await,
            [(2..3, 1), (3..5, 2), (5..5, 4)]
        );
    }

    #[tokio::test]
    async fn a_spare_follower_gets_one_request_within_the_size_limit() {
        assert_eq!(sent(usual(), true, 1).await, [(2..5, 4)]);
        let large = vec![
            request(2..3, 1, BYTES),
            request(3..4, 1, 1),
            request(7..8, 1, 1),
        ];
        assert_eq!(
            sent(large, true, 3).await,
            [(2..3, 1), (3..4, 1), (7..8, 1)]
        );
    }

    #[tokio::test]
    async fn a_read_on_a_follower_ends_the_wait() {
        for (held, is_spare) in [(request(3..3, 2, 0), false), (request(2..3, 2, 10), true)] {
            let (reads, awaited) = watch::channel(0);
            let input = stream::iter([held]).chain(stream::pending());
            let mut output = Box::pin(merged(input, |_| is_spare, awaited));
            // Timers fire only while this task yields.
            assert!(output.next().now_or_never().is_none());
            reads.send_replace(2);
            assert!(output.next().now_or_never().is_some());
        }
    }

    #[tokio::test]
    async fn a_read_of_what_was_sent_ends_no_wait() {
        let (_reads, awaited) = watch::channel(1);
        let input = stream::iter([request(2..3, 1, 10), request(3..3, 2, 0)]);
        let mut output = Box::pin(merged(input.chain(stream::pending()), |_| false, awaited));
        assert!(output.next().now_or_never().is_some());
        assert!(output.next().now_or_never().is_none());
    }

    #[tokio::test]
    async fn a_heartbeat_does_not_wait() {
        let (_reads, awaited) = watch::channel(0);
        let output = merged(stream::iter([request(3..3, 2, 0)]), |_| true, awaited);
        assert_eq!(output.count().now_or_never(), Some(1));
    }
}
