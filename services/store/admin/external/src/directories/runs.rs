//! The running and recent syncs, in the leader's memory: a sync without changes commits nothing.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use postino_clock::now_ms;
use postino_proto::admin::v1::{DirectoryStatus, DirectorySync, SyncDirectoryRequest, SyncReport};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// The syncs that a domain remembers, and the most that may wait.
const KEPT: usize = 8;

/// Held by a domain's running sync.
type Turn = Arc<tokio::sync::Mutex<()>>;

#[derive(Default)]
pub(super) struct Runs(Mutex<HashMap<String, History>>);

#[derive(Default)]
struct History {
    turn: Turn,
    interruption: CancellationToken,
    recent: VecDeque<watch::Receiver<DirectorySync>>,
    /// The last sync other than a dry run, and when it ended.
    last: Option<(DirectorySync, Instant)>,
    last_success_ms: u64,
}

impl History {
    fn is_running(&self) -> bool {
        self.recent.iter().any(|it| it.borrow().report.is_none())
    }
}

/// A sync that has not finished.
pub(super) struct Run {
    pub(super) turn: Turn,
    pub(super) interruption: CancellationToken,
    pub(super) sync: watch::Sender<DirectorySync>,
}

impl Runs {
    fn lock(&self) -> MutexGuard<'_, HashMap<String, History>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn begin(&self, request: &SyncDirectoryRequest) -> Result<Run, Status> {
        let mut domains = self.lock();
        let history = domains.entry(request.domain.clone()).or_default();
        if history.recent.len() == KEPT {
            if history.recent[0].borrow().report.is_none() {
                let why = format!("{KEPT} syncs of this directory are waiting; try again later");
                return Err(Status::failed_precondition(why));
            }
            history.recent.pop_front();
        }
        let (sync, receiver) = watch::channel(DirectorySync {
            id: fastrand::u64(1..1 << 53),
            dry_run: request.dry_run,
            started_ms: now_ms(),
            ..DirectorySync::default()
        });
        history.recent.push_back(receiver);
        Ok(Run {
            turn: Arc::clone(&history.turn),
            interruption: history.interruption.clone(),
            sync,
        })
    }

    pub(super) fn finish(&self, domain: &str, run: &Run, report: SyncReport) {
        let (mut domains, is_success) = (self.lock(), report.error.is_empty());
        let mut sync = run.sync.borrow().clone();
        (sync.finished_ms, sync.report) = (now_ms(), Some(report));
        if let Some(history) = domains.get_mut(domain).filter(|_| !sync.dry_run) {
            if is_success {
                history.last_success_ms = sync.finished_ms;
            }
            history.last = Some((sync.clone(), Instant::now()));
        }
        run.sync.send_replace(sync);
    }

    /// Ends a domain's syncs. New ones wait while the caller holds the turn.
    pub(super) fn interrupt(&self, domain: &str) -> Turn {
        let mut domains = self.lock();
        let history = domains.entry(domain.to_owned()).or_default();
        std::mem::take(&mut history.interruption).cancel();
        Arc::clone(&history.turn)
    }

    /// Forgets the other domains, and ends their syncs.
    pub(super) fn retain(&self, keep: impl Fn(&str) -> bool) {
        for (_, history) in self.lock().extract_if(|domain, _| !keep(domain)) {
            history.interruption.cancel();
        }
    }

    pub(super) fn find(&self, domain: &str, id: u64) -> Option<watch::Receiver<DirectorySync>> {
        let domains = self.lock();
        let mut recent = domains.get(domain)?.recent.iter();
        recent.find(|sync| sync.borrow().id == id).cloned()
    }

    /// The number of domains with an unfinished sync.
    pub(super) fn running(&self) -> usize {
        self.lock().values().filter(|it| it.is_running()).count()
    }

    /// How long a domain's next sync is overdue; `None` if it is not due.
    pub(super) fn overdue(&self, domain: &str, interval: Duration) -> Option<Duration> {
        let domains = self.lock();
        match domains.get(domain).map(|it| (it.is_running(), &it.last)) {
            Some((true, _)) => None,
            Some((false, Some((_, ended)))) => ended.elapsed().checked_sub(interval),
            _ => Some(Duration::MAX),
        }
    }

    /// The status without the settings.
    pub(super) fn status(&self, domain: &str) -> DirectoryStatus {
        let status = |history: &History| DirectoryStatus {
            running: history.is_running(),
            last_sync: history.last.as_ref().map(|(sync, _)| sync.clone()),
            last_success_ms: history.last_success_ms,
            ..DirectoryStatus::default()
        };
        self.lock().get(domain).map(status).unwrap_or_default()
    }
}
