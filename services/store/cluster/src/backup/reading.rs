//! Reading a backup for a restore: each shard as if it had been written as one file.

use postino_proto::admin::v1::restore_step::Step;
use postino_proto::admin::v1::shard_part::Part;
use postino_proto::admin::v1::{RestoreBegin, RestoreFinish, RestoreStep, ShardPart};
use postino_store_raft::Tally;
use tokio::sync::mpsc;

use super::{BackupError, Source, Tell, Told, size};

/// Sends all shards; ends early, without an error, when nobody takes the steps any more. Blocks.
pub(super) fn send_all(
    source: &Source,
    steps: &mpsc::Sender<RestoreStep>,
    tell: &Tell,
) -> Result<(), BackupError> {
    let put = |step| {
        steps
            .blocking_send(RestoreStep { step: Some(step) })
            .is_ok()
    };
    let put_part = |part| put(Step::Part(ShardPart { part: Some(part) }));
    let shard_count = source.shard_count();
    let bytes = (0..=shard_count).map(|shard| source.shard_bytes(shard));
    tell(Told::Begin(bytes.sum()));
    if !put(Step::Begin(RestoreBegin { shard_count })) {
        return Ok(());
    }
    for shard in 0..=shard_count {
        let (mut reader, mut tally) = (source.shard(shard)?, Tally::default());
        if !put_part(Part::Head(reader.head())) {
            return Ok(());
        }
        while let Some(page) = reader.next()? {
            tell(Told::Bytes(size(&page.rows)));
            for row in &page.rows.rows {
                tally.count(page.family, &row.key, &row.value);
            }
            if !put_part(Part::Rows(page.rows)) {
                return Ok(());
            }
        }
        if !put_part(Part::End(tally.end())) {
            return Ok(());
        }
        tell(Told::Line(&format!("shard {shard} is sent")));
    }
    // Without a taker, the node says why.
    put(Step::Finish(RestoreFinish {}));
    Ok(())
}
