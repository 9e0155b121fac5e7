//! The log archive: the shards' log entries in immutable segments, beside base backups. The reasons and
//! the format are in `decisions/log-archive.md`. Everything here blocks, except [`Archive::open`].
//!
//! | operation | modules |
//! |---|---|
//! | write | `archive`; `segment` and `header` encode; `layout` names the files; `claim` says who may write; `keys` records the master keys |
//! | choose where the shards end | `catalog` reads headers; `chain` and `ends` decide, without I/O; `route` adds bases and parent histories; `left_behind` counts what lies beyond |
//! | read and replay | `schedule` orders the segments; `reading` fetches and applies them |
//! | report and prune | `window`, `pruning` |
//! | find and record damage | `continuity` checks the log; `scrub` is the primary's check; `verify` reads everything; `damage` has the records |

mod archive;
mod catalog;
mod chain;
mod claim;
mod continuity;
mod damage;
mod ends;
mod header;
mod keys;
mod layout;
mod left_behind;
mod pruning;
mod reading;
mod route;
mod schedule;
mod scrub;
mod segment;
mod verify;
mod window;

pub use archive::{Archive, Base, Uploaded};
pub use catalog::Catalog;
pub use claim::{Claim, Demotion, Fork, holds_archive, new_history};
pub use damage::{Damage, Part};
pub use ends::{End, Ends, Stalled, Tails};
pub use header::Need;
pub use keys::{KeyUse, list_keys};
pub use left_behind::LeftBehind;
pub use pruning::Pruned;
pub use route::{Leg, Route, Target};
pub use scrub::Scrub;
pub use segment::{Run, Segment};
pub use verify::Verified;
pub(crate) use verify::{compare_sizes, read_chunks};
pub use window::{Gap, Interval, Reached, Recent, Window};

use std::collections::BTreeMap;

use postino_store_raft::Place;

/// The last entry that each shard's state includes. A missing shard is empty.
pub type Positions = BTreeMap<u32, Place>;

/// Unix milliseconds as in RFC 3339, in UTC.
pub fn time_text(ms: u64) -> String {
    let time = i64::try_from(ms).map(jiff::Timestamp::from_millisecond);
    match time {
        Ok(Ok(time)) => time.to_string(),
        _ => format!("{ms} ms"),
    }
}

#[cfg(test)]
mod tests;
