//! Writes the blocks, the B-trees and the header of a PST file. It leaves out the allocation maps.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Cursor};
use std::os::unix::fs::FileExt;

use outlook_pst::ndb::block::{UnicodeBlockTrailer, UnicodeDataBlock, UnicodeDataTree};
use outlook_pst::ndb::header::NdbCryptMethod;
use outlook_pst::ndb::page::UnicodeBlockBTreeEntry;

use super::pack;

/// The block ids of a node's data and of its subnodes.
pub(super) type Node = (u64, u64);
pub(super) type Subnodes = BTreeMap<u32, Node>;

pub(super) struct Database {
    file: File,
    /// 8 for Unicode, 4 for ANSI.
    pub(super) width: usize,
    encoding: NdbCryptMethod,
    pub(super) end: u64,
    last_id: u64,
    blocks: Vec<Vec<u8>>,
    /// With the id of each one's parent.
    pub(super) nodes: BTreeMap<u32, (Node, u32)>,
}

impl Database {
    pub(super) fn new(file: File, width: usize, encoding: NdbCryptMethod) -> Self {
        let (blocks, nodes) = Default::default();
        Self {
            file,
            width,
            encoding,
            end: 0x4800,
            last_id: 0,
            blocks,
            nodes,
        }
    }

    pub(super) fn capacity(&self) -> usize {
        8192 - 8 - self.width
    }

