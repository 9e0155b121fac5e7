//! Ranges of a shard's state that could not be read.

use postino_store_db::Family;

use super::Shard;
use crate::model::Range;

/// A family's place in [`Family::STATE`], and a key without its space.
type Position = (usize, Vec<u8>);

/// A range of keys in snapshot order, whose rows are missing. It may span families.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    from: Position,
    below: Position,
}

fn position(family: Family, key: &[u8]) -> Position {
    let before = Family::STATE.iter().take_while(|other| **other != family);
    (before.count(), key.to_vec())
}

impl Gap {
    /// A key that follows all rows of a family.
    pub const END: &[u8] = &[u8::MAX; 16];

    /// The whole state.
    pub fn everything() -> Self {
        Self {
            from: (0, Vec::new()),
            below: position(Family::Bodies, &[]),
        }
    }

    /// The part from this key on.
    #[must_use]
    pub fn from(self, family: Family, key: &[u8]) -> Self {
        let from = position(family, key);
        Self { from, ..self }
    }

    /// The part below this key.
    #[must_use]
    pub fn below(self, family: Family, key: &[u8]) -> Self {
        let below = position(family, key);
        Self { below, ..self }
    }
}

impl Shard {
    /// Whether rows of a range may be missing. The range must have a prefix after the space.
    pub(super) fn may_lack(&self, family: Family, range: &Range) -> bool {
        let start = position(family, self.tail(&range.start));
        let end = position(family, self.tail(&range.end));
        let mut gaps = self.gaps.iter();
        gaps.any(|gap| gap.from < end && start < gap.below)
    }

    pub(super) fn may_lack_tags(&self, family: Family, tags: &[u8]) -> bool {
        let mut ranges = tags.iter().map(|tag| self.tagged(*tag));
        ranges.any(|range| self.may_lack(family, &range))
    }
}
