//! The client of the replicated store.

mod account;
mod append;
mod applications;
mod binds;
mod blobs;
mod bodies;
mod cached;
mod call;
mod catalog;
mod collections;
pub(crate) mod console;
mod deliveries;
mod details;
mod directory;
mod documents;
mod external;
mod failures;
mod greylist;
mod homes;
mod import;
mod last_logins;
mod logins;
mod mailbox;
mod outbox;
mod pipeline;
mod process;
mod push;
mod rates;
mod reads;
mod records;
mod recovery;
mod replacement;
pub(crate) mod reports;
mod scripts;
mod search;
mod senders;
mod sending;
mod settings;
mod sharing;
mod sign_on;
mod snooze;
mod spam;
mod spool;
mod tracking;
mod unreachable;
mod web_login;

use std::future::Future;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt};
use postino_proto::store::v1::directory_client::DirectoryClient;
use postino_proto::store::v1::{GetTopologyRequest, Topology};
use postino_proto::{Fault, FaultKind};
use postino_telemetry::Role;
use postino_types::{Opaque, QueueId, ShardId};
use tokio::time::{Instant, timeout};
use tonic::{ConnectError, Status};

use crate::lane::Lane;
use crate::outages::Outages;
use crate::retry::{BACKOFF, Verdict, judge_call, timed_out};
use crate::topology::View;
use crate::{CallError, Channel, Channels};

pub use cached::{AccountLimits, CachedRules, Colleagues, DirectoryConfig};
pub(crate) use failures::Source;
use homes::Homes;
pub(crate) use homes::{Doubt, MOVES, Place};
pub use process::ProcessReporter;
pub use reads::FetchPages;
pub use settings::StoreClientConfig;

/// Octets of a message as they come; it ends after an error.
pub type BodyStream = Pin<Box<dyn Stream<Item = Result<Bytes, CallError>> + Send>>;

/// How long one node may take to tell the topology.
const TOPOLOGY_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node may take before the next one is asked as well.
const TOPOLOGY_HEDGE: Duration = Duration::from_millis(250);
/// How often is said at most that stores of another cluster answer.
const FOREIGN_PAUSE: Duration = Duration::from_secs(60);

/// The store, whatever node leads what. Cheap to clone; clones share what they know.
///
/// Each call goes to the leader of its shard and follows it when it changes. A call that failed is
/// made again until its deadline if that is safe: if the failure proves that nothing was submitted,
/// or if the call does the same twice as once (reads; Accept, Deliver, Append and Settle, which the
/// store knows by their ids). Everything else that may have been done ends in
/// [`CallError::Unknown`].
///
/// It belongs to the cluster of the first node that answers: nodes of others are of no use to it. In a Postino
/// process with a store, it belongs to that store's cluster.
#[derive(Clone)]
pub struct StoreClient(Opaque<Inner>, Caller);

/// For whom a clone acts, and the lane of its calls to shards. Each session holds clones, and an enum is
/// smaller than an `Option` beside a lane.
#[derive(Clone, Copy)]
enum Caller {
    Process(Lane),
    Delegate(Lane, u64),
}

struct Inner {
    config: StoreClientConfig,
    channels: Channels,
    view: Mutex<View>,
    outages: Outages,
    /// Where accounts live that have moved since their users looked them up.
    homes: Homes,
    /// When the view was last refreshed; held while it is, so that one refresh serves all.
    refreshed: tokio::sync::Mutex<Option<Instant>>,
    /// When was last said that stores of another cluster answer.
    foreign: Mutex<Option<Instant>>,
    directory: cached::State,
}

/// How long a call may take, and each attempt of it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) call: Duration,
    pub(crate) attempt: Duration,
    /// How long at least an answer is waited for, past the call's deadline too: whoever gives up does not
    /// learn what was done. `attempt` limits it if the call may be repeated.
    pub(crate) answer: Duration,
    /// Whether a call waits until an account that is moving is where it moves to; or is handed back
    /// to somebody who has other work meanwhile.
    pub(crate) waits_for_moves: bool,
    pub(crate) gives_up: GivesUp,
    /// Whether the next call must go to the node that answers this one.
    pub(crate) finds_leader: bool,
}

