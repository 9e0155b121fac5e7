//! Handing over a message whose octets come bit by bit: to the spool, or to a mailbox.
//!
//! A small one is kept until it is whole; then handing it over is one repeatable call. A large one
//! is streamed as it comes, once: it is not in memory, and its sender can send it again.

mod append_all;

use std::future::Future;
use std::pin::Pin;

use bytes::Bytes;
use futures::Stream;
use postino_proto::mail::v1::DelayStep;
use postino_proto::store::v1::accept_request::Step as AcceptStep;
use postino_proto::store::v1::append_request::Step as AppendStep;
use postino_proto::store::v1::mail_store_client::MailStoreClient;
use postino_proto::store::v1::spool_client::SpoolClient;
use postino_proto::store::v1::{
    AcceptBegin, AcceptFinish, AcceptRequest, AcceptResponse, Account, AppendBegin, AppendFinish,
    AppendRequest, AppendResponse, ResolveAcceptRequest,
};
use postino_telemetry::{Role, propagate};
use postino_types::{Permanence, QueueId, ShardId};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Response, Status};
use tracing::Instrument;

use crate::lane::Lane;
use crate::retry::{Method, Repeat, timed_out, unanswered};
use crate::store::{Doubt, GivesUp, MOVES, Source, StoreClient};
use crate::{CallError, Channel};

pub use append_all::AppendAllUpload;

/// Chunks under way to the store.
const UNDER_WAY: usize = 2;

/// Why a message was not handed over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UploadError {
    /// Certainly not: it may be handed over again, also elsewhere.
    #[error(transparent)]
    NotAccepted(CallError),
    /// It may have been. Repeating is safe under the same id only.
    #[error("whether the message was accepted is not known: {0}")]
    Unknown(String),
}

impl From<CallError> for UploadError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Unknown(text) => Self::Unknown(text),
            error => Self::NotAccepted(error),
        }
    }
}

impl From<UploadError> for CallError {
    fn from(error: UploadError) -> Self {
        match error {
            UploadError::NotAccepted(error) => error,
            UploadError::Unknown(text) => Self::Unknown(text),
        }
    }
}

type Answer<T> = Pin<Box<dyn Future<Output = Result<T, Status>> + Send>>;

/// What is handed over, and to whom.
pub trait Kind: Clone + Send + Sync + 'static {
    /// A step of the stream.
    type Request: Clone + Send + Sync + 'static;
    /// What comes at the end.
    type Finish: Clone + Send + Sync + 'static;
    /// What the store says.
    type Response: Send + 'static;

    /// The path of the gRPC method.
    const PATH: &'static str;

    /// The account that it is for, if it is for one.
    fn account(&mut self) -> Option<&mut Account> {
        None
    }
    /// Its id in the spool, if it goes there.
    fn queue_id(&mut self) -> Option<&mut QueueId> {
        None
    }
    /// Updates the last step for an attempt that follows an outage.
    fn after_outage(_finish: &mut Self::Finish) {}
    fn begin(&self) -> Self::Request;
    fn chunk(octets: Bytes) -> Self::Request;
    fn finish(finish: Self::Finish) -> Self::Request;
    fn call<S>(channel: Channel, max: usize, steps: S) -> Answer<Self::Response>
    where
        S: Stream<Item = Self::Request> + Send + 'static;
    /// Asks what became of one whose answer was lost.
    fn resolve(
        &self,
        client: &StoreClient,
    ) -> impl Future<Output = Resolved<Self::Response>> + Send;
}

/// What became of a message whose answer was lost.
pub enum Resolved<T> {
    /// It was accepted.
    Accepted(T),
    /// It was not, and cannot be any more.
    GivenUp,
    /// The store did not say: asking again may help.
    NotYet,
    /// Nobody can tell.
    Never,
}

/// A message on its way. Dropping it before [`finish`](Self::finish) hands nothing over.
pub struct Upload<K: Kind> {
    client: StoreClient,
    shard: ShardId,
    kind: K,
    state: State<K>,
    gives_up: GivesUp,
}

/// A letter on its way into the spool.
pub type AcceptUpload = Upload<LetterUpload>;
/// A message on its way into a mailbox.
pub type AppendUpload = Upload<MessageUpload>;

enum State<K: Kind> {
    Kept {
        chunks: Vec<K::Request>,
        octets: u64,
    },
    Flowing {
        steps: mpsc::Sender<K::Request>,
        answer: Attempt<K::Response>,
        source: Option<Box<Source>>,
    },
    Broken(CallError),
}

/// The one attempt of a large message, which runs beside its sender.
struct Attempt<T>(JoinHandle<Result<T, CallError>>);

