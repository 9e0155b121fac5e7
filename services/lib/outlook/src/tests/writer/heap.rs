//! Writes the property contexts and the tables of a PST file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use postino_mapi::{Properties, Value};

use super::database::{Database, Node, Subnodes};
use super::{Names, encode, is_variable, pack};

/// The largest allocation (MS-PST section 2.3.1).
const LARGEST: usize = 3580;

pub(super) struct Heap<'a> {
    database: &'a mut Database,
    names: &'a mut Names,
    /// The allocations of each block.
    blocks: Vec<Vec<Vec<u8>>>,
    subnodes: Subnodes,
}

impl<'a> Heap<'a> {
    pub(super) fn new(
        database: &'a mut Database,
        names: &'a mut Names,
        subnodes: Subnodes,
    ) -> Self {
        Self {
            database,
            names,
            blocks: vec![Vec::new()],
            subnodes,
        }
    }

    /// `object` is the subnode of an attached item.
    pub(super) fn properties(
        mut self,
        properties: &Properties,
        object: Option<u32>,
    ) -> io::Result<Node> {
        let mut records = BTreeMap::new();
        for (key, value) in properties {
            records.insert(self.names.id(key), self.cell(value, 4)?);
        }
        if let Some(id) = object {
            let reference = self.allocate(pack(&[(id.into(), 4), (0, 4)]));
            records.insert(0x3701, (0x000d, pack(&[(reference, 4)])));
        }
        let record = |(id, (kind, cell)): (u16, (u16, Vec<u8>))| {
            [pack(&[(id.into(), 2), (kind.into(), 2)]), cell].concat()
        };
        let root = self.tree(2, 6, records.into_iter().map(record).collect());
        self.finish(0xbc, root)
    }

    /// The rows are in the order of their ids. The matrix has them in reverse.
    pub(super) fn table(mut self, rows: &[(u32, Properties)]) -> io::Result<Node> {
        let mut tags = BTreeSet::new();
        for (key, value) in rows.iter().flat_map(|it| &it.1) {
            tags.insert((self.names.id(key), encode(value).0));
        }
        let size_of = |kind: u16| {
            if matches!(kind, 0x0005 | 0x0014 | 0x0040) {
                8
            } else {
                4
            }
        };
        let (mut columns, mut end) = (BTreeMap::new(), 0);
        for (bit, tag) in [(0x67f2, 3), (0x67f3, 3)]
            .into_iter()
            .chain(tags)
            .enumerate()
        {
            columns.insert(tag, (end, bit));
            end += size_of(tag.1);
        }
        let (size, mut matrix, mut index) =
            (end + columns.len().div_ceil(8), Vec::new(), Vec::new());
        let position_size = self.database.width / 2;
        for (position, (id, properties)) in (0..).zip(rows.iter().rev()) {
            let mut row = pack(&[((*id).into(), 4)]);
            row.resize(size, 0);
            row[end] = 0xc0;
            for (key, value) in properties {
                let (kind, cell) = self.cell(value, 8)?;
                let (at, bit) = columns[&(self.names.id(key), kind)];
                row[at..at + cell.len()].copy_from_slice(&cell);
                row[end + bit / 8] |= 0x80 >> (bit % 8);
            }
            matrix.extend(row);
            index.push(pack(&[((*id).into(), 4), (position, position_size)]));
        }
        index.reverse();
        let index = self.tree(4, position_size as u8, index);
        let matrix = self.store(matrix, self.database.capacity() / size * size)?;
        let mut header = vec![0x7c, columns.len() as u8];
        header.extend(pack(&[end, end, end, size].map(|it| (it as u64, 2))));
        header.extend(pack(&[(index, 4), (matrix, 4), (0, 4)]));
        for ((id, kind), (at, bit)) in columns {
            header.extend(pack(&[(kind.into(), 2), (id.into(), 2), (at as u64, 2)]));
            header.extend([size_of(kind) as u8, bit as u8]);
        }
        let root = self.allocate(header);
        self.finish(0x7c, root)
    }

    /// The type, and the value itself if it has a fixed size of at most `inline`, or else a reference.
    fn cell(&mut self, value: &Value, inline: usize) -> io::Result<(u16, Vec<u8>)> {
        let (kind, parts) = encode(value);
        let mut bytes = Vec::new();
        if kind > 0x1000 && is_variable(kind) {
            bytes = pack(&[(parts.len() as u64, 4)]);
            let mut offset = 4 + 4 * parts.len();
            for part in &parts {
                bytes.extend(pack(&[(offset as u64, 4)]));
                offset += part.len();
            }
        }
        bytes.extend_from_slice(&parts.concat());
        if kind > 0x1000 || is_variable(kind) || bytes.len() > inline {
            bytes = pack(&[(self.store(bytes, self.database.capacity())?, 4)]);
        }
        Ok((kind, bytes))
    }

    fn store(&mut self, bytes: Vec<u8>, block_size: usize) -> io::Result<u64> {
        if bytes.len() <= LARGEST {
            return Ok(self.allocate(bytes));
        }
        let id = (0x400 + self.subnodes.len() as u32) << 5 | 0x1f;
        self.subnodes
            .insert(id, (self.database.data(bytes.chunks(block_size))?, 0));
        Ok(id.into())
    }

    fn allocate(&mut self, bytes: Vec<u8>) -> u64 {
        if bytes.is_empty() {
            return 0;
        }
        let used: usize = self.blocks[self.blocks.len() - 1]
            .iter()
            .map(|it| it.len() + 2)
            .sum();
        if used + bytes.len() > 8000 {
            self.blocks.push(Vec::new());
        }
        let last = self.blocks.len() - 1;
        self.blocks[last].push(bytes);
        (last << 16 | self.blocks[last].len() << 5) as u64
    }

    fn tree(&mut self, key: usize, data: u8, mut records: Vec<Vec<u8>>) -> u64 {
        let mut levels = 0;
        while records.iter().map(Vec::len).sum::<usize>() > LARGEST {
            for children in std::mem::take(&mut records).chunks(LARGEST / 8) {
                let reference = pack(&[(self.allocate(children.concat()), 4)]);
                records.push([&children[0][..key], &reference].concat());
            }
            levels += 1;
        }
        let root = self.allocate(records.concat());
        self.allocate([vec![0xb5, key as u8, data, levels], pack(&[(root, 4)])].concat())
    }

    fn finish(self, content: u64, root: u64) -> io::Result<Node> {
        let mut blocks = Vec::new();
        for (index, allocations) in self.blocks.iter().enumerate() {
            let mut block = match index {
                0 => pack(&[(0, 2), (0xec, 1), (content, 1), (root, 8)]),
                _ if index % 128 == 8 => vec![0; 66],
                _ => vec![0; 2],
            };
            let mut map = vec![allocations.len(), 0, block.len()];
            for allocation in allocations {
                block.extend_from_slice(allocation);
                map.push(block.len());
            }
            block.resize(block.len().next_multiple_of(2), 0);
            let start = pack(&[(block.len() as u64, 2)]);
            block[..2].copy_from_slice(&start);
            block.extend(map.iter().flat_map(|it| (*it as u16).to_le_bytes()));
            blocks.push(block);
        }
        let data = self.database.data(blocks.iter().map(Vec::as_slice))?;
        Ok((data, self.database.subnodes(&self.subnodes)?))
    }
}
