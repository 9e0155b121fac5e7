//! The account, urgency, feature level and effect of each command. `table` declares them.

mod conditions;
mod table;

use postino_proto::store::v1::command::Kind;

use crate::command::wrapped;
use crate::levels::{SEPARATE_BODIES, highest};
use crate::separate;
pub(super) use table::dispatch;

#[derive(PartialEq)]
enum Urgency {
    Urgent,
    Normal,
}

/// The account that a command is for, if its users or their correspondents sent it and it is for
/// one account only. The store's own commands have none.
pub fn account(kind: &Kind) -> Option<u64> {
    table::account(kind)
}

/// Whether a command is accepted while the disk is low on free space. Commands that free space or
/// record finished work are urgent. Commands that add data are not.
pub fn is_urgent(kind: &Kind) -> bool {
    table::urgency(kind) == Urgency::Urgent
}

/// The level that a command needs: the highest of its conditions and of its wrapped commands.
///
/// Apply refuses by this level too. So the result must never change for a command that a release
/// can propose, or old and new replicas would differ.
pub fn needed_level(kind: &Kind) -> u32 {
    let level = |kind: &Kind| {
        let has_separate = !separate::of(kind).is_empty();
        highest(table::level(kind), &[(has_separate, SEPARATE_BODIES)])
    };
    let inner = std::iter::successors(wrapped(kind), wrapped);
    inner.fold(level(kind), |outer, it| outer.max(level(&it)))
}

#[cfg(test)]
mod tests;