impl<T> Drop for Attempt<T> {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl<K: Kind> Upload<K> {
    fn new(client: StoreClient, shard: ShardId, kind: K) -> Self {
        Self {
            client,
            shard,
            kind,
            state: State::Kept {
                chunks: Vec::new(),
                octets: 0,
            },
            gives_up: GivesUp::AtDeadline,
        }
    }

    /// Adds octets. Waits while the store takes no more. After an error nothing is handed over.
    pub async fn chunk(&mut self, octets: Bytes) -> Result<(), UploadError> {
        if octets.is_empty() {
            return Ok(());
        }
        let size = octets.len();
        self.push(K::chunk(octets), size).await
    }

    /// Adds a step that takes `size` octets of memory.
    async fn push(&mut self, step: K::Request, size: usize) -> Result<(), UploadError> {
        if let State::Kept {
            chunks,
            octets: kept,
        } = &mut self.state
        {
            *kept += u64::try_from(size).unwrap_or(u64::MAX);
            chunks.push(step);
            if *kept <= self.client.config().replay_limit.get() {
                return Ok(());
            }
            let chunks = std::mem::take(chunks);
            // The stream goes out once, so it had better go to the leader.
            self.locate().await;
            self.state = self.flow();
            for chunk in chunks {
                self.send(chunk).await?;
            }
            return Ok(());
        }
        // The sender scans each chunk, and a fast client always has the next one ready.
        tokio::task::yield_now().await;
        self.send(step).await
    }

    /// Finds the shard's leader. Nothing has been sent yet, so the message may still change its shard.
    async fn locate(&mut self) {
        let deadline = Instant::now() + self.client.quick().call;
        while !self.client.locate(self.shard, self.gives_up).await
            && self.gives_up == GivesUp::ForAnotherShard
            && self.client.has_available_shard()
            && Instant::now() < deadline
        {
            let minted = self.client.mint_queue_id(None).await;
            let (Ok(minted), Some(id)) = (minted, self.kind.queue_id()) else {
                return;
            };
            (*id, self.shard) = (minted, minted.shard());
        }
    }

    /// Ends the message and waits until the store has it.
    pub async fn finish(mut self, finish: K::Finish) -> Result<K::Response, UploadError> {
        if let State::Kept { chunks, octets } = &mut self.state {
            self.client = self.client.on(Lane::of_upload(*octets));
            let chunks = std::mem::take(chunks);
            return self.replay(&chunks, finish).await;
        }
        self.send(K::finish(finish)).await?;
        // The stream ends behind the finish.
        let State::Flowing {
            steps,
            mut answer,
            source,
        } = self.state
        else {
            return Err(CallError::Unavailable("the upload is broken".to_owned()).into());
        };
        drop(steps);
        let began = Instant::now();
        let deadline = began + self.client.config().upload_timeout.get();
        let error = match timeout_at(deadline, &mut answer.0).await {
            Ok(Ok(Ok(response))) => return Ok(response),
            Ok(Ok(Err(error))) => {
                self.client.waited_for(self.shard, began.elapsed());
                error
            }
            Ok(Err(error)) => CallError::Unknown(error.to_string()),
            Err(_) => CallError::Unknown(hung(source.as_deref(), began, "no answer in time")),
        };
        if !error.is_unknown() {
            // The octets are gone; the next message goes where the account lives.
            if let Some(account) = self.kind.account() {
                self.client.learn(account.account, &error);
            }
            return Err(error.into());
        }
        // A restart or a slow disk is waited for. Stores that run without quorum may never get it back.
        let failover = Instant::now() + self.client.quick().call / 2;
        let waits = |now| now < deadline && (now < failover || !self.client.has_lost_some_stores());
        loop {
            match self.kind.resolve(&self.client).await {
                Resolved::Accepted(response) => return Ok(response),
                Resolved::GivenUp => {
                    let text = "the message was not accepted".to_owned();
                    return Err(CallError::Unavailable(text).into());
                }
                Resolved::NotYet if waits(Instant::now()) => {}
                Resolved::NotYet | Resolved::Never => return Err(error.into()),
            }
        }
    }

    /// A whole small message, as often as it takes.
    async fn replay(
        &mut self,
        chunks: &[K::Request],
        finish: K::Finish,
    ) -> Result<K::Response, UploadError> {
        let (mut moves, mut doubt) = (0, Doubt::default());
        loop {
            let error = match self.replay_once(chunks, &finish).await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            moves += 1;
            doubt.note(&error);
            if !self.follow(&error) || moves > MOVES {
                return Err(doubt.conclude(error).into());
            }
        }
    }

    /// Whether an error says that the account has moved; the message goes to its new shard then.
    fn follow(&mut self, error: &CallError) -> bool {
        let Some(account) = self.kind.account() else {
            return false;
        };
        let moved = self.client.learn(account.account, error);
        self.shard = self.client.home(account);
        moved
    }

