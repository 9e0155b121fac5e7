//! Decides which worker has which account's oldest pending message.
//!
//! Claims are only in memory. They avoid duplicate work; apply ensures that a message is processed once.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use tokio::sync::mpsc;

/// The messages of one shard that a worker has at once.
pub(super) const PER_WORKER: usize = 8;
/// How long a worker has for one message.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A pending message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Job {
    pub(super) account: u64,
    pub(super) key: u64,
    /// How often this leader has offered it.
    pub(super) offers: u32,
}

struct Worker {
    stream: mpsc::Sender<Job>,
    /// Deadlines by account.
    claims: HashMap<u64, Instant>,
}

/// Each account in `jobs` is either in `waiting` or claimed by one worker.
#[derive(Default)]
pub(super) struct Claims {
    jobs: HashMap<u64, Option<Job>>,
    waiting: VecDeque<u64>,
    workers: VecDeque<Worker>,
}

impl Claims {
    pub(super) fn join(&mut self, stream: mpsc::Sender<Job>) {
        let claims = HashMap::new();
        self.workers.push_front(Worker { stream, claims });
    }

    /// Whether nothing can time out.
    pub(super) fn is_idle(&self) -> bool {
        self.workers.is_empty() || self.jobs.is_empty()
    }

    /// Records the key of an account's oldest pending message.
    pub(super) fn update(&mut self, account: u64, oldest: Option<u64>) {
        if self.jobs.get(&account).and_then(|job| job.map(|it| it.key)) == oldest {
            return;
        }
        let job = oldest.map(|key| Job {
            account,
            key,
            offers: 0,
        });
        let is_new = self.jobs.insert(account, job).is_none();
        let mut workers = self.workers.iter_mut();
        if is_new || workers.any(|it| it.claims.remove(&account).is_some()) {
            self.waiting.push_back(account);
        }
    }

    /// Drops the workers that have ended or timed out, and returns the accounts that they had.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<u64> {
        let mut released = Vec::new();
        self.workers.retain(|worker| {
            let is_live = !worker.stream.is_closed() && worker.claims.values().all(|it| *it > now);
            if !is_live {
                released.extend(worker.claims.keys());
            }
            is_live
        });
        self.waiting.extend(&released);
        released
    }

    /// Gives waiting accounts to the workers in turn.
    pub(super) fn assign(&mut self, now: Instant) {
        let mut busy = 0;
        while let Some(&account) = self.waiting.front()
            && busy < self.workers.len()
        {
            let Some(Some(job)) = self.jobs.get_mut(&account) else {
                self.jobs.remove(&account);
                self.waiting.pop_front();
                continue;
            };
            let worker = &mut self.workers[0];
            if worker.claims.len() < PER_WORKER && worker.stream.try_send(*job).is_ok() {
                worker.claims.insert(account, now + TIMEOUT);
                job.offers += 1;
                self.waiting.pop_front();
                busy = 0;
            } else {
                busy += 1;
            }
            self.workers.rotate_left(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn join(claims: &mut Claims) -> mpsc::Receiver<Job> {
        let (stream, jobs) = mpsc::channel(PER_WORKER);
        claims.join(stream);
        jobs
    }

    fn offered(
        claims: &mut Claims,
        jobs: &mut mpsc::Receiver<Job>,
        now: Instant,
    ) -> Vec<(u64, u64, u32)> {
        claims.expire(now);
        claims.assign(now);
        let jobs = std::iter::from_fn(|| jobs.try_recv().ok());
        jobs.map(|it| (it.account, it.key, it.offers)).collect()
    }

    #[test]
    fn a_message_has_one_worker_until_that_ends_or_times_out() {
        let (mut claims, now) = (Claims::default(), Instant::now());
        let mut first = join(&mut claims);
        claims.update(7, Some(1));
        assert_eq!(offered(&mut claims, &mut first, now), [(7, 1, 0)]);
        let mut second = join(&mut claims);
        claims.update(7, Some(1));
        assert_eq!(offered(&mut claims, &mut second, now), []);
        drop(first);
        assert_eq!(offered(&mut claims, &mut second, now), [(7, 1, 1)]);
        let (mut third, late) = (join(&mut claims), now + TIMEOUT);
        assert_eq!(offered(&mut claims, &mut third, late), [(7, 1, 2)]);
        assert!(second.is_closed());
        claims.update(7, None);
        claims.update(7, Some(2));
        assert_eq!(offered(&mut claims, &mut third, late), [(7, 2, 0)]);
        claims.update(7, None);
        assert_eq!(offered(&mut claims, &mut third, late), []);
        assert!(claims.is_idle());
    }

    #[test]
    fn a_busy_account_waits_behind_the_others() {
        let (mut claims, now) = (Claims::default(), Instant::now());
        let mut worker = join(&mut claims);
        (1..=9).for_each(|account| claims.update(account, Some(1)));
        assert_eq!(offered(&mut claims, &mut worker, now).len(), PER_WORKER);
        claims.update(1, Some(2));
        assert_eq!(offered(&mut claims, &mut worker, now), [(9, 1, 0)]);
    }
}
