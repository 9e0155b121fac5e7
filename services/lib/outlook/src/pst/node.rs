//! A node's data tree and its subnodes (MS-PST section 2.2.2.8.3).

use super::database::{Database, is_internal};
use crate::budget::Budget;
use crate::bytes::Fields;
use crate::{Result, damaged};

const DATA_TREE: u8 = 1;
const SUBNODE_TREE: u8 = 2;

/// Two block ids; 0 means none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Node {
    data: u64,
    subnodes: u64,
}

impl Node {
    /// The leaves of the node B-tree and of a subnode tree start alike.
    pub(super) fn of_entry(entry: &[u8], width: usize) -> Result<Self> {
        Ok(Self {
            data: entry.uint(width, width)?,
            subnodes: entry.uint(2 * width, width)?,
        })
    }

    /// The ids of the data blocks, in order.
    pub(super) fn blocks(self, database: &Database) -> Result<Vec<u64>> {
        let mut blocks = Vec::new();
        if self.data != 0 {
            leaves(database, self.data, 3, &mut blocks)?;
        }
        Ok(blocks)
    }

    pub(super) fn read(self, database: &Database, budget: &Budget) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for block in self.blocks(database)? {
            let data = database.block(block)?;
            budget.spend(data.len())?;
            bytes.extend_from_slice(&data);
        }
        Ok(bytes)
    }

    pub(super) fn find(self, database: &Database, id: u32) -> Result<Option<Self>> {
        let (mut next, mut above, width) = (self.subnodes, 2, database.width);
        while next != 0 {
            let (level, count, block) = internal(database, next, SUBNODE_TREE, above)?;
            let size = width * if level == 0 { 3 } else { 2 };
            let mut entries = block.part(width, count * size)?.chunks_exact(size);
            // The upper half of an id is not initialised in Unicode files.
            let id_of = |entry: &[u8]| entry.u32(0).unwrap_or(u32::MAX);
            if level == 0 {
                let entry = entries.find(|it| id_of(it) == id);
                return entry.map(|it| Self::of_entry(it, width)).transpose();
            }
            let entry = entries.rfind(|it| id_of(it) <= id);
            (next, above) = (entry.map_or(Ok(0), |it| it.uint(width, width))?, level);
        }
        Ok(None)
    }

    /// A subnode that must exist.
    pub(super) fn child(self, database: &Database, id: u32) -> Result<Self> {
        let found = self.find(database, id)?;
        found.ok_or_else(|| damaged(format!("subnode {id:#x} is missing")))
    }
}

fn leaves(database: &Database, id: u64, above: u8, found: &mut Vec<u64>) -> Result<()> {
    if !is_internal(id) {
        found.push(id);
        return Ok(());
    }
    let (level, count, block) = internal(database, id, DATA_TREE, above)?;
    if level == 0 {
        return Err(damaged(format!("block {id:#x} has no level")));
    }
    for entry in block
        .part(8, count * database.width)?
        .chunks_exact(database.width)
    {
        leaves(database, entry.uint(0, database.width)?, level, found)?;
    }
    Ok(())
}

/// The level, the number of entries and the bytes of a block whose level must be below `above`.
fn internal(database: &Database, id: u64, kind: u8, above: u8) -> Result<(u8, usize, Vec<u8>)> {
    let block = database.block(id)?;
    match is_internal(id) && block.u8(0)? == kind && block.u8(1)? < above {
        true => Ok((block.u8(1)?, block.u16(2)?.into(), block)),
        false => Err(damaged(format!("block {id:#x} has the wrong type"))),
    }
}
