//! Where a shard's state is cut into chunks.
//!
//! A boundary depends only on the row before it, so a changed row changes only its own chunk.

use postino_store_db::Family;
use postino_store_state::model::{RowType, directory};

/// The average size of a chunk's rows.
const AVERAGE: u64 = 1 << 20;
/// The same for the audit log, whose last chunk changes with every backup.
const AVERAGE_AUDIT: u64 = 32 << 10;
/// A chunk ends at this multiple of the average, whatever its rows are.
const LARGEST: u64 = 8;

/// Whether a row changes with every backup, or while the cluster is idle.
pub(super) fn is_volatile(family: Family, key: &[u8]) -> bool {
    match family {
        Family::Directory => key == [directory::CONTROL],
        Family::Spool | Family::Email => matches!(
            RowType::of(family, key),
            Some(RowType::Shard | RowType::Lease | RowType::PackPin | RowType::ShardHistory)
        ),
        _ => false,
    }
}

/// Rows of different sections never share a chunk, since they change at different times.
pub(super) fn section(family: Family, key: &[u8]) -> (Family, Option<u8>) {
    let starts_with_tag = family != Family::Mailbox && family != Family::Change;
    (family, key.first().copied().filter(|_| starts_with_tag))
}

/// Whether a chunk of `filled` bytes ends with this row of `size` bytes.
pub(super) fn ends_chunk(family: Family, key: &[u8], size: u64, filled: u64) -> bool {
    let average = match section(family, key) {
        (Family::Directory, Some(directory::AUDIT)) => AVERAGE_AUDIT,
        _ => AVERAGE,
    };
    let [a, b, c, d, ..] = *blake3::hash(key).as_bytes();
    u64::from(u32::from_be_bytes([a, b, c, d])) % average < size || filled >= LARGEST * average
}
