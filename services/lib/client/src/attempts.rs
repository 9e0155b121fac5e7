//! The attempts of one call, as its caller's trace and delay show them.
//!
//! A prompt answer leaves nothing, and a slow attempt gets a span. Failed attempts with one cause share a span, which
//! includes the pauses after them.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use postino_telemetry::outage::{FailedPeer, Outage, authority};
use postino_telemetry::{is_in_message, mark};
use postino_types::ShardId;
use tonic::{Code, Status};
use tracing::Span;

use crate::failover::{self, NOTICED};
use crate::outages::Outages;

/// An attempt that takes this long gets a span, although it has not failed.
const SLOW: Duration = Duration::from_secs(1);
/// Spans for the failures of one call at most. Further failures extend the last one.
const MOST_FAILURES: usize = 4;

/// Why an attempt has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The process that was called did not answer, or cannot serve.
    Down,
    /// The store answered, but the shard has no working leader. Has the endpoint of the lost one, if it is known.
    Leaderless(Option<String>),
    /// The process refused for the moment, as under overload. That is no failover.
    Refused,
}

/// The process that an attempt calls.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Callee<'a> {
    pub(crate) endpoint: &'a str,
    /// Where the endpoint's name stands for several processes.
    pub(crate) address: Option<IpAddr>,
}

impl<'a> Callee<'a> {
    pub(crate) fn at(endpoint: &'a str) -> Self {
        let address = None;
        Self { endpoint, address }
    }
}

/// Records the failures of a call when it is dropped, so also those of a call that is cancelled.
pub(crate) struct Attempts<'a> {
    /// The gRPC path.
    path: &'static str,
    /// For a call to the store.
    shard: Option<(ShardId, &'a Outages)>,
    failures: Vec<Failure>,
    /// The start of the last attempt, unless that has failed.
    unfailed: Option<Instant>,
}

/// Consecutive failed attempts, and the details of the first.
struct Failure {
    cause: Cause,
    endpoint: String,
    address: Option<IpAddr>,
    code: Code,
    error: String,
    attempts: u64,
    outage: Outage,
}

impl Failure {
    fn is_failover(&self) -> bool {
        match self.cause {
            Cause::Down => true,
            Cause::Leaderless(_) => self.outage.length() >= NOTICED,
            Cause::Refused => false,
        }
    }

    /// A dead leader also causes the election after it.
    fn has_cause_of(&self, next: &Self) -> bool {
        match (&self.cause, &next.cause) {
            (Cause::Down, Cause::Down) => self.endpoint == next.endpoint,
            (Cause::Refused, _) | (_, Cause::Refused) => self.cause == next.cause,
            _ => true,
        }
    }

    fn add(&mut self, mut next: Self) {
        // A lost leader is a guess, and a failed attempt is proof.
        if matches!(self.cause, Cause::Leaderless(_)) && next.cause == Cause::Down {
            std::mem::swap(self, &mut next);
        }
        self.attempts += next.attempts;
        self.outage.join(&next.outage);
    }
}

impl<'a> Attempts<'a> {
    /// For a call of the gRPC method at `path`.
    pub(crate) fn new(path: &'static str, shard: Option<(ShardId, &'a Outages)>) -> Self {
        Self {
            path,
            shard,
            failures: Vec::new(),
            unfailed: None,
        }
    }

    /// An attempt that started at `began`.
    pub(crate) fn begin<'b>(&'b mut self, callee: Callee<'b>, began: Instant) -> Attempt<'a, 'b> {
        self.extend(began);
        self.unfailed = Some(began);
        Attempt {
            attempts: self,
            callee,
            began,
            code: Code::Cancelled,
        }
    }

    fn add(&mut self, failure: Failure) {
        let (is_full, until) = (self.failures.len() >= MOST_FAILURES, failure.outage.until);
        match self.failures.last_mut() {
            Some(last) if is_full || last.has_cause_of(&failure) => last.add(failure),
            _ => self.failures.push(failure),
        }
        self.unfailed = None;
        self.extend(until);
    }

    /// The last failure has delayed the call until this time.
    fn extend(&mut self, until: Instant) {
        let Some(last) = self.failures.last_mut() else {
            return;
        };
        last.outage.until = until;
        if !last.is_failover() {
            return;
        }
        if let Some((shard, outages)) = self.shard {
            outages.note(shard, &last.outage, &last.cause);
        }
        // The next attempt then tells its server to export the trace.
        if is_in_message() {
            mark::keep(&Span::current());
        }
    }

    fn node(&self, endpoint: &str) -> Option<u64> {
        self.shard?.1.node(endpoint)
    }

    fn failed_peer(&self, cause: &Cause, endpoint: &str) -> Option<FailedPeer> {
        let at = |endpoint: &str| FailedPeer::at(endpoint, self.node(endpoint));
        match cause {
            Cause::Down => Some(at(endpoint)),
            Cause::Leaderless(lost) => {
                let (shard, outages) = self.shard?;
                let known = outages.recent(shard, Instant::now());
                known.and_then(|it| it.peer).or(lost.as_deref().map(at))
            }
            Cause::Refused => None,
        }
    }

    fn span(&self, callee: Callee<'_>, code: Code) -> Span {
        if !failover::is_traced() {
            return Span::none();
        }
        let span = postino_telemetry::client_span(self.path, authority(callee.endpoint), code);
        if let Some(address) = callee.address {
            mark::text(&span, "network.peer.address", address);
        }
        if let Some((shard, _)) = self.shard {
            mark::number(&span, "postino.shard", u64::from(shard.get()));
        }
        if let Some(node) = self.node(callee.endpoint) {
            mark::number(&span, "postino.node", node);
        }
        span
    }

    fn record(&self, failure: &Failure) {
        let is_refusal = failure.cause == Cause::Refused;
        if !is_refusal && !failure.is_failover() {
            return;
        }
        let callee = Callee {
            endpoint: &failure.endpoint,
            address: failure.address,
        };
        let (span, outage) = (self.span(callee, failure.code), &failure.outage);
        mark::number(&span, "postino.attempts", failure.attempts);
        mark::text(&span, "postino.error", &failure.error);
        if is_refusal {
            mark::past(&span, outage.length(), outage.until.elapsed());
            mark::failed(&span, "refused");
        } else {
            failover::charge(outage, &span);
        }
    }
}

