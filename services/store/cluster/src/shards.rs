//! The shards as the services use them: propose, read, on this node or on the one that leads.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use postino_client::{Channel, Channels, StoreClient, StoreClientConfig, is_broken_stream};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::shards_client::ShardsClient;
use postino_proto::store::v1::{ProposeRequest, ReadIndexRequest, RefusalKind, Refused};
use postino_proto::{Fault, FaultKind};
use postino_store_db::{Db, DbError, ShareId, Snapshot, Space};
use postino_store_raft::{Applied, Group, Proposal, ProposeError, RaftNode, applied_index};
use postino_store_state::apply::commands;
use postino_store_state::command;
use postino_store_state::notify::Notifier;
use postino_store_state::row_changes::{Table, Watch};
use postino_telemetry::{Role, mark};
use postino_types::{Opaque, ShardId};
use tokio::time::Instant;
use tonic::{Request, Status};
use tracing::{Instrument, Span};

use crate::Cluster;
use crate::announce::Announced;
use crate::config::RecoveryConfig;
use crate::failover;
use crate::serving::{self, Serving};

/// Hands a call on unless this node leads the control group; evaluates to the group and the message
/// if it does. The call is named with who makes its client: `admin_at.add_domain`.
#[macro_export]
macro_rules! control_or_forward {
    ($context:expr, $request:expr, $client:ident.$method:ident) => {{
        let group = $context.shards.group(postino_types::ShardId::CONTROL)?;
        if !group.is_leader() {
            let request = $context.shards.forwarded(&group, $request)?;
            let leader = $context.shards.leader_endpoint(&group)?;
            return $context.$client(&leader)?.$method(request).await;
        }
        (group, $request.into_inner())
    }};
}

/// On a call that was handed on: it is not handed on again.
pub const FORWARDED: &str = "postino-forwarded";

/// A command that is committed and applied.
#[derive(Debug)]
pub struct Committed {
    /// What apply answered.
    pub answer: Answer,
}

/// How long one try of a command that may be repeated waits for its answer.
const ONE_TRY: Duration = Duration::from_secs(3);
/// The last try waits this long past the deadline, so that a refusal does not become an unknown outcome.
const SHORTEST_TRY: Duration = Duration::from_millis(500);

/// Access to the shards. Clones share it.
#[derive(Clone)]
pub struct Shards {
    inner: Opaque<Inner>,
}

struct Inner {
    db: Db,
    cluster: Cluster,
    channels: Channels,
    patience: Duration,
    uses_leases: AtomicBool,
    was_closed: AtomicBool,
    newer_epoch: AtomicU64,
    recovery: OnceLock<RecoveryConfig>,
    notifier: OnceLock<Arc<Notifier>>,
    announced: Announced,
    serving: Serving,
}

impl Shards {
    /// `patience` is the timeout of calls to other nodes.
    pub fn new(db: Db, cluster: Cluster, channels: Channels, patience: Duration) -> Self {
        Self {
            inner: Opaque::new(Inner {
                db,
                cluster,
                channels,
                patience,
                uses_leases: AtomicBool::new(true),
                was_closed: AtomicBool::new(false),
                newer_epoch: AtomicU64::new(0),
                recovery: OnceLock::new(),
                notifier: OnceLock::new(),
                announced: Announced::default(),
                serving: Serving::default(),
            }),
        }
    }

    /// Applies `store.read_leases`.
    pub fn configure_reads(&self, uses_leases: bool) {
        self.inner.uses_leases.store(uses_leases, Ordering::Relaxed);
    }

    /// Sets the recovery settings, before any job starts. Later calls change nothing.
    pub fn configure_recovery(&self, config: RecoveryConfig) {
        self.inner.recovery.get_or_init(|| config);
    }

    /// Names the notifier that apply tells, before any job starts. Later calls change nothing.
    pub fn use_notifier(&self, notifier: Arc<Notifier>) {
        self.inner.notifier.get_or_init(|| notifier);
    }

