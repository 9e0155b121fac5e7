//! Recipient lookups that run concurrently and finish in the order of their `RCPT` commands.
//!
//! The order decides which recipient exceeds a limit, whose DSN parameters a shared mailbox gets,
//! and the order of the envelope. None of that may depend on which lookup is faster.

use std::collections::VecDeque;

use postino_client::{CallError, RoutingClient};
use postino_proto::routing::v1::{ResolveRequest, ResolveResponse};
use tokio::sync::oneshot;
use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;

use super::rcpt::Resolved;

/// Recipients in one call.
const BATCH: usize = 100;

type Answer = Result<ResolveResponse, CallError>;
type Question = (ResolveRequest, oneshot::Sender<Answer>);

/// The pending lookups, oldest first. Dropping it cancels them.
#[derive(Default)]
pub(super) struct Resolving {
    lookups: VecDeque<AbortOnDropHandle<Resolved>>,
    /// The recipients that have come since the session last waited.
    unasked: Option<Box<(RoutingClient, Vec<Question>)>>,
}

impl Resolving {
    /// Routing's answer. Recipients that the client has pipelined share one call, unless they are traced:
    /// each then has a span of its own.
    pub(super) fn ask(
        &mut self,
        routing: RoutingClient,
        request: ResolveRequest,
    ) -> impl Future<Output = Answer> + Send + use<> {
        let (answer, answered) = oneshot::channel();
        if postino_telemetry::trace_id().is_none() {
            let new = || Box::new((routing.clone(), Vec::new()));
            let unasked = self.unasked.get_or_insert_with(new);
            unasked.1.push((request.clone(), answer));
        }
        async move {
            match answered.await {
                Ok(answer) => answer,
                Err(_) => routing.resolve(request).await,
            }
        }
    }

    pub(super) fn spawn(&mut self, lookup: impl Future<Output = Resolved> + Send + 'static) {
        self.lookups
            .push_back(AbortOnDropHandle::new(tokio::spawn(lookup)));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lookups.is_empty()
    }

    /// The result of the oldest lookup, or `None` if none is pending. Cancel safe.
    pub(super) async fn join_next(&mut self) -> Option<Result<Resolved, JoinError>> {
        self.start_batches();
        let result = self.lookups.front_mut()?.await;
        self.lookups.pop_front();
        Some(result)
    }

    /// A recipient that is alone asks by itself.
    fn start_batches(&mut self) {
        let Some(unasked) = self.unasked.take() else {
            return;
        };
        let (routing, mut rest) = *unasked;
        while rest.len() > 1 {
            let batch = Vec::from_iter(rest.drain(..rest.len().min(BATCH)));
            let asking = ask_together(routing.clone(), batch);
            postino_task::spawn(postino_telemetry::in_current_role(asking));
        }
    }
}

/// A recipient that gets no answer here asks by itself. The call ends with the last lookup.
async fn ask_together(routing: RoutingClient, questions: Vec<Question>) {
    let (requests, mut senders): (Vec<_>, Vec<_>) = questions.into_iter().unzip();
    let abandoned = async {
        for sender in &mut senders {
            sender.closed().await;
        }
    };
    let answers = tokio::select! {
        answers = routing.resolve_together(requests) => answers,
        () = abandoned => return,
    };
    for (sender, answer) in senders.into_iter().zip(answers) {
        if let Some(answer) = answer {
            // The transaction may have ended meanwhile.
            let _ = sender.send(answer);
        }
    }
}
