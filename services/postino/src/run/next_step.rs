//! What to do about a process that does not start, where the error itself does not say.

use std::io::{self, ErrorKind};

use postino_config::{ConfigError, SettingError};
use postino_net::{BindError, ServeError};
use postino_tls::MutualTlsError;

use crate::config::NEXT_STEP;

/// What to do next.
pub(crate) fn next_step(error: &anyhow::Error) -> Option<&'static str> {
    if error.is::<ConfigError>() || error.is::<SettingError>() {
        return Some(NEXT_STEP);
    }
    if let Some(error) = error.downcast_ref::<MutualTlsError>() {
        // A refusal includes its own advice.
        return (!matches!(error, MutualTlsError::Refused { .. })).then_some(
            "postino certificates DIR --roles ROLE,… creates one certificate for all roles of a \
             process; set it in grpc.tls",
        );
    }
    if let Some(error) = error.downcast_ref::<io::Error>() {
        return (error.kind() == ErrorKind::ResourceBusy).then_some(
            "its process id is in the file named lock there; --data selects another directory",
        );
    }
    let unbound = match error.downcast_ref::<ServeError>() {
        Some(ServeError::Bind(error)) => Some(error),
        _ => error.downcast_ref::<BindError>(),
    };
    match unbound?.kind() {
        ErrorKind::AddrInUse => Some(
            "another process, possibly Postino, listens there: stop it, or choose another port \
             (--help lists the flags; 0 picks a free one)",
        ),
        ErrorKind::PermissionDenied => Some(
            "ports below 1024 need the capability CAP_NET_BIND_SERVICE, which \
             deploy/postino.service grants",
        ),
        ErrorKind::AddrNotAvailable => Some(
            "this machine does not have that address: 0.0.0.0 and [::] listen on all of its \
                addresses",
        ),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use anyhow::{Context as _, Error, Result};
    use postino_config::GrpcConfig;
    use postino_net::{Listeners, bind_grpc};

    use super::super::directory::DataDirectory;
    use super::*;

    #[track_caller]
    fn says(error: impl Into<Error>, next: &str) {
        let error = error.into();
        let said = next_step(&error).unwrap_or_default();
        assert!(said.contains(next), "{error:#}: {said:?}");
    }

    #[tokio::test]
    async fn who_cannot_start_is_told_what_to_do() -> Result<()> {
        let mut listeners = Listeners::new();
        let taken = listeners.bind("smtp", "127.0.0.1:0".parse()?)?;
        let error = listeners.bind("imap", taken).expect_err("it is taken");
        says(error, "another process");
        let config = GrpcConfig::default();
        let error = bind_grpc(&mut listeners, "admin", taken, &config).expect_err("it is taken");
        says(error, "another process");
        // Kept for documentation (RFC 5737): no machine has it.
        let error = listeners.bind("pop3", "192.0.2.1:0".parse()?);
        says(error.expect_err("it is nobody's"), "0.0.0.0");

        let directory = tempfile::tempdir()?;
        let _held = DataDirectory::open(directory.path())?;
        let again = DataDirectory::open(directory.path()).context("postino-data");
        says(again.expect_err("it is held"), "--data");

        for setting in ["queue.lifetime=soon", "queue.lifetime=300d", "no.such=1"] {
            let error = crate::config::check(None, &[setting.to_owned()]);
            says(error.expect_err(setting), "config reference");
        }
        Ok(())
    }
}