    /// Writes data blocks, and the tree above them if there are several.
    pub(super) fn data<'a>(&mut self, blocks: impl Iterator<Item = &'a [u8]>) -> io::Result<u64> {
        let mut below = Vec::new();
        for block in blocks {
            below.push((self.block(block, 0)?, block.len() as u64));
        }
        let mut level = 0;
        while below.len() > 1 {
            level += 1;
            for children in std::mem::take(&mut below).chunks((self.capacity() - 8) / self.width) {
                let size = children.iter().map(|it| it.1).sum();
                let mut block = pack(&[(1, 1), (level, 1), (children.len() as u64, 2), (size, 4)]);
                block.extend(children.iter().flat_map(|it| pack(&[(it.0, self.width)])));
                below.push((self.block(&block, 2)?, size));
            }
        }
        Ok(below.first().map_or(0, |it| it.0))
    }

    pub(super) fn subnodes(&mut self, subnodes: &Subnodes) -> io::Result<u64> {
        let width = self.width;
        let entry = |(id, node): (&u32, &Node)| {
            pack(&[((*id).into(), width), (node.0, width), (node.1, width)])
        };
        let (mut entries, mut level, mut id): (Vec<_>, _, _) =
            (subnodes.iter().map(entry).collect(), 0, 0);
        while entries.len() > level as usize {
            for children in std::mem::take(&mut entries).chunks(340) {
                let header = pack(&[
                    (2, 1),
                    (level, 1),
                    (children.len() as u64, 2),
                    (0, width - 4),
                ]);
                id = self.block(&[header, children.concat()].concat(), 2)?;
                entries.push([&children[0][..width], &pack(&[(id, width)])].concat());
            }
            level = 1;
        }
        Ok(id)
    }

    /// `flag` is 2 for an internal block.
    fn block(&mut self, data: &[u8], flag: u64) -> io::Result<u64> {
        self.last_id += 4;
        let (id, size, width) = (self.last_id | flag, data.len(), self.width);
        let mut raw = if flag == 0 {
            self.encode(id, data)?
        } else {
            data.to_vec()
        };
        let trailer = self.trailer(size as u64, id, &raw);
        raw.resize(
            (size + trailer.len()).next_multiple_of(64) - trailer.len(),
            0,
        );
        self.blocks.push(pack(&[
            (id, width),
            (self.end, width),
            (size as u64, 2),
            (2, width - 2),
        ]));
        self.append(&[raw, trailer].concat())?;
        Ok(id)
    }

    fn encode(&self, id: u64, data: &[u8]) -> io::Result<Vec<u8>> {
        let trailer = UnicodeBlockTrailer::new(1, 0, 0, id.into())?;
        // The encoding is the same for ANSI, whose blocks are 4 bytes longer than the library's.
        let encode = |data: &[u8]| {
            let block = UnicodeDataBlock::new(self.encoding, data.to_vec(), trailer)?;
            let mut raw = Cursor::new(Vec::new());
            UnicodeDataTree::Leaf(Box::new(block))
                .write(&mut raw, &UnicodeBlockBTreeEntry::default())?;
            io::Result::Ok(raw.into_inner()[..data.len()].to_vec())
        };
        Ok(data
            .chunks(8176)
            .map(encode)
            .collect::<io::Result<Vec<_>>>()?
            .concat())
    }

    /// `first` is a block's size, or a page's type twice.
    fn trailer(&self, first: u64, id: u64, raw: &[u8]) -> Vec<u8> {
        let mixed = (self.end ^ id) & 0xffff_ffff;
        let (first, signature) = ((first, 2), (mixed >> 16 ^ mixed, 2));
        match self.width {
            8 => pack(&[first, signature, (crc(raw), 4), (id, 8)]),
            _ => pack(&[first, signature, (id, 4), (crc(raw), 4)]),
        }
    }

    fn append(&mut self, raw: &[u8]) -> io::Result<()> {
        self.file.write_all_at(raw, self.end)?;
        self.end += raw.len() as u64;
        Ok(())
    }

    /// Returns the reference to the root.
    fn tree(&mut self, kind: u64, mut entries: Vec<Vec<u8>>) -> io::Result<Vec<u8>> {
        let (width, mut level) = (self.width, 0);
        let space = if width == 8 { 488 } else { 496 };
        self.end = self.end.next_multiple_of(512);
        while level == 0 || entries.len() > 1 {
            let size = entries[0].len();
            for children in std::mem::take(&mut entries).chunks(space / size) {
                self.last_id += 4;
                let mut page = children.concat();
                page.resize(space, 0);
                page.extend([children.len(), space / size, size, level].map(|it| it as u8));
                page.resize(504 - width, 0);
                page.extend(self.trailer(kind * 0x101, self.last_id, &page));
                entries.push(
                    [
                        &children[0][..width],
                        &pack(&[(self.last_id, width), (self.end, width)]),
                    ]
                    .concat(),
                );
                self.append(&page)?;
            }
            level += 1;
        }
        Ok(entries[0][width..].to_vec())
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        let width = self.width;
        let entry = |(id, (node, parent)): (&u32, &(Node, u32))| {
            pack(&[(*id).into(), node.0, node.1, (*parent).into()].map(|it| (it, width)))
        };
        let blocks = std::mem::take(&mut self.blocks);
        let blocks = self.tree(0x80, blocks)?;
        let nodes = self.tree(0x81, self.nodes.iter().map(entry).collect())?;
        let (version, root, sentinel) = if width == 8 {
            (23, 184, 512)
        } else {
            (14, 168, 460)
        };
        let mut header = vec![0; 564];
        let mut put = |at: usize, bytes: &[u8]| header[at..at + bytes.len()].copy_from_slice(bytes);
        put(0, b"!BDN\0\0\0\0SM");
        put(10, &[version, 0, 19, 0, 1, 1]);
        put(root, &pack(&[(self.end, width), (0x4400, width)]));
        put(root + 4 * width, &[nodes, blocks].concat());
        put(sentinel - 256, &[0xff; 256]);
        put(sentinel, &[0x80, self.encoding as u8]);
        let sums = [(4, crc(&header[8..479])), (524, crc(&header[8..524]))];
        for (at, sum) in sums {
            header[at..at + 4].copy_from_slice(&pack(&[(sum, 4)]));
        }
        self.file.write_all_at(&header, 0)
    }
}

fn crc(bytes: &[u8]) -> u64 {
    let mut hasher = crc32fast::Hasher::new_with_initial(!0);
    hasher.update(bytes);
    (!hasher.finalize()).into()
}
