//! SIGHUP reloads the certificates of `postino serve` and `postino dev`. The latter ends with its terminal.

use std::io::{IsTerminal as _, stderr, stdin, stdout};

use rustix::process::{getpid, kill_process};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::process::Process;

/// From now on, the signal does not end the process. One that arrives during the start is handled after it.
pub(super) fn catch() -> std::io::Result<Signal> {
    signal(SignalKind::hangup())
}

/// Whether the process uses a terminal that is still open. Under `nohup`, it uses none.
pub(super) fn has_terminal() -> bool {
    (stdin().is_terminal() || stdout().is_terminal() || stderr().is_terminal())
        && std::fs::File::open("/dev/tty").is_ok()
}

/// Call it after the roles have started. With `needs_terminal`, the process stops once that has closed.
pub(super) fn follow(process: &Process, mut hangups: Signal, needs_terminal: bool) {
    let (mail, grpc) = (process.loaded_tls(), process.grpc_tls.clone());
    postino_task::spawn(async move {
        while hangups.recv().await.is_some() {
            if needs_terminal && !has_terminal() {
                // A process may always signal itself.
                let _ = kill_process(getpid(), rustix::process::Signal::TERM);
                return;
            }
            if let Some(tls) = &mail {
                tls.reload();
            }
            if let Some(tls) = &grpc {
                tls.reload();
            }
            tracing::info!(
                "SIGHUP: certificate files were read again; changed settings need a restart, except the log filter and sampling"
            );
        }
    });
}