/// When a call to a shard without a leader or quorum ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GivesUp {
    AtDeadline,
    /// Soon, if it was certainly not submitted and another mail shard is available.
    ForAnotherShard,
    /// After its first failure, once calls to the shard have failed for `call_timeout`.
    InOutage,
}

impl StoreClient {
    /// The store behind the endpoints of `config`. Connects when it is first used, within tokio.
    pub fn new(config: StoreClientConfig, channels: Channels) -> Self {
        Self::with_directory(config, &DirectoryConfig::default(), channels)
    }

    /// The same, with the settings of `[directory]`.
    pub fn with_directory(
        config: StoreClientConfig,
        directory: &DirectoryConfig,
        channels: Channels,
    ) -> Self {
        let view = Mutex::new(View::new(&config.endpoints));
        let inner = Inner {
            directory: cached::State::new(&config, directory),
            config,
            channels: channels.of_one_cluster(),
            view,
            outages: Outages::default(),
            homes: Homes::default(),
            refreshed: tokio::sync::Mutex::default(),
            foreign: Mutex::default(),
        };
        Self(Opaque::new(inner), Caller::Process(Lane::Calls))
    }

    /// A client whose calls to shards use `lane`.
    pub(crate) fn on(&self, lane: Lane) -> Self {
        let caller = match self.1 {
            Caller::Process(_) => Caller::Process(lane),
            Caller::Delegate(_, user) => Caller::Delegate(lane, user),
        };
        Self(self.0.clone(), caller)
    }

    fn lane(&self) -> Lane {
        match self.1 {
            Caller::Process(lane) | Caller::Delegate(lane, _) => lane,
        }
    }

    /// A client for long reads that a slow mail client may hold up briefly. They share a connection with
    /// each other only.
    #[must_use]
    pub fn for_pages(&self) -> Self {
        self.on(Lane::Pages)
    }

    /// A client that opens a connection for each call, so that a stream may stay unread.
    #[must_use]
    pub fn dedicated(&self) -> Self {
        self.on(Lane::Dedicated)
    }

    /// The settings.
    pub fn config(&self) -> &StoreClientConfig {
        &self.0.config
    }

    /// How many mail shards the cluster has: shards 1 to that number. Waits for the first answer.
    pub async fn mail_shards(&self) -> Result<u32, CallError> {
        self.learn_shards().await?;
        Ok(self.lock_view().mail_shards())
    }

    /// The mail shard that keeps counts for a hash in memory. Adding shards changes it for some hashes,
    /// so it must not locate stored data.
    pub async fn shard_of_hash(&self, hash: u64) -> Result<ShardId, CallError> {
        self.learn_shards().await?;
        Ok(self.lock_view().shard_of_hash(hash))
    }

    /// An id for a new letter, on the preferred shard if that has a leader, or on another that has
    /// one.
    pub async fn mint_queue_id(&self, preferred: Option<ShardId>) -> Result<QueueId, CallError> {
        self.learn_shards().await?;
        let mut random = [0; 8];
        // Ids must not repeat across processes: no seeded generator.
        getrandom::fill(&mut random).map_err(|error| CallError::Unavailable(error.to_string()))?;
        let random = u64::from_ne_bytes(random);
        let shard = self.choose_shard(preferred, burst_choice(postino_clock::now_ms()));
        shard
            .and_then(|shard| QueueId::mint(shard, postino_clock::now_ms(), random))
            .ok_or_else(|| CallError::Unavailable("the cluster has no mail shard".to_owned()))
    }

    /// What the cluster looks like, asked now.
    #[postino_boxed::boxed]
    pub async fn topology(&self) -> Result<Topology, CallError> {
        let deadline = Instant::now() + self.0.config.call_timeout.get();
        let mut backoff = BACKOFF;
        loop {
            let error = match self.ask_topology(&[]).await {
                Ok(topology) => return Ok(topology),
                Err(error) => error,
            };
            let wait = backoff.advance_with_jitter(fastrand::f64());
            if Instant::now() + wait >= deadline {
                return Err(error);
            }
            tokio::time::sleep(wait).await;
        }
    }

