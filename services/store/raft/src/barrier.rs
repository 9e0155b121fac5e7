//! Linearizable reads: ReadIndex (Raft, section 6.4), one round for all that wait.

use std::sync::Arc;
use std::time::Duration;

use openraft::ReadPolicy;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::Linearizer;
use tokio::sync::{mpsc, oneshot};

use super::address::AddressBook;
use super::error::ReadError;
use super::membership::forward;
use super::network::Prober;
use super::runtime;
use super::types::{Config, Raft};

/// A heartbeat round that takes longer than this is probably waiting for the disks of followers.
const SLOW_ROUND: Duration = Duration::from_millis(10);

/// Hears the index that a read has to see, once it is applied here.
pub(crate) type Waiter = oneshot::Sender<Result<u64, ReadError>>;

/// Serves barriers until the last sender is gone. A reader that arrives while a
/// round is under way waits for the next one, since that round may have begun
/// before a write which the reader must see.
pub(crate) async fn run(
    raft: Raft,
    prober: Prober,
    addresses: Arc<AddressBook>,
    mut queue: mpsc::UnboundedReceiver<Waiter>,
) {
    let mut waiters = Vec::new();
    let mut is_slow = false;
    while queue.recv_many(&mut waiters, usize::MAX).await > 0 {
        let waiting = std::mem::take(&mut waiters);
        let confirmed = match prober.has_quorum(&raft) {
            true => by_probes(&raft, &prober, &addresses).await,
            false => {
                let confirmed = by_heartbeats(&raft, &prober, &mut is_slow).await;
                confirmed.map_err(|error| read_error(error, &addresses))
            }
        };
        match confirmed {
            Err(error) => answer(waiting, &Err(error)),
            Ok(linearizer) => {
                let raft = raft.clone();
                // Waiting for apply does not hold up the next round.
                runtime::spawn(async move {
                    let applied = linearizer.await_ready(&raft).await;
                    let index = applied.map(|state| state.read_log_id().index());
                    answer(waiting, &index.map_err(|_| ReadError::Stopped));
                });
            }
        }
    }
}

/// Confirms leadership by probes alone. openraft can credit an old response to a later empty append, so after
/// a pause of this node its own confirmation may be stale.
async fn by_probes(
    raft: &Raft,
    prober: &Prober,
    addresses: &AddressBook,
) -> Result<Linearizer<Config>, ReadError> {
    let confirm = async {
        if let Some(linearizer) = prober.confirm(raft).await {
            return Ok(linearizer);
        }
        // This wakes a quiet group, or names the new leader.
        let woken = raft.get_read_linearizer(ReadPolicy::ReadIndex).await;
        woken
            .map(drop)
            .map_err(|error| read_error(error, addresses))?;
        prober.confirm(raft).await.ok_or(ReadError::NoQuorum)
    };
    let confirmed = runtime::timeout(prober.timeout(), confirm).await;
    confirmed.unwrap_or(Err(ReadError::NoQuorum))
}

/// Confirms leadership with peers that may not answer probes. `is_slow` says whether probes won last time.
#[expect(
    clippy::result_large_err,
    reason = "a copy is cheap beside the network call"
)]
async fn by_heartbeats(
    raft: &Raft,
    prober: &Prober,
    is_slow: &mut bool,
) -> Result<Linearizer<Config>, RaftError<Config, LinearizableReadError<Config>>> {
    let probes = async {
        if !*is_slow {
            runtime::sleep(SLOW_ROUND).await;
        }
        prober.confirm(raft).await
    };
    let (confirmed, by_probes) = tokio::select! {
        biased;
        confirmed = raft.get_read_linearizer(ReadPolicy::ReadIndex) => (confirmed, false),
        Some(linearizer) = probes => (Ok(linearizer), true),
    };
    *is_slow = by_probes;
    confirmed
}

fn answer(waiting: Vec<Waiter>, outcome: &Result<u64, ReadError>) {
    for waiter in waiting {
        // A reader may have given up.
        let _ = waiter.send(outcome.clone());
    }
}

fn read_error(
    error: RaftError<Config, LinearizableReadError<Config>>,
    addresses: &AddressBook,
) -> ReadError {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(to)) => ReadError::NotLeader {
            leader: forward(&to, addresses),
        },
        RaftError::APIError(LinearizableReadError::QuorumNotEnough(_)) => ReadError::NoQuorum,
        RaftError::Fatal(_) => ReadError::Stopped,
    }
}
