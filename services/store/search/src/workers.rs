//! Bounds the index's work, and lets accounts take turns.
//!
//! An account has at most one place in the line for a shared resource. Its other work waits behind
//! its own lock, so another account waits for at most one step of it.

use std::sync::Arc;

use postino_store_raft::shares::Shares;
use tokio::sync::Semaphore;
use tonic::Status;

/// Lookups that run at the same time on a node.
const LOOKUPS: usize = 4;

/// Runs lookups on blocking threads.
pub(super) struct Workers {
    accounts: Shares,
    free: Arc<Semaphore>,
}

impl Workers {
    pub(super) fn new() -> Self {
        Self {
            accounts: Shares::new(1),
            free: Arc::new(Semaphore::new(LOOKUPS)),
        }
    }

    pub(super) async fn run<T: Send + 'static>(
        &self,
        account: u64,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Status> {
        let turn = self.accounts.take(account, 1).await;
        let worker = Arc::clone(&self.free).acquire_owned().await;
        let done = postino_task::blocking(move || {
            // The thread holds both, because it goes on when the call is cancelled.
            let _held = (turn, worker);
            work()
        });
        done.await
            .map_err(|_| Status::internal("the search index failed"))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn one_account_cannot_occupy_all_workers() {
        let workers = Workers::new();
        let (mut releases, mut lookups) = (Vec::new(), Vec::new());
        for _ in 0..2 * LOOKUPS {
            let (release, released) = std::sync::mpsc::channel::<()>();
            releases.push(release);
            lookups.push(workers.run(1, move || released.recv().is_err()));
        }
        let other = async {
            let done = tokio::time::timeout(Duration::from_secs(60), workers.run(2, || 7)).await;
            drop(releases);
            done
        };
        let (heavy, other) = futures::future::join(futures::future::join_all(lookups), other).await;
        assert_eq!(other.unwrap().unwrap(), 7);
        assert!(heavy.iter().all(Result::is_ok));
    }
}