    async fn replay_once(
        &self,
        chunks: &[K::Request],
        finish: &K::Finish,
    ) -> Result<K::Response, CallError> {
        let (max, mut limits) = (self.client.max_message(), self.client.quick());
        // An attempt that the deadline cuts short would tie the message to a shard that refused it.
        limits.answer = limits.attempt;
        limits.gives_up = self.gives_up;
        let method = Method {
            path: K::PATH,
            repeat: Repeat::Always,
        };
        let began = Instant::now();
        let accepted = self.client.call(self.shard, method, limits, |channel, _| {
            let mut finish = finish.clone();
            if self.client.had_outage(self.shard, began.elapsed()) {
                K::after_outage(&mut finish);
            }
            let steps = self.steps(chunks, finish);
            K::call(channel, max, futures::stream::iter(steps))
        });
        accepted.await
    }

    /// The requests of a whole call.
    fn steps(&self, chunks: &[K::Request], finish: K::Finish) -> Vec<K::Request> {
        let mut steps = Vec::with_capacity(chunks.len() + 2);
        steps.push(self.kind.begin());
        steps.extend_from_slice(chunks);
        steps.push(K::finish(finish));
        steps
    }

    /// Begins the one attempt of a large message.
    fn flow(&self) -> State<K> {
        let (steps, receiver) = mpsc::channel(UNDER_WAY);
        let client = self.client.on(Lane::Uploads);
        let (shard, max) = (self.shard, client.max_message());
        // The stream can be taken once: a second attempt finds it gone and ends the call.
        let stream = std::sync::Mutex::new(Some(ReceiverStream::new(receiver)));
        let begin = self.kind.clone();
        let attempt = async move {
            let mut limits = client.slow();
            // The sender may be slow; each of its chunks and the end have deadlines of their own.
            limits.call = std::time::Duration::from_secs(24 * 3600);
            limits.attempt = limits.call;
            let attempt = |channel, _| {
                let mut stream = stream
                    .lock()
                    .unwrap_or_else(std::sync::PoisonError::into_inner);
                match stream.take() {
                    Some(chunks) => {
                        let begin = futures::stream::iter([begin.begin()]);
                        K::call(channel, max, futures::StreamExt::chain(begin, chunks))
                    }
                    None => Box::pin(async { Err(Status::aborted("the leader changed")) }),
                }
            };
            let method = Method {
                path: K::PATH,
                repeat: Repeat::Unsubmitted,
            };
            client.call(shard, method, limits, attempt).await
        };
        let attempt = postino_telemetry::in_current_role(attempt.in_current_span());
        State::Flowing {
            steps,
            answer: Attempt(tokio::spawn(attempt)),
            source: self.client.source(K::PATH, shard).map(Box::new),
        }
    }

    async fn send(&mut self, step: K::Request) -> Result<(), UploadError> {
        let limit = self.client.config().upload_timeout.get();
        let error = match &mut self.state {
            State::Flowing {
                steps,
                answer,
                source,
            } => {
                let began = Instant::now();
                match tokio::time::timeout(limit, steps.send(step)).await {
                    Ok(Ok(())) => return Ok(()),
                    // The attempt is over before the message is: it says why.
                    Ok(Err(_)) => {
                        let ended = (&mut answer.0).await;
                        self.client.waited_for(self.shard, began.elapsed());
                        match ended {
                            Ok(Err(CallError::Unknown(text))) => CallError::Unavailable(text),
                            Ok(Err(error)) => error,
                            Ok(Ok(_)) | Err(_) => {
                                CallError::Unavailable("the store ended the upload".to_owned())
                            }
                        }
                    }
                    Err(_) => {
                        let text = "the store is not accepting data";
                        CallError::Unavailable(hung(source.as_deref(), began, text))
                    }
                }
            }
            State::Broken(error) => error.clone(),
            State::Kept { .. } => CallError::Unavailable("the upload has not begun".to_owned()),
        };
        // No finish was sent, so nothing is accepted, whatever happened.
        self.state = State::Broken(error.clone());
        Err(UploadError::NotAccepted(error))
    }
}

/// Records that the store of a streamed upload has been silent since `since`, and returns the error's text.
fn hung(source: Option<&Source>, since: Instant, text: &str) -> String {
    let Some(source) = source else {
        return text.to_owned();
    };
    source.failed(&timed_out(text), since.into_std());
    unanswered(Role::Store, &source.endpoint)
}

/// An upload into the spool.
#[derive(Debug, Clone)]
pub struct LetterUpload {
    queue_id: QueueId,
    size_hint: u64,
    shared: bool,
}

impl Upload<LetterUpload> {
    pub(crate) fn of_letter(client: StoreClient, queue_id: QueueId, size_hint: u64) -> Self {
        Self::new(
            client,
            queue_id.shard(),
            LetterUpload {
                queue_id,
                size_hint,
                shared: false,
            },
        )
    }