impl Drop for Attempts<'_> {
    fn drop(&mut self) {
        if self.unfailed.is_none() {
            self.extend(Instant::now());
        }
        for failure in &self.failures {
            self.record(failure);
        }
        // The store may have held the last attempt during an outage that other calls have seen.
        if let (Some((shard, outages)), Some(began)) = (self.shard, self.unfailed) {
            failover::waited(outages.within(shard, began.elapsed()));
        }
    }
}

/// A running attempt. It counts as cancelled if it is dropped.
pub(crate) struct Attempt<'a, 'b> {
    attempts: &'b mut Attempts<'a>,
    callee: Callee<'b>,
    began: Instant,
    code: Code,
}

impl Attempt<'_, '_> {
    /// The server has answered, or has redirected the call.
    pub(crate) fn answered(mut self, code: Code) {
        self.code = code;
        drop(self);
    }

    pub(crate) fn failed(self, status: &Status, cause: Cause) {
        let endpoint = self.callee.endpoint;
        let outage = Outage {
            since: self.began,
            until: Instant::now(),
            shard: self.attempts.shard.map(|(shard, _)| shard.get()),
            peer: self.attempts.failed_peer(&cause, endpoint),
        };
        self.attempts.add(Failure {
            cause,
            endpoint: endpoint.to_owned(),
            address: self.callee.address,
            code: status.code(),
            error: status.message().to_owned(),
            attempts: 1,
            outage,
        });
    }
}

impl Drop for Attempt<'_, '_> {
    fn drop(&mut self) {
        let length = self.began.elapsed();
        if length >= SLOW && self.attempts.unfailed.is_some() {
            let span = self.attempts.span(self.callee, self.code);
            mark::past(&span, length, Duration::ZERO);
        }
    }
}

#[cfg(test)]
mod tests {
    use postino_proto::mail::v1::{Delay, DelayStep};

    use super::*;
    use crate::Stopwatch;

    const SHARD: ShardId = ShardId::new(1);

    fn ago(ms: u64) -> Instant {
        let ago = Instant::now().checked_sub(Duration::from_millis(ms));
        ago.expect("the machine has run for that long")
    }

    fn leaderless(lost: &str) -> Cause {
        Cause::Leaderless(Some(lost.to_owned()))
    }

    /// The failed peer and the number of attempts of each span.
    fn merged(failed: &[(&str, Cause)]) -> String {
        let outages = Outages::default();
        let mut attempts = Attempts::new("/a.B/C", Some((SHARD, &outages)));
        for (endpoint, cause) in failed {
            let attempt = attempts.begin(Callee::at(endpoint), Instant::now());
            attempt.failed(&Status::unavailable("gone"), cause.clone());
        }
        let spans = attempts.failures.iter().map(|failure| {
            let peer = failure.outage.peer.as_ref();
            let peer = peer.map_or("-", |it| it.address.as_str());
            format!("{peer}={}", failure.attempts)
        });
        Vec::from_iter(spans).join(" ")
    }

    #[test]
    fn the_attempts_of_one_failure_share_a_span() {
        let (down, refused) = (Cause::Down, Cause::Refused);
        let election = ("b", leaderless("x"));
        let killed = ("http://a", down.clone());
        assert_eq!(merged(&[killed.clone(), election.clone()]), "a=2");
        assert_eq!(merged(&[election.clone(), killed.clone()]), "a=2");
        assert_eq!(merged(&[election.clone(), election]), "x=2");
        let busy = ("b", refused);
        assert_eq!(merged(&[killed, busy.clone(), busy]), "a=1 -=2");
        let all = ["a", "b", "c"].into_iter().cycle().take(90);
        let all = Vec::from_iter(all.map(|it| (it, down.clone())));
        assert_eq!(merged(&all), "a=1 b=1 c=1 a=87");
    }

    #[tokio::test]
    async fn only_a_failure_counts_as_failover() {
        for (cause, expected) in [
            (Cause::Down, 2000),
            (leaderless("a"), 2000),
            (Cause::Refused, 0),
        ] {
            let outages = Outages::default();
            let delay = Delay::since(postino_clock::now_ms() - 5000);
            let stopwatch = Stopwatch::resume(delay, DelayStep::Store);
            let (since, until) = (ago(3000), ago(1000));
            let call = async {
                let mut attempts = Attempts::new("/a.B/C", None);
                let first = attempts.begin(Callee::at("a"), since);
                first.failed(&Status::unavailable("gone"), cause);
                attempts.begin(Callee::at("b"), until).answered(Code::Ok);
                // A slow success stays in its caller's step.
                let mut slow = Attempts::new("/a.B/C", Some((SHARD, &outages)));
                slow.begin(Callee::at("b"), until).answered(Code::Ok);
            };
            stopwatch.timing(call).await;
            let delay = stopwatch.read();
            let failover = delay.step_ms(DelayStep::Failover);
            assert!(failover.abs_diff(expected) <= 50, "{delay}");
        }
    }
}
