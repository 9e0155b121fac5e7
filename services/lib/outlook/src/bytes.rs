//! Little-endian fields, with bounds checks.

use crate::{Result, damaged};

pub(crate) trait Fields {
    fn part(&self, at: usize, length: usize) -> Result<&[u8]>;

    /// An unsigned integer of at most 8 bytes.
    fn uint(&self, at: usize, width: usize) -> Result<u64> {
        let bytes = self.part(at, width)?.iter().rev();
        Ok(bytes.fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
    }

    fn u8(&self, at: usize) -> Result<u8> {
        Ok(self.uint(at, 1)? as u8)
    }

    fn u16(&self, at: usize) -> Result<u16> {
        Ok(self.uint(at, 2)? as u16)
    }

    fn u32(&self, at: usize) -> Result<u32> {
        Ok(self.uint(at, 4)? as u32)
    }
}

impl Fields for [u8] {
    fn part(&self, at: usize, length: usize) -> Result<&[u8]> {
        let part = self.get(at..).and_then(|rest| rest.get(..length));
        part.ok_or_else(|| damaged("a structure ends early"))
    }
}
