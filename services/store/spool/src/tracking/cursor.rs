//! Cursors: one order for the events of all shards.
//!
//! A shard numbers its events. From feature level 9, a batch starts at a number that follows from the
//! leader's clock, and a cursor combines the number with the shard. Older events were numbered from 1, on
//! shard 0 alone, and their numbers are their cursors. Clients keep cursors, so the constants are fixed.

use postino_types::ShardId;

/// The start of 2025, Unix milliseconds. Cursors stay below 2^53, and so exact in JavaScript, until 2059.
const EPOCH_MS: u64 = 1_735_689_600_000;
/// Numbers in a millisecond. A shard with more events than this runs ahead of its clock.
pub(super) const PER_MS: u64 = 8;
/// The lowest number that follows from a clock.
const TIMED: u64 = 1 << 36;
/// Shard 0, and the most mail shards that a cluster can have.
const SHARDS: u64 = 1025;
const _: () = assert!(SHARDS > postino_store_db::identity::MAX_SHARDS as u64);

/// The number for a time in Unix milliseconds.
pub(super) fn number_at(unix_ms: u64) -> u64 {
    let number = unix_ms.saturating_sub(EPOCH_MS).saturating_mul(PER_MS);
    number.max(TIMED)
}

/// Whether a cursor is of the kind that feature level 9 brings.
pub(super) fn is_timed(cursor: u64) -> bool {
    cursor >= TIMED
}

/// The cursor of a shard's event.
pub(super) fn of(shard: ShardId, number: u64) -> u64 {
    match number < TIMED {
        true => number,
        false => number
            .saturating_mul(SHARDS)
            .saturating_add(shard.get().into()),
    }
}

/// The shard's highest number whose cursor is at most `cursor`.
pub(super) fn last_number(shard: ShardId, cursor: u64) -> u64 {
    match cursor.saturating_sub(shard.get().into()) / SHARDS {
        number if number >= TIMED => number,
        _ => cursor.min(TIMED - 1),
    }
}

/// A part of a cursor that tells nearby events apart, without showing how many events there are.
pub fn low_part(cursor: u64) -> u64 {
    cursor % if is_timed(cursor) { 256 * SHARDS } else { 256 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_are_golden_and_exact_in_javascript() {
        let cursor = |shard, unix_ms| of(ShardId::new(shard), number_at(unix_ms));
        assert_eq!(cursor(3, 1_800_000_000_000), 527_345_280_000_003);
        assert!(cursor(1024, 2_808_604_800_000) < 1 << 53);
        assert_eq!(of(ShardId::CONTROL, 41_873), 41_873);
    }

    #[test]
    fn a_cursor_divides_the_events_of_every_shard() {
        let shards = [0, 1, 7, 1024].map(ShardId::new);
        let numbers = [0, 5, TIMED - 1, TIMED, TIMED + 1, TIMED * 3];
        let cursors = shards.map(|shard| numbers.map(|number| of(shard, number)));
        for &cursor in cursors.as_flattened() {
            for shard in shards {
                let last = last_number(shard, cursor);
                assert!(of(shard, last) <= cursor && of(shard, last + 1) > cursor);
            }
        }
    }
}
