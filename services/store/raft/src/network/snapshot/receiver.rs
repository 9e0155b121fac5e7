//! Receives a snapshot. A task owns its files, and outlives the calls that bring its parts.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::TryStreamExt;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::storage::Snapshot;
use postino_proto::raft::v1 as proto;
use postino_proto::raft::v1::snapshot_part::Part;
use postino_types::ShardId;
use tokio::sync::{mpsc, oneshot};
use tonic::Status;

use super::GRACE;
use crate::Group;
use crate::codec::vote_out;
use crate::network::service::{ASKING, HELLO, check};
use crate::network::{Inbound, guard, message};
use crate::node::RaftNode;
use crate::recall::contradiction;
use crate::runtime::{self, Blocking, timeout};
use crate::snapshot::{self, Incoming, Meta, ShardSnapshot, SnapshotError};
use crate::types::Vote;

/// How long the sender of a snapshot may be silent in the middle of it.
const SILENCE: Duration = Duration::from_secs(30);

type Answer = Result<proto::SnapshotResponse, Status>;

type Tasks = HashMap<ShardId, (proto::SnapshotHead, mpsc::Sender<Call>)>;

/// The head of each shard's latest snapshot, and the way to its task.
#[derive(Default)]
pub(crate) struct Arrivals(Mutex<Tasks>);

