//! Syncs of a directory, and their reports.

use std::collections::BTreeMap;

use postino_proto::admin::v1::{self as wire, GetDirectorySyncRequest, SyncDirectoryRequest};
use postino_web_login::{Json, Problem};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::extract::{Admin, Named};
use crate::page::{Reply, converted, number, text};

#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct NewSync {
    /// Only reports the changes.
    dry_run: bool,
    /// Ignores `maxDisabledPercent`.
    force: bool,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DirectorySync {
    id: u64,
    dry_run: bool,
    started: Option<u64>,
    finished: Option<u64>,
    /// Null until it has finished.
    report: Option<SyncReport>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
struct SyncReport {
    /// Why the sync failed or stopped.
    error: Option<String>,
    /// `maxDisabledPercent` stopped it. Only locks and password changes were applied.
    stopped: bool,
    users: u64,
    groups: u64,
    /// The number of changes by action.
    counts: BTreeMap<String, u64>,
    /// The first 200 of each action.
    changes: Vec<SyncChange>,
    /// The first 200 skipped entries, each with its reason.
    problems: Vec<String>,
    problem_count: u64,
}

#[derive(Serialize, ToSchema)]
struct SyncChange {
    /// Such as `create`, `disable` or `add-member`.
    action: String,
    address: String,
    detail: String,
}

impl From<wire::DirectorySync> for DirectorySync {
    fn from(sync: wire::DirectorySync) -> Self {
        Self {
            id: sync.id,
            dry_run: sync.dry_run,
            started: number(sync.started_ms),
            finished: number(sync.finished_ms),
            report: sync.report.map(Into::into),
        }
    }
}

impl From<wire::SyncReport> for SyncReport {
    fn from(report: wire::SyncReport) -> Self {
        Self {
            error: text(report.error),
            stopped: report.stopped,
            users: report.users,
            groups: report.groups,
            counts: report.counts.into_iter().collect(),
            changes: converted(report.changes),
            problems: report.problems,
            problem_count: report.problem_count,
        }
    }
}

impl From<wire::SyncChange> for SyncChange {
    fn from(change: wire::SyncChange) -> Self {
        Self {
            action: change.action,
            address: change.address,
            detail: change.detail,
        }
    }
}

/// Start a sync or a dry run.
#[utoipa::path(post, path = "/api/admin/directories/{domain}/syncs",
    params(("domain" = String, Path)), request_body = NewSync,
    responses((status = 200, description = "Started", body = DirectorySync)))]
pub(crate) async fn start_sync(
    Admin(admin): Admin,
    Named(domain): Named,
    Json(body): Json<NewSync>,
) -> Reply<DirectorySync> {
    let request = SyncDirectoryRequest {
        domain,
        dry_run: body.dry_run,
        force: body.force,
    };
    Ok(Json(admin.sync_directory(request).await?.into()))
}

/// Show a sync, after waiting up to a second for its end.
#[utoipa::path(get, path = "/api/admin/directories/{domain}/syncs/{id}",
    params(("domain" = String, Path), ("id" = String, Path)),
    responses((status = 200, description = "The sync", body = DirectorySync)))]
pub(crate) async fn get_sync(
    Admin(admin): Admin,
    Named((domain, id)): Named<(String, String)>,
) -> Reply<DirectorySync> {
    let id = id
        .parse()
        .map_err(|_| Problem::bad_request("The id of a sync is a number."))?;
    let request = GetDirectorySyncRequest { domain, id };
    Ok(Json(admin.get_directory_sync(request).await?.into()))
}
