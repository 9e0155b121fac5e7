//! Failed calls to other services, as JMAP errors.

use postino_client::CallError;
use postino_jmap::{MethodError, SetError};
use postino_proto::FaultKind;
use tonic::Code;

/// For `map_err`. The client sees the text of a refusal; other causes are only logged.
pub(crate) fn failed(error: CallError) -> MethodError {
    let (kind, text) = describe(&error);
    MethodError::described(kind, text)
}

/// The same for one object of a `/set`.
pub(crate) fn refused(error: CallError) -> SetError {
    match (error.code(), error.fault()) {
        _ if error.is_forbidden() => crate::sharing::no_right(),
        (Some(Code::NotFound), _) => SetError::not_found(),
        (Some(Code::InvalidArgument), _) => {
            SetError::described("invalidProperties", error.to_string())
        }
        (_, Some(FaultKind::OverQuota)) => SetError::described("overQuota", error.to_string()),
        _ => {
            let (kind, text) = describe(&error);
            SetError::described(kind, text)
        }
    }
}

/// For reads: a store of an earlier release lacks the method, and has no such data.
pub(crate) fn empty_before_upgrade<T: Default>(
    result: Result<T, CallError>,
) -> Result<T, CallError> {
    match result {
        Err(error) if error.is_unknown_method() => Ok(T::default()),
        result => result,
    }
}

/// A method's error as that of one object.
pub(crate) fn of_object(error: MethodError) -> SetError {
    SetError {
        description: error.description,
        ..SetError::new(error.kind)
    }
}

fn describe(error: &CallError) -> (&'static str, String) {
    const UPGRADE: &str = "This is not available until the upgrade of the server is complete.";
    const UNKNOWN: &str = "The server did not answer in time. The change may have been made.";
    const LATER: &str = "The server is temporarily unavailable. Try again later.";
    const LOST: &str = "The message is damaged on the server. Ask your administrator.";
    let (kind, text) = match error.code() {
        _ if error.is_unknown_method() => ("serverUnavailable", UPGRADE),
        _ if error.is_forbidden() => return ("forbidden", error.to_string()),
        Some(Code::InvalidArgument) => return ("invalidArguments", error.to_string()),
        Some(Code::FailedPrecondition) => return ("serverUnavailable", error.to_string()),
        Some(Code::DataLoss) => ("serverUnavailable", LOST),
        _ if error.is_unknown() => ("serverPartialFail", UNKNOWN),
        _ if error.is_temporary() => ("serverUnavailable", LATER),
        _ => ("serverFail", "The request failed."),
    };
    tracing::warn!(%error, "a JMAP method failed");
    (kind, text.to_owned())
}
