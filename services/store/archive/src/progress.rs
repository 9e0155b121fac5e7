//! What a node knows of the archive, and how it learns what the others know.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use postino_proto::cluster::v1::archive_progress_client::ArchiveProgressClient;
use postino_proto::cluster::v1::archive_progress_server::{ArchiveProgress, ArchiveProgressServer};
use postino_proto::cluster::v1::{
    ArchiveStanding, GetProgressRequest, NodeProgress, ShardProgress,
};
use postino_store_cluster::backup::log::Claim;
use postino_store_db::DbError;
use postino_store_raft::{Group, applied_index};
use postino_store_request::router::Router;
use postino_store_state::model::archive;
use tokio::time::{Instant, timeout};
use tonic::{Request, Response, Status};

use crate::Archiver;
use crate::survey::Survey;

/// How long a node may take to answer.
const ANSWER: Duration = Duration::from_secs(2);
/// After this many intervals without an answer, the archive counts as unavailable.
const SILENT_INTERVALS: u32 = 6;
/// A smaller backlog is not given up for a full disk: a gap would free too little.
const WORTH_A_GAP: u64 = 16 << 20;

/// What the node's loops share.
#[derive(Default)]
pub(crate) struct Book {
    pub(crate) standing: ArchiveStanding,
    pub(crate) reason: String,
    /// The newest claim.
    pub(crate) claim: Option<Claim>,
    pub(crate) rolled_back: bool,
    /// The archive is encrypted, and this node has no key.
    pub(crate) lacks_key: bool,
    /// Why the last round has failed.
    pub(crate) error: String,
    /// When the running round began.
    pub(crate) busy_since: Option<Instant>,
    /// What this node knows to be in the claim's history.
    pub(crate) shards: BTreeMap<u32, Sent>,
    /// The other nodes' last answers; `None` before the first survey.
    pub(crate) peers: Option<Vec<NodeProgress>>,
    /// The last term in which this node has led each shard.
    pub(crate) led: BTreeMap<u32, u64>,
    pub(crate) clock_is_agreed: bool,
}

/// See the fields of [`ShardProgress`].
#[derive(Clone, Copy, Default)]
pub(crate) struct Sent {
    pub(crate) uploaded: u64,
    pub(crate) reach_ms: u64,
    pub(crate) lacks_after: Option<u64>,
}

impl Book {
    pub(crate) fn new(has_url: bool) -> Self {
        let standing = match has_url {
            true => ArchiveStanding::Checking,
            false => ArchiveStanding::Off,
        };
        Self {
            standing,
            ..Self::default()
        }
    }

    /// Keeps the other nodes' answers. What they have uploaded stays known when they fall silent.
    fn hear(&mut self, peers: Vec<NodeProgress>) {
        let is_owner = self.standing == ArchiveStanding::Owner;
        if let Some(claim) = self.claim.as_ref().filter(|_| is_owner) {
            let writers = peers.iter().filter(|peer| peer.history == claim.history);
            for shard in writers.flat_map(|peer| &peer.shards) {
                let sent = self.shards.entry(shard.shard).or_default();
                sent.uploaded = sent.uploaded.max(shard.uploaded);
                sent.reach_ms = sent.reach_ms.max(shard.reach_ms);
            }
        }
        self.peers = Some(peers);
    }

    /// Turns to another history, which has `shards`.
    pub(crate) fn begin(&mut self, claim: &Claim, shards: BTreeMap<u32, Sent>) {
        self.standing = ArchiveStanding::Checking;
        self.reason.clear();
        self.rolled_back = false;
        self.claim = Some(claim.clone());
        self.shards = shards;
    }
}

impl Archiver {
    /// Adds the `ArchiveProgress` service.
    pub fn add_routes(&self, router: &mut Router) {
        postino_store_request::add_routes!(router, *self => ArchiveProgressServer);
    }

    /// This node's progress. It reads a row of each shard.
    pub fn progress(&self) -> NodeProgress {
        let node = self.shards().cluster().node();
        let groups = node.iter().flat_map(|node| node.groups());
        let replicas = groups.filter(Group::is_member);
        // Raft halts a replica that cannot be read.
        let shards = replicas.filter_map(|group| self.replica(&group).ok());
        let mut progress = NodeProgress {
            shards: shards.collect(),
            node: node.as_ref().map_or(0, |node| node.identity().node.get()),
            volume: self.shards().db().volume().id,
            url: self.config().url.clone(),
            clock_ms: postino_clock::now_ms(),
            keys: self.key_ids(),
            ..NodeProgress::default()
        };
        self.complete(&mut progress, &self.book());
        progress
    }

    fn replica(&self, group: &Group) -> Result<ShardProgress, DbError> {
        let (view, space) = self.shards().db().view(group.shard())?;
        let state = archive::state(&view, space)?;
        Ok(ShardProgress {
            shard: group.shard().get(),
            applied: applied_index(&view, space)?,
            archived: state.upto,
            since: state.since,
            backlog_bytes: state.backlog_bytes(),
            history: state.history,
            ..ShardProgress::default()
        })
    }

