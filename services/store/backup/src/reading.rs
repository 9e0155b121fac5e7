//! Reads a shard of a backup as the parts that a node loads.

use std::ops::ControlFlow;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use postino_proto::admin::v1::ShardPart;
use postino_proto::admin::v1::shard_part::Part;
use postino_proto::raft::v1::SnapshotRows;
use postino_store_db::Family;
use postino_store_raft::Tally;

use super::{BackupError, Source, Tell, Told, size};

/// Nodes abort a silent restore, and finding the wanted bodies of a large shard takes minutes.
const KEEP_ALIVE: Duration = Duration::from_secs(30);

/// Passes the head, the rows and the end of a shard to `put`, until that breaks. The end comes only if the
/// shard matches its checksums. Blocks.
pub fn read_shard(
    source: &Source,
    shard: u32,
    tell: &Tell,
    put: &(dyn Fn(ShardPart) -> ControlFlow<()> + Sync),
) -> Result<ControlFlow<()>, BackupError> {
    let put = |part| put(ShardPart { part: Some(part) });
    let mut pages = source.shard(shard)?;
    if put(Part::Head(pages.head())).is_break() {
        return Ok(ControlFlow::Break(()));
    }
    let mut tally = Tally::default();
    let no_rows = || {
        let (family, rows) = (Family::Bodies.name().to_owned(), Vec::new());
        put(Part::Rows(SnapshotRows { family, rows }))
    };
    let sent = beside(KEEP_ALIVE, &no_rows, || {
        while let Some(mut page) = pages.next()? {
            tell(Told::Bytes(size(&page.rows)));
            if let Some(rehoming) = &source.rehoming {
                let broken = |error| BackupError::Refused(format!("shard {shard}: {error}"));
                rehoming.page(&mut page).map_err(broken)?;
                if page.rows.rows.is_empty() {
                    continue;
                }
            }
            for row in &page.rows.rows {
                tally.count(page.family, &row.key, &row.value);
            }
            if put(Part::Rows(page.rows)).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok::<_, BackupError>(ControlFlow::Continue(()))
    });
    Ok(match sent? {
        ControlFlow::Continue(()) => put(Part::End(tally.end())),
        broken => broken,
    })
}

/// Calls `beat` at each interval while `work` runs, and never after it.
fn beside<T>(
    interval: Duration,
    beat: &(dyn Fn() -> ControlFlow<()> + Sync),
    work: impl FnOnce() -> T,
) -> T {
    std::thread::scope(|scope| {
        let (_working, ended) = mpsc::channel::<()>();
        let is_due = move || ended.recv_timeout(interval) == Err(RecvTimeoutError::Timeout);
        scope.spawn(move || while is_due() && beat().is_continue() {});
        work()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn beats_go_on_while_the_work_blocks() {
        let (beats, heard) = mpsc::channel();
        let beat = || {
            beats
                .send(())
                .map_or(ControlFlow::Break(()), ControlFlow::Continue)
        };
        let wait = || (0..3).all(|_| heard.recv_timeout(Duration::from_secs(60)).is_ok());
        assert!(beside(Duration::from_millis(1), &beat, wait));
    }
}
