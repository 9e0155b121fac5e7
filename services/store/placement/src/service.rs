//! `Placement`: reports, commands of operators, and what leaders of shards do for it.

use std::time::Duration;

use postino_client::Channel;
use postino_proto::cluster::v1::placement_client::PlacementClient;
use postino_proto::cluster::v1::placement_server::Placement;
use postino_proto::cluster::v1::*;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{BeginMoveCommand, MoveCause, NodeState};
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::control_or_forward;
use postino_store_cluster::shards::{elsewhere, internal, unexpected};
use postino_store_cluster::{group_out, membership_status, node_in, node_out};
use postino_store_raft::{Exchange, Exchanged, Group};
use postino_types::{NodeId, ShardId};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status};

use super::Context;
use super::conductor::GIVE_LEAD;
use super::driver::WORK;
use super::facts::{Facts, members, record};
use super::levels::is_rise_pending;
use super::overview::overview;
use super::plan::moves_in_cluster;
use super::renewal;
use super::reporter::ANSWER;
use super::roles;

/// How long it may take until a change of members that is done shows as committed.
const SHOWN: Duration = Duration::from_secs(1);

/// Takes a report in. Only on the leader of the control group.
pub(super) fn hear(context: &Context, report: ReportRequest) -> Result<ReportResponse, Status> {
    context.shards.check_cluster(&report.cluster_id)?;
    context.shards.led_ungated(ShardId::CONTROL)?;
    let id = report.node.as_ref().map(|node| NodeId::new(node.id));
    let (newcomer, known_digest) = (report.newcomer, report.leaders_digest);
    let now = Instant::now();
    context.placement.reports.take(report, now);
    let heard = context.heard();
    let facts = context.placement.facts();
    let rise_pending = is_rise_pending(&facts, &heard);
    if rise_pending && !context.placement.has_risen() {
        context.placement.plan_now.notify_one();
    }
    let left = id.map_or_else(Vec::new, |id| facts.left(id, &heard));
    let recorded = id.filter(|id| facts.nodes.contains_key(id));
    let duties = recorded.map(|id| Duties {
        votes: facts.votes(id).map(ShardId::get).collect(),
        awaits: newcomer && facts.awaits(id, context.replicas_unasked(), &heard),
    });
    let nodes = facts.nodes.iter();
    let nodes = nodes.filter(|(_, row)| row.standing() != NodeState::Removed);
    let nodes = nodes.map(|(id, row)| {
        let report = heard.nodes.get(id);
        let told = report.and_then(|report| report.node.clone());
        told.unwrap_or_else(|| Node {
            id: id.get(),
            endpoint: row.endpoint.clone(),
        })
    });
    let leaders_digest = heard.leaders_digest();
    Ok(ReportResponse {
        leaders: match leaders_digest == known_digest {
            true => Vec::new(),
            false => heard.leaders(),
        },
        leaders_digest,
        nodes: nodes.collect(),
        left: left.into_iter().map(ShardId::get).collect(),
        clock_ms: heard.clock_ms(now).unwrap_or(0),
        duties,
        rise_pending,
        shards: facts.count.as_ref().map(|(count, _)| count.clone()),
        telemetry: super::telemetry::in_force(&facts),
    })
}

impl Context {
    /// Keeps a run of `postino probe` that has just ended, for the overview. Only on the leader of the
    /// control group.
    pub fn record_probe(&self, mut run: ProbeOverview) -> Result<(), Status> {
        run.ended_ms = postino_clock::now_ms();
        roles::with_processes(self, |reports, _| reports.probe = Some(run))
    }

    /// Keeps the result of comparing the directory with the shards, for the overview. Only on the leader of the
    /// control group.
    pub fn record_stranded(&self, found: StrandedAccounts) {
        // It fails only on a node that is stopping.
        let _ = roles::with_processes(self, |reports, _| reports.stranded = Some(found));
    }

    /// A client for the node at `endpoint`.
    pub(super) fn placement_at(&self, endpoint: &str) -> Result<PlacementClient<Channel>, Status> {
        let max = self.shards.max_message();
        Ok(PlacementClient::new(self.shards.channel_to(endpoint)?)
            .max_decoding_message_size(max)
            .max_encoding_message_size(max))
    }

    /// The term in which this node leads the control group, as it believes.
    pub(super) fn control_term(&self) -> Result<u64, Status> {
        let control = self.shards.group(ShardId::CONTROL)?;
        let now = control.leadership().borrow().clone();
        match now.is_leader {
            true => Ok(now.term),
            false => Err(elsewhere(&control)),
        }
    }

