//! Reads a shard of a backup as the parts that a node loads.

use std::ops::ControlFlow;

use postino_proto::admin::v1::ShardPart;
use postino_proto::admin::v1::shard_part::Part;
use postino_store_raft::Tally;

use super::{BackupError, Source, Tell, Told, size};

/// Passes the head, the rows and the end of a shard to `put`, until that breaks. The end comes only if the
/// shard matches its checksums. Blocks.
pub(super) fn read_shard(
    source: &Source,
    shard: u32,
    tell: &Tell,
    put: &dyn Fn(ShardPart) -> ControlFlow<()>,
) -> Result<ControlFlow<()>, BackupError> {
    let put = |part| put(ShardPart { part: Some(part) });
    let mut pages = source.shard(shard)?;
    if put(Part::Head(pages.head())).is_break() {
        return Ok(ControlFlow::Break(()));
    }
    let mut tally = Tally::default();
    while let Some(page) = pages.next()? {
        tell(Told::Bytes(size(&page.rows)));
        for row in &page.rows.rows {
            tally.count(page.family, &row.key, &row.value);
        }
        if !page.rows.rows.is_empty() && put(Part::Rows(page.rows)).is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(put(Part::End(tally.end())))
}
