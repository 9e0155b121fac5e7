//! Connections as TCP makes them: in order and without loss, until they break.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::mpsc::{UnboundedSender, unbounded};
use futures::channel::oneshot;
use futures::{Stream, StreamExt, TryStreamExt, stream};
use postino_proto::raft::v1 as proto;
use postino_proto::raft::v1::message::Kind;
use postino_types::ShardId;
use tonic::Status;

use super::scene::{CLIENTS, Scene, State, endpoint, inside, scene};
use crate::network::{Inbound, accept, receive};
use crate::runtime::{sleep, timeout};
use crate::simulation::chance::{millis, one_in};
use crate::simulation::history::Event;
use crate::{RaftNode, RaftSettings};

/// The pause before a connection request is sent again.
const RETRANSMIT: Duration = Duration::from_secs(1);

/// A connection to the process of a node.
#[derive(Clone)]
pub(crate) struct Connection {
    scene: Arc<Scene>,
    from: u64,
    to: u64,
    lives: [Option<u64>; 2],
}

fn lives(state: &State, from: u64, to: u64) -> [Option<u64>; 2] {
    [from, to].map(|node| state.lives.get(&node).copied())
}

fn broken() -> Status {
    Status::unavailable("the connection broke")
}

impl Connection {
    pub(crate) async fn open(from: u64, address: &str) -> Result<Self, Status> {
        let scene = scene();
        let to = (1..=scene.nodes).find(|node| endpoint(*node) == address);
        let to = to.ok_or_else(|| Status::unavailable("no such host"))?;
        let handshake = async {
            while !scene.look(|state| state.is_open(from, to)) {
                sleep(RETRANSMIT).await;
            }
            scene.travel(from, to).await;
        };
        let connected = timeout(RaftSettings::default().connect_timeout, handshake).await;
        connected.map_err(|_| Status::unavailable("the connection timed out"))?;
        let refused = || Status::unavailable("the connection was refused");
        let connection = Self::established(from, to);
        scene.node(to).map(|_| connection).ok_or_else(refused)
    }

    fn established(from: u64, to: u64) -> Self {
        let scene = scene();
        let lives = scene.look(|state| lives(state, from, to));
        Self {
            scene,
            from,
            to,
            lives,
        }
    }

    /// Returns when one of the processes has ended, or the keep-alive has had no answer.
    async fn failure(&self) {
        let (scene, from, to) = (&self.scene, self.from, self.to);
        let is_open = |state: &State| state.is_open(from, to);
        loop {
            scene
                .until(|state| !is_open(state) || lives(state, from, to) != self.lives)
                .await;
            if scene.look(is_open) {
                return;
            }
            let limit = RaftSettings::default().keep_alive + millis(1000);
            if timeout(limit, scene.until(is_open)).await.is_err() {
                return;
            }
        }
    }

    /// Carries the messages of one direction. False if the connection is reset.
    async fn carry<T>(&self, source: impl Stream<Item = T>, sink: &UnboundedSender<T>) -> bool {
        let mut source = pin!(source);
        loop {
            let next = source.next().await;
            self.scene.travel(self.from, self.to).await;
            if self.scene.look(|state| state.is_rough(self.from, self.to)) && one_in(12) {
                return false;
            }
            if next.is_none_or(|next| sink.unbounded_send(next).is_err()) {
                return true;
            }
        }
    }