    fn check_term(&self, term: u64) -> Result<(), Status> {
        match self.placement.is_latest(term) {
            true => Ok(()),
            false => {
                Err(Fault::new(FaultKind::NotLeader, "the request is from an earlier term").into())
            }
        }
    }

    /// The rows as they are after everything that was acknowledged.
    pub(super) async fn facts_now(&self, control: &Group) -> Result<Facts, Status> {
        control.read_barrier().await.map_err(Fault::from)?;
        Facts::look(self).await
    }

    async fn set_state(&self, control: &Group, node: u64, state: NodeState) -> Result<(), Status> {
        let kind = record(NodeId::new(node), state, 0);
        self.shards.propose(control, kind, None).await?;
        self.placement.plan_now.notify_one();
        Ok(())
    }
}

/// The state of a node, which must be one of the cluster.
fn known(facts: &Facts, node: u64) -> Result<NodeState, Status> {
    match facts.state(NodeId::new(node)) {
        NodeState::Unspecified => Err(Status::not_found(format!(
            "there is no node {node}; see postino cluster status"
        ))),
        NodeState::Removed => Err(Status::failed_precondition(format!(
            "node {node} was removed, and its id is never used again: a node with an empty data \
             directory can join in its place"
        ))),
        state => Ok(state),
    }
}

#[tonic::async_trait]
impl Placement for Context {
    async fn report(
        &self,
        request: Request<ReportRequest>,
    ) -> Result<Response<ReportResponse>, Status> {
        let report = request.into_inner();
        let control = self.shards.group(ShardId::CONTROL)?;
        if !report.relay || control.is_leader() {
            return hear(self, report).map(Response::new);
        }
        let mut leader = self.placement_at(&self.shards.leader_endpoint(&control)?)?;
        let relay = false;
        let mut onward = Request::new(ReportRequest { relay, ..report });
        onward.set_timeout(ANSWER / 2);
        leader.report(onward).await
    }

    async fn report_process(
        &self,
        request: Request<ReportProcessRequest>,
    ) -> Result<Response<ReportProcessResponse>, Status> {
        roles::authorize(&request)?;
        let (_, report) = control_or_forward!(self, request, placement_at.report_process);
        let clock_ms = roles::hear(self, report)?.unwrap_or(0);
        let telemetry = super::telemetry::in_force(&self.placement.facts());
        Ok(Response::new(ReportProcessResponse {
            clock_ms,
            telemetry,
        }))
    }