    /// Adds what is not in the replicas' rows.
    fn complete(&self, progress: &mut NodeProgress, book: &Book) {
        progress.set_standing(book.standing);
        progress.reason.clone_from(&book.reason);
        progress.rolled_back = book.rolled_back;
        if let Some(claim) = &book.claim {
            progress.history.clone_from(&claim.history);
            progress.epoch = claim.epoch;
        }
        let silence = book.busy_since.map_or(Duration::ZERO, |at| at.elapsed());
        progress.error = match silence > self.config().interval.get() * SILENT_INTERVALS {
            true => format!("the archive has not answered for {} s", silence.as_secs()),
            false => book.error.clone(),
        };
        let peers = book.peers.as_deref().unwrap_or_default();
        let peers = peers.iter().flat_map(|peer| &peer.shards);
        let mut newest = BTreeMap::<u32, u64>::new();
        for shard in peers {
            let archived = newest.entry(shard.shard).or_default();
            *archived = shard.archived.max(*archived);
        }
        let mut current_bytes = 0;
        for shard in &mut progress.shards {
            progress.backlog_bytes += shard.backlog_bytes;
            // A replica that catches up passes through backlogs that are long gone.
            if newest
                .get(&shard.shard)
                .is_none_or(|it| shard.archived >= *it)
            {
                current_bytes += shard.backlog_bytes;
            }
            if shard.history != progress.history {
                shard.since = 0;
            }
            let sent = book.shards.get(&shard.shard);
            if let Some(sent) = sent.filter(|_| book.standing == ArchiveStanding::Owner) {
                shard.uploaded = sent.uploaded;
                shard.reach_ms = sent.reach_ms;
                shard.lacks_after = sent.lacks_after;
            }
        }
        let is_full = !self.shards().db().room().borrow().is_ample();
        let is_stuck = !progress.error.is_empty() || book.standing != ArchiveStanding::Owner;
        let budget = self.config().backlog.get();
        let least = if is_stuck { WORTH_A_GAP } else { budget / 8 };
        let fills_disk = is_full && current_bytes >= least.max(WORTH_A_GAP);
        progress.needs_room = book.peers.is_some() && (current_bytes > budget || fills_disk);
    }

    /// As [`Self::progress`], on a thread that may wait for the disk.
    pub(crate) async fn own_progress(&self) -> NodeProgress {
        let archiver = self.clone();
        let progress = postino_task::blocking(move || archiver.progress()).await;
        progress.unwrap_or_default()
    }

    /// Asks all nodes for their progress. This node comes first, and those that do not answer are left out.
    #[postino_boxed::boxed]
    pub async fn survey(&self) -> Vec<NodeProgress> {
        self.ask_all().await.nodes
    }

    pub(crate) async fn ask_all(&self) -> Survey {
        let cluster = self.shards().cluster();
        let own = cluster.node().map(|node| node.identity().node);
        let mut peers = cluster.peers().all();
        peers.retain(|peer| Some(peer.id) != own);
        let answers = join_all(peers.iter().map(|peer| self.ask(&peer.endpoint))).await;
        let answers: Vec<NodeProgress> = answers.into_iter().flatten().collect();
        self.book().hear(answers);
        let survey = self.with_last_answers(self.own_progress().await);
        if survey.has_majority() {
            self.book().clock_is_agreed = survey.confirms_clock();
        }
        survey
    }

    /// `own`, with the other nodes' answers to the last survey.
    pub(crate) fn with_last_answers(&self, own: NodeProgress) -> Survey {
        let known = self.shards().cluster().peers().all();
        let others = known.iter().filter(|peer| peer.id.get() != own.node);
        let size = 1 + others.count();
        let mut nodes = vec![own];
        nodes.extend(self.book().peers.iter().flatten().cloned());
        Survey { nodes, size }
    }

    async fn ask(&self, endpoint: &str) -> Option<NodeProgress> {
        let cluster_id = self.shards().cluster_id().ok()?;
        let client = ArchiveProgressClient::new(self.shards().channel_to(endpoint).ok()?);
        let mut client = client.max_decoding_message_size(self.shards().max_message());
        let answer = timeout(
            ANSWER,
            client.get_progress(GetProgressRequest { cluster_id }),
        )
        .await;
        Some(answer.ok()?.ok()?.into_inner())
    }
}

#[tonic::async_trait]
impl ArchiveProgress for Archiver {
    async fn get_progress(
        &self,
        request: Request<GetProgressRequest>,
    ) -> Result<Response<NodeProgress>, Status> {
        self.shards().check_cluster(&request.get_ref().cluster_id)?;
        Ok(Response::new(self.own_progress().await))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::survey::tests::survey;

    #[test]
    fn a_silent_leaders_reach_stays_known() {
        let mut book = Book::new(true);
        let claim = Claim {
            history: "h".into(),
            ..Claim::default()
        };
        book.begin(&claim, BTreeMap::new());
        book.standing = ArchiveStanding::Owner;
        let mut peers = survey(&[ArchiveStanding::Owner; 2]).nodes;
        (peers[0].shards[1].uploaded, peers[0].shards[1].reach_ms) = (7, 1000);
        peers[1].history = "other".into();
        peers[1].shards[1].uploaded = 99;
        book.hear(peers);
        book.hear(Vec::new());
        let sent = book.shards[&1];
        assert_eq!((sent.uploaded, sent.reach_ms), (7, 1000));
    }
}
