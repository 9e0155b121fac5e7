//! The log archive.

use postino_proto::admin::v1::archive_status::{Interval, State};
use postino_proto::admin::v1::{ArchiveStatus, GetArchiveStatusRequest};
use postino_web_login::Json;
use serde::Serialize;
use utoipa::ToSchema;

use crate::extract::Admin;
use crate::page::{Reply, converted, number};

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Archive {
    state: ArchiveState,
    url: String,
    /// All shards are archived up to this time.
    reaches_at: Option<u64>,
    /// The time of the newest base backup.
    base_at: Option<u64>,
    /// The times that can be restored, oldest first.
    intervals: Vec<ArchiveInterval>,
    /// Why nothing is archived, or what fails, in English.
    problems: Vec<String>,
}

/// `foreign`: this cluster has not claimed the archive. `fenced`: another one has taken it over.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
enum ArchiveState {
    Off,
    Starting,
    Archiving,
    Gap,
    Foreign,
    Fenced,
}

#[derive(Serialize, ToSchema)]
struct ArchiveInterval {
    from: u64,
    to: u64,
}

impl From<Interval> for ArchiveInterval {
    fn from(interval: Interval) -> Self {
        Self {
            from: interval.from_ms,
            to: interval.until_ms,
        }
    }
}

impl From<ArchiveStatus> for Archive {
    fn from(status: ArchiveStatus) -> Self {
        let state = match status.state() {
            State::Unspecified | State::Standby => ArchiveState::Off,
            State::Starting => ArchiveState::Starting,
            State::Archiving => ArchiveState::Archiving,
            State::Gap => ArchiveState::Gap,
            State::Foreign => ArchiveState::Foreign,
            State::Fenced => ArchiveState::Fenced,
        };
        let problems = std::iter::once(status.reason).chain(status.errors);
        Self {
            state,
            url: status.url,
            reaches_at: number(status.reach_ms),
            base_at: number(status.base_ms),
            intervals: converted(status.intervals),
            problems: problems.filter(|it| !it.is_empty()).collect(),
        }
    }
}

/// Show how far the log archive reaches. Global administrators only.
#[utoipa::path(get, path = "/api/admin/archive",
    responses((status = 200, description = "The archive", body = Archive)))]
pub(crate) async fn get_archive(Admin(admin): Admin) -> Reply<Archive> {
    let request = GetArchiveStatusRequest { quick: false };
    Ok(Json(admin.get_archive_status(request).await?.into()))
}