    async fn forget_role(
        &self,
        request: Request<ForgetRoleRequest>,
    ) -> Result<Response<ForgetRoleResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, placement_at.forget_role);
        roles::forget(self, &group, &request.role).await?;
        Ok(Response::new(ForgetRoleResponse {}))
    }

    async fn get_overview(
        &self,
        request: Request<GetOverviewRequest>,
    ) -> Result<Response<Overview>, Status> {
        let (group, _) = control_or_forward!(self, request, placement_at.get_overview);
        let facts = self.facts_now(&group).await?;
        let node = self.shards.node()?;
        let roles = roles::overview(self, &facts)?;
        let heard = self.heard();
        let mut overview = overview(node.identity(), &facts, &heard, roles);
        let mut readers = super::settings::stores(&overview.nodes, &heard);
        readers.extend(roles::with_processes(self, |all, now| all.readers(now))?);
        overview.setting_differences = super::settings::differences(&readers);
        overview.probe = roles::with_processes(self, |reports, _| reports.probe.clone())?;
        overview.stranded = roles::with_processes(self, |reports, _| reports.stranded.clone())?;
        overview.certificates =
            roles::with_processes(self, |reports, now| reports.certificates(now))?;
        Ok(Response::new(overview))
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let (_, request) = control_or_forward!(self, request, placement_at.join);
        let node = self.shards.cluster().take_in(&request.endpoint).await?;
        self.placement.plan_now.notify_one();
        Ok(Response::new(JoinResponse {
            node: Some(node_out(node)),
        }))
    }

    async fn drain(
        &self,
        request: Request<DrainRequest>,
    ) -> Result<Response<DrainResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, placement_at.drain);
        let facts = self.facts_now(&group).await?;
        let state = known(&facts, request.node)?;
        let wanted = match request.undo {
            true => NodeState::Active,
            false => NodeState::Draining,
        };
        let another =
            |id: &&NodeId| id.get() != request.node && facts.state(**id) == NodeState::Active;
        let others = facts.nodes.keys().filter(another).count();
        let replicas = self.config.placement.replicas as usize;
        if !request.undo && others == 0 {
            return Err(Status::failed_precondition(
                "no other node could take its replicas: join one first",
            ));
        }
        if !request.undo && !request.force && others < replicas {
            return Err(Status::failed_precondition(format!(
                "{others} other nodes would remain for {replicas} replicas of each shard: join \
                 another node first, or use --force"
            )));
        }
        // Also if it is so already, since another node came in its place: that is no longer the reason then.
        if !request.undo || state != NodeState::Joining {
            self.set_state(&group, request.node, wanted).await?;
        }
        Ok(Response::new(DrainResponse {}))
    }

    async fn remove(
        &self,
        request: Request<RemoveRequest>,
    ) -> Result<Response<RemoveResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, placement_at.remove);
        let facts = self.facts_now(&group).await?;
        if facts.state(NodeId::new(request.node)) == NodeState::Removed {
            return Ok(Response::new(RemoveResponse {}));
        }
        known(&facts, request.node)?;
        // The rows lag behind what the shards decided; nothing may be known of none.
        let picture = facts.picture(&self.heard());
        let node = NodeId::new(request.node);
        for shard in (0..=self.count(&facts)?.ready).map(ShardId::new) {
            let seen = picture.shards.get(&shard);
            let Some(seen) = seen.filter(|seen| seen.leader.is_some()) else {
                return Err(Status::failed_precondition(format!(
                    "shard {shard} has no leader, so it is unknown whether it needs the node: try \
                     again when it has one (postino cluster status)"
                )));
            };
            if seen.replicas.contains_key(&node) {
                return Err(Status::failed_precondition(format!(
                    "node {node} still holds a replica of shard {shard}: drain it first, and wait \
                     until it holds none (postino cluster status)"
                )));
            }
        }
        self.set_state(&group, request.node, NodeState::Removed)
            .await?;
        Ok(Response::new(RemoveResponse {}))
    }

    async fn move_replica(
        &self,
        request: Request<MoveReplicaRequest>,
    ) -> Result<Response<MoveReplicaResponse>, Status> {
        let (group, request) = control_or_forward!(self, request, placement_at.move_replica);
        let MoveReplicaRequest { shard, from, to } = request;
        self.shards.group(ShardId::new(shard))?;
        let facts = self.facts_now(&group).await?;
        for node in [from, to].into_iter().filter(|node| *node != 0) {
            known(&facts, node)?;
        }
        if to != 0 && !self.heard().is_alive(NodeId::new(to)) {
            return Err(Status::failed_precondition(format!(
                "node {to} is down: start it, or choose another node"
            )));
        }
        let kind = Kind::BeginMove(BeginMoveCommand {
            shard,
            from,
            to,
            cause: MoveCause::Command.into(),
            limit: moves_in_cluster(&self.config.placement, facts.active()),
        });
        let committed = self.shards.propose(&group, kind, None).await?;
        self.placement.plan_now.notify_one();
        match committed.answer {
            Answer::Move(begun) => Ok(Response::new(MoveReplicaResponse {
                r#move: begun.r#move,
            })),
            answer => unexpected(&answer),
        }
    }

    async fn rebalance(
        &self,
        request: Request<RebalanceRequest>,
    ) -> Result<Response<RebalanceResponse>, Status> {
        let (group, _) = control_or_forward!(self, request, placement_at.rebalance);
        self.placement.rebalance();
        let facts = self.facts_now(&group).await?;
        let steps = self.next_steps(facts.picture(&self.heard()), 0).len();
        self.placement.plan_now.notify_one();
        let count = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        Ok(Response::new(RebalanceResponse {
            moves: count(facts.moves.len()),
            steps: count(steps),
        }))
    }

    async fn give_lead(
        &self,
        request: Request<GiveLeadRequest>,
    ) -> Result<Response<GiveLeadResponse>, Status> {
        let request = request.into_inner();
        self.shards.check_cluster(&request.cluster_id)?;
        self.check_term(request.control_term)?;
        let group = self.shards.led_ungated(ShardId::new(request.shard))?;
        let given = group.give_lead(NodeId::new(request.to), GIVE_LEAD / 2);
        given.await.map_err(membership_status)?;
        Ok(Response::new(GiveLeadResponse {}))
    }

    async fn confirm_left(
        &self,
        request: Request<ConfirmLeftRequest>,
    ) -> Result<Response<ConfirmLeftResponse>, Status> {
        let request = request.into_inner();
        self.shards.check_cluster(&request.cluster_id)?;
        let group = self.shards.led_ungated(ShardId::new(request.shard))?;
        let place = group.without(NodeId::new(request.node)).await;
        let place = place.map_err(membership_status)?;
        let place = place.ok_or_else(|| Status::failed_precondition("the node is a member"))?;
        Ok(Response::new(ConfirmLeftResponse {
            term: place.term,
            index: place.index,
        }))
    }

    async fn begin_anew(
        &self,
        request: Request<BeginAnewRequest>,
    ) -> Result<Response<BeginAnewResponse>, Status> {
        let request = request.into_inner();
        self.shards.check_cluster(&request.cluster_id)?;
        let group = self.shards.led_ungated(ShardId::new(request.shard))?;
        let node = NodeId::new(request.node);
        if node == self.shards.node()?.identity().node {
            let why = "the node leads the shard, so there is no leader to copy from";
            return Err(Status::failed_precondition(why));
        }
        let place = group.begin_anew(node).await.map_err(membership_status)?;
        Ok(Response::new(BeginAnewResponse {
            term: place.term,
            index: place.index,
        }))
    }

    async fn repair_replica(
        &self,
        request: Request<RepairReplicaRequest>,
    ) -> Result<Response<RepairReplicaResponse>, Status> {
        let node = self.shards.node()?;
        let RepairReplicaRequest { shard, node: at } = *request.get_ref();
        let group = self.shards.group(ShardId::new(shard))?;
        if at != node.identity().node.get() {
            let mut peers = self.shards.cluster().peers().all().into_iter();
            let there = peers.find(|peer| peer.id.get() == at);
            let there = there.ok_or_else(|| Status::not_found(format!("there is no node {at}")))?;
            let request = self.shards.forwarded(&group, request)?;
            let mut there = self.placement_at(&there.endpoint)?;
            return there.repair_replica(request).await;
        }
        let given = group.transfer_leadership(GIVE_LEAD);
        given.await.map_err(membership_status)?;
        // Asked for the reason, if there is one against it.
        renewal::ask(self, &node, group.shard()).await?;
        // A task of its own: the replica ends for it, and starts again also if the caller hangs up.
        let context = self.clone();
        let begun =
            tokio::spawn(async move { renewal::begin_anew(&context, &node, group.shard()).await });
        match begun.await.map_err(internal)? {
            true => Ok(Response::new(RepairReplicaResponse {})),
            false => Err(Status::unavailable(
                "the shard has no leader to copy from at the moment: try again",
            )),
        }
    }

    async fn advance_move(
        &self,
        request: Request<AdvanceMoveRequest>,
    ) -> Result<Response<AdvanceMoveResponse>, Status> {
        let request = request.into_inner();
        self.shards.check_cluster(&request.cluster_id)?;
        self.check_term(request.control_term)?;
        let group = self.shards.led_ungated(ShardId::new(request.shard))?;
        let exchange = Exchange {
            coming: request.to.map(node_in),
            leaving: Some(NodeId::new(request.from)).filter(|node| node.get() != 0),
        };
        let exchanged = match request.give_up {
            true => call_off(&group, &exchange).await,
            false => group.exchange(&exchange, WORK).await,
        };
        let done = exchanged.map_err(membership_status)? == Exchanged::Done;
        if done {
            // Without a record, reports of before would have the same planned again.
            let _ = timeout(SHOWN, settled(&group)).await;
        }
        Ok(Response::new(AdvanceMoveResponse {
            done,
            replicas: members(&group_out(group.status())),
        }))
    }
}

async fn call_off(
    group: &Group,
    exchange: &Exchange,
) -> Result<Exchanged, postino_store_raft::MembershipError> {
    let limited = timeout(WORK, group.call_off(exchange));
    let outcome = limited.await;
    outcome.unwrap_or(Err(postino_store_raft::MembershipError::Timeout))?;
    Ok(Exchanged::Done)
}

/// Returns once the members of a shard do not change.
async fn settled(group: &Group) {
    while group.status().changing {
        sleep(Duration::from_millis(10)).await;
    }
}