    /// A call with a stream in each direction, which `serve` answers in the process of the peer.
    async fn call<Q, A, F>(
        &self,
        requests: impl Stream<Item = Q> + Send + 'static,
        serve: impl FnOnce(RaftNode, Inbound<Q>) -> F + Send + 'static,
    ) -> Result<Inbound<A>, Status>
    where
        Q: Send + 'static,
        A: Send + 'static,
        F: Future<Output = Result<Inbound<A>, Status>> + Send + 'static,
    {
        let ((to_server, at_server), (to_client, at_client)) = (unbounded(), unbounded());
        let (opened, is_opened) = oneshot::channel();
        let node = self.scene.node(self.to).ok_or_else(broken)?;
        let served = inside(self.to, serve(node, Box::pin(at_server.map(Ok))));
        let this = self.clone();
        drop(inside(CLIENTS, async move {
            let forth = async {
                if this.carry(requests, &to_server).await {
                    to_server.close_channel();
                    std::future::pending::<()>().await;
                }
            };
            let back = async {
                let served = served.await.unwrap_or_else(|_| Err(broken()));
                this.scene.travel(this.from, this.to).await;
                match served {
                    Err(status) => drop(opened.send(Err(status))),
                    Ok(answers) => {
                        drop(opened.send(Ok(())));
                        this.carry(answers, &to_client).await;
                    }
                }
            };
            tokio::select! {
                biased;
                () = this.failure() => {}
                () = forth => {}
                () = back => {}
            }
            drop(to_client);
            // The peer may learn of the end only when packets pass again.
            if one_in(2) {
                this.scene.travel(this.from, this.to).await;
            }
            drop(to_server);
        }));
        is_opened.await.map_err(|_| broken())??;
        Ok(Box::pin(at_client))
    }

    pub(crate) async fn stream(
        &self,
        frames: impl Stream<Item = proto::Frame> + Send + 'static,
    ) -> Result<Inbound<proto::Frame>, Status> {
        let tap = Arc::new(Tap {
            connection: self.clone(),
            ballots: Mutex::default(),
        });
        let forth = Arc::clone(&tap);
        let frames = frames.inspect(move |frame| forth.see(frame));
        let serve = |node: RaftNode, frames: Inbound<proto::Frame>| async move {
            accept(&node, frames).await
        };
        let answers: Inbound<proto::Frame> = self.call(frames, serve).await?;
        Ok(Box::pin(answers.inspect_ok(move |frame| tap.see(frame))))
    }

    pub(crate) async fn snapshot(
        &self,
        parts: impl Stream<Item = proto::SnapshotPart> + Send + 'static,
    ) -> Result<proto::SnapshotResponse, Status> {
        let serve = |node: RaftNode, parts| async move {
            let response = receive(&node, parts).await?;
            Ok(Box::pin(stream::iter([Ok(response)])) as Inbound<proto::SnapshotResponse>)
        };
        let mut responses: Inbound<proto::SnapshotResponse> = self.call(parts, serve).await?;
        let response = responses.try_next().await?;
        let (from, to, kind) = (self.from, self.to, "snapshot");
        if response.as_ref().is_some_and(|it| it.vote.is_some()) {
            self.scene
                .record(ShardId::CONTROL, Event::Delivered { from, to, kind });
        }
        response.ok_or_else(broken)
    }
}

/// Records the leaders and votes that a stream shows.
struct Tap {
    connection: Connection,
    /// The term of each vote request. The response to a pre-vote looks the same.
    ballots: Mutex<BTreeMap<u64, u64>>,
}

impl Tap {
    fn see(&self, frame: &proto::Frame) {
        let Connection {
            scene, from, to, ..
        } = &self.connection;
        let mut ballots = self.ballots.lock().unwrap();
        for message in &frame.messages {
            let event = match &message.kind {
                Some(Kind::Append(append)) => Event::Led {
                    leader: *from,
                    term: append.vote.unwrap().term,
                },
                Some(Kind::Vote(request)) => {
                    ballots.insert(message.id, request.vote.unwrap().term);
                    continue;
                }
                Some(Kind::Voted(response)) => match ballots.remove(&message.id) {
                    Some(term) if response.granted => Event::Granted {
                        voter: *to,
                        term,
                        candidate: *from,
                    },
                    _ => continue,
                },
                _ => continue,
            };
            scene.record(ShardId::new(message.shard), event);
        }
    }
}

/// A unary call of a client, or of placement. `None` if the connection fails.
pub(super) async fn ask<T, F>(from: u64, to: u64, serve: impl FnOnce(RaftNode) -> F) -> Option<T>
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let connection = Connection::established(from, to);
    let scene = &connection.scene;
    let call = async {
        scene.travel(from, to).await;
        let answer = inside(to, serve(scene.node(to)?)).await.ok();
        scene.travel(from, to).await;
        answer
    };
    tokio::select! {
        biased;
        () = connection.failure() => None,
        answer = call => answer,
    }
}
