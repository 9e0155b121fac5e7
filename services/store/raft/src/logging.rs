//! Keeps openraft from logging an error for an ordinary event: a cancelled read, or a replica that stops.

use openraft::RaftState;
use tokio::sync::oneshot;

use crate::types::{Config, Raft};

/// These modules log an error that they also return, or that only says that the replica has stopped.
/// The cause of a failure is logged by `openraft::core::raft_core`.
const REPEATING: [&str; 4] = [
    "openraft::raft::raft_inner",
    "openraft::raft::stream_append",
    "openraft::raft::api::management",
    "openraft::core::heartbeat::worker",
];

/// A log filter without openraft's repeated errors. A filter that asks for more than its errors is unchanged.
pub fn quiet_log_filter(filter: &str) -> String {
    let mut directives = filter.split(',').filter(|one| one.contains("openraft"));
    match (directives.next().map(str::trim), directives.next()) {
        (Some("openraft=error"), None) => format!("{filter},{}=off", REPEATING.join("=off,")),
        _ => filter.to_owned(),
    }
}

/// Reads the replica's state; `None` if it has stopped. `Raft::with_raft_state` logs an error if its
/// caller is cancelled.
pub(crate) async fn read_state<T: Send + 'static>(
    raft: &Raft,
    read: impl FnOnce(&RaftState<Config>) -> T + Send + 'static,
) -> Option<T> {
    let (sender, answer) = oneshot::channel();
    let request = raft.external_request(move |state| drop(sender.send(read(state))));
    request.await.ok()?;
    answer.await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_filter_for_errors_is_narrowed() {
        let quiet = quiet_log_filter("info,openraft=error");
        assert!(quiet.ends_with(",openraft::core::heartbeat::worker=off"));
        for filter in [
            "debug",
            "openraft=debug",
            "openraft=error,openraft::raft=info",
        ] {
            assert_eq!(quiet_log_filter(filter), filter);
        }
    }
}
