//! A PST file's header, its two B-trees, and its blocks (MS-PST section 2.2.2).
//!
//! `outlook-pst` 1.2 only checks and decodes data blocks here. Its other layers do not suit large or damaged
//! files: it keeps every B-tree page that it has read, follows cycles in B-trees and data trees until the
//! stack overflows, panics on a wrong block size, loads whole tables, and cannot read attached messages.

use std::cell::RefCell;
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Cursor};
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use outlook_pst::ndb::block::{AnsiDataTree, Block, DataTree, UnicodeDataTree};
use outlook_pst::ndb::block_ref::{AnsiBlockRef, UnicodeBlockRef};
use outlook_pst::ndb::byte_index::{AnsiByteIndex, UnicodeByteIndex};
use outlook_pst::ndb::header::NdbCryptMethod;
use outlook_pst::ndb::page::{AnsiBlockBTreeEntry, UnicodeBlockBTreeEntry};

use super::node::Node;
use crate::bytes::Fields;
use crate::{Error, Result, damaged};

const PAGE: usize = 512;
const BLOCK: usize = 8192;
/// Pages that stay in memory.
const CACHED: usize = 2048;
/// The highest level of a B-tree page.
const MAX_LEVEL: u8 = 8;
const BLOCK_TREE: u8 = 0x80;
const NODE_TREE: u8 = 0x81;

const NOT_PST: &str = "not a PST file; if it is compressed, decompress it first";
const OST: &str = "an OST file, Outlook's offline cache, cannot be imported; export a PST file from \
    Outlook, or convert the file with `readpst -r` and import the result";
const VERSION: &str = "this version of the PST format is not supported; export the file again from \
    Outlook, or try to convert it with `readpst -r`";
const ENCRYPTED: &str = "the PST file has an unsupported encryption, such as Windows Information \
    Protection; export an unprotected copy from Outlook, or try to convert it with `readpst -r`";

pub(super) struct Database {
    file: File,
    pub(super) size: u64,
    /// The size that the header states.
    pub(super) stated_size: u64,
    /// Bytes of a block id or an offset: 8 in Unicode files, 4 in ANSI files.
    pub(super) width: usize,
    encoding: NdbCryptMethod,
    /// The offsets of the B-trees' roots.
    nodes: u64,
    blocks: u64,
    pages: RefCell<HashMap<u64, Arc<Page>>>,
}

struct Page {
    kind: u8,
    level: u8,
    entries: Vec<u8>,
    entry_size: usize,
    has_valid_checksum: bool,
}

/// Takes each node's id and its parent's, or the reason why a part of the tree is unreliable.
pub(super) type Visitor<'a> = dyn FnMut(Result<(u32, u32)>) + 'a;

impl Database {
    pub(super) fn new(file: File) -> Result<Self> {
        let size = file.metadata()?.len();
        let mut header = vec![0; size.min(564) as usize];
        file.read_exact_at(&mut header, 0)?;
        if !header.starts_with(b"!BDN") {
            return Err(Error::Unsupported(NOT_PST));
        }
        let (width, root, encoding) = match (header.part(8, 2)?, header.u16(10)?) {
            (b"SO", _) | (_, 36) => return Err(Error::Unsupported(OST)),
            (_, 14 | 15) => (4, 168, header.u8(461)?),
            (_, 21 | 23 | 37) => (8, 184, header.u8(513)?),
            _ => return Err(Error::Unsupported(VERSION)),
        };
        Ok(Self {
            file,
            size,
            stated_size: header.uint(root, width)?,
            width,
            encoding: match encoding {
                0 => NdbCryptMethod::None,
                1 => NdbCryptMethod::Permute,
                2 => NdbCryptMethod::Cyclic,
                _ => return Err(Error::Unsupported(ENCRYPTED)),
            },
            nodes: header.uint(root + 5 * width, width)?,
            blocks: header.uint(root + 7 * width, width)?,
            pages: RefCell::default(),
        })
    }

    /// The most data in one block.
    pub(super) fn block_capacity(&self) -> usize {
        BLOCK - 8 - self.width
    }

    pub(super) fn node(&self, id: u32) -> Result<Node> {
        let entry = self.find(self.nodes, NODE_TREE, id.into())?;
        let entry = entry.ok_or_else(|| damaged(format!("node {id:#x} is not in the index")))?;
        Node::of_entry(&entry, self.width)
    }

    /// Visits all nodes in the order of their ids.
    pub(super) fn scan(&self, visit: &mut Visitor<'_>) {
        // More visits than pages mean that pages are shared.
        let mut allowance = self.size / PAGE as u64;
        let mut waiting = vec![(self.nodes, MAX_LEVEL + 1)];
        while let Some((offset, above)) = waiting.pop() {
            if allowance == 0 {
                return visit(Err(damaged("the index has a loop")));
            }
            allowance -= 1;
            if let Err(error) = self.scan_page(offset, above, &mut waiting, visit) {
                visit(Err(error));
            }
        }
    }

    fn scan_page(
        &self,
        offset: u64,
        above: u8,
        waiting: &mut Vec<(u64, u8)>,
        visit: &mut Visitor<'_>,
    ) -> Result<()> {
        let (page, width) = (self.page(offset, NODE_TREE, above)?, self.width);
        let entries = page.entries.chunks_exact(page.entry_size);
        if page.level > 0 {
            for entry in entries.rev() {
                waiting.push((entry.uint(2 * width, width)?, page.level));
            }
        } else {
            for entry in entries {
                visit(Ok((entry.u32(0)?, entry.u32(3 * width)?)));
            }
        }
        // The entries are used all the same: most are intact, and each block has its own checksum.
        match page.has_valid_checksum {
            true => Ok(()),
            false => Err(damaged(format!(
                "the index page at {offset} has a wrong checksum"
            ))),
        }
    }