    async fn attempt<R, A, F>(
        &self,
        lane: Lane,
        endpoint: &str,
        limit: Duration,
        attempt: &A,
    ) -> Result<R, Verdict>
    where
        A: Fn(Channel, Duration) -> F,
        F: Future<Output = Result<R, Status>>,
    {
        let answer = self.exchange(lane, endpoint, limit, attempt).await;
        answer.map_err(|status| self.verdict(endpoint, &status))
    }

    /// Calls one store, and waits for `limit` at most.
    async fn exchange<R, A, F>(
        &self,
        lane: Lane,
        endpoint: &str,
        limit: Duration,
        attempt: &A,
    ) -> Result<R, Status>
    where
        A: Fn(Channel, Duration) -> F,
        F: Future<Output = Result<R, Status>>,
    {
        let channel = match self.channel_to(lane, endpoint) {
            Ok(channel) => channel,
            Err(error) => return Err(Status::from_error(Box::new(ConnectError(error.into())))),
        };
        let answer = timeout(limit, attempt(channel, limit)).await;
        answer.unwrap_or_else(|_| Err(timed_out("no answer in time")))
    }

    /// Reads a failed attempt, and tells operators of a node that belongs to another cluster.
    fn verdict(&self, endpoint: &str, status: &Status) -> Verdict {
        if Fault::of(status).is_some_and(|fault| fault.kind == FaultKind::WrongCluster) {
            let told = self.0.foreign.lock();
            let mut told = told.unwrap_or_else(PoisonError::into_inner);
            if told.is_none_or(|at| at.elapsed() >= FOREIGN_PAUSE) {
                *told = Some(Instant::now());
                self.log_foreign_store(endpoint, status.message());
            }
        }
        judge_call(Role::Store, endpoint, status)
    }

    fn log_foreign_store(&self, endpoint: &str, reason: &str) {
        let advice = match self.0.channels.follows_local_store() {
            true => {
                "this process serves only the cluster on its disk; check store_client.endpoints"
            }
            false => "check the endpoint, or restart this process if a backup was restored there",
        };
        tracing::error!(
            endpoint,
            reason,
            "ignoring a store of another cluster: {advice}"
        );
    }

    /// Its connections. Calls on them name the cluster that this client belongs to.
    pub fn channels(&self) -> &Channels {
        &self.0.channels
    }

    /// For the limits of stubs.
    pub(crate) fn max_message(&self) -> usize {
        self.0.channels.max_message()
    }

    pub(crate) fn quick(&self) -> Limits {
        let config = &self.0.config;
        Limits {
            call: config.call_timeout.get(),
            attempt: config.attempt_timeout.get(),
            answer: Duration::ZERO,
            waits_for_moves: true,
            finds_leader: false,
            gives_up: GivesUp::AtDeadline,
        }
    }

    pub(crate) fn patient(&self) -> Limits {
        Limits {
            answer: self.0.config.change_timeout.get(),
            ..self.quick()
        }
    }

    pub(crate) fn slow(&self) -> Limits {
        let whole = self.0.config.upload_timeout.get();
        Limits {
            call: whole,
            attempt: whole,
            answer: Duration::ZERO,
            waits_for_moves: false,
            finds_leader: false,
            gives_up: GivesUp::AtDeadline,
        }
    }

    fn lock_view(&self) -> MutexGuard<'_, View> {
        self.0.view.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A copy of the view, in which skipped nodes lead nothing.
    fn view(&self) -> View {
        let mut view = self.lock_view().clone();
        for endpoint in self.skipped_stores() {
            view.forget_leaderships(&endpoint);
        }
        view
    }

    /// Whether a new message can go to a shard that has not failed lately.
    pub(crate) fn has_available_shard(&self) -> bool {
        self.view().has_available_shard()
    }

    fn update(&self, change: impl FnOnce(&mut View)) {
        change(&mut self.lock_view());
    }

    /// As [`View::choose`], but skipped nodes lead nothing. It copies the view only if there are any.
    fn choose_shard(&self, preferred: Option<ShardId>, random: u64) -> Option<ShardId> {
        match self.skipped_stores().is_empty() {
            true => self.lock_view().choose(preferred, random),
            false => self.view().choose(preferred, random),
        }
    }

