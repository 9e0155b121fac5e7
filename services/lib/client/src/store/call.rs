//! One call: whom it asks, and what it does when there is no answer.

use std::any::Any;
use std::future::Future;
use std::time::Duration;

use futures::TryFutureExt;
use futures::future::BoxFuture;
use postino_proto::{Fault, FaultKind};
use postino_types::{Backoff, ShardId};
use tokio::time::{Instant, timeout_at};
use tonic::{Code, Status};

use super::failures::suspect;
use super::{GivesUp, Limits, StoreClient};
use crate::attempts::{Attempts, Callee, Cause};
use crate::retry::{BACKOFF, Method, Redirects, Repeat, Verdict, is_down, timed_out};
use crate::{CallError, Channel};

/// How often an overloaded leader is asked again before its answer is handed on.
const BUSY_ATTEMPTS: u32 = 3;
/// How long a node that was silent is not asked again while others answer: they name a dead leader until they
/// have elected another.
const SILENCE: Duration = Duration::from_secs(1);
/// How long a new message waits for its shard before it goes to another. A transfer of leadership takes less.
const SHARD_WAIT: Duration = Duration::from_millis(500);

type Answer = Box<dyn Any + Send>;
type Attempt<'a> = BoxFuture<'a, Result<Answer, Status>>;

/// A call, with what its attempts have shown.
struct Call<'a> {
    client: &'a StoreClient,
    shard: ShardId,
    repeat: Repeat,
    limits: Limits,
    began: Instant,
    deadline: Instant,
    backoff: Backoff,
    redirects: Redirects,
    /// Which node comes next while the leader is not known.
    turn: usize,
    /// How often there was too much to do.
    busy: u32,
    /// Nodes that did not answer, and when the last of them did not.
    silent: Vec<String>,
    silence: Instant,
    /// Whether it may have been done: an answer was lost.
    maybe_done: bool,
    /// Whether it has made new messages avoid its shard.
    has_failed: bool,
}

impl StoreClient {
    /// Makes a call on the leader of a shard.
    pub(crate) async fn call<R, A, F>(
        &self,
        shard: ShardId,
        method: Method,
        limits: Limits,
        attempt: A,
    ) -> Result<R, CallError>
    where
        R: Send + 'static,
        A: Fn(Channel, Duration) -> F + Sync,
        F: Future<Output = Result<R, Status>> + Send,
    {
        let untyped = |channel, limit| -> Attempt<'_> {
            let answer = attempt(channel, limit);
            Box::pin(answer.map_ok(|answer| -> Answer { Box::new(answer) }))
        };
        let answer = self.call_untyped(shard, method, limits, &untyped).await?;
        Ok(*answer.downcast().expect("the answer comes from `attempt`"))
    }

    /// The retries, which all methods share since they are not generic.
    async fn call_untyped<'a>(
        &self,
        shard: ShardId,
        method: Method,
        limits: Limits,
        attempt: &(dyn Fn(Channel, Duration) -> Attempt<'a> + Sync),
    ) -> Result<Answer, CallError> {
        let repeat = method.repeat;
        let mut call = Call::new(self, shard, repeat, limits);
        let mut attempts = Attempts::new(method.path, Some((shard, &self.0.outages)));
        self.refresh_if_old().await;
        loop {
            let left = call.deadline.saturating_duration_since(Instant::now());
            let endpoint = call.endpoint()?;
            if shard.is_control() {
                self.channels().count_control_call();
            }
            let limit = match repeat {
                Repeat::Always => left.max(limits.answer).min(limits.attempt),
                Repeat::Unsubmitted => left.max(limits.answer),
            };
            let running = attempts.begin(Callee::at(&endpoint), std::time::Instant::now());
            let outcome = tokio::select! {
                biased;
                outcome = self.exchange(self.lane(), &endpoint, limit, &attempt) => outcome,
                () = self.replaced(shard, &endpoint), if repeat == Repeat::Always => {
                    Err(timed_out("no answer from the former leader"))
                }
            };
            let verdict = match outcome {
                Ok(answer) => {
                    running.answered(Code::Ok);
                    call.answered(&endpoint);
                    return Ok(answer);
                }
                Err(status) => {
                    let verdict = self.verdict(&endpoint, &status);
                    match call.cause(&endpoint, &status, &verdict) {
                        Some(cause) => running.failed(&status, cause),
                        None => running.answered(status.code()),
                    }
                    verdict
                }
            };
            let (wait, reason) = call.failed(&endpoint, verdict).await?;
            tracing::debug!(%shard, %endpoint, %reason, "call to the store is made again");
            if Instant::now() + wait >= call.deadline || call.gives_up() {
                return Err(match call.maybe_done {
                    true => CallError::Unknown(reason),
                    false => CallError::Unavailable(reason),
                });
            }
            tokio::time::sleep(wait).await;
        }
    }
}

