//! The error of every admin command.

use postino_client::CallError;
use postino_client::credential::CredentialError;
use postino_store::backup::BackupError;
use postino_tls::MutualTlsError;
use tonic::{Code, Status};

/// Why a command did not do what it was asked for.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The system refused, or could not do it now.
    #[error("{}", or_code(.0.to_string(), .0.code()))]
    Call(#[from] CallError),
    /// The store node refused.
    #[error("{}", or_code(.0.message().to_owned(), Some(.0.code())))]
    Node(#[from] Status),
    /// No credential can be made from the password.
    #[error("{0}")]
    Credential(#[from] CredentialError),
    /// A backup cannot be taken, trusted or restored.
    #[error("{0}")]
    Backup(#[from] BackupError),
    /// A certificate cannot be made, or is good for nothing.
    #[error("{0}")]
    Certificate(#[from] MutualTlsError),
    /// No system answers.
    #[error("{0}")]
    Unreachable(String),
    /// It was begun, and gets nowhere.
    #[error("{0}")]
    Stuck(String),
    /// What was given cannot be used.
    #[error("{0}")]
    Input(String),
    /// It failed, and whoever asked for it knows what to do.
    #[error("{error}")]
    Known {
        /// The failure.
        error: Box<AdminError>,
        /// The next step to suggest.
        next: &'static str,
    },
    /// What was printed says it.
    #[error("see above")]
    Shown,
}

/// Describes a refusal that has no text, as gRPC's answer to an unknown method has none.
fn or_code(text: String, code: Option<Code>) -> String {
    match code.filter(|_| text.is_empty()) {
        Some(Code::Unimplemented) => "the node does not support this command".to_owned(),
        Some(code) => format!("the node answered with the gRPC status {code:?}"),
        None => text,
    }
}

/// Whether what was to be made is new; false if it was there before.
pub fn is_new<T>(outcome: Result<T, impl Into<AdminError>>) -> Result<bool, AdminError> {
    match outcome.map_err(Into::<AdminError>::into) {
        Ok(_) => Ok(true),
        Err(error) if error.code() == Some(Code::AlreadyExists) => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_without_text_is_described() {
        for (code, text, expected) in [
            (
                Code::Unimplemented,
                "",
                "the node does not support this command",
            ),
            (
                Code::NotFound,
                "",
                "the node answered with the gRPC status NotFound",
            ),
            (Code::Unimplemented, "why", "why"),
        ] {
            let status = Status::new(code, text);
            assert_eq!(AdminError::from(status).to_string(), expected);
            let text = text.to_owned();
            let call = CallError::Refused { code, text };
            assert_eq!(AdminError::from(call).to_string(), expected);
        }
    }

    #[test]
    fn what_is_there_already_is_no_error_but_not_new() {
        let there = is_new(Err::<(), _>(Status::already_exists("there is one")));
        assert!(matches!(there, Ok(false)), "{there:?}");
        let made = is_new(Ok::<_, AdminError>(()));
        assert!(matches!(made, Ok(true)), "{made:?}");
        is_new(Err::<(), _>(Status::unavailable("no leader"))).expect_err("an error");
    }
}
