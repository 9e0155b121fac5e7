//! `postino backup list` on a log archive: the times that can be restored, the gaps between them, and the keys.

use postino_store::backup::log::{KeyUse, Window};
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
        let name = format!("{history}/log");
        span(&name, state, (from, from_ms), (to, to_ms))
    };
    spans.into_iter().map(row).collect()
}

/// The master keys that restores need, oldest first.
pub(super) fn key_rows(keys: &[KeyUse]) -> Vec<Value> {
    let row = |it: &KeyUse| {
        let from = (Some(output::time(it.from_ms)), it.from_ms);
        let to = (Some(output::time(it.to_ms)), Some(it.to_ms));
        let mut row = span(&format!("key-ids/{}", it.id), "key", from, to);
        row["key"] = json!(it.id);
        row
    };
    keys.iter().map(row).collect()
}

fn span(
    name: &str,
    state: &str,
    (from, from_ms): (Option<String>, u64),
    (to, to_ms): (Option<String>, Option<u64>),
) -> Value {
    json!({
        "name": name,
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
}

/// Prints the intervals and gaps as a table, below the base backups.
pub(super) fn print(window: &Window) {
    output::line(&"");
    match window.intervals.is_empty() {
        true => output::line(&"no time can be restored yet: the archive has no base backup"),
        false => output::rows(false, &["name", "state", "from", "to"], &rows(window)),
    }
}

/// Prints the keys as a table, if there are any.
pub(super) fn print_keys(keys: &[KeyUse]) {
    if !keys.is_empty() {
        output::line(&"\na restore needs each key that was in use since its base backup:");
        output::rows(false, &["key", "from", "to"], &key_rows(keys));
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
