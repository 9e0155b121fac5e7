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
    #[error("{0}")]
    Call(#[from] CallError),
    /// The store node refused.
    #[error("{}", .0.message())]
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
    fn what_is_there_already_is_no_error_but_not_new() {
        let there = is_new(Err::<(), _>(Status::already_exists("there is one")));
        assert!(matches!(there, Ok(false)), "{there:?}");
        let made = is_new(Ok::<_, AdminError>(()));
        assert!(matches!(made, Ok(true)), "{made:?}");
        is_new(Err::<(), _>(Status::unavailable("no leader"))).expect_err("an error");
    }
}