    /// A block's data, checked and decoded.
    pub(super) fn block(&self, id: u64) -> Result<Vec<u8>> {
        // MS-PST section 2.2.2.2: readers ignore the lowest bit.
        let (id, width) = (id & !1, self.width);
        let invalid = |why: &str| damaged(format!("block {id:#x} {why}"));
        let entry = self.find(self.blocks, BLOCK_TREE, id)?;
        let entry = entry.ok_or_else(|| invalid("is not in the index"))?;
        let size = entry.u16(2 * width)?;
        if usize::from(size) > self.block_capacity() {
            return Err(invalid("is too large"));
        }
        let length = (usize::from(size) + 8 + width).next_multiple_of(64);
        let mut raw = self.read(entry.uint(width, width)?, length)?;
        let (stated_id, checksum) = self.trailer(&raw)?;
        if stated_id & !1 != id {
            return Err(invalid("is overwritten"));
        }
        if is_internal(id) || size == 0 {
            raw.truncate(size.into());
            let is_valid = crc(&raw) == checksum;
            return is_valid
                .then_some(raw)
                .ok_or_else(|| invalid("has a wrong checksum"));
        }
        self.decode(id, size, raw)
            .map_err(|_| invalid("has a wrong checksum"))
    }

    fn decode(&self, id: u64, size: u16, raw: Vec<u8>) -> io::Result<Vec<u8>> {
        let raw = &mut Cursor::new(raw);
        if self.width == 8 {
            let place = UnicodeBlockRef::new(id.into(), UnicodeByteIndex::new(0));
            let entry = UnicodeBlockBTreeEntry::new(place, size);
            if let DataTree::Leaf(block) = UnicodeDataTree::read(raw, self.encoding, &entry)? {
                return Ok(block.data().to_vec());
            }
        } else {
            let place = AnsiBlockRef::new((id as u32).into(), AnsiByteIndex::new(0));
            let entry = AnsiBlockBTreeEntry::new(place, size);
            if let DataTree::Leaf(block) = AnsiDataTree::read(raw, self.encoding, &entry)? {
                return Ok(block.data().to_vec());
            }
        }
        Err(io::ErrorKind::InvalidData.into())
    }

    /// The id and the checksum at the end of a page or a block.
    fn trailer(&self, raw: &[u8]) -> Result<(u64, u32)> {
        let end = raw.len();
        Ok(match self.width {
            8 => (raw.uint(end - 8, 8)?, raw.u32(end - 12)?),
            _ => (raw.uint(end - 8, 4)?, raw.u32(end - 4)?),
        })
    }

    /// The leaf entry with this key.
    fn find(&self, root: u64, kind: u8, key: u64) -> Result<Option<Vec<u8>>> {
        // The upper half of a node id is padding.
        let key_width = if kind == NODE_TREE { 4 } else { self.width };
        let key_of = |entry: &[u8]| entry.uint(0, key_width).unwrap_or(u64::MAX);
        let mut page = self.page(root, kind, MAX_LEVEL + 1)?;
        loop {
            let mut entries = page.entries.chunks_exact(page.entry_size);
            if page.level == 0 {
                return Ok(entries.find(|it| key_of(it) == key).map(<[u8]>::to_vec));
            }
            let Some(entry) = entries.rfind(|it| key_of(it) <= key) else {
                return Ok(None);
            };
            page = self.page(entry.uint(2 * self.width, self.width)?, kind, page.level)?;
        }
    }

    /// A page whose level is below `above`, so that no descent has a cycle.
    fn page(&self, offset: u64, kind: u8, above: u8) -> Result<Arc<Page>> {
        let mut pages = self.pages.borrow_mut();
        if pages.len() >= CACHED {
            pages.clear();
        }
        let page = match pages.get(&offset) {
            Some(page) => Arc::clone(page),
            None => {
                let page = Arc::new(self.read_page(offset)?);
                pages.insert(offset, Arc::clone(&page));
                page
            }
        };
        match page.kind == kind && page.level < above && page.entry_size >= 3 * self.width {
            true => Ok(page),
            false => Err(damaged(format!(
                "the index page at {offset} is overwritten"
            ))),
        }
    }

    fn read_page(&self, offset: u64) -> Result<Page> {
        let raw = self.read(offset, PAGE)?;
        let (counts, trailer) = if self.width == 8 {
            (488, 496)
        } else {
            (496, 500)
        };
        let (count, entry_size) = (usize::from(raw[counts]), usize::from(raw[counts + 2]));
        Ok(Page {
            kind: raw[trailer],
            level: raw[counts + 3],
            entries: raw[..counts.min(count * entry_size)].to_vec(),
            entry_size,
            has_valid_checksum: crc(&raw[..trailer]) == self.trailer(&raw)?.1,
        })
    }

    fn read(&self, offset: u64, length: usize) -> Result<Vec<u8>> {
        if offset.saturating_add(length as u64) > self.size {
            return Err(damaged("its data is past the end of the file"));
        }
        let mut raw = vec![0; length];
        self.file.read_exact_at(&mut raw, offset)?;
        Ok(raw)
    }
}

/// Whether a block lists other blocks.
pub(super) fn is_internal(block: u64) -> bool {
    block & 2 != 0
}

/// MS-PST section 5.3: CRC-32 without its two inversions.
fn crc(bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(!0);
    hasher.update(bytes);
    !hasher.finalize()
}
