//! A snapshot on its way: the real one, read, encoded, decoded and installed. It travels whole, since
//! one thread cannot read at one end while it writes at the other.

use std::sync::Arc;

use bytes::Bytes;
use openraft::AsyncRuntime;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::storage::Snapshot;
use postino_proto::raft::v1 as proto;
use postino_proto::raft::v1::snapshot_part::Part;
use postino_store_db::Db;
use prost::Message;

use super::runtime::Runtime;
use super::wire::Peer;
use super::world::{Mutant, SHARD};
use crate::network::message;
use crate::snapshot::{self, Meta, ShardSnapshot};
use crate::types::Vote;

/// All parts of a snapshot, encoded. Clones share them.
#[derive(Clone)]
pub(super) struct Parcel {
    /// The last entry that it is said to include.
    pub(super) last: u64,
    parts: Arc<Vec<Bytes>>,
}

fn describe(db: &Db) -> Meta {
    let (view, space) = db.view(SHARD).unwrap();
    let described = snapshot::describe_state(&view, space).unwrap();
    described.expect("something is applied")
}

impl Parcel {
    /// What the shard's state is now.
    pub(super) async fn pack(db: Db, vote: &Vote, mutant: Option<Mutant>) -> Self {
        let read = snapshot::read(db.clone(), SHARD).await.unwrap();
        let (mut meta, mut rows) = read.expect("something is applied");
        if mutant == Some(Mutant::ShortSnapshots) {
            Runtime::sleep(std::time::Duration::from_millis(500)).await;
            meta = describe(&db);
        }
        let head = message::snapshot_head_out(None, SHARD, vote, &meta);
        let head = proto::SnapshotPart {
            part: Some(Part::Head(head)),
        };
        let mut parts = vec![Bytes::from(head.encode_to_vec())];
        // All of them are there.
        while let Some(part) = rows.recv().await {
            parts.push(part.encode_to_vec().into());
        }
        Self {
            last: meta.last_log_id.map_or(0, |id| id.index),
            parts: Arc::new(parts),
        }
    }

    /// Has a node install it, as the node's service does. Gives its vote: if that is later than the
    /// sender's, it did not. `None` if it has ended.
    pub(super) async fn install(&self, peer: &Peer) -> Option<Vote> {
        let parts = self.parts.iter();
        let mut parts = parts.map(|part| proto::SnapshotPart::decode(part.clone()).unwrap());
        let Some(Part::Head(head)) = parts.next().and_then(|first| first.part) else {
            panic!("the first part must be the head");
        };
        let (vote, meta) = message::snapshot_head_in(head).unwrap();
        let known = peer.raft.metrics().borrow_watched().vote;
        if known > vote {
            return Some(known);
        }
        // A second one waits for the first.
        let _alone = peer.receiving.lock().await;
        let (sender, queue) = snapshot::pipe();
        for part in parts {
            sender.try_send(part).unwrap();
        }
        drop(sender);
        let incoming = snapshot::write(&peer.db, SHARD, queue).unwrap();
        let snapshot = Snapshot {
            meta,
            snapshot: ShardSnapshot::Incoming(incoming),
        };
        let installed = peer.raft.install_full_snapshot(vote, snapshot).await;
        installed.ok().map(|installed| installed.vote)
    }
}
