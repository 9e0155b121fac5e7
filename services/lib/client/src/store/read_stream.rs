//! Small mailbox reads over one `ReadStream` per shard. A gRPC call costs more than such a read.
//!
//! This is only a shortcut. A read that is traced, that finds no open stream, or that gets no result here is
//! made as an ordinary call, which finds the leader, retries and reports errors.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use postino_proto::store::v1::read_stream_client::ReadStreamClient;
use postino_proto::store::v1::stream_reads_request::Read;
use postino_proto::store::v1::stream_reads_response::Result as Found;
use postino_proto::store::v1::{
    Account, FetchPage, FetchRequest, MailboxState, OpenMailboxRequest, SelectRequest,
    SelectResponse, StreamReadsRequest, StreamReadsResponse,
};
use postino_proto::uid_set;
use postino_telemetry::propagate;
use postino_types::ShardId;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, interval_at, sleep, timeout};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{Status, Streaming};

use super::StoreClient;
use crate::retry::Verdict;

/// Reads that wait on one stream at most. Further ones are calls, which the store spreads over its threads.
const CONCURRENT: usize = 64;
/// A stream closes when it has had no read for this long, or up to twice that.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before a shard gets a new stream after a failure.
const REOPEN_AFTER: Duration = Duration::from_secs(1);
/// The pause after a refusal. An older store refuses each stream, and logs a warning.
const REFUSED_PAUSE: Duration = Duration::from_secs(60);
/// A slower read becomes a call, which notices a change of the leader.
const SLOW_READ: Duration = Duration::from_secs(2);
/// The most bytes that a set of one UID has.
const ONE_UID_BYTES: usize = 32;

/// The streams of a client. Each has one task, and only that task removes it.
#[derive(Default)]
pub(super) struct ReadStreams(Mutex<HashMap<ShardId, Arc<ShardStream>>>);

/// `None` while the stream is being opened, and after it has ended.
#[derive(Default)]
struct ShardStream(Mutex<Option<Open>>);

struct Open {
    endpoint: String,
    requests: mpsc::UnboundedSender<StreamReadsRequest>,
    last_id: u64,
    waiting: HashMap<u64, oneshot::Sender<Found>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ShardStream {
    fn send(&self, read: Read) -> Option<oneshot::Receiver<Found>> {
        let mut open = lock(&self.0);
        let open = open
            .as_mut()
            .filter(|open| open.waiting.len() < CONCURRENT)?;
        open.last_id += 1;
        let request = StreamReadsRequest {
            id: open.last_id,
            read: Some(read),
            ..StreamReadsRequest::default()
        };
        open.requests.send(request).ok()?;
        let (sender, found) = oneshot::channel();
        open.waiting.insert(open.last_id, sender);
        Some(found)
    }

    /// Hands out the responses until the stream is idle; `None` if it ends or is closed before that.
    async fn receive(&self, mut responses: Streaming<StreamReadsResponse>) -> Option<()> {
        let mut ticks = interval_at(Instant::now() + IDLE_TIMEOUT, IDLE_TIMEOUT);
        let mut seen_id = 0;
        loop {
            tokio::select! {
                response = responses.next() => {
                    let response = response?.ok()?;
                    let sender = lock(&self.0).as_mut()?.waiting.remove(&response.id)?;
                    if let Some(found) = response.result {
                        // The reader may have been cancelled.
                        let _ = sender.send(found);
                    }
                }
                _ = ticks.tick() => {
                    let last_id = lock(&self.0).as_ref()?.last_id;
                    if std::mem::replace(&mut seen_id, last_id) == last_id {
                        return Some(());
                    }
                }
            }
        }
    }
}

impl StoreClient {
    pub(super) async fn open_streamed(&self, request: &OpenMailboxRequest) -> Option<MailboxState> {
        let read = |account| {
            Read::Open(OpenMailboxRequest {
                account,
                ..request.clone()
            })
        };
        match self.read_streamed(request.account?, &read).await? {
            Found::Open(state) => Some(state),
            _ => None,
        }
    }