    /// For a message that any shard may take. If its shard has no leader or quorum and another one is
    /// available, a small message soon fails as not accepted, and a large one gets a new id before its first
    /// byte is sent.
    #[must_use]
    pub fn on_any_shard(mut self) -> Self {
        self.gives_up = GivesUp::ForAnotherShard;
        self
    }

    /// For a message that other shards will get too. Each node then stores it once for all of them.
    #[must_use]
    pub fn shared(mut self) -> Self {
        self.kind.shared = true;
        self
    }

    /// The id the letter will be known by.
    pub fn queue_id(&self) -> QueueId {
        self.kind.queue_id
    }
}

impl Kind for LetterUpload {
    type Request = AcceptRequest;
    type Finish = AcceptFinish;
    type Response = AcceptResponse;

    const PATH: &'static str = SpoolClient::CALLS.accept.path;

    fn queue_id(&mut self) -> Option<&mut QueueId> {
        Some(&mut self.queue_id)
    }

    fn begin(&self) -> AcceptRequest {
        let begin = AcceptBegin {
            queue_id: self.queue_id.to_string(),
            size_hint: self.size_hint,
            shared: self.shared,
        };
        AcceptRequest {
            step: Some(AcceptStep::Begin(begin)),
        }
    }

    fn chunk(octets: Bytes) -> AcceptRequest {
        AcceptRequest {
            step: Some(AcceptStep::Chunk(octets)),
        }
    }

    /// The queue continues the delay and the trace from what the record says.
    fn after_outage(finish: &mut AcceptFinish) {
        if let Some(delay) = finish.envelope.as_mut().and_then(|it| it.delay.as_mut()) {
            delay.extend(DelayStep::Failover, "", postino_clock::now_ms());
        }
        // The trace is now exported, whatever the sampling had decided.
        let (traceparent, _) = propagate::to_record();
        if let Some(trace) = finish.trace.as_mut().filter(|_| !traceparent.is_empty()) {
            trace.traceparent = traceparent;
        }
    }

    fn finish(finish: AcceptFinish) -> AcceptRequest {
        AcceptRequest {
            step: Some(AcceptStep::Finish(finish)),
        }
    }

    fn call<S>(channel: Channel, max: usize, steps: S) -> Answer<AcceptResponse>
    where
        S: Stream<Item = AcceptRequest> + Send + 'static,
    {
        let stub = SpoolClient::new(channel);
        let mut stub = stub
            .max_decoding_message_size(max)
            .max_encoding_message_size(max);
        Box::pin(async move { stub.accept(steps).await.map(Response::into_inner) })
    }

    async fn resolve(&self, client: &StoreClient) -> Resolved<AcceptResponse> {
        let request = ResolveAcceptRequest {
            queue_id: self.queue_id.to_string(),
        };
        match client.resolve_accept(request).await {
            Ok(resolved) => match resolved.accepted {
                Some(response) => Resolved::Accepted(response),
                None => Resolved::GivenUp,
            },
            Err(error) if error.permanence() == Permanence::Temporary => Resolved::NotYet,
            Err(_) => Resolved::Never,
        }
    }
}

/// An upload into a mailbox.
#[derive(Debug, Clone)]
pub struct MessageUpload(AppendBegin);

impl Upload<MessageUpload> {
    pub(crate) fn of_message(client: StoreClient, mut begin: AppendBegin) -> Self {
        let account = begin.account.get_or_insert_default();
        let shard = client.home(account);
        Self::new(client, shard, MessageUpload(begin))
    }
}

impl Kind for MessageUpload {
    type Request = AppendRequest;
    type Finish = AppendFinish;
    type Response = AppendResponse;

    const PATH: &'static str = MailStoreClient::CALLS.append.path;

    fn account(&mut self) -> Option<&mut Account> {
        self.0.account.as_mut()
    }

    fn begin(&self) -> AppendRequest {
        AppendRequest {
            step: Some(AppendStep::Begin(self.0.clone())),
        }
    }

    fn chunk(octets: Bytes) -> AppendRequest {
        AppendRequest {
            step: Some(AppendStep::Chunk(octets)),
        }
    }

    fn finish(finish: AppendFinish) -> AppendRequest {
        AppendRequest {
            step: Some(AppendStep::Finish(finish)),
        }
    }

    fn call<S>(channel: Channel, max: usize, steps: S) -> Answer<AppendResponse>
    where
        S: Stream<Item = AppendRequest> + Send + 'static,
    {
        let stub = MailStoreClient::new(channel);
        let mut stub = stub
            .max_decoding_message_size(max)
            .max_encoding_message_size(max);
        Box::pin(async move { stub.append(steps).await.map(Response::into_inner) })
    }

    async fn resolve(&self, _: &StoreClient) -> Resolved<AppendResponse> {
        Resolved::Never
    }
}