    /// Starts to collect the changes of a table in this node's replica of a shard.
    pub fn watch(&self, shard: ShardId, table: Table) -> Watch {
        let notifier = self.inner.notifier.get_or_init(Arc::default);
        notifier.rows().watch(&self.inner.db, shard, table)
    }

    /// The recovery settings.
    pub fn recovery(&self) -> RecoveryConfig {
        self.inner.recovery.get().cloned().unwrap_or_default()
    }

    /// Set once this process has seen a closed shard.
    pub(crate) fn was_closed(&self) -> &AtomicBool {
        &self.inner.was_closed
    }

    /// The epoch of the cluster that has taken over, as this process has last seen it, or 0.
    pub(crate) fn newer_epoch(&self) -> &AtomicU64 {
        &self.inner.newer_epoch
    }

    /// The replicas that have passed the gate.
    pub(crate) fn serving(&self) -> &Serving {
        &self.inner.serving
    }

    /// The processes that have announced themselves to this node, as the leader of the control group.
    pub fn announced(&self) -> &Announced {
        &self.inner.announced
    }

    /// The database of this node.
    pub fn db(&self) -> &Db {
        &self.inner.db
    }

    /// This node's part in the cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.inner.cluster
    }

    /// The Raft groups; fails while the node belongs to no cluster.
    pub fn node(&self) -> Result<RaftNode, Status> {
        self.inner.cluster.running()
    }

    /// The group of a shard, led by whoever.
    pub fn group(&self, shard: ShardId) -> Result<Group, Status> {
        let node = self.node()?;
        let group = node.group(shard);
        group.ok_or_else(|| Status::not_found(format!("the cluster has no shard {shard}")))
    }

    /// The group of a mail shard that this node leads.
    pub fn mail(&self, shard: u32) -> Result<Group, Status> {
        let shard = ShardId::new(shard);
        if shard.is_control() {
            return Err(Status::invalid_argument("shard 0 holds no mail"));
        }
        self.led(shard)
    }

    /// The group of a shard that this node holds a replica of, which serves.
    pub fn replica(&self, shard: ShardId) -> Result<Group, Status> {
        let group = self.replica_ungated(shard)?;
        self.check_serving(shard)?;
        Ok(group)
    }

    /// As [`Self::replica`], at any feature level.
    pub fn replica_ungated(&self, shard: ShardId) -> Result<Group, Status> {
        let group = self.group(shard)?;
        match group.is_leader() || group.is_member() {
            true => Ok(group),
            false => Err(elsewhere(&group)),
        }
    }

    /// The group of a shard that this node leads, and that serves.
    pub fn led(&self, shard: ShardId) -> Result<Group, Status> {
        let group = self.led_ungated(shard)?;
        self.check_serving(shard)?;
        Ok(group)
    }

    /// As [`Self::led`], at any feature level.
    pub fn led_ungated(&self, shard: ShardId) -> Result<Group, Status> {
        let group = self.group(shard)?;
        match group.is_leader() {
            true => Ok(group),
            false => Err(elsewhere(&group)),
        }
    }

    /// Refuses a command that not all replicas of the shard are known to understand: they would
    /// halt at it. Refuses most commands temporarily while the shard does not serve.
    pub fn check_level(&self, shard: ShardId, kind: &Kind) -> Result<(), Status> {
        if !serving::passes(kind) {
            self.check_serving(shard)?;
        }
        let known = self.inner.cluster.levels();
        let needed = commands::needed_level(kind);
        let (needed, allowed) = match kind {
            // The first level goes without a look.
            _ if needed <= known.lowest => return Ok(()),
            Kind::RaiseLevel(raise) => (raise.level.max(needed), known.highest),
            _ => (needed, self.inner.cluster.level(shard)),
        };
        match needed <= allowed.min(known.highest) {
            true => Ok(()),
            false => Err(Status::failed_precondition(format!(
                "this needs feature level {needed} on shard {shard}, which is at {allowed}; the \
                 level rises automatically once every node supports it (postino cluster status)"
            ))),
        }
    }

    /// The feature level of a shard, as far as this node has applied its log.
    pub fn level(&self, shard: ShardId) -> u32 {
        self.inner.cluster.level(shard)
    }

    /// Has a command done by a group that this node leads. A refusal is a status.
    #[postino_boxed::boxed]
    pub async fn propose(
        &self,
        group: &Group,
        kind: Kind,
        body: Option<Bytes>,
    ) -> Result<Committed, Status> {
        self.propose_shared(group, kind, body, None).await
    }

    /// As [`Shards::propose`]. Each node stores the bodies with one `share` id once, so they must be equal.
    pub async fn propose_shared(
        &self,
        group: &Group,
        kind: Kind,
        body: Option<Bytes>,
        share: Option<ShareId>,
    ) -> Result<Committed, Status> {
        self.check_level(group.shard(), &kind)?;
        self.check_open(group, &kind)?;
        let answer = commit(group, proposal(kind, body), share).await?;
        let answer = command::decode_answer(answer).map_err(internal)?;
        match answer {
            Answer::Refused(refused) => Err(refusal(refused)),
            answer => Ok(Committed { answer }),
        }
    }

    /// Commits commands of one account in one entry, in order. Each has its own answer, which may be a refusal.
    #[postino_boxed::boxed]
    pub async fn propose_each(
        &self,
        group: &Group,
        commands: Vec<(Kind, Option<Bytes>)>,
    ) -> Result<Vec<Answer>, Status> {
        let mut proposals = Vec::with_capacity(commands.len());
        for (kind, body) in commands {
            self.check_level(group.shard(), &kind)?;
            self.check_open(group, &kind)?;
            proposals.push(proposal(kind, body));
        }
        let span = commit_span(group);
        let applied = group.propose_together(proposals).instrument(span.clone());
        let applied = applied.await.map_err(|error| not_committed(&span, error))?;
        if let Some(first) = applied.first() {
            record_commit(&span, first);
        }
        let answer = |applied: Applied| command::decode_answer(applied.answer).map_err(internal);
        applied.into_iter().map(answer).collect()
    }

    /// Has a command done by a group that this node led when the call came in; if another node has
    /// come to lead it meanwhile, by that one, since the octets are here. Only for commands that
    /// may be repeated.
    pub async fn propose_following(
        &self,
        group: &Group,
        kind: Kind,
        body: Option<Bytes>,
    ) -> Result<Committed, Status> {
        self.propose_shared_following(group, kind, body, None).await
    }

    /// As [`Shards::propose_following`] and [`Shards::propose_shared`]. Another leader does not share the body.
    pub async fn propose_shared_following(
        &self,
        group: &Group,
        mut kind: Kind,
        body: Option<Bytes>,
        share: Option<ShareId>,
    ) -> Result<Committed, Status> {
        failover::count(&mut kind);
        let tried = self.propose_shared(group, kind.clone(), body.clone(), share);
        match tried.await {
            // Without a quorum, this node learns of no successor.
            Err(status) if is_elsewhere(&status) && !group.has_lost_quorum() => {
                // Shorter than the caller waits, who can ask elsewhere, too.
                self.propose_until_done(group.shard(), kind, body, ONE_TRY)
                    .await
            }
            outcome => outcome,
        }
    }

    /// Has a command without a body done by a shard, whoever leads it. Only for commands that may
    /// be repeated: the outcome of a try can get lost.
    pub async fn propose_anywhere(&self, shard: ShardId, kind: Kind) -> Result<Committed, Status> {
        self.propose_until_done(shard, kind, None, self.inner.patience)
            .await
    }

    /// Proposes to the shard's leader, and retries until `patience` has passed.
    #[postino_boxed::boxed]
    pub async fn propose_until_done(
        &self,
        shard: ShardId,
        mut kind: Kind,
        body: Option<Bytes>,
        patience: Duration,
    ) -> Result<Committed, Status> {
        let unknown = |before: &str| {
            let why = format!("no answer from shard {shard}{before}");
            Status::from(Fault::new(FaultKind::Unknown, why))
        };
        let deadline = Instant::now() + patience;
        let mut submitted = false;
        let mut before = String::new();
        loop {
            // A node that hangs must not use up the time in which another one may lead.
            let now = Instant::now();
            let one = deadline.clamp(now + SHORTEST_TRY, now + ONE_TRY);
            let leader = self.group(shard).ok().and_then(|group| group.leader());
            let tried = self.propose_once(shard, kind.clone(), body.clone());
            let outcome = tokio::time::timeout_at(one, tried).await;
            match outcome.unwrap_or_else(|_| Err(unknown(&before))) {
                Err(status) if is_passing(&status) => {
                    // What was perhaps done once stays so, whatever later tries prove of themselves.
                    submitted |= !is_unsubmitted(&status);
                    if Instant::now() >= deadline {
                        return Err(if submitted { unknown(&before) } else { status });
                    }
                    if is_unsubmitted(&status) {
                        before = format!("; before: {}", status.message());
                    }
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    let down = self.group(shard).map(|it| it.disconnected_voters());
                    let mut down = down.unwrap_or_default();
                    let channels = &self.inner.channels;
                    down.extend(
                        leader
                            .clone()
                            .filter(|it| channels.is_silent(&it.endpoint, Role::Store)),
                    );
                    failover::note(shard, leader, down, &status, now.into_std());
                    failover::count(&mut kind);
                }
                outcome => return outcome,
            }
        }
    }

    /// Has a command done by a shard, whoever leads it. Tries once.
    #[postino_boxed::boxed]
    pub async fn propose_once(
        &self,
        shard: ShardId,
        kind: Kind,
        body: Option<Bytes>,
    ) -> Result<Committed, Status> {
        let group = self.group(shard)?;
        if group.is_leader() {
            return self.propose(&group, kind, body).await;
        }
        let max = self.max_message();
        let mut leader = ShardsClient::new(self.leader_channel(&group)?)
            .max_decoding_message_size(max)
            .max_encoding_message_size(max);
        let mut request = Request::new(ProposeRequest {
            shard: shard.get(),
            command: command::encode(kind),
            body: body.unwrap_or_default(),
        });
        request.set_timeout(ONE_TRY);
        let response = leader.propose(request).await?;
        let answer = command::decode_answer(response.into_inner().answer).map_err(internal)?;
        match answer {
            Answer::Refused(refused) => Err(refusal(refused)),
            answer => Ok(Committed { answer }),
        }
    }

    /// A channel to the node that leads a group. Calls on it want [`Shards::onward`] and
    /// [`Shards::max_message`].
    pub fn leader_channel(&self, group: &Group) -> Result<Channel, Status> {
        self.channel_to(&self.leader_endpoint(group)?)
    }

    /// A client that finds each account where it lives, from this node on.
    pub fn client(&self) -> StoreClient {
        self.client_with(&postino_client::DirectoryConfig::default())
    }

    /// The same, with the settings of `[directory]`.
    pub fn client_with(&self, directory: &postino_client::DirectoryConfig) -> StoreClient {
        let config = StoreClientConfig {
            endpoints: vec![self.inner.cluster.endpoint().to_owned()],
            // With the placement report, this makes at most two calls a second to shard 0.
            directory_ttl: postino_config::Duration::secs(1),
            ..StoreClientConfig::default()
        };
        StoreClient::with_directory(config, directory, self.inner.channels.of_store())
    }

    /// A channel to the node at `endpoint`. Fails at once while that node is skipped after a timeout, with a
    /// fault that makes clients try another node.
    pub fn channel_to(&self, endpoint: &str) -> Result<Channel, Status> {
        if self.inner.channels.is_silent(endpoint, Role::Store) {
            let why = format!("the store at {endpoint} does not answer this node");
            return Err(Fault::new(FaultKind::NotLeader, why).into());
        }
        let channel = self.inner.channels.get(endpoint, Role::Store);
        channel.map_err(|error| Status::unavailable(error.to_string()))
    }

    /// Counts a call to shard 0 that the store client does not make.
    pub fn count_control_call(&self) {
        self.inner.channels.count_control_call();
    }

    /// Where the node is that leads a group.
    pub fn leader_endpoint(&self, group: &Group) -> Result<String, Status> {
        let leader = group.leader().ok_or_else(|| elsewhere(group))?;
        Ok(leader.endpoint)
    }

    /// Connections that no other caller shares. `program` names the caller in the audit log.
    pub fn separate_channels(&self, program: String) -> Channels {
        self.inner.channels.separate(program)
    }

    /// The largest message to another node, each way.
    pub fn max_message(&self) -> usize {
        self.inner.channels.max_message()
    }

    /// A call to another node, which is not waited for without end.
    pub fn onward<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        request.set_timeout(self.inner.patience);
        request
    }

    /// A call that is to be handed on to the node that leads the group.
    pub fn forwarded<T>(&self, group: &Group, request: Request<T>) -> Result<Request<T>, Status> {
        if request.metadata().contains_key(FORWARDED) {
            return Err(elsewhere(group));
        }
        let mut onward = self.onward(request.into_inner());
        let mark = tonic::metadata::MetadataValue::from_static("1");
        onward.metadata_mut().insert(FORWARDED, mark);
        Ok(onward)
    }

    /// The id of the cluster that this node belongs to.
    pub fn cluster_id(&self) -> Result<Bytes, Status> {
        Ok(self.node()?.identity().cluster.to_bytes())
    }

    /// Fails unless this node belongs to the cluster with this id.
    pub fn check_cluster(&self, id: &[u8]) -> Result<(), Status> {
        self.cluster().running_in(id).map(drop)
    }

    /// Reads a shard that this node holds a replica of; sees every write that was acknowledged
    /// before.
    pub async fn read<T, F>(&self, group: &Group, read: F) -> Result<T, Status>
    where
        T: Send + 'static,
        F: FnOnce(&Snapshot<'_>, Space) -> Result<T, Status> + Send + 'static,
    {
        let index = self.barrier(group).await?;
        self.check_serving(group.shard())?;
        self.read_from(group, index, read).await
    }

    /// As [`Self::read`], at any feature level.
    pub async fn read_ungated<T, F>(&self, group: &Group, read: F) -> Result<T, Status>
    where
        T: Send + 'static,
        F: FnOnce(&Snapshot<'_>, Space) -> Result<T, Status> + Send + 'static,
    {
        let index = self.barrier(group).await?;
        self.read_from(group, index, read).await
    }

    async fn read_from<T, F>(&self, group: &Group, index: u64, read: F) -> Result<T, Status>
    where
        T: Send + 'static,
        F: FnOnce(&Snapshot<'_>, Space) -> Result<T, Status> + Send + 'static,
    {
        let of = group.clone();
        self.look(group.shard(), move |view, space| {
            check_reach(&of, view, space, index)?;
            read(view, space)
        })
        .await
    }

    /// Returns once this replica has every write that was acknowledged before. Later reads pass the
    /// index to [`check_reach`].
    pub async fn barrier(&self, group: &Group) -> Result<u64, Status> {
        if let Some(index) = group.sole_member_index() {
            return Ok(index);
        }
        match group.is_leader() {
            true => self.leader_barrier(group).await,
            false => self.follow_up(group).await,
        }
    }

    /// As [`Self::barrier`], but fails unless this node leads the shard.
    pub async fn leader_barrier(&self, group: &Group) -> Result<u64, Status> {
        let index = match self.inner.uses_leases.load(Ordering::Relaxed) {
            true => group.leased_read_index().await,
            false => group.read_index().await,
        };
        Ok(index.map_err(Fault::from)?)
    }

    /// As [`Self::read`], for a read that is usually small; see [`Self::look_small`].
    pub async fn read_small<T, F>(&self, group: &Group, read: F) -> Result<T, Status>
    where
        T: Send + 'static,
        F: FnOnce(&Snapshot<'_>, Space) -> Result<T, Status> + Clone + Send + 'static,
    {
        let index = self.barrier(group).await?;
        self.check_serving(group.shard())?;
        let of = group.clone();
        self.look_small(group.shard(), move |view, space| {
            check_reach(&of, view, space, index)?;
            read(view, space)
        })
        .await
    }

    /// As [`Self::look`], but first tries `read` on this thread, from memory. It runs again on a
    /// blocking thread if it needs the disk or many rows, so it must have no side effects.
    pub async fn look_small<T, F>(&self, shard: ShardId, read: F) -> Result<T, Status>
    where
        T: Send + 'static,
        F: FnOnce(&Snapshot<'_>, Space) -> Result<T, Status> + Clone + Send + 'static,
    {
        {
            let (snapshot, space) = self.inner.db.view(shard).map_err(broken)?;
            let snapshot = snapshot.non_blocking();
            let outcome = read.clone()(&snapshot, space);
            if !snapshot.would_block() {
                return outcome;
            }
        }
        self.look(shard, read).await
    }

    /// Returns once this replica has what its leader has, and up to which index that is.
    #[postino_boxed::boxed]
    async fn follow_up(&self, group: &Group) -> Result<u64, Status> {
        let mut leader = ShardsClient::new(self.leader_channel(group)?);
        let mut request = Request::new(ReadIndexRequest {
            shard: group.shard().get(),
        });
        request.set_timeout(ONE_TRY);
        let index = leader.read_index(request).await?.into_inner().index;
        let applied = tokio::time::timeout(ONE_TRY, group.applied(index)).await;
        // A replica that is behind, or was left behind: the leader can tell.
        let applied = applied.map_err(|_| elsewhere(group))?;
        applied.map_err(Fault::from)?;
        Ok(index)
    }

    /// Reads what this node has of a shard, however old that is.
    pub async fn look<T, F>(&self, shard: ShardId, read: F) -> Result<T, Status>
    where
        T: Send + 'static,
        F: FnOnce(&Snapshot<'_>, Space) -> Result<T, Status> + Send + 'static,
    {
        let db = self.inner.db.clone();
        // A read may wait for the disk.
        let read = postino_task::blocking(move || {
            let (snapshot, space) = db.view(shard).map_err(broken)?;
            read(&snapshot, space)
        });
        read.await.map_err(internal)?
    }
}

/// A command as it is proposed.
fn proposal(kind: Kind, body: Option<Bytes>) -> Proposal {
    let (urgent, account) = (commands::is_urgent(&kind), commands::account(&kind));
    let proposal = Proposal::new(command::encode(kind))
        .urgently(urgent)
        .of(account);
    match body {
        Some(body) => proposal.with_body(body),
        None => proposal,
    }
}

/// Proposes a command.
pub async fn propose_to(group: &Group, proposal: Proposal) -> Result<Bytes, Status> {
    commit(group, proposal, None).await
}

async fn commit(
    group: &Group,
    proposal: Proposal,
    share: Option<ShareId>,
) -> Result<Bytes, Status> {
    let span = commit_span(group);
    let applied = group
        .propose_shared(proposal, share)
        .instrument(span.clone())
        .await;
    let applied = applied.map_err(|error| not_committed(&span, error))?;
    record_commit(&span, &applied);
    Ok(applied.answer)
}

fn commit_span(group: &Group) -> Span {
    use tracing::field::Empty;
    // What the store does for itself is no trace.
    match Span::current().is_disabled() {
        true => Span::none(),
        false => tracing::info_span!(
            "raft.commit",
            raft.group = group.shard().get(),
            raft.term = Empty,
            raft.index = Empty,
            raft.fsync_us = Empty,
        ),
    }
}

fn not_committed(span: &Span, error: ProposeError) -> Status {
    let fault = Fault::from(error);
    if fault.kind == FaultKind::Unknown {
        mark::failed(span, "outcome unknown");
    }
    fault.into()
}

fn record_commit(span: &Span, applied: &Applied) {
    span.record("raft.term", applied.term);
    span.record("raft.index", applied.index);
    if let Some(fsync) = applied.fsync {
        let micros = u64::try_from(fsync.as_micros()).unwrap_or(u64::MAX);
        span.record("raft.fsync_us", micros);
    }
}

/// The fault of a call that came to the wrong node.
pub fn elsewhere(group: &Group) -> Status {
    Fault::not_leader(group.leader().map(|leader| leader.endpoint)).into()
}

/// Fails unless the rows of a replica reach to this index: one that has begun anew meanwhile has nothing
/// yet, and would say so.
pub fn check_reach(
    group: &Group,
    view: &Snapshot<'_>,
    space: Space,
    index: u64,
) -> Result<(), Status> {
    match applied_index(view, space).map_err(broken)? >= index {
        true => Ok(()),
        false => Err(elsewhere(group)),
    }
}

/// Another node leads, or none does; certainly nothing was submitted.
fn is_elsewhere(status: &Status) -> bool {
    Fault::of(status).is_some_and(|fault| fault.kind == FaultKind::NotLeader)
}

/// Certainly nothing was submitted.
pub fn is_unsubmitted(status: &Status) -> bool {
    let kinds = [
        FaultKind::NotLeader,
        FaultKind::Overloaded,
        FaultKind::Moving,
    ];
    Fault::of(status).is_some_and(|fault| kinds.contains(&fault.kind))
}

/// No leader at the moment, or another one, or a connection that broke: trying again may work.
pub fn is_passing(status: &Status) -> bool {
    use tonic::Code;
    let kind = Fault::of(status).map(|fault| fault.kind);
    match kind {
        Some(
            FaultKind::NotLeader | FaultKind::Unknown | FaultKind::Overloaded | FaultKind::Moving,
        ) => true,
        Some(_) => false,
        // Not from our services but from the transport: the node at the other end is going down.
        None => {
            let codes = [Code::Unavailable, Code::Unknown, Code::Cancelled];
            codes.contains(&status.code()) || is_broken_stream(status)
        }
    }
}

/// The status of a refused command.
pub fn refusal(refused: Refused) -> Status {
    let kind = match refused.kind() {
        RefusalKind::LeaseLost => FaultKind::LeaseLost,
        RefusalKind::OverQuota => FaultKind::OverQuota,
        RefusalKind::TooBig => FaultKind::TooBig,
        RefusalKind::Limit => FaultKind::Limit,
        RefusalKind::UploadLost => FaultKind::UploadLost,
        RefusalKind::Held => FaultKind::Overloaded,
        RefusalKind::Moving => FaultKind::Moving,
        RefusalKind::Moved => return Fault::moved(ShardId::new(refused.shard)).into(),
        RefusalKind::NotFound => return Status::not_found(refused.message),
        RefusalKind::AlreadyExists => return Status::already_exists(refused.message),
        RefusalKind::FailedPrecondition => return Status::failed_precondition(refused.message),
        RefusalKind::Invalid => return Status::invalid_argument(refused.message),
        RefusalKind::Unspecified => return Status::internal(refused.message),
    };
    Fault::new(kind, refused.message).into()
}

/// An error of the database or of a row in it. The caller learns only that.
pub fn broken(error: DbError) -> Status {
    if let Some(state) = error.as_lost() {
        let why = format!("the message's body is {state}; see postino cluster verify");
        return Status::data_loss(why);
    }
    if let Some(why) = error.as_remote() {
        // Clients treat this fault as temporary, and do not take the node for down.
        return Fault::new(FaultKind::Overloaded, why).into();
    }
    // `Shards::look_small` repeats such a read.
    if !error.would_block() {
        tracing::error!(%error, "a read failed");
    }
    if error.is_io_failure() {
        // This node gives up its leadership, so the client's next attempts reach another replica.
        return Fault::new(FaultKind::Unknown, "the store cannot read its disk").into();
    }
    Status::internal("the store cannot read its data")
}

/// Something that cannot be.
pub fn internal(error: impl std::fmt::Display) -> Status {
    tracing::error!(%error, "internal error");
    Status::internal("internal error of the store")
}

/// The answer of a kind that the command cannot have.
pub fn unexpected<T>(answer: &Answer) -> Result<T, Status> {
    tracing::error!(?answer, "unexpected answer");
    Err(Status::internal("internal error of the store"))
}
