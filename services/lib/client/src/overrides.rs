//! The telemetry overrides that come with the answer to each report of a process or a store.

use std::time::{Duration, Instant};

use postino_proto::cluster::v1::{TelemetryOverride, TelemetryOverrides};
use postino_telemetry::Override;

/// Hands them to this process's telemetry. `None` changes nothing: that leader is new, or of an older release.
pub fn follow_overrides(answer: Option<TelemetryOverrides>) {
    if let Some(answer) = answer {
        let known = answer.overrides.into_iter().filter_map(with_end);
        postino_telemetry::set_overrides(known.collect());
    }
}

/// `None` for a role of a later release. The end does not depend on this machine's wall clock.
fn with_end(one: TelemetryOverride) -> Option<(Override, Instant)> {
    let end = Instant::now().checked_add(Duration::from_millis(one.remaining_ms))?;
    let role = match one.role.as_str() {
        "" => None,
        name => Some(name.parse().ok()?),
    };
    let known = Override {
        role,
        log: one.log,
        sampling: one.sampling,
        read_sampling: one.read_sampling,
    };
    Some((known, end))
}
