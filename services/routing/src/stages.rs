//! Limits concurrent lookups, so that slow ones do not delay quick ones.
//!
//! A lookup passes through three stages as it gets older, each with its own permits. If the next stage is
//! full, the lookup is cancelled, and starts again in its turn there. A silent name therefore holds a permit
//! of the first stage only briefly.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use postino_scheduler::Permits;
use tokio::task::unconstrained;
use tokio::time::timeout;

use crate::askers::acquire;

/// How long a lookup stays in each stage but the last.
const STAYS: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(2)];

/// The permits of each stage.
pub(crate) struct Stages([Arc<Permits>; STAYS.len() + 1]);

impl Stages {
    /// Each stage has `limit` permits.
    pub(crate) fn new(limit: usize) -> Self {
        Self(std::array::from_fn(|_| Permits::new(limit)))
    }

    /// The result of a lookup; `None` if it has run for `limit` without one. Waiting for a permit does not count.
    pub(crate) async fn run<'a, T>(
        &self,
        limit: Duration,
        start: impl Fn() -> BoxFuture<'a, T>,
    ) -> Option<T> {
        let mut permit = acquire(&self.0[0]).await;
        let mut lookup = Box::pin(timeout(limit, start()));
        for (stay, next) in STAYS.into_iter().zip(&self.0[1..]) {
            if let Ok(result) = timeout(stay, &mut lookup).await {
                return result.ok();
            }
            drop(permit);
            if let Some(free) = unconstrained(acquire(next)).now_or_never() {
                permit = free;
            } else {
                drop(lookup);
                permit = acquire(next).await;
                lookup = Box::pin(timeout(limit, start()));
            }
        }
        let result = lookup.await;
        drop(permit);
        result.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::sync::atomic::{AtomicUsize, Ordering};

    use futures::future::join_all;
    use postino_types::Flow;
    use tokio::time::sleep;

    use super::*;
    use crate::askers::Askers;

    async fn silent(stages: &Stages) -> Option<()> {
        stages.run(Duration::MAX, || pending().boxed()).await
    }

    async fn quick(stages: &Stages) -> Option<()> {
        stages.run(STAYS[0] / 10, || ready(()).boxed()).await
    }

    #[tokio::test]
    async fn a_slow_lookup_starts_again_only_if_the_next_stage_is_full() {
        let (stages, starts) = (Stages::new(1), AtomicUsize::new(0));
        let start = || {
            starts.fetch_add(1, Ordering::Relaxed);
            pending::<()>().boxed()
        };
        let limit = STAYS[0] + STAYS[0] / 10;
        assert_eq!(stages.run(limit, start).await, None);
        assert_eq!(starts.swap(0, Ordering::Relaxed), 1);

        let held = acquire(&stages.0[1]).await;
        let mut lookup = Box::pin(stages.run(Duration::MAX, start));
        assert_eq!((&mut lookup).now_or_never(), None);
        sleep(limit).await;
        assert_eq!((&mut lookup).now_or_never(), None);
        assert_eq!(stages.0[0].in_use(), 0);
        drop(held);
        assert_eq!(lookup.now_or_never(), None);
        assert_eq!(starts.load(Ordering::Relaxed), 2);
    }

    #[tokio::test]
    async fn silent_names_neither_block_nor_fail_a_lookup_of_their_flow() {
        let stages = Stages::new(1);
        tokio::select! {
            biased;
            _ = join_all([silent(&stages), silent(&stages)]) => unreachable!(),
            answer = quick(&stages) => assert_eq!(answer, Some(())),
        }
    }

    #[tokio::test]
    async fn another_flow_waits_for_no_backlog_even_for_a_shared_lookup() {
        let (stages, askers, bulk) = (Stages::new(4), Askers::default(), false);
        let asker = |domain, sender| {
            askers.join(
                domain,
                Flow {
                    customer: 0,
                    sender,
                    bulk,
                },
            )
        };
        let mut backlog = join_all((0..10).map(|_| asker("dead", 1).run(silent(&stages))));
        assert_eq!((&mut backlog).now_or_never(), None);
        let mut shared = Box::pin(asker("shared", 1).run(quick(&stages)));
        assert_eq!((&mut shared).now_or_never(), None);

        let own = asker("own", 2).run(quick(&stages));
        assert_eq!(own.now_or_never(), Some(Some(())));
        assert!(!asker("shared", 2).is_first());
        assert_eq!(shared.now_or_never(), Some(Some(())));
        assert!(asker("shared", 2).is_first());
    }
}
