//! SIGHUP reloads the certificates of `postino serve`. `postino dev` ends with its terminal.

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::process::Process;

/// From now on, the signal does not end the process. One that arrives during the start is handled after it.
pub(super) fn catch() -> std::io::Result<Signal> {
    signal(SignalKind::hangup())
}

/// Call it after the roles have started.
pub(super) fn follow(process: &Process, mut hangups: Signal) {
    let (mail, grpc) = (process.loaded_tls(), process.grpc_tls.clone());
    postino_task::spawn(async move {
        while hangups.recv().await.is_some() {
            if let Some(tls) = &mail {
                tls.reload();
            }
            if let Some(tls) = &grpc {
                tls.reload();
            }
            tracing::info!(
                "SIGHUP: certificate files were read again; changed settings need a restart"
            );
        }
    });
}
