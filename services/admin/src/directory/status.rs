//! Prints directories and the reports of their syncs.

use std::collections::BTreeMap;

use postino_proto::admin::v1::{DirectoryStatus, DirectorySync, LdapSchema, SyncReport};
use serde_json::{Value, json};

use crate::{AdminError, output};

fn state(status: &DirectoryStatus) -> &'static str {
    match status.last_sync.as_ref().and_then(|it| it.report.as_ref()) {
        Some(report) if report.stopped => "stopped",
        Some(report) if !report.error.is_empty() => "failed",
        _ if status.running => "syncing",
        Some(report) if report.problem_count > 0 => "problems",
        Some(_) => "ok",
        None => "waiting",
    }
}

pub(super) fn fields(status: &DirectoryStatus) -> Value {
    let settings = status.settings.clone().unwrap_or_default();
    let schema = match settings.schema() {
        LdapSchema::ActiveDirectory => "active-directory",
        LdapSchema::Openldap | LdapSchema::Unspecified => "openldap",
    };
    json!({
        "domain": settings.domain,
        "urls": settings.urls,
        "schema": schema,
        "base_dn": settings.base_dn,
        "bind_dn": settings.bind_dn,
        "own_ca": !settings.ca_certificates.is_empty(),
        "plaintext": settings.plaintext,
        "user_filter": settings.user_filter,
        "group_filter": settings.group_filter,
        "disabled_filter": settings.disabled_filter,
        "id_attribute": settings.id_attribute,
        "mail_attribute": settings.mail_attribute,
        "alias_attribute": settings.alias_attribute,
        "name_attribute": settings.name_attribute,
        "interval_seconds": settings.interval_seconds,
        "max_disabled_percent": settings.max_disabled_percent,
        "max_failed_binds": settings.max_failed_binds(),
        "lockout_window_seconds": settings.lockout_window_seconds,
        "scheduled": status.scheduled,
        "state": state(status),
        "last_success": output::time(status.last_success_ms),
    })
}

fn changes(report: &SyncReport) -> Vec<Value> {
    let changes = report.changes.iter();
    changes
        .map(|it| json!({ "action": it.action, "address": it.address, "detail": it.detail }))
        .collect()
}

fn sync_fields(sync: &DirectorySync) -> Value {
    let report = sync.report.clone().unwrap_or_default();
    json!({
        "dry_run": sync.dry_run,
        "started": output::time(sync.started_ms),
        "finished": output::time(sync.finished_ms),
        "error": Some(&report.error).filter(|error| !error.is_empty()),
        "stopped": report.stopped,
        "users": report.users,
        "groups": report.groups,
        "counts": BTreeMap::from_iter(&report.counts),
        "changes": changes(&report),
        "problems": report.problems,
        "problem_count": report.problem_count,
    })
}

fn summary(report: &SyncReport) -> String {
    let counts = BTreeMap::from_iter(&report.counts).into_iter();
    let mut parts = Vec::from_iter(counts.map(|(action, count)| format!("{action} {count}")));
    if parts.is_empty() {
        parts.push("no changes".to_owned());
    }
    if report.problem_count > 0 {
        parts.push(output::counted(report.problem_count, "problem", "problems"));
    }
    let users = output::counted(report.users, "user", "users");
    let groups = output::counted(report.groups, "group", "groups");
    format!("{users} and {groups}: {}", parts.join(", "))
}

pub(super) fn list(json: bool, directories: &[DirectoryStatus]) {
    let rows = Vec::from_iter(directories.iter().map(fields));
    let columns = ["domain", "urls", "scheduled", "state", "last_success"];
    output::rows(json, &columns, &rows);
}

pub(super) fn show(json: bool, status: &DirectoryStatus) {
    let mut fields = fields(status);
    let line = |name: &str, text: &str| format!("{name:21} {}", output::harmless(text));
    let named = fields.as_object().into_iter().flatten();
    let mut lines = Vec::from_iter(named.map(|(name, value)| line(name, &output::cell(value))));
    if let Some(report) = status.last_sync.as_ref().and_then(|it| it.report.as_ref()) {
        lines.push(match report.error.as_str() {
            "" => line("last_sync", &summary(report)),
            error => line("error", error),
        });
        lines.extend(report.problems.iter().map(|text| line("problem", text)));
    }
    fields["last_sync"] = status.last_sync.as_ref().map(sync_fields).into();
    output::done(json, &lines.join("\n"), &fields);
}

/// Prints a finished sync, and fails if that did.
pub(super) fn report(json: bool, sync: &DirectorySync) -> Result<(), AdminError> {
    let report = sync.report.clone().unwrap_or_default();
    let has_failed = !report.error.is_empty();
    if has_failed {
        output::bad_news();
    }
    if !json && !report.changes.is_empty() {
        output::rows(json, &["action", "address", "detail"], &changes(&report));
        let total: u64 = report.counts.values().sum();
        if let more @ 1.. = total.saturating_sub(report.changes.len() as u64) {
            output::line(&format_args!(" and {more} more"));
        }
    }
    output::warnings(&report.problems);
    if json || !has_failed {
        let note = if sync.dry_run { " (dry run)" } else { "" };
        output::done(json, &(summary(&report) + note), &sync_fields(sync));
    }
    if !has_failed {
        return Ok(());
    }
    let next = "check the filters and the service account's rights; --force applies the changes";
    output::refused(false, &report.error, report.stopped.then_some(next));
    Err(AdminError::Shown)
}
