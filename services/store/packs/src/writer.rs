//! Writes one pack: `BeginPack`, the upload, then `CommitPack`.

use std::collections::HashSet;
use std::sync::atomic::Ordering;

use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::commit_pack_command::{Body, body::Source};
use postino_proto::store::v1::{BeginPackCommand, CommitPackCommand};
use postino_seal::DataKey;
use postino_store_cluster::shards::{broken, internal, unexpected};
use postino_store_db::{Bodies, BodyId};
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::frame::Builder;
use crate::job::{Job, refused};
use crate::walk::Candidate;

/// A pack is full at this many bytes before compression, or this many bodies. A message is never split.
pub(crate) const BYTES: u64 = 48 << 20;
pub(crate) const BODIES: usize = 16_384;
/// Bodies per command, which the shard's other commands wait for.
const COMMITTED: usize = 256;
/// Bodies that one blocking step reads and compresses.
const READ: usize = 32;

/// The local bodies for the next pack.
#[derive(Default)]
pub(crate) struct Selection {
    bodies: Vec<(BodyId, u64)>,
    seen: HashSet<BodyId>,
    bytes: u64,
}

impl Selection {
    pub(crate) fn add(&mut self, candidate: Candidate) {
        for (id, length) in candidate.bodies {
            if self.seen.insert(id) {
                self.bodies.push((id, candidate.email));
                self.bytes += length;
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bodies.is_empty()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= BYTES || self.bodies.len() >= BODIES
    }
}

/// A pack in memory.
pub(crate) struct Draft {
    builder: Builder,
    bodies: Vec<Body>,
}

impl Draft {
    pub(crate) fn new() -> Self {
        Self {
            builder: Builder::new(DataKey::random()),
            bodies: Vec::new(),
        }
    }

    pub(crate) fn add(&mut self, id: BodyId, body: &[u8], source: Source) {
        self.bodies.push(Body {
            index: id.index,
            number: id.number,
            place: self.builder.add(id, body),
            source: Some(source),
        });
    }
}

impl Job<'_> {
    /// Moves local bodies to a new pack. It uses at most half a core.
    pub(crate) async fn pack(&self, selection: Selection) -> Result<(), Status> {
        let _turn = self.packs.inner.writing.acquire().await.map_err(internal)?;
        let mut draft = Draft::new();
        for bodies in selection.bodies.chunks(READ).map(<[_]>::to_vec) {
            let began = Instant::now();
            let step = self.shards().look(self.group.shard(), move |view, space| {
                for (id, email) in bodies {
                    // A missing one was deleted, or is in the previous pack.
                    if let Some(body) = Bodies::of(space).get_once(view, id).map_err(broken)? {
                        draft.add(id, &body, Source::Email(email));
                    }
                }
                Ok(draft)
            });
            draft = step.await?;
            sleep(began.elapsed()).await;
        }
        let places = draft.bodies.iter().filter_map(|body| body.place);
        let bytes: u64 = places.map(|place| u64::from(place.length)).sum();
        self.store(draft).await?;
        self.link.moved_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(())
    }

    /// Uploads and commits a pack. After a failure it stays open, and the next pass closes it.
    pub(crate) async fn store(&self, draft: Draft) -> Result<(), Status> {
        let Draft { builder, bodies } = draft;
        if bodies.is_empty() {
            return Ok(());
        }
        let finished = postino_task::blocking(move || builder.finish());
        let (content, mut pack) = finished.await.map_err(internal)?;
        pack.cluster = self.packs.cluster()?;
        pack.shard = self.group.shard().get();
        let begin = BeginPackCommand {
            pack: Some(pack.clone()),
        };
        pack.id = match self.propose(Kind::BeginPack(begin)).await? {
            Answer::Pack(begun) => begun.id,
            answer => return unexpected(&answer),
        };
        self.link.put(&pack, content).await.map_err(refused)?;
        let mut commands = bodies.chunks(COMMITTED).peekable();
        while let Some(bodies) = commands.next() {
            let commit = CommitPackCommand {
                pack: pack.id,
                bodies: bodies.to_vec(),
                close: commands.peek().is_none(),
            };
            self.propose(Kind::CommitPack(commit)).await?;
        }
        Ok(())
    }
}