/// Whether a refusal says nothing about earlier attempts. One of those may even have caused it, by taking the
/// uploaded body.
fn concerns_one_attempt(error: &CallError) -> bool {
    let is_passing = error.code().is_some() && error.is_temporary() && !error.is_unknown_method();
    is_passing || error.fault() == Some(FaultKind::UploadLost)
}

impl<'a> Call<'a> {
    fn new(client: &'a StoreClient, shard: ShardId, repeat: Repeat, limits: Limits) -> Self {
        Self {
            client,
            shard,
            repeat,
            limits,
            began: Instant::now(),
            deadline: Instant::now() + limits.call,
            backoff: BACKOFF,
            redirects: Redirects::default(),
            turn: fastrand::usize(..),
            busy: 0,
            silent: Vec::new(),
            silence: Instant::now(),
            maybe_done: false,
            has_failed: false,
        }
    }

    /// Whether the call ends before its deadline.
    fn gives_up(&self) -> bool {
        let client = self.client;
        self.has_failed
            && match self.limits.gives_up {
                GivesUp::AtDeadline => false,
                GivesUp::ForAnotherShard => {
                    !self.maybe_done
                        && self.began.elapsed() >= SHARD_WAIT
                        && client.has_available_shard()
                }
                GivesUp::InOutage => client.lock_view().outage(self.shard) >= client.quick().call,
            }
    }

    /// Whether a node was silent in this call, or is skipped by the whole process.
    fn avoids(&self, endpoint: &str) -> bool {
        self.silent.iter().any(|it| it == endpoint) || self.client.is_skipped(endpoint)
    }

    /// Whether a redirect from `endpoint` to `leader` is followed.
    fn follows(&self, endpoint: &str, leader: &str) -> bool {
        leader != endpoint && !self.avoids(leader)
    }

    /// Why an attempt has failed; `None` if its status is the call's answer, or a harmless redirect.
    fn cause(&self, endpoint: &str, status: &Status, verdict: &Verdict) -> Option<Cause> {
        match verdict {
            Verdict::Final(_) => None,
            Verdict::Busy(_) | Verdict::Moving(_) => Some(Cause::Refused),
            _ if is_down(status) => Some(Cause::Down),
            Verdict::Elsewhere(Some(leader)) if leader != endpoint => {
                let is_harmless = self.follows(endpoint, leader) && self.redirects.is_next_free();
                (!is_harmless).then(|| self.leaderless(Some(leader.clone())))
            }
            _ => Some(match self.client.0.outages.last_leader(self.shard) {
                Some(leader) if leader != endpoint => self.leaderless(Some(leader)),
                // The leader itself answers, and lacks something else, such as its object storage.
                Some(_) if Fault::of(status).is_none() => Cause::Refused,
                // It has lost its quorum, or has stepped down.
                leader => self.leaderless(leader),
            }),
        }
    }

    fn leaderless(&self, leader: Option<String>) -> Cause {
        Cause::Leaderless(suspect(leader, self.client.skipped_stores()))
    }

