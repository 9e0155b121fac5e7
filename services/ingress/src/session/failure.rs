//! Temporary errors that the cluster causes. The history and the trace get their cause; the client never does.

use std::fmt::Display;

use postino_client::UploadError;
use postino_proto::FaultKind;
use postino_proto::store::v1::{OutcomeCause, TrackingEvent};
use postino_telemetry::mark;
use postino_types::{EnhancedStatus, QueueId, Reply};
use tonic::Code;
use tracing::Span;

use super::{Session, unavailable};

/// Why the next reply is a temporary error.
pub(super) struct Failure {
    cause: String,
    /// The id under which the store may have accepted the message nevertheless.
    unknown: Option<QueueId>,
}

impl Failure {
    /// A failure that has certainly left no message in the store.
    pub(super) fn new(cause: impl Display) -> Self {
        let (cause, unknown) = (cause.to_string(), None);
        Self { cause, unknown }
    }

    /// Adds the failure to the event of its reply.
    pub(super) fn describe(&self, event: &mut TrackingEvent) {
        if let Some(id) = self.unknown {
            event.queue_id = id.to_string();
            event.record = Some(OutcomeCause::Unknown.into());
        }
        event.add_cause(&self.cause);
    }

    /// Adds the failure to the span of the transaction that it has ended.
    pub(super) fn mark(&self, span: &Span) {
        mark::text(span, "mail.reason", &self.cause);
        if self.unknown.is_some() {
            span.record("mail.outcome", "unknown");
            mark::failed(span, "unknown");
        }
    }
}

impl Session {
    /// The reply if a service has failed, and the message is certainly not accepted.
    pub(super) fn fail(&self, cause: impl Display) -> Reply {
        self.track_failure(Failure::new(cause));
        unavailable()
    }

    /// The reply if the store has not taken the message.
    pub(super) fn fail_upload(&self, error: &UploadError) -> Reply {
        let reply = refusal(error);
        // The other replies say why themselves.
        if reply == unavailable() || reply == busy() {
            self.track_failure(Failure::new(error));
        }
        reply
    }

    /// The reply if the store may have accepted the message as `id`, so that the client's retry may be a duplicate.
    pub(super) fn unknown_outcome(&self, id: QueueId, error: &UploadError) -> Reply {
        tracing::warn!(%error, mail.queue_id = %id, "it is unknown whether the store accepted a message");
        let cause = match error {
            UploadError::Unknown(cause) => cause.clone(),
            UploadError::NotAccepted(error) => error.to_string(),
        };
        self.track_failure(Failure {
            cause: format!("shard {}: {cause}", id.shard()),
            unknown: Some(id),
        });
        unavailable()
    }
}

fn busy() -> Reply {
    let text = "Server busy, try again later";
    Reply::new(452, EnhancedStatus::temporary(3, 1), text)
}

/// What a client is told of a message that the store did not take.
fn refusal(error: &UploadError) -> Reply {
    let UploadError::NotAccepted(error) = error else {
        return unavailable();
    };
    match error.fault() {
        None if error.code() == Some(Code::OutOfRange) => {
            let text = "The release time is too far ahead";
            Reply::new(501, EnhancedStatus::permanent(5, 4), text)
        }
        Some(FaultKind::TooBig) => {
            let text = "The message exceeds the store's size limit";
            Reply::new(552, EnhancedStatus::permanent(3, 4), text)
        }
        Some(FaultKind::OverQuota) => {
            Reply::new(452, EnhancedStatus::temporary(2, 2), "The mailbox is full")
        }
        Some(FaultKind::Overloaded) => busy(),
        _ => unavailable(),
    }
}

#[cfg(test)]
mod tests {
    use postino_client::CallError;
    use postino_proto::Fault;

    use super::*;

    #[test]
    fn what_may_work_later_is_refused_for_now() {
        let fault = |kind| CallError::Fault(Fault::new(kind, "why"));
        let refused = |code| CallError::Refused {
            code,
            text: "why".to_owned(),
        };
        for (error, code) in [
            (CallError::Unavailable("no leader".into()), 451),
            (CallError::Unknown("connection lost".into()), 451),
            (fault(FaultKind::UploadLost), 451),
            (fault(FaultKind::OverQuota), 452),
            (fault(FaultKind::Overloaded), 452),
            (fault(FaultKind::TooBig), 552),
            (refused(Code::OutOfRange), 501),
            (refused(Code::Internal), 451),
        ] {
            let error = UploadError::from(error);
            assert_eq!(refusal(&error).code(), code, "{error:?}");
        }
    }
}
