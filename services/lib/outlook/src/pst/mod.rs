//! PST files, in the Unicode and the ANSI format (MS-PST).
//!
//! The node B-tree says which folders and items exist, so a damaged table loses nothing. A folder's
//! contents table only names the items that the B-tree has lost.

mod database;
mod folders;
mod heap;
mod item;
mod node;
mod table;

use std::collections::BTreeMap;
use std::fs::File;

use postino_mapi::{Context, Properties, windows_code_page};

use crate::budget::Budget;
use crate::names::Names;
use crate::{Parsed, Result, damaged, value};
use database::Database;
pub use folders::{Folder, Role, Visibility};
use item::{Extent, Reader, SUBJECT, strip_subject_marker};
use table::Table;

const NAME_MAP: u32 = 0x61;
/// The lowest five bits of a node id are its type (MS-PST section 2.2.2.1).
const TYPE: u32 = 0x1f;
const CONTENTS_TABLE: u32 = 0x0e;
/// `PidTagMessageCodepage` and `PidTagInternetCodepage`.
const CODE_PAGES: [u16; 2] = [0x3ffd, 0x3fde];

/// An open PST file. It holds 4 bytes for each item, and reads the items on demand.
pub struct Pst {
    database: Database,
    names: Names,
    /// Parents precede their children.
    pub folders: Vec<Folder>,
    /// For converting the items.
    pub context: Context,
    /// The file's `PidTagRecordKey`, which its entry ids contain.
    key: Vec<u8>,
    /// Damage that is not that of one item.
    pub damage: Vec<String>,
    /// Whether the named properties are lost, so that no item has them.
    pub lacks_names: bool,
}

impl Pst {
    /// Reads the folders, and the addresses in all items. `code_page` is that of 8-bit strings whose item
    /// names none; the default is the most common one in the file.
    pub fn open(file: File, code_page: Option<u32>) -> Result<Self> {
        let mut pst = Self {
            database: Database::new(file)?,
            names: Names::default(),
            folders: Vec::new(),
            context: Context::default(),
            key: Vec::new(),
            damage: Vec::new(),
            lacks_names: true,
        };
        let Database {
            size, stated_size, ..
        } = pst.database;
        if size < stated_size {
            pst.damage.push(format!(
                "the file is truncated: it has {size} of {stated_size} bytes"
            ));
        }
        let nodes = pst.scan();
        match pst.read_names() {
            Ok(names) => (pst.names, pst.lacks_names) = (names, false),
            Err(error) => pst.damage.push(format!(
                "the named properties, which hold the times of events and the addresses of contacts: {error}"
            )),
        }
        let common = pst.survey(nodes.items.values().flatten());
        pst.context.code_page = code_page.or(common);
        pst.read_folders(nodes);
        Ok(pst)
    }

    /// Reads an item of [`Folder::items`].
    pub fn item(&self, id: u32) -> Result<Parsed> {
        self.read(id, Extent::Whole)
    }

    /// The subjects that a folder's table has for these items, which are in ascending order. It names items
    /// that cannot be read.
    pub fn subjects(&self, folder: &Folder, items: &[u32]) -> BTreeMap<u32, String> {
        let (budget, mut subjects) = (Budget::new(), BTreeMap::new());
        let Ok(mut table) = self.contents(folder.id, &budget) else {
            return subjects;
        };
        for row in table.rows().unwrap_or_default() {
            if items.binary_search(&row.id).is_ok()
                && let Ok(mut cells) = table.read(row, &self.names)
            {
                strip_subject_marker(&mut cells);
                let subject = value::text(&cells, SUBJECT, self.context.code_page);
                subjects.extend(subject.map(|it| (row.id, it)));
            }
        }
        subjects
    }

    fn contents<'a>(&'a self, folder: u32, budget: &'a Budget) -> Result<Table<'a>> {
        let node = self.database.node(folder & !TYPE | CONTENTS_TABLE)?;
        Table::open(&self.database, node, budget)
    }

    fn read(&self, id: u32, extent: Extent) -> Result<Parsed> {
        let budget = Budget::new();
        let mut reader = Reader::new(&self.database, &self.names, &budget, extent);
        Ok(Parsed {
            item: reader.item(self.database.node(id)?)?,
            omissions: reader.omissions.0,
        })
    }

    /// The properties of a node that is no item. All must be readable.
    fn properties(&self, id: u32) -> Result<Properties> {
        let budget = Budget::new();
        let mut reader = Reader::new(&self.database, &self.names, &budget, Extent::Whole);
        let (properties, _) = reader.properties(self.database.node(id)?)?;
        match reader.omissions.0.is_empty() {
            true => Ok(properties),
            false => Err(damaged(format!("node {id:#x} lacks a value"))),
        }
    }

    fn read_names(&self) -> Result<Names> {
        let map = self.properties(NAME_MAP)?;
        let [guids, entries, strings] =
            [2, 3, 4].map(|id| value::binary(&map, id).unwrap_or_default());
        Ok(Names::new(guids, entries, strings))
    }

    /// Learns the addresses of all items, and returns their most common code page.
    fn survey<'a>(&mut self, items: impl Iterator<Item = &'a u32>) -> Option<u32> {
        let mut counts = CODE_PAGES.map(|_| BTreeMap::<u32, u64>::new());
        for id in items {
            // The damage is reported when the item is read again.
            let Ok(Parsed { item, .. }) = self.read(*id, Extent::Envelope) else {
                continue;
            };
            self.context.directory.learn(&item);
            for (counts, tag) in counts.iter_mut().zip(CODE_PAGES) {
                let page = value::integer(&item.properties, tag).and_then(|it| it.try_into().ok());
                if let Some(page) = page.and_then(windows_code_page) {
                    *counts.entry(page).or_default() += 1;
                }
            }
        }
        let common = counts.iter().find_map(|it| it.iter().max_by_key(|it| it.1));
        common.map(|(page, _)| *page)
    }
}
