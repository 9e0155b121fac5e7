//! Reads a shard's due-time index and its events.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use postino_clock::now_ms;
use postino_proto::store::v1::{DueLetter, FollowRequest, ListDueRequest};
use postino_scheduler::plans::Due;
use postino_types::Flow;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::delay::Waits;
use crate::lease::Lease;
use crate::ports::{CallError, Store};
use crate::shard::ShardSettings;

/// How long nothing may come from a stream that gives a sign of life every 2 s.
const SILENCE: Duration = Duration::from_secs(5);

/// The most messages in one event. The store drops any further ones.
const FULL_EVENT: usize = 10_000;

/// The ages up to which due messages are handed over ahead of a long listing, step by step.
const RECENT_MS: [u64; 3] = [2_000, 15_000, 60_000];

/// What the store says of a shard.
pub(crate) enum News {
    /// Letters came, or their plan changed.
    Letters(Vec<Due>),
    /// A page from the recent end of the index, ahead of a long listing.
    Recent(Vec<Due>),
    /// Events may have been lost: the index has to be read again.
    Gap,
}

fn parsed(letters: &[DueLetter]) -> impl Iterator<Item = Due> {
    letters.iter().filter_map(|letter| {
        let id = match letter.queue_id.parse() {
            Ok(id) => id,
            Err(error) => {
                tracing::error!(queue_id = letter.queue_id, %error, "the store returned an invalid queue id");
                return None;
            }
        };
        let flow = Flow {
            customer: letter.customer,
            sender: letter.sender,
            bulk: letter.bulk,
        };
        let is_described = flow.sender != 0 || letter.route_key != 0;
        Some(Due {
            id,
            due_ms: letter.due_ms,
            hints: is_described.then_some((flow, letter.route_key)),
        })
    })
}

/// The part of the index that a listing reads.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Part {
    pub(crate) from_ms: u64,
    pub(crate) until_ms: u64,
    pub(crate) most: usize,
    /// Whether to ask for hints, which cost the store a read of each message.
    pub(crate) describe: bool,
}

/// What was read of the due-time index.
pub(crate) struct Listed {
    pub(crate) letters: Vec<Due>,
    /// All letters due before this time are among them.
    pub(crate) complete_until_ms: u64,
    pub(crate) failed: Option<CallError>,
    /// When the listing began, if it has every message that was due then.
    pub(crate) whole_at_ms: Option<u64>,
}

/// Reads a shard's index and events.
pub(crate) struct Reader {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) lease: Lease,
    pub(crate) settings: ShardSettings,
    pub(crate) news: mpsc::Sender<News>,
    pub(crate) waits: Arc<Waits>,
}

impl Reader {
    /// Reads the letters due between two times, page by page, up to `most` of them, or all that are due
    /// at the first time: the next reading would not get past them. `None` if nothing could be read.
    pub(crate) async fn list(&self, part: Part) -> Option<Listed> {
        let Part {
            from_ms,
            until_ms,
            most,
            describe,
        } = part;
        let began_ms = now_ms();
        let mut listed = Listed {
            letters: Vec::new(),
            complete_until_ms: until_ms,
            failed: None,
            whole_at_ms: None,
        };
        let mut request = ListDueRequest {
            shard: self.lease.shard.get(),
            lease_epoch: self.lease.epoch.get(),
            until_ms,
            cursor: Default::default(),
            limit: self.settings.page,
            from_ms,
            describe,
        };
        loop {
            match self.store.list_due(request.clone()).await {
                Ok(page) => {
                    listed.letters.extend(parsed(&page.letters));
                    if page.next_cursor.is_empty() {
                        listed.whole_at_ms = (from_ms == 0).then_some(began_ms);
                        return Some(listed);
                    }
                    if describe && from_ms == 0 && request.cursor.is_empty() {
                        self.list_recent(request.clone()).await;
                    }
                    request.cursor = page.next_cursor;
                }
                Err(error) => {
                    if error == CallError::LeaseLost {
                        self.lease.tenure.lose();
                    }
                    tracing::debug!(%error, from_ms, "the due-time index cannot be read yet");
                    listed.failed = Some(error);
                }
            }
            let last_ms = listed.letters.last().map(|last| last.due_ms);
            let is_enough = listed.letters.len() >= most && last_ms > Some(from_ms);
            if listed.failed.is_some() || is_enough {
                listed.complete_until_ms = last_ms?;
                return Some(listed);
            }
        }
    }

    /// Hands over the messages that have just become due, which come last in the index. Their events may be lost,
    /// and they must not wait until a backlog is listed. After a failure, the whole listing finds them.
    async fn list_recent(&self, mut request: ListDueRequest) {
        let now = now_ms();
        request.until_ms = now;
        for age_ms in RECENT_MS {
            request.from_ms = now.saturating_sub(age_ms);
            loop {
                let Ok(page) = self.store.list_due(request.clone()).await else {
                    return;
                };
                let letters = parsed(&page.letters).collect();
                if self.news.send(News::Recent(letters)).await.is_err() {
                    return;
                }
                request.cursor = page.next_cursor;
                if request.cursor.is_empty() {
                    break;
                }
            }
            request.until_ms = request.from_ms;
        }
    }

    /// Passes the shard's events on; after each interruption the index is to be read again.
    pub(crate) async fn follow(self: Arc<Self>) {
        let news = &self.news;
        let request = FollowRequest {
            shard: self.lease.shard.get(),
            lease_epoch: self.lease.epoch.get(),
        };
        loop {
            let mut heard_ms = now_ms();
            match self.store.follow(request).await {
                Ok(mut events) => {
                    heard_ms = now_ms();
                    self.waits.resumed(heard_ms);
                    if news.send(News::Gap).await.is_err() {
                        return;
                    }
                    while let Ok(Some(Ok(event))) = timeout(SILENCE, events.next()).await {
                        heard_ms = now_ms();
                        if event.letters.is_empty() {
                            continue;
                        }
                        let letters = parsed(&event.letters).collect();
                        if news.send(News::Letters(letters)).await.is_err() {
                            return;
                        }
                        if event.letters.len() >= FULL_EVENT && news.send(News::Gap).await.is_err()
                        {
                            return;
                        }
                    }
                }
                Err(CallError::LeaseLost) => return self.lease.tenure.lose(),
                Err(error) => tracing::debug!(%error, "a shard cannot be followed yet"),
            }
            self.waits.interrupted(heard_ms);
            sleep(self.settings.retry).await;
        }
    }
}
