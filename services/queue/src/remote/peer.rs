//! Attempts that cross processes: the lease holder asks the process that works the site, keeps the
//! deadline moving while its lease is renewed, and alone settles. `for_peer` is the other side.
//!
//! | The holder has | The call breaks | The holder's tenure is leaving or lost |
//! |---|---|---|
//! | not acknowledged the start | Nothing was delivered: postponed. | It withdraws, and need not wait. |
//! | acknowledged it | The outcome is unknown: deferred. | It withdraws, and waits for the answer. |

use std::future::pending;
use std::sync::OnceLock;
use std::time::Duration;

use futures::{Stream, StreamExt};
use postino_client::{CallError as Failure, Stopwatch};
use postino_clock::now_ms;
use postino_proto::mail::v1::DelayStep;
use postino_proto::queue::v1::attempt_progress::Progress;
use postino_proto::queue::v1::attempt_step::Step;
use postino_proto::queue::v1::{
    AttemptAcknowledgement, AttemptExtension, AttemptRequest, AttemptResponse, AttemptStep,
    AttemptWithdrawal,
};
use postino_proto::routing::v1::Route;
use postino_proto::store::v1::Letter;
use postino_types::Domain;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::handover::KEEP_SITES;
use super::input::Input;
use super::peer_response::{end_of, unknown};
use super::{Parcel, Remote};
use crate::lease::Tenure;
use crate::peers::SiteOwner;
use crate::work::group::GroupEnd;
use postino_scheduler::schedule::millis;

/// How long the answer to the withdrawal of an unacknowledged attempt may take. The calls are not simply
/// dropped: an HTTP/2 server closes a connection on which many new streams are reset.
const WITHDRAWAL: Duration = Duration::from_secs(1);

/// What a peer is asked.
pub(super) struct Request<'a> {
    pub(super) parcel: &'a Parcel,
    pub(super) domain: &'a Domain,
    pub(super) letter: &'a Letter,
    pub(super) route: &'a Route,
}

/// What came of asking a peer.
pub(super) enum Answer {
    /// The attempt ended there, or its outcome is unknown.
    End(GroupEnd),
    /// The peer certainly did nothing.
    NotReached,
}

/// Why a call gave no response.
enum NoResponse {
    /// The peer is unreachable, or refused the call.
    NotReached(String),
    /// The call broke or was withdrawn, and no final dot can have been sent.
    NothingSent(String),
    /// The message may have been delivered.
    Unknown(String),
}

impl Remote {
    /// Has a peer try a letter.
    pub(super) async fn ask_peer(
        &self,
        endpoint: &str,
        request: &Request<'_>,
        tenure: &Tenure,
    ) -> Answer {
        let parcel = request.parcel;
        let acknowledged = OnceLock::new();
        let answer = self.call(endpoint, request, tenure, &acknowledged).await;
        count_call(&answer, acknowledged.get().copied());
        match answer {
            Ok(response) if response.stopping => self.peer_stops(endpoint, request, tenure).await,
            Ok(response) => Answer::End(end_of(parcel, response)),
            Err(NoResponse::NotReached(why)) => {
                tracing::debug!(endpoint, why, "a peer cannot be reached");
                Answer::NotReached
            }
            // Not sent from here: the message may have waited long, and must be read again.
            Err(NoResponse::NothingSent(why)) => {
                tracing::debug!(queue_id = %parcel.id, endpoint, why, "an attempt at a peer did not start");
                Answer::End(GroupEnd::postponed(self.soon()))
            }
            Err(NoResponse::Unknown(why)) => {
                tracing::warn!(queue_id = %parcel.id, endpoint, why, "the connection to a peer queue process was lost");
                Answer::End(GroupEnd::results(parcel.all(&unknown(), "")))
            }
        }
    }

    /// Calls `AcknowledgedQueue.Attempt`. `acknowledged` gets the time of the start, before the acknowledgement is
    /// queued.
    async fn call(
        &self,
        endpoint: &str,
        request: &Request<'_>,
        tenure: &Tenure,
        acknowledged: &OnceLock<u64>,
    ) -> Result<AttemptResponse, NoResponse> {
        let begin = begin(request, tenure)?;
        let (signals, steps) = steps(begin, tenure.clone(), self.terms.ttl);
        let broken = |why: &str| match acknowledged.get().is_some() {
            true => NoResponse::Unknown(why.to_owned()),
            false => NoResponse::NothingSent(why.to_owned()),
        };
        let exchange = async {
            let mut responses = match self.queue.attempt_acknowledged(endpoint, steps).await {
                Ok(responses) => responses,
                Err(Failure::Unknown(why)) => return Err(broken(&why)),
                Err(failure) => return Err(NoResponse::NotReached(failure.to_string())),
            };
            loop {
                let progress = match responses.message().await {
                    Ok(Some(next)) => next.progress,
                    Ok(None) => return Err(broken("the call ended without a result")),
                    Err(status) => return Err(broken(status.message())),
                };
                match progress {
                    Some(Progress::Ended(response)) => return Ok(response),
                    Some(Progress::Started(_)) if !tenure.leaving().is_cancelled() => {
                        acknowledged.get_or_init(now_ms);
                        let _ = signals.send(Step::Acknowledgement(AttemptAcknowledgement {}));
                        request.parcel.started.mark();
                    }
                    Some(Progress::Started(_)) | None => {}
                }
            }
        };
        let withdrawn = async {
            tenure.leaving().cancelled().await;
            let _ = signals.send(Step::Withdrawal(AttemptWithdrawal {}));
            match acknowledged.get().is_some() {
                true => pending().await,
                false => sleep(WITHDRAWAL).await,
            }
        };
        tokio::select! {
            answer = exchange => answer,
            () = withdrawn => Err(broken("the attempt was withdrawn")),
        }
    }

