//! The site's owner makes attempts for lease holders. `peer` is the other side.

use std::time::Duration;

use postino_client::Stopwatch;
use postino_clock::now_ms;
use postino_proto::mail::v1::DelayStep;
use postino_proto::queue::v1::attempt_progress::Progress;
use postino_proto::queue::v1::attempt_step::Step;
use postino_proto::queue::v1::{
    AttemptProgress, AttemptRequest, AttemptResponse, AttemptStarted, AttemptStep,
};
use postino_types::{Domain, QueueId};
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::{Status, Streaming};
use tracing::Span;

use super::input::Input;
use super::peer_response::response_of;
use super::security::smart_host_of;
use super::{Parcel, Remote, Started};
use crate::asked::Asked;
use crate::delay::name_site;
use crate::lease::Tenure;
use crate::telemetry::spans::first_id;
use crate::work::group::GroupEnd;

/// The attempts that this process makes for others.
#[derive(Debug, Default)]
pub(crate) struct PeerAttempts {
    /// Cancelled when the process stops.
    pub(crate) stopping: CancellationToken,
    running: TaskTracker,
}

impl PeerAttempts {
    /// Waits until none is running.
    pub(crate) async fn ended(&self) {
        self.running.close();
        self.running.wait().await;
    }
}

impl Remote {
    /// Serves `AcknowledgedQueue.Attempt`. Ends when the holder ends the call.
    pub(crate) async fn attempt_acknowledged(
        &self,
        mut steps: Streaming<AttemptStep>,
        responses: UnboundedSender<Result<AttemptProgress, Status>>,
    ) {
        let wrap = |progress: Progress| AttemptProgress {
            progress: Some(progress),
        };
        let sender = responses.clone();
        let started = Started::new(move || {
            let _ = sender.send(Ok(wrap(Progress::Started(AttemptStarted {}))));
        });
        let attempt = async {
            let request = request_of(&mut steps).await?;
            let tenure = Tenure::until(until(request.deadline_ms), CancellationToken::new())
                .leaving_with(&self.for_peers.stopping)
                .unacknowledged();
            self.serve(&request, steps, &tenure, started).await
        };
        let ended = tokio::select! {
            ended = attempt => ended,
            () = responses.closed() => return,
        };
        let _ = responses.send(ended.map(|response| wrap(Progress::Ended(response))));
    }

    async fn serve(
        &self,
        request: &AttemptRequest,
        mut steps: Streaming<AttemptStep>,
        tenure: &Tenure,
        started: Started,
    ) -> Result<AttemptResponse, Status> {
        let _running = self.for_peers.running.token();
        if self.for_peers.stopping.is_cancelled() {
            return Ok(AttemptResponse {
                stopping: true,
                ..response_of(GroupEnd::postponed(self.soon()))
            });
        }
        let invalid = |what: &'static str| Status::invalid_argument(what);
        let id: QueueId = request.queue_id.parse().map_err(|_| invalid("queue-id"))?;
        Span::current().record("mail.queue_id", tracing::field::display(id));
        let domain: Domain = request.domain.parse().map_err(|_| invalid("domain"))?;
        let input = request.input.as_ref();
        let Input {
            letter,
            route,
            prefetched,
        } = input.map_or_else(Input::default, |it| Input::decode(it, now_ms()));
        let stopwatch = Stopwatch::start(DelayStep::Store);
        let letter = match letter {
            Some(letter) => Ok(Some(letter)),
            None => stopwatch.timing(self.store.letter(id)).await,
        };
        let letter = letter.map_err(|error| Status::unavailable(error.to_string()))?;
        let letter = letter.ok_or_else(|| Status::not_found("the message is already settled"))?;
        stopwatch.set_queue_id(first_id(id, &letter));
        stopwatch.enter(DelayStep::Turn);
        let mut parcel = Parcel::new(id, &letter, &request.recipients, self.cluster())
            .map_err(|reply| Status::internal(reply.to_string()))?;
        parcel.started = started;
        parcel.prefetched = prefetched;
        // During a rollout, the holder may know a smart host by other settings.
        let route = route.filter(|route| {
            route.smart_host.is_empty() || smart_host_of(route, &self.smart_hosts).is_some()
        });
        let asked = Asked::of(&letter, &request.recipients, &self.schedule);
        let attempt = async {
            let route = match route {
                Some(route) => {
                    name_site(&route.site);
                    Ok(route)
                }
                None => self.plan_unless_leaving(&parcel, &domain, tenure).await,
            };
            match route {
                Ok(route) => self.deliver_here(&parcel, &route, asked, tenure).await,
                Err(end) => end,
            }
        };
        tokio::select! {
            end = stopwatch.timing(attempt) => Ok(AttemptResponse {
                delay: Some(stopwatch.read()),
                ..response_of(end)
            }),
            ended = follow(&mut steps, tenure) => Err(ended),
        }
    }
}

async fn request_of(steps: &mut Streaming<AttemptStep>) -> Result<AttemptRequest, Status> {
    match steps.message().await?.and_then(|it| it.step) {
        Some(Step::Request(request)) => Ok(request),
        _ => Err(Status::invalid_argument(
            "an attempt must start with its request",
        )),
    }
}

/// Applies the holder's steps to the tenure. Returns when the holder is gone or no longer waits.
async fn follow(steps: &mut Streaming<AttemptStep>, tenure: &Tenure) -> Status {
    loop {
        let step = match steps.message().await {
            Ok(Some(next)) => next.step,
            Ok(None) => return Status::cancelled("the lease has expired"),
            Err(status) => return status,
        };
        match step {
            Some(Step::Extension(extension)) => tenure.extend(until(extension.deadline_ms)),
            Some(Step::Acknowledgement(_)) => tenure.acknowledge(),
            Some(Step::Withdrawal(_)) => tenure.leaving().cancel(),
            Some(Step::Request(_)) | None => return Status::invalid_argument("unexpected step"),
        }
    }
}

fn until(deadline_ms: u64) -> Instant {
    // A day at most: what is longer is a mistake, and must not overflow.
    Instant::now() + Duration::from_millis(deadline_ms.min(86_400_000))
}