    /// Waits until the view knows the number of mail shards.
    async fn learn_shards(&self) -> Result<(), CallError> {
        self.refresh_if_old().await;
        if self.lock_view().mail_shards() == 0 {
            let topology = self.topology().await?;
            self.update(|view| view.merge(topology));
        }
        Ok(())
    }

    /// Asks for the topology if the view is old: in the background, except for the first time.
    async fn refresh_if_old(&self) {
        let interval = self.0.config.topology_refresh.get();
        let Ok(refreshed) = self.0.refreshed.try_lock() else {
            return;
        };
        match *refreshed {
            Some(at) if at.elapsed() < interval => {}
            Some(_) => {
                drop(refreshed);
                let client = self.clone();
                postino_task::spawn(async move { client.refresh(&[]).await });
            }
            None => {
                drop(refreshed);
                self.refresh(&[]).await;
            }
        }
    }

    /// Asks for the topology, unless that was done a moment ago; the `silent` come last.
    async fn refresh(&self, silent: &[String]) {
        self.refresh_after(Duration::from_millis(100), silent).await;
    }

    /// The same, unless it was done within `pause`.
    #[postino_boxed::boxed]
    async fn refresh_after(&self, pause: Duration, silent: &[String]) {
        let mut refreshed = self.0.refreshed.lock().await;
        if refreshed.is_some_and(|at| at.elapsed() < pause) {
            return;
        }
        match self.ask_topology(silent).await {
            Ok(mut topology) => {
                // Others may answer in their place: those are still asked first.
                topology
                    .leaders
                    .retain(|leader| !silent.contains(&leader.endpoint));
                // A node that still answers stays: the topology may be out of date.
                let mut left = self.skipped_stores();
                left.retain(|it| {
                    !topology.endpoints.is_empty() && !topology.endpoints.contains(it)
                });
                self.update(|view| {
                    left.iter().for_each(|endpoint| view.remove(endpoint));
                    view.merge(topology);
                });
            }
            Err(error) => tracing::debug!(%error, "no topology"),
        }
        // Any of them may lead next.
        self.0.channels.locate(&self.view().endpoints());
        *refreshed = Some(Instant::now());
    }

    /// Asks the nodes in turn, from a random one on, until one answers. The `silent` and the skipped come
    /// last, and then configured endpoints that have left the topology.
    async fn ask_topology(&self, silent: &[String]) -> Result<Topology, CallError> {
        let mut endpoints = self.lock_view().endpoints();
        let first = fastrand::usize(..endpoints.len().max(1));
        endpoints.rotate_left(first);
        endpoints.sort_by_cached_key(|it| (self.is_skipped(it), silent.contains(it)));
        for configured in &self.0.config.endpoints {
            if !endpoints.contains(configured) {
                endpoints.push(configured.clone());
            }
        }
        let mut last = CallError::Unavailable("no store endpoint is configured".to_owned());
        let (mut endpoints, mut pending) = (endpoints.iter(), FuturesUnordered::new());
        loop {
            if let Some(endpoint) = endpoints.next() {
                pending.push(self.topology_of(endpoint));
            }
            match timeout(TOPOLOGY_HEDGE, pending.next()).await {
                Ok(Some(Ok(topology))) => return Ok(topology),
                Ok(Some(Err(error))) => last = error,
                Ok(None) => return Err(last),
                Err(_) => {}
            }
        }
    }

    #[postino_boxed::boxed]
    async fn topology_of(&self, endpoint: &str) -> Result<Topology, CallError> {
        let ask = async |channel: Channel, _: Duration| {
            let mut stub = DirectoryClient::new(channel);
            stub.get_topology(GetTopologyRequest {})
                .await
                .map(tonic::Response::into_inner)
        };
        let answer = self
            .attempt(Lane::Calls, endpoint, TOPOLOGY_TIMEOUT, &ask)
            .await;
        let topology = answer
            .and_then(|topology| self.own_topology(endpoint, topology))
            .map_err(|verdict| CallError::Unavailable(format!("{endpoint}: {verdict:?}")))?;
        self.0.outages.learn(&topology);
        if self.follows(topology.clock_ms) {
            postino_clock::hint(topology.clock_ms);
        }
        Ok(topology)
    }