    /// The peer accepts no attempts, so this process delivers. Under a configured limit it waits for the next
    /// owner instead, because the peer may still use the connections.
    async fn peer_stops(&self, endpoint: &str, request: &Request<'_>, tenure: &Tenure) -> Answer {
        let lane = self.lane(request.parcel, request.route);
        if !lane.is_limited() {
            return Answer::NotReached;
        }
        let peer = SiteOwner::There(endpoint.to_owned());
        Stopwatch::step(DelayStep::Failover);
        let replaced = timeout(KEEP_SITES, self.owner_changed(&lane, &peer));
        let _ = tenure.leaving().run_until_cancelled(replaced).await;
        Answer::End(GroupEnd::postponed(self.soon()))
    }
}

/// Counts the time of a call in the current delay. If the peer does not say where it went, the site has had it.
fn count_call(answer: &Result<AttemptResponse, NoResponse>, started_ms: Option<u64>) {
    let Some(stopwatch) = Stopwatch::current() else {
        return;
    };
    match answer {
        Ok(AttemptResponse {
            delay: Some(delay), ..
        }) => stopwatch.include(delay),
        Ok(AttemptResponse { stopping: true, .. }) | Err(NoResponse::NotReached(_)) => {
            stopwatch.count_as(DelayStep::Failover, "", u64::MAX);
        }
        _ => {
            stopwatch.count_as(DelayStep::SiteLimit, "", started_ms.unwrap_or(u64::MAX));
            if started_ms.is_some() {
                stopwatch.count_as(DelayStep::Data, "", u64::MAX);
            }
        }
    }
}

/// The first step of a call, unless the tenure is leaving.
fn begin(request: &Request<'_>, tenure: &Tenure) -> Result<AttemptRequest, NoResponse> {
    if tenure.leaving().is_cancelled() {
        let why = "the shard is being handed over";
        return Err(NoResponse::NothingSent(why.to_owned()));
    }
    let parcel = request.parcel;
    let states = &request.letter.recipients;
    let first = parcel.recipients.first().map(|(index, _)| *index);
    let state = states.iter().find(|state| Some(state.recipient) == first);
    let prefetched = parcel.prefetched.as_ref();
    let input = Input::encode(request.letter, request.route, prefetched, now_ms());
    Ok(AttemptRequest {
        queue_id: parcel.id.to_string(),
        recipients: parcel.recipients.iter().map(|(index, _)| *index).collect(),
        domain: request.domain.to_string(),
        attempt: state.map_or(1, |state| state.attempts.saturating_add(1)),
        deadline_ms: left_ms(tenure),
        // An owner of 0.6.0 then never falls back to a route without transport security.
        secured: true,
        input: Some(input),
    })
}

/// The request, then signals from the returned sender until it is dropped, and extensions while the tenure holds.
/// The steps outlast the tenure, since their end makes the peer drop the reply to a final dot.
fn steps(
    begin: AttemptRequest,
    tenure: Tenure,
    lease_ttl: Duration,
) -> (
    UnboundedSender<Step>,
    impl Stream<Item = AttemptStep> + Send + 'static,
) {
    let (sender, signals) = unbounded_channel::<Step>();
    let every = lease_ttl / 5;
    let state = (tenure, signals, Instant::now() + every);
    let later = futures::stream::unfold(state, move |(tenure, mut signals, mut due)| async move {
        let step = loop {
            tokio::select! {
                signal = signals.recv() => break signal?,
                () = sleep_until(due) => due = Instant::now() + every,
            }
            if tenure.holds(Instant::now()) {
                let deadline_ms = left_ms(&tenure);
                break Step::Extension(AttemptExtension { deadline_ms });
            }
        };
        Some((step, (tenure, signals, due)))
    });
    let all = futures::stream::iter([Step::Request(begin)]).chain(later);
    (sender, all.map(|step| AttemptStep { step: Some(step) }))
}

fn left_ms(tenure: &Tenure) -> u64 {
    millis(tenure.deadline().saturating_duration_since(Instant::now()))
}
