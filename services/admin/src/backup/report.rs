//! The output of `postino backup`.

use std::collections::HashSet;

use postino_store::backup::log::{KeyUse, Window};
use postino_store::backup::{Listed, State, Summary, histories};
use serde_json::{Value, json};

use super::{PROGRESS, window};
use crate::output;
use crate::target::Target;

/// Whether a prune has deleted anything.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Prune {
    Done,
    DryRun,
}

/// Prints a finished backup and, for a series, the backups that were pruned.
pub(super) fn backup(target: &Target, what: &str, summary: &Summary, pruned: Option<&[String]>) {
    PROGRESS.end();
    let (sentence, mut result) = describe(what, summary);
    if let Some(pruned) = pruned {
        result["pruned"] = json!(pruned);
    }
    output::done(target.json, &sentence, &result);
}

/// A finished backup as a sentence, and as JSON.
pub(super) fn describe(what: &str, summary: &Summary) -> (String, Value) {
    let mut sentence = format!(
        "{} {what} of cluster {}: {} mail shards, {} rows, {} bytes",
        summary.location, summary.cluster, summary.shard_count, summary.rows, summary.bytes
    );
    if summary.earlier_bytes > 0 {
        sentence += &format!(", and {} bytes of earlier backups", summary.earlier_bytes);
    }
    if summary.bucket_bytes > 0 {
        sentence += &format!(
            "; it needs {} bytes in the cluster's bucket",
            summary.bucket_bytes
        );
    }
    if summary.object_bytes > 0 {
        sentence += &format!("; it includes {} bytes of objects", summary.object_bytes);
    }
    if summary.lost_bodies > 0 {
        sentence += &format!("; the cluster had lost {} bodies", summary.lost_bodies);
    }
    if summary.is_encrypted {
        sentence += "; it is encrypted";
    }
    (sentence, figures(summary))
}

pub(super) fn figures(summary: &Summary) -> Value {
    json!({
        // As text: a path need not be UTF-8.
        "directory": summary.location.to_string(),
        "id": summary.id,
        "format": summary.format,
        "cluster": summary.cluster,
        "taken_ms": summary.taken_ms,
        "mail_shards": summary.shard_count,
        "encrypted": summary.is_encrypted,
        "incremental": summary.is_incremental,
        "salvaged": summary.is_salvaged,
        "rows": summary.rows,
        "bytes": summary.bytes,
        "earlier_bytes": summary.earlier_bytes,
        "bucket_bytes": summary.bucket_bytes,
        "object_bytes": summary.object_bytes,
        "lost_bodies": summary.lost_bodies,
    })
}

/// `own` has the names of the running cluster's backups, if one has answered.
pub(super) fn list(
    target: &Target,
    backups: &[Listed],
    own: Option<&HashSet<String>>,
    archive: Option<&Window>,
    keys: &[KeyUse],
) {
    PROGRESS.end();
    let row = |(backup, history): (&Listed, Option<usize>)| {
        let mut row = backup.summary.as_ref().map_or_else(|| json!({}), figures);
        row["name"] = json!(backup.name);
        row["state"] = json!(backup.state);
        row["id"] = json!(backup.id);
        row["cluster"] = json!(backup.cluster());
        row["time"] = json!(output::time(backup.time_ms));
        row["problem"] = json!(backup.problem);
        row["history"] = json!(history);
        let own = own.filter(|_| backup.cluster().is_some());
        row["own"] = json!(own.map(|names| names.contains(&backup.name)));
        row["unverified"] = json!(backup.is_unverified);
        if !target.json && backup.state == State::Complete && backup.is_unverified {
            row["state"] = json!("unverified");
        }
        row
    };
    let columns = [
        "name",
        "state",
        "time",
        "incremental",
        "encrypted",
        "bytes",
        "bucket_bytes",
        "id",
        "cluster",
        "history",
        "own",
        "salvaged",
    ];
    let mut rows: Vec<_> = backups.iter().zip(histories(backups)).map(row).collect();
    if let Some(archive) = archive.filter(|_| target.json) {
        rows.extend(window::rows(archive));
        rows.extend(window::key_rows(keys));
    }
    output::rows(target.json, &columns, &rows);
    if let Some(archive) = archive.filter(|_| !target.json) {
        window::print(archive);
        window::print_keys(keys);
    }
    let mut problems: Vec<String> = backups.iter().filter_map(|it| it.problem.clone()).collect();
    problems.extend(archive.into_iter().flat_map(window::stalled));
    output::warnings(&problems);
}

pub(super) fn pruned(target: &Target, names: &[String], prune: Prune) {
    PROGRESS.end();
    let verb = match prune {
        Prune::Done => "deleted",
        Prune::DryRun => "would delete",
    };
    let sentence = match names.is_empty() {
        true => "no backup has expired".to_owned(),
        false => format!("{verb} {}", output::harmless(&names.join(", "))),
    };
    let result = json!({ "pruned": names, "dry_run": prune == Prune::DryRun });
    output::done(target.json, &sentence, &result);
}
