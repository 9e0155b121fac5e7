//! `postino backup list` on a log archive: the times that can be restored, and the gaps between them.

use postino_store::backup::log::Window;
use serde_json::{Value, json};

use crate::log_archive::restorable;
use crate::output;

/// The intervals and gaps, oldest first. They have the keys that every listed backup has.
pub(super) fn rows(window: &Window) -> Vec<Value> {
    let intervals = window.intervals.iter();
    let intervals = intervals.map(|it| (it.from_ms, Some(it.to_ms), "restorable", &it.history));
    let gaps = window.gaps.iter();
    let gaps = gaps.map(|it| (it.from_ms, it.to_ms, "gap", &it.history));
    let mut spans: Vec<_> = intervals.chain(gaps).collect();
    spans.sort_unstable();
    let row = |(from_ms, to_ms, state, history): (u64, Option<u64>, &str, &String)| {
        let (from, to) = match to_ms.filter(|_| state == "restorable") {
            Some(to_ms) => Some(restorable(from_ms, to_ms)).unzip(),
            None => (Some(output::time(from_ms)), to_ms.map(output::time)),
        };
        json!({
            "name": format!("{history}/log"),
            "state": state,
            "id": null,
            "cluster": null,
            "time": from,
            "problem": null,
            "history": null,
            "own": null,
            "unverified": false,
            "from": from,
            "to": to,
            "from_ms": from_ms,
            "to_ms": to_ms,
        })
    };
    spans.into_iter().map(row).collect()
}

/// Prints them as a table, below the base backups.
pub(super) fn print(window: &Window) {
    output::line(&"");
    match window.intervals.is_empty() {
        true => output::line(&"no time can be restored yet: the archive has no base backup"),
        false => output::rows(false, &["name", "state", "from", "to"], &rows(window)),
    }
}

/// A warning for each shard that ends before the others.
pub(super) fn stalled(window: &Window) -> Vec<String> {
    let shards = window.stalled.iter();
    let warnings = shards.map(|it| match it.reach_ms {
        0 => format!("it is unknown how far shard {} is archived", it.shard),
        ms => format!(
            "shard {} is archived only up to {}",
            it.shard,
            output::time(ms)
        ),
    });
    warnings.collect()
}