impl Arrivals {
    fn lock(&self) -> MutexGuard<'_, Tasks> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// One call of the sender.
struct Call {
    /// As in [`proto::SnapshotResume`].
    skipped: Option<u64>,
    parts: Inbound<proto::SnapshotPart>,
    answer: oneshot::Sender<Answer>,
}

/// Receives a snapshot or its rest, and has it installed.
pub(crate) async fn receive(node: &RaftNode, mut parts: Inbound<proto::SnapshotPart>) -> Answer {
    let first = timeout(HELLO, parts.try_next()).await;
    let first = first.map_err(|_| Status::deadline_exceeded("no hello"))??;
    let (head, skipped, is_new) = match first.and_then(|first| first.part) {
        Some(Part::Head(head)) => (head, Some(0), true),
        Some(Part::Resume(resume)) => (resume.head.unwrap_or_default(), resume.skipped, false),
        _ => return Err(Status::invalid_argument("the first part must be the head")),
    };
    check(&head.hello.clone().unwrap_or_default(), node)?;
    let shard = ShardId::new(head.shard);
    let group = node.group(shard);
    let group = group.ok_or_else(|| Status::not_found("no such shard here"))?;
    let read = message::snapshot_head_in(head.clone());
    let (vote, meta) = read.map_err(|error| Status::invalid_argument(error.to_string()))?;
    let arrivals = &node.network().arrivals;
    if is_new {
        if let Some(why) = group.halted().why() {
            return Err(Status::unavailable(why));
        }
        if group.gate().is_closed() {
            return Err(Status::unavailable(ASKING));
        }
        let known = group.raft().metrics().borrow_watched().vote;
        if known > vote {
            // A leader of the past: its snapshot would only be thrown away.
            return Ok(response(&known));
        }
        contradiction::check(&group, &vote, meta.last_log_id.into_iter())
            .map_err(Status::unavailable)?;
        let (calls, queue) = mpsc::channel(1);
        // An earlier one of the shard can no longer be resumed.
        arrivals.lock().insert(shard, (head.clone(), calls));
        let arrival = arrive(node.clone(), group, (vote, meta), queue);
        runtime::spawn(node.network().closed().run_until_cancelled_owned(arrival));
    }
    let gone = || Status::not_found("the snapshot can no longer be resumed");
    let task = arrivals.lock().get(&shard).cloned();
    let (_, calls) = task.filter(|(known, _)| *known == head).ok_or_else(gone)?;
    let (answer, answered) = oneshot::channel();
    let call = Call {
        skipped,
        parts,
        answer,
    };
    calls.send(call).await.map_err(|_| gone())?;
    drop(calls);
    answered.await.map_err(|_| gone())?
}

/// Serves the calls of one snapshot until it is installed, fails, or is not resumed in time.
async fn arrive(
    node: RaftNode,
    group: Group,
    state: (Vote, Meta),
    mut calls: mpsc::Receiver<Call>,
) {
    let (mut writer, mut next) = (None::<Writer>, None);
    loop {
        let call = match next.take() {
            None => timeout(GRACE, calls.recv()).await.ok().flatten(),
            call => call,
        };
        let Some(mut call) = call else { return };
        let received = writer.as_ref().map_or(0, |writer| writer.received);
        if call.skipped != Some(received) {
            let answer = match call.skipped {
                Some(_) => Err(Status::failed_precondition("parts are missing or repeated")),
                None => Ok(proto::SnapshotResponse {
                    vote: None,
                    parts_received: received,
                }),
            };
            let _ = call.answer.send(answer);
            continue;
        }
        // A second one of the same shard waits for the first. Neither lock is held between calls.
        let _alone = group.receiving().lock().await;
        let Ok(_turn) = node.receiving().acquire().await else {
            return;
        };
        let mut writing = writer
            .take()
            .unwrap_or_else(|| Writer::start(&node, &group));
        let forwarded = tokio::select! {
            biased;
            forwarded = writing.forward(&group, &mut call.parts) => forwarded,
            // The sender may notice a broken connection first.
            Some(newer) = calls.recv() => {
                next = Some(newer);
                Ok(Forwarded::Interrupted)
            }
        };
        let answer = match forwarded {
            Ok(Forwarded::Interrupted) => {
                let _ = call.answer.send(Err(Status::unavailable(
                    SnapshotError::BrokeOff.to_string(),
                )));
                if writing.received == 0 {
                    return;
                }
                writer = Some(writing);
                continue;
            }
            Ok(Forwarded::All) => install(&node, &group, state, writing).await,
            Err(status) => {
                // Its files are gone before the sender tries again.
                let _ = writing.finish().await;
                Err(status)
            }
        };
        let _ = call.answer.send(answer);
        return;
    }
}

async fn install(node: &RaftNode, group: &Group, state: (Vote, Meta), writer: Writer) -> Answer {
    let (vote, meta) = state;
    let snapshot = Snapshot {
        meta,
        snapshot: ShardSnapshot::Incoming(writer.finish().await?),
    };
    let installed = group.raft().install_full_snapshot(vote, snapshot).await;
    let installed = installed.map_err(|error| Status::unavailable(error.to_string()))?;
    guard::sync_before_acknowledging(node).await?;
    Ok(response(&installed.vote))
}

fn response(vote: &Vote) -> proto::SnapshotResponse {
    proto::SnapshotResponse {
        vote: Some(vote_out(vote)),
        parts_received: 0,
    }
}

enum Forwarded {
    /// The last part has come, or the thread has had enough.
    All,
    Interrupted,
}

/// The thread that writes parts to files. Dropped, it deletes them.
struct Writer {
    parts: mpsc::Sender<proto::SnapshotPart>,
    thread: Blocking<Result<Incoming, SnapshotError>>,
    received: u64,
    has_end: bool,
}

impl Writer {
    fn start(node: &RaftNode, group: &Group) -> Self {
        let (db, shard, (parts, queue)) = (node.db().clone(), group.shard(), snapshot::pipe());
        tracing::info!(%shard, "receiving a snapshot");
        Self {
            parts,
            thread: runtime::spawn_blocking(move || snapshot::write(&db, shard, queue)),
            received: 0,
            has_end: false,
        }
    }

    /// Hands the parts of one call to the thread. Can be cancelled: a part counts once the thread has it.
    async fn forward(
        &mut self,
        group: &Group,
        parts: &mut Inbound<proto::SnapshotPart>,
    ) -> Result<Forwarded, Status> {
        loop {
            // What has come so far goes again, before the disk is too full for anything else.
            if !group.has_room() {
                return Err(Status::resource_exhausted("the disk is full"));
            }
            let part = match timeout(SILENCE, parts.try_next()).await {
                Ok(Ok(Some(part))) => part,
                _ if self.has_end => return Ok(Forwarded::All),
                _ => return Ok(Forwarded::Interrupted),
            };
            let is_end = matches!(part.part, Some(Part::End(_)));
            if self.parts.send(part).await.is_err() {
                return Ok(Forwarded::All);
            }
            self.received += 1;
            self.has_end |= is_end;
        }
    }

    async fn finish(self) -> Result<Incoming, Status> {
        drop(self.parts);
        let internal = |error: &dyn std::fmt::Display| Status::internal(error.to_string());
        let written = self.thread.await.map_err(|error| internal(&error))?;
        written.map_err(|error| internal(&error))
    }
}