    /// Whether the time in an answer counts for this process. One with a store goes by that store's time.
    fn follows(&self, clock_ms: u64) -> bool {
        clock_ms > 0 && !self.0.channels.follows_local_store()
    }

    /// A topology, if it is that of the cluster that this client belongs to.
    fn own_topology(&self, endpoint: &str, topology: Topology) -> Result<Topology, Verdict> {
        match self.0.channels.belong_to(&topology.cluster_id) {
            Ok(()) => Ok(topology),
            Err(fault) => Err(self.verdict(endpoint, &fault.into())),
        }
    }
}

/// Awaits one call on the leader of its shard, and gives that shard and the response. `$prepare` is
/// [`timed`] or [`untimed`].
macro_rules! leader_call {
    ($client:expr, $stub:ident::$name:ident, $limits:ident, $prepare:expr, $request:expr, $place:expr) => {{
        let client: &StoreClient = $client;
        let max = client.max_message();
        let method = crate::retry::Method::of(&$stub::CALLS.$name);
        client
            .placed($request, $place, |request, shard| async move {
                client
                    .call(shard, method, client.$limits(), |channel, limit| {
                        let request = $prepare(request.clone(), limit);
                        async move {
                            let mut stub = $stub::new(channel)
                                .max_decoding_message_size(max)
                                .max_encoding_message_size(max);
                            stub.$name(request).await
                        }
                    })
                    .await
                    .map(|response| (shard, response))
            })
            .await
    }};
}

/// Unary calls of one service: each is made on the leader of its shard, within these limits.
macro_rules! unary {
    ($stub:ident, $limits:ident: $($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty,
        $place:expr;)*) => {
        impl StoreClient {
            $(
                $(#[$doc])*
                #[postino_boxed::boxed]
                pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
                    crate::store::leader_call!(self, $stub::$name, $limits, timed, request, $place)
                        .map(|(_, response)| tonic::Response::into_inner(response))
                }
            )*
        }
    };
}

/// Reads that come as a stream: opening is repeated, the stream is not.
macro_rules! streaming {
    ($stub:ident: $($(#[$doc:meta])* $name:ident($request:ty) -> $item:ty,
        $patience:ident, $place:expr;)*) => {
        impl StoreClient {
            $(
                $(#[$doc])*
                #[postino_boxed::boxed]
                pub async fn $name(&self, request: $request) -> Result<Items<$item>, CallError> {
                    let patience = self.config().$patience.get();
                    crate::store::leader_call!(self, $stub::$name, quick, crate::store::untimed, request, $place)
                        .map(|(shard, response)| {
                            let source = self.source($stub::CALLS.$name.path, shard);
                            let stream = tonic::Response::into_inner(response);
                            Items::from_source(stream, patience, source)
                        })
                }
            )*
        }
    };
}
use {leader_call, streaming, unary};

/// A request that tells the server how long it will be waited for.
fn timed<T>(message: T, limit: Duration) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(limit);
    request
}

/// A request that opens a stream. It has no deadline, which would apply to the whole stream.
fn untimed<T>(message: T, _: Duration) -> tonic::Request<T> {
    tonic::Request::new(message)
}

/// The shard that a queue-id names.
fn shard_of(queue_id: &str) -> Result<ShardId, CallError> {
    match queue_id.parse::<QueueId>() {
        Ok(queue_id) => Ok(queue_id.shard()),
        Err(error) => Err(CallError::invalid(error.to_string())),
    }
}

/// A random number that stays the same for 50 ms in this process. Messages of a burst then go to one
/// shard, where their outcomes share commits.
fn burst_choice(now_ms: u64) -> u64 {
    static SEED: std::sync::LazyLock<u64> = std::sync::LazyLock::new(|| fastrand::u64(..));
    fastrand::Rng::with_seed(*SEED ^ (now_ms / 50)).u64(..)
}
