//! The merge point of a cluster that is restored to a time. Everything here blocks.

use data_encoding::HEXLOWER_PERMISSIVE;
use postino_proto::store::v1::MergePoint;
use postino_store_state::apply::mend::Shard;
use postino_store_state::apply::merge::merge_point;
use postino_store_state::model::layout;
use postino_store_state::model::merge::POINT;

use super::replay::Replay;
use super::{RewindReport, ShardEnd};
use crate::BackupError;
use crate::log::Archive;
use crate::scratch::unusable;

/// Call it before the shards are mended, which may store emails.
pub(super) fn read(
    archive: &Archive,
    replay: &Replay,
    report: &RewindReport,
) -> Result<MergePoint, BackupError> {
    let cluster = HEXLOWER_PERMISSIVE.decode(replay.cluster.as_bytes());
    let cluster = cluster.unwrap_or_default();
    let shards = u32::try_from(replay.shards.len()).unwrap_or(u32::MAX);
    let point = merge_point(&replay.scratch.db, shards, &cluster, report.reached_ms);
    let reach_ms = |end: &ShardEnd| end.stalled_ms.unwrap_or(report.reached_ms);
    Ok(MergePoint {
        rewound: true,
        ends: report.shards.iter().map(|end| end.index).collect(),
        reaches_ms: report.shards.iter().map(reach_ms).collect(),
        archive_epoch: archive.newest_claim()?.map_or(0, |claim| claim.epoch),
        ..point.map_err(unusable)?
    })
}

/// Stores the point in shard 0, so that the new cluster keeps its deduplication records. Returns whether another
/// merge was open.
pub(super) fn record(control: &Shard, point: &MergePoint) -> Result<bool, BackupError> {
    let open = layout::find::<MergePoint>(&control.db, control.space, POINT).map_err(unusable)?;
    control.set_record(POINT, point).map_err(unusable)?;
    Ok(open.is_some())
}
