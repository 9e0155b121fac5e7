//! Bounds the memory and time of one item, whose parts may refer to the same data many times.

use std::cell::Cell;

use crate::{Error, Result};

/// Bytes of one item with its attachments.
pub(crate) const MAX_ITEM: usize = 256 << 20;
/// What each value costs apart from its bytes.
const OVERHEAD: usize = 64;

pub(crate) struct Budget(Cell<usize>);

impl Budget {
    pub(crate) fn new() -> Self {
        Self(Cell::new(MAX_ITEM))
    }

    pub(crate) fn spend(&self, bytes: usize) -> Result<()> {
        let left = self.0.get().checked_sub(bytes.saturating_add(OVERHEAD));
        self.0.set(left.ok_or(Error::TooLarge)?);
        Ok(())
    }
}
