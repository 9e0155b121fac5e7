//! Letting go of what this node has of a replica: its rows are freed, and the group begins anew, empty.
//!
//! It does so when it holds the replica no longer, and waits then until it is made a member once more;
//! and when the rows of a replica that it does hold are damaged, or differ from the others', and then
//! the leader sends everything again.
//!
//! Two things outlive the rows. The vote, as it outlives everything: a node never votes twice in a
//! term. And the place in the log that the node had reached, or at which it ceased to be a member:
//! until its log is there again, it is mute, as if it were away. It votes for nobody: otherwise it could
//! help somebody to the lead who lacks what this node once helped to commit, or knows older members. And
//! it does not stand for election: a log that is sent from its beginning tells of the members one after
//! the other, and among them this node may have been the only one. An entry of a later term is as good:
//! whoever led that term had everything that was committed before.

use std::future::Future;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use postino_store_db::{Db, DbError, Family, Read};
use postino_types::ShardId;
use tokio::sync::mpsc;

use super::error::RaftError;
use super::group::Group;
use super::halt::{Cure, Halted};
use super::node::RaftNode;
use super::rows;
use super::types::{LogId, Raft};

/// How long a replica that ends may take until nothing of it writes any more.
const END: Duration = Duration::from_secs(30);

/// Held by whatever may write for a replica, which says here why it goes no further.
#[derive(Clone)]
pub(crate) struct Alive {
    pub(super) halted: Halted,
    _held: mpsc::Sender<()>,
}

impl Alive {
    /// The receiver ends when nothing writes any more.
    pub(super) fn new(halted: Halted) -> (Self, mpsc::Receiver<()>) {
        let (held, ended) = mpsc::channel(1);
        let alive = Self {
            halted,
            _held: held,
        };
        (alive, ended)
    }
}

/// A place in a log; later ones are greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Place {
    /// The term of the entry.
    pub term: u64,
    /// Its log index.
    pub index: u64,
}

impl From<LogId> for Place {
    fn from(id: LogId) -> Self {
        Self {
            term: id.leader_id.term,
            index: id.index,
        }
    }
}

impl RaftNode {
    /// Lets go of the replica of a shard. `confirm` says where in the log the membership stands that
    /// this node is no part of, as the shard's leader knows it, and committed; or `None`, and
    /// everything stays. True if the rows go; one replica at a time, so also false while another is
    /// let go.
    ///
    /// It counts only once the replica takes nothing in any more, since what a leader has heard from
    /// a replica must stay true: one that was made a member meanwhile must not forget. It is asked
    /// before, too, so that no member is ended for nothing.
    pub async fn release<F>(
        &self,
        shard: ShardId,
        confirm: impl Fn() -> F,
    ) -> Result<bool, RaftError>
    where
        F: Future<Output = Option<Place>>,
    {
        let status = self.group(shard).map(|group| group.status());
        // An added shard begins with all of its members, at index 0.
        match status.is_some_and(|it| it.last_index > 0 || it.voters.len() > 1) {
            true => self.begin_anew(shard, confirm).await,
            // There is nothing to let go.
            false => Ok(false),
        }
    }

    /// Lets the rows of a replica go, whatever it is now; `confirm` is as for [`RaftNode::release`], and
    /// says where the log must be again before this node votes.
    pub async fn begin_anew<F>(
        &self,
        shard: ShardId,
        confirm: impl Fn() -> F,
    ) -> Result<bool, RaftError>
    where
        F: Future<Output = Option<Place>>,
    {
        let Ok(_one) = self.inner.releasing.try_lock() else {
            return Ok(false);
        };
        let Some(group) = self.group(shard) else {
            return Ok(false);
        };
        // A snapshot on its way here says that it is wanted.
        let Ok(_none) = group.receiving().try_lock() else {
            return Ok(false);
        };
        if confirm().await.is_none() {
            return Ok(false);
        }
        self.end(&group).await?;
        let removed_at = confirm().await;
        if let Some(removed_at) = removed_at {
            let db = self.db().clone();
            let forgotten = tokio::task::spawn_blocking(move || forget(&db, shard, removed_at));
            let failed = |reason: String| RaftError::Group { shard, reason };
            let forgotten = forgotten.await.map_err(|error| failed(error.to_string()))?;
            forgotten?;
            tracing::info!(%shard, ?removed_at, "the data of a replica was released");
        }
        let anew = self.inner.starter.start(shard).await?;
        anew.review_gate().await;
        self.replace(anew);
        Ok(removed_at.is_some())
    }

    /// Restarts the replicas that a read error has stopped.
    pub(crate) async fn restart_stopped(&self) {
        let _alone = self.inner.releasing.lock().await;
        for group in self.groups() {
            let has_stopped = group
                .raft()
                .metrics()
                .borrow_watched()
                .running_state
                .is_err();
            if !has_stopped || group.halted().cure().is_some_and(|it| it != Cure::Restart) {
                continue;
            }
            let (node, shard) = (self.clone(), group.shard());
            // A task of its own: a replica that has started must be ended, also when the node stops meanwhile.
            let restart = tokio::spawn(async move { node.restart(&group).await });
            match restart.await {
                Ok(Ok(())) => tracing::info!(%shard, "a replica has restarted after a read error"),
                Ok(Err(error)) => tracing::warn!(%shard, %error, "a replica cannot restart yet"),
                Err(_) => return,
            }
        }
    }

    async fn restart(&self, stopped: &Group) -> Result<(), RaftError> {
        self.end(stopped).await?;
        let group = self.inner.starter.start(stopped.shard()).await?;
        self.replace(group.clone());
        if self.network().closed().is_cancelled() {
            group.end().await;
        }
        Ok(())
    }

    /// Ends a replica, until nothing of it writes any more.
    async fn end(&self, group: &Group) -> Result<(), RaftError> {
        group.end().await;
        let ended = tokio::time::timeout(END, group.ended()).await;
        ended.map_err(|_| RaftError::Group {
            shard: group.shard(),
            reason: "it does not stop; restart the process".to_owned(),
        })
    }
}

/// Makes an empty generation the shard's. Durable when this returns.
pub(super) fn forget(db: &Db, shard: ShardId, removed_at: Place) -> Result<(), DbError> {
    let empty = db.new_generation(shard)?;
    db.sync_wal()?;
    let mut batch = db.batch();
    batch.put(
        Family::Raft,
        rows::removed_key(shard),
        rows::place(removed_at),
    );
    empty.flip(batch)?;
    db.sync_wal()
}

/// The end of a replica's log.
pub(super) fn log_end(raft: &Raft) -> Place {
    let metrics = raft.data_metrics();
    let last = metrics.borrow_watched().last_log;
    last.map_or(Place::default(), Place::from)
}

/// Where the log must be again before this node votes, since it let its rows go; the very first place if
/// it never did.
pub(crate) fn removed_at(db: &Db, shard: ShardId) -> Result<Place, DbError> {
    let row = db.get(Family::Raft, rows::removed_key(shard))?;
    row.map_or(Ok(Place::default()), |row| {
        let place = rows::parse_place(&row).map_err(DbError::corrupt);
        // Whoever does not know whether it may vote must not.
        place.map_err(|error| db.report_damage(error))
    })
}
