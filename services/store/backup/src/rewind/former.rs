//! The last archived state of the cluster that a failover or a rewind has replaced, for `postino cluster merge`.

use data_encoding::HEXLOWER;
use postino_proto::store::v1::MergePoint;
use postino_seal::Keyring;

use super::{RewindOptions, RewindReport, build};
use crate::log::{Archive, Claim, time_text};
use crate::{BackupError, Location, Source, Tell, blocking};

/// Replays that cluster's log to its own end. Also returns a sentence for each part that may lack mail.
#[postino_boxed::boxed]
pub async fn replay_former(
    root: &Location,
    keys: Option<Keyring>,
    point: MergePoint,
    tell: &'static Tell,
) -> Result<(Source, Vec<String>), BackupError> {
    let archive = Archive::open(root, keys)?;
    blocking(move || replay(archive, &point, tell)).await
}

fn replay(
    archive: Archive,
    point: &MergePoint,
    tell: &Tell,
) -> Result<(Source, Vec<String>), BackupError> {
    let (cluster, claims) = (HEXLOWER.encode(&point.cluster), archive.claims()?);
    let lacking = format!(
        "{} has no restorable history of cluster {cluster}; merge a backup of that cluster",
        archive.location()
    );
    // A cluster that adopts the archive again has several histories.
    let Some(own) = claims.iter().rfind(|claim| claim.cluster == cluster) else {
        return Err(BackupError::Refused(lacking));
    };
    let archive = archive.until_epoch(own.epoch);
    if archive.window()?.intervals.is_empty() {
        return Err(BackupError::Refused(lacking));
    }
    let (source, report) = build(archive, RewindOptions::default(), tell)?;
    if source.cluster() != cluster {
        return Err(BackupError::Refused(lacking));
    }
    let mut gaps = gaps(&report, own);
    for claim in &claims {
        if (own.epoch + 1..=point.archive_epoch).contains(&claim.epoch) {
            gaps.push(format!(
                "cluster {} took over at {}; postino restore --at TIME --account adds its mail",
                claim.cluster,
                time_text(claim.time_ms)
            ));
        }
    }
    Ok((source, gaps))
}

fn gaps(report: &RewindReport, own: &Claim) -> Vec<String> {
    // The report's warnings are no gaps: another segment or an older base backup may have had the same mail.
    let mut gaps = Vec::new();
    if let Some(left) = &report.left_behind {
        gaps.push(format!(
            "{}; later log entries: at least {}; messages accepted in them: at least {}",
            left.reasons.join("; "),
            left.entries,
            left.messages
        ));
    } else if report.history != own.history {
        gaps.push(format!(
            "the history that began at {} has no base backup",
            time_text(own.time_ms)
        ));
    }
    for end in &report.shards {
        if let Some(reach_ms) = end.stalled_ms {
            gaps.push(format!(
                "shard {} had stalled, and is archived only up to {}",
                end.shard,
                time_text(reach_ms.max(end.until_ms))
            ));
        }
    }
    for loss in &report.findings.losses {
        let subject = format!("shard {} {}", loss.shard, loss.account);
        gaps.push(format!("{}: {}", subject.trim_end(), loss.what));
    }
    gaps
}
