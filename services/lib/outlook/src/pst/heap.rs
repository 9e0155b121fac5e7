//! A node's heap, the B-trees in it, and the values that they refer to (MS-PST sections 2.3.1 to 2.3.3).

use std::collections::HashMap;

use postino_mapi::Value;

use super::database::Database;
use super::node::Node;
use crate::budget::Budget;
use crate::bytes::Fields;
use crate::value::{self, MULTIPLE};
use crate::{Result, damaged};

pub(super) const TABLE: u8 = 0x7c;
pub(super) const PROPERTIES: u8 = 0xbc;
const HEAP: u8 = 0xec;
const TREE: u8 = 0xb5;
/// Blocks of one heap that stay in memory.
const CACHED: usize = 16;
/// The most index levels of a B-tree. Three already hold more records than a heap.
const MAX_LEVELS: u8 = 4;

pub(super) struct Heap<'a> {
    pub(super) database: &'a Database,
    pub(super) node: Node,
    budget: &'a Budget,
    blocks: Vec<u64>,
    cache: HashMap<usize, Vec<u8>>,
    /// The id of the allocation that describes the content.
    pub(super) root: u32,
}

/// Whether a value is in a subnode, and not in the heap.
pub(super) fn is_subnode(reference: u32) -> bool {
    reference & 0x1f != 0
}

impl<'a> Heap<'a> {
    pub(super) fn open(
        database: &'a Database,
        node: Node,
        content: u8,
        budget: &'a Budget,
    ) -> Result<Self> {
        let mut heap = Self {
            database,
            node,
            budget,
            blocks: node.blocks(database)?,
            cache: HashMap::new(),
            root: 0,
        };
        budget.spend(heap.blocks.len() * 8)?;
        let first = heap.block(0)?;
        if first.part(2, 2)? != [HEAP, content] {
            return Err(damaged("a node has the wrong content"));
        }
        heap.root = first.u32(4)?;
        Ok(heap)
    }

    fn block(&mut self, index: usize) -> Result<&[u8]> {
        if !self.cache.contains_key(&index) {
            if self.cache.len() == CACHED {
                self.cache.clear();
            }
            let id = self
                .blocks
                .get(index)
                .ok_or_else(|| damaged("a heap lacks a block"))?;
            self.cache.insert(index, self.database.block(*id)?);
        }
        Ok(&self.cache[&index])
    }

    /// The bytes of an allocation or a subnode. 0 is an empty value.
    pub(super) fn bytes(&mut self, reference: u32) -> Result<Vec<u8>> {
        if reference == 0 {
            return Ok(Vec::new());
        }
        if is_subnode(reference) {
            return self
                .node
                .child(self.database, reference)?
                .read(self.database, self.budget);
        }
        let block = self.block((reference >> 16) as usize)?;
        let (map, index) = (usize::from(block.u16(0)?), (reference as u16) >> 5);
        if index == 0 || index > block.u16(map)? {
            return Err(damaged("a heap lacks an allocation"));
        }
        let at = map + 2 + 2 * usize::from(index);
        let (start, end) = (block.u16(at)?, block.u16(at + 2)?);
        let bytes = block
            .part(start.into(), end.wrapping_sub(start).into())?
            .to_vec();
        self.budget.spend(bytes.len())?;
        Ok(bytes)
    }

    /// The size of a B-tree's records, and all of them in the order of their keys.
    pub(super) fn records(&mut self, header: u32) -> Result<(usize, Vec<u8>)> {
        let header = self.bytes(header)?;
        let (key, data) = (usize::from(header.u8(1)?), usize::from(header.u8(2)?));
        if header.u8(0)? != TREE || key == 0 || header.u8(3)? > MAX_LEVELS {
            return Err(damaged("a heap's index is invalid"));
        }
        let (mut records, mut waiting) = (Vec::new(), vec![(header.u32(4)?, header.u8(3)?)]);
        while let Some((reference, level)) = waiting.pop() {
            let bytes = self.bytes(reference)?;
            if level == 0 {
                records.extend(bytes.chunks_exact(key + data).flatten());
                continue;
            }
            for entry in bytes.chunks_exact(key + 4).rev() {
                waiting.push((entry.u32(key)?, level - 1));
            }
        }
        Ok((key + data, records))
    }

    /// A value that is not stored in its record.
    pub(super) fn value(&mut self, kind: u16, reference: u32) -> Result<Option<Value>> {
        let bytes = self.bytes(reference)?;
        if bytes.is_empty() && (kind & MULTIPLE != 0 || value::width(kind).is_some()) {
            return Ok(None);
        }
        if kind & MULTIPLE == 0 {
            return value::single(kind, bytes);
        }
        let kind = kind & !MULTIPLE;
        if let Some(width) = value::width(kind) {
            return value::array(kind, width, &bytes, self.budget);
        }
        // MS-PST section 2.3.3.4.2: a count, and the offset of each value.
        let count = bytes.u32(0)? as usize;
        let offset = |index: usize| match index == count {
            true => Ok(bytes.len()),
            false => bytes.u32(4 + 4 * index).map(|it| it as usize),
        };
        let part = |index| {
            let (start, end) = (offset(index)?, offset(index + 1)?);
            Ok(bytes.part(start, end.wrapping_sub(start))?.to_vec())
        };
        value::list(kind, (0..count).map(part), self.budget)
    }
}
