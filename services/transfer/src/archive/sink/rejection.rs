//! Why the store rejected one message.

use postino_client::CallError;
use postino_proto::FaultKind;

/// A message over quota in a `BatchResult`. Released stores send no fault kind there, so this value is
/// part of the wire format.
const OVER_QUOTA: &str = "the account is over quota";

pub(super) struct Rejection {
    pub(super) is_over_quota: bool,
    /// For the report.
    pub(super) reason: String,
}

impl Rejection {
    pub(super) fn over_quota() -> Self {
        Self {
            is_over_quota: true,
            reason: OVER_QUOTA.to_owned(),
        }
    }

    /// Decodes `BatchResult::rejection`.
    pub(super) fn of_batch(reason: String) -> Self {
        Self {
            is_over_quota: reason == OVER_QUOTA,
            reason,
        }
    }

    pub(super) fn of_call(error: &CallError) -> Self {
        Self {
            is_over_quota: error.fault() == Some(FaultKind::OverQuota),
            reason: error.to_string(),
        }
    }
}