    /// Whom to ask next. Once all nodes were silent, they are asked again; skipped ones only if all are.
    fn endpoint(&mut self) -> Result<String, CallError> {
        self.turn = self.turn.wrapping_add(1);
        let (client, shard, turn) = (self.client, self.shard, self.turn);
        // Read in place: each call comes by here, and a view names all shards.
        let view = client.lock_view();
        let endpoint = view.whom(shard, |it| self.avoids(it), turn).or_else(|| {
            let silent = std::mem::take(&mut self.silent);
            view.whom(shard, |it| client.is_skipped(it), turn)
                .or_else(|| view.whom(shard, |it| silent.iter().any(|node| node == it), turn))
                .or_else(|| view.whom(shard, |_| false, turn))
        });
        let nobody = || CallError::Unavailable("no store endpoint is configured".to_owned());
        endpoint.map(str::to_owned).ok_or_else(nobody)
    }

    /// A node has answered: the next calls ask it, too, if the leader is silent or not known.
    fn answered(&self, endpoint: &str) {
        self.client.update(|view| {
            match self.limits.finds_leader {
                true => view.hint(self.shard, endpoint.to_owned()),
                false => view.stand_in(self.shard, &self.silent, endpoint),
            }
            // Other calls prove nothing: a leader without quorum answers some from memory.
            if self.has_failed {
                view.stop_avoiding(self.shard);
            }
        });
    }

    /// An attempt has failed. Gives how long to wait before the next one, and why; or the end of the call.
    async fn failed(
        &mut self,
        endpoint: &str,
        verdict: Verdict,
    ) -> Result<(Duration, String), CallError> {
        self.listen(endpoint, &verdict);
        let random = fastrand::f64();
        let reason = match verdict {
            Verdict::Final(error) if self.maybe_done && concerns_one_attempt(&error) => {
                return Err(CallError::Unknown(error.to_string()));
            }
            // The caller follows the account, and keeps the doubt: see `Doubt`.
            Verdict::Final(CallError::Fault(mut fault))
                if self.maybe_done && self.limits.waits_for_moves && fault.shard.is_some() =>
            {
                fault.kind = FaultKind::Unknown;
                return Err(fault.into());
            }
            Verdict::Final(error) => return Err(error),
            Verdict::Moving(fault) if self.limits.waits_for_moves => {
                return Ok((self.backoff.advance_with_jitter(random), fault.message));
            }
            Verdict::Busy(fault) | Verdict::Moving(fault) => {
                self.busy += 1;
                return match self.busy < BUSY_ATTEMPTS {
                    true => Ok((self.backoff.advance_with_jitter(random), fault.message)),
                    // It says nothing of an earlier attempt whose answer was lost.
                    false if self.maybe_done => Err(CallError::Unknown(fault.message)),
                    false => Err(fault.into()),
                };
            }
            Verdict::Elsewhere(Some(leader)) if self.follows(endpoint, &leader) => {
                self.client.update(|view| view.hint(self.shard, leader));
                let wait = self.redirects.wait(&mut self.backoff, random);
                return Ok((wait, "the leader changed".to_owned()));
            }
            Verdict::Elsewhere(_) => "the shard has no leader".to_owned(),
            Verdict::NodeDown(text) => text,
            Verdict::Lost(text) => {
                self.maybe_done = true;
                text
            }
        };
        self.has_failed = true;
        self.client.update(|view| {
            view.forget(self.shard, endpoint);
            view.avoid(self.shard, Instant::now());
        });
        if self.maybe_done && self.repeat == Repeat::Unsubmitted {
            return Err(CallError::Unknown(reason));
        }
        let refreshed = self.client.refresh(&self.silent);
        // Many silent nodes take longer than the call may.
        let _late = timeout_at(self.deadline, refreshed).await;
        Ok((self.backoff.advance_with_jitter(random), reason))
    }

    /// Takes in who answers, and who is silent.
    fn listen(&mut self, endpoint: &str, verdict: &Verdict) {
        match verdict {
            Verdict::Final(_) => self.answered(endpoint),
            Verdict::NodeDown(_) | Verdict::Lost(_) => {
                self.silent.push(endpoint.to_owned());
                self.silence = Instant::now();
            }
            _ if self.silence.elapsed() >= SILENCE => self.silent.clear(),
            _ => {}
        }
    }
}
