//! The queues of events. Each endpoint has its own, so a dead one delays no other.

use postino_proto::store::v1::{FinishSentEventsRequest, SentEvent};
use postino_store_db::{DbError, Family, Key, Space};

use crate::apply::commit::Commit;
use crate::model::Rows;
use crate::model::applications::{self, CountRow, MAX_EVENTS};

/// One endpoint's queue while a command changes it.
struct Queue {
    space: Space,
    account: u64,
    webhook: u64,
    row: CountRow,
}

impl Queue {
    fn open(commit: &Commit<'_>, account: u64, webhook: u64) -> Result<Self, DbError> {
        let space = commit.space();
        let key = applications::endpoint(space, account, webhook);
        // Numbers do not repeat after the queue was empty, so a late `finish` deletes no newer event.
        let first = commit.index << 20;
        let empty = CountRow {
            count: 0,
            next: first,
            first,
        };
        Ok(Self {
            space,
            account,
            webhook,
            row: commit.rows.row(Family::Spool, key)?.unwrap_or(empty),
        })
    }

    fn key(&self, number: u64) -> Key {
        applications::events(self.space, self.account, self.webhook).u64(number)
    }

    fn push(&mut self, commit: &mut Commit<'_>, mut event: SentEvent) {
        event.number = self.row.next;
        commit.put(Family::Spool, self.key(event.number), &event);
        self.row.next += 1;
        self.row.count += 1;
    }

    fn take(&mut self, commit: &mut Commit<'_>, number: u64) -> Result<Option<SentEvent>, DbError> {
        let event: Option<SentEvent> = commit.rows.row(Family::Spool, self.key(number))?;
        if event.is_some() {
            commit.rows.delete(Family::Spool, self.key(number));
            self.row.count = self.row.count.saturating_sub(1);
        }
        Ok(event)
    }

    /// The oldest event. Later reads start there.
    fn head(&mut self, commit: &Commit<'_>) -> Result<Option<SentEvent>, DbError> {
        let (rows, space) = (&commit.rows, self.space);
        let head =
            applications::waiting(rows, space, self.account, self.webhook, &self.row, 1)?.pop();
        self.row.first = head.as_ref().map_or(self.row.next, |event| event.number);
        Ok(head)
    }

    fn save(self, commit: &mut Commit<'_>) {
        let key = applications::endpoint(self.space, self.account, self.webhook);
        match self.row.count {
            0 => commit.rows.delete(Family::Spool, key),
            _ => commit.put(Family::Spool, key, &self.row),
        }
    }
}

/// Appends an event. A full queue loses its oldest.
pub(super) fn add(
    commit: &mut Commit<'_>,
    account: u64,
    webhook: u64,
    event: SentEvent,
) -> Result<(), DbError> {
    let mut queue = Queue::open(commit, account, webhook)?;
    if queue.row.count >= MAX_EVENTS
        && let Some(oldest) = queue.head(commit)?
    {
        queue.take(commit, oldest.number)?;
    }
    queue.push(commit, event);
    queue.save(commit);
    Ok(())
}

/// Deletes the events that are done, and moves the failed ones to the end. A repetition changes nothing.
pub(super) fn finish(
    commit: &mut Commit<'_>,
    request: &FinishSentEventsRequest,
) -> Result<(), DbError> {
    let mut queue = Queue::open(commit, request.account, request.webhook)?;
    for &number in &request.done {
        queue.take(commit, number)?;
    }
    for &number in &request.failed {
        if let Some(event) = queue.take(commit, number)?
            && !applications::is_expired(&event, commit.now_ms())
        {
            queue.push(commit, event);
        }
    }
    queue.head(commit)?;
    queue.save(commit);
    Ok(())
}

/// Deletes up to `limit` expired events at the heads of the queues. True if there may be more.
pub(super) fn reap(commit: &mut Commit<'_>, limit: usize) -> Result<bool, DbError> {
    let (space, now_ms, mut left) = (commit.space(), commit.now_ms(), limit);
    for (account, webhook, row) in applications::queues(&commit.rows, space)? {
        let is_expired = |event: &SentEvent| applications::is_expired(event, now_ms);
        let head = applications::waiting(&commit.rows, space, account, webhook, &row, 1)?;
        if !head.iter().any(is_expired) {
            continue;
        }
        let oldest = applications::waiting(&commit.rows, space, account, webhook, &row, left)?;
        let mut queue = Queue::open(commit, account, webhook)?;
        for event in oldest.into_iter().take_while(is_expired) {
            queue.take(commit, event.number)?;
            left -= 1;
        }
        queue.head(commit)?;
        queue.save(commit);
        if left == 0 {
            return Ok(true);
        }
    }
    Ok(false)
}
