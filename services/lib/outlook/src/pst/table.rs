//! Tables, read one row at a time (MS-PST section 2.3.4).

use postino_mapi::Properties;

use super::database::Database;
use super::heap::{self, Heap, is_subnode};
use super::node::Node;
use crate::budget::Budget;
use crate::bytes::Fields;
use crate::names::Names;
use crate::value;
use crate::{Result, damaged};

pub(super) struct Table<'a> {
    heap: Heap<'a>,
    budget: &'a Budget,
    /// The descriptions of the columns, 8 bytes each.
    columns: Vec<u8>,
    row_size: usize,
    /// Where a row's bits start that say which cells exist.
    presence: usize,
    index: u32,
    matrix: u32,
    /// The blocks of a matrix that is in a subnode, once a row was read.
    blocks: Vec<u64>,
}

#[derive(Clone, Copy)]
pub(super) struct Row {
    /// In most tables, the id of the node that the row describes.
    pub(super) id: u32,
    position: u32,
}

impl<'a> Table<'a> {
    pub(super) fn open(database: &'a Database, node: Node, budget: &'a Budget) -> Result<Self> {
        let mut heap = Heap::open(database, node, heap::TABLE, budget)?;
        let header = heap.bytes(heap.root)?;
        Ok(Self {
            heap,
            budget,
            columns: header.part(22, usize::from(header.u8(1)?) * 8)?.to_vec(),
            row_size: header.u16(8)?.into(),
            presence: header.u16(6)?.into(),
            index: header.u32(10)?,
            matrix: header.u32(14)?,
            blocks: Vec::new(),
        })
    }

    /// In the order of their ids.
    pub(super) fn rows(&mut self) -> Result<Vec<Row>> {
        if self.index == 0 {
            return Ok(Vec::new());
        }
        let (size, records) = self.heap.records(self.index)?;
        let row = |record: &[u8]| {
            Ok(Row {
                id: record.u32(0)?,
                // ANSI files have 2 bytes.
                position: record.uint(4, size.clamp(6, 8) - 4)? as u32,
            })
        };
        records.chunks_exact(size).map(row).collect()
    }

    pub(super) fn read(&mut self, row: Row, names: &Names) -> Result<Properties> {
        let cells = self.cells(row.position as usize)?;
        let mut properties = Properties::new();
        for column in self.columns.as_chunks::<8>().0 {
            let (kind, id, bit) = (column.u16(0)?, column.u16(2)?, column.u8(7)?);
            if cells.u8(self.presence + usize::from(bit / 8))? & (0x80 >> (bit % 8)) == 0 {
                continue;
            }
            self.budget.spend(0)?;
            let cell = cells.part(column.u16(4)?.into(), column.u8(6)?.into())?;
            let value = match value::width(kind) {
                Some(..=8) => value::single(kind, cell.to_vec())?,
                _ => self.heap.value(kind, cell.u32(0)?)?,
            };
            properties.extend(names.key(id).zip(value));
        }
        Ok(properties)
    }

    fn cells(&mut self, position: usize) -> Result<Vec<u8>> {
        let (database, size) = (self.heap.database, self.row_size);
        if !is_subnode(self.matrix) {
            return Ok(self
                .heap
                .bytes(self.matrix)?
                .part(position * size, size)?
                .to_vec());
        }
        if self.blocks.is_empty() {
            self.blocks = self
                .heap
                .node
                .child(database, self.matrix)?
                .blocks(database)?;
        }
        // No row spans two blocks.
        let per_block = (database.block_capacity() / size.max(1)).max(1);
        let block = self.blocks.get(position / per_block);
        let block = database.block(*block.ok_or_else(|| damaged("a table lacks a row"))?)?;
        Ok(block.part(position % per_block * size, size)?.to_vec())
    }
}
