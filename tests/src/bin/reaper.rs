//! Runs a test, then kills every process that the test left behind. `.config/nextest.toml` wraps the
//! end-to-end tests in it, and `tests/run.sh` the browser and chart tests.
//!
//! nextest signals only the process group of a test that hangs, and daemons leave that group.
//!
//! usage: reaper PROGRAM [ARGUMENT…]

use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, fs, thread};

use anyhow::{Context, Result};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus};
use rustix::process::{getpid, kill_process, set_child_subreaper, wait};
use tokio::signal::unix::{SignalKind, signal};

/// The time that processes have after SIGTERM or SIGINT, to remove their mounts and namespaces.
const GRACE: Duration = Duration::from_secs(3);

/// Set by SIGTERM and SIGINT.
static INTERRUPTED: AtomicBool = AtomicBool::new(false);

fn main() -> Result<ExitCode> {
    // Orphans become children of this process.
    set_child_subreaper(Some(getpid()))?;
    kill_children_after_a_signal()?;
    let mut arguments = env::args_os().skip(1);
    let program = arguments.next().context("usage: reaper PROGRAM")?;
    let test = Pid::from_child(&Command::new(program).args(arguments).spawn()?);
    let mut outcome = None;
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid == test => outcome = Some(status),
            Ok(_) | Err(Errno::INTR) => {}
            Err(Errno::CHILD) => return Ok(exit_code(outcome.context("the test's status")?)),
            Err(error) => return Err(error.into()),
        }
        if outcome.is_some() && !INTERRUPTED.load(Ordering::SeqCst) {
            kill_children();
        }
    }
}

fn kill_children_after_a_signal() -> Result<()> {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_io().build()?;
    let _entered = runtime.enter();
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    thread::spawn(move || {
        runtime.block_on(async {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
        });
        INTERRUPTED.store(true, Ordering::SeqCst);
        thread::sleep(GRACE);
        INTERRUPTED.store(false, Ordering::SeqCst);
        kill_children();
    });
    Ok(())
}

fn kill_children() {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids =
        processes.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
    for pid in pids.filter(|pid| parent(*pid) == Some(getpid())) {
        // It may have ended.
        let _ = kill_process(pid, Signal::KILL);
    }
}

/// From `stat` of proc(5), where the state and the parent follow the name in parentheses.
fn parent(pid: Pid) -> Option<Pid> {
    let stat = fs::read(format!("/proc/{}/stat", pid.as_raw_nonzero())).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let (_, fields) = stat.rsplit_once(") ")?;
    Pid::from_raw(fields.split(' ').nth(1)?.parse().ok()?)
}

/// As in the shell: 128 plus the number of the signal that ended the test.
fn exit_code(status: WaitStatus) -> ExitCode {
    let signalled = status.terminating_signal().map(|signal| 128 + signal);
    let code = status.exit_status().or(signalled);
    code.and_then(|code| u8::try_from(code).ok())
        .map_or(ExitCode::FAILURE, ExitCode::from)
}