    pub(super) async fn select_streamed(&self, request: &SelectRequest) -> Option<SelectResponse> {
        let read = |account| {
            Read::Select(SelectRequest {
                account,
                ..request.clone()
            })
        };
        match self.read_streamed(request.account?, &read).await? {
            Found::Select(response) => Some(response),
            _ => None,
        }
    }

    /// Only for one message or none, which usually take one page.
    pub(super) async fn fetch_streamed(&self, request: &FetchRequest) -> Option<FetchPage> {
        if request.all_uids
            || request.uids.len() > ONE_UID_BYTES
            || uid_set::decode(&request.uids).ok()?.len() > 1
        {
            return None;
        }
        let read = |account| {
            Read::Fetch(FetchRequest {
                account,
                ..request.clone()
            })
        };
        match self.read_streamed(request.account?, &read).await? {
            Found::Fetch(page) => Some(page),
            _ => None,
        }
    }

    async fn read_streamed(
        &self,
        mut account: Account,
        read: &(dyn Fn(Option<Account>) -> Read + Sync),
    ) -> Option<Found> {
        if !propagate::to_record().0.is_empty() {
            return None;
        }
        let shard = self.home(&mut account);
        let stream = self.read_stream(shard);
        let found = stream.send(read(Some(account)))?;
        if let Ok(found) = timeout(self.quick().attempt.min(SLOW_READ), found).await {
            return found.ok();
        }
        self.abandon(shard, &stream);
        None
    }

    /// Closes a stream that has failed. Its reads become calls, which must not wait for the same node again.
    fn abandon(&self, shard: ShardId, stream: &ShardStream) {
        let open = lock(&stream.0).take();
        if let Some(open) = open {
            self.update(|view| view.forget(shard, &open.endpoint));
        }
    }

    /// The shard's stream. A missing one is opened in the background.
    fn read_stream(&self, shard: ShardId) -> Arc<ShardStream> {
        let mut streams = lock(&self.0.read_streams.0);
        let stream = streams.entry(shard).or_insert_with(|| {
            let stream = Arc::<ShardStream>::default();
            let run = self.clone().run_read_stream(shard, Arc::clone(&stream));
            tokio::spawn(postino_telemetry::in_current_role(run));
            stream
        });
        Arc::clone(stream)
    }

    async fn run_read_stream(self, shard: ShardId, stream: Arc<ShardStream>) {
        match self.open_read_stream(shard).await {
            Ok((open, responses)) => {
                *lock(&stream.0) = Some(open);
                if stream.receive(responses).await.is_some() {
                    *lock(&stream.0) = None;
                } else {
                    self.abandon(shard, &stream);
                    sleep(REOPEN_AFTER).await;
                }
            }
            Err(Verdict::Final(_)) => sleep(REFUSED_PAUSE).await,
            Err(_) => sleep(REOPEN_AFTER).await,
        }
        lock(&self.0.read_streams.0).remove(&shard);
    }

    /// One attempt at the known leader. Ordinary calls find a new one.
    async fn open_read_stream(
        &self,
        shard: ShardId,
    ) -> Result<(Open, Streaming<StreamReadsResponse>), Verdict> {
        self.refresh_if_old().await;
        let leader = self.lock_view().leader(shard).map(str::to_owned);
        let leader = leader.filter(|leader| !self.is_skipped(leader));
        let endpoint = leader.ok_or(Verdict::Elsewhere(None))?;
        let max = self.max_message();
        let open = |channel, _| async move {
            let (requests, later) = mpsc::unbounded_channel();
            let first = StreamReadsRequest {
                shard: shard.get(),
                ..StreamReadsRequest::default()
            };
            let all = futures::stream::iter([first]).chain(UnboundedReceiverStream::new(later));
            let mut stub = ReadStreamClient::new(channel).max_decoding_message_size(max);
            Ok::<_, Status>((requests, stub.stream_reads(all).await?.into_inner()))
        };
        let opened = self.attempt(&endpoint, self.quick().attempt, &open).await;
        let (requests, responses) = opened?;
        let open = Open {
            endpoint,
            requests,
            last_id: 0,
            waiting: HashMap::new(),
        };
        Ok((open, responses))
    }
}
