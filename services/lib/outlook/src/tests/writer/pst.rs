//! Writes a PST file, one item at a time.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;

use outlook_pst::ndb::header::NdbCryptMethod;
use postino_mapi::{Item, Key, Properties, Value};

use super::database::{Database, Node, Subnodes};
use super::heap::Heap;
use super::{Names, pack, tags, text};

pub(crate) const ROOT: u32 = 0x122;
pub(crate) const TOP: u32 = 0x8022;
/// The widths of the two formats.
pub(crate) const UNICODE: usize = 8;
pub(crate) const ANSI: usize = 4;
const KEY: [u8; 16] = *b"0123456789abcdef";

pub(crate) struct Writer {
    database: Database,
    names: Names,
    /// The properties of the store.
    pub(crate) store: Properties,
    pub(crate) inbox: u32,
    /// The parent and the properties of each.
    pub(crate) folders: BTreeMap<u32, (u32, Properties)>,
    contents: BTreeMap<u32, Vec<(u32, Properties)>>,
    last_item: u32,
}

/// A folder's entry id.
pub(crate) fn entry(id: u32) -> Value {
    Value::Binary([&[0; 4], &KEY[..], &pack(&[(id.into(), 4)])].concat())
}

impl Writer {
    pub(crate) fn create(path: &Path, width: usize) -> io::Result<Self> {
        let encoding = if width == ANSI {
            NdbCryptMethod::Permute
        } else {
            NdbCryptMethod::Cyclic
        };
        let top = tags([(0x3001, text("Top of Outlook data file"))]);
        Ok(Self {
            database: Database::new(File::create(path)?, width, encoding),
            names: Names::default(),
            store: tags([
                (0x0ff9, Value::Binary(KEY.to_vec())),
                (0x3001, text("Test")),
                (0x35e0, entry(TOP)),
            ]),
            inbox: ROOT,
            folders: [
                (ROOT, (ROOT, tags([(0x3001, text(""))]))),
                (TOP, (ROOT, top)),
            ]
            .into(),
            contents: BTreeMap::new(),
            last_item: 0x20_0004,
        })
    }

    pub(crate) fn folder(&mut self, parent: u32, name: &str, class: &str) -> u32 {
        let id = TOP + 32 * self.folders.len() as u32;
        self.folders.insert(
            id,
            (parent, tags([(0x3001, text(name)), (0x3613, text(class))])),
        );
        id
    }

    /// Returns the offset of the item's first block.
    pub(crate) fn add(&mut self, folder: u32, item: &Item) -> io::Result<u64> {
        let (start, node) = (self.database.end, self.item(item)?);
        self.last_item += 32;
        self.database.nodes.insert(self.last_item, (node, folder));
        let subject = item.properties.get_key_value(&Key::Tag(0x0037));
        let row = subject
            .map(|(key, value)| (key.clone(), value.clone()))
            .into_iter()
            .collect();
        self.contents
            .entry(folder)
            .or_default()
            .push((self.last_item, row));
        Ok(start)
    }

    fn item(&mut self, item: &Item) -> io::Result<Node> {
        let (mut subnodes, mut rows) = (Subnodes::new(), Vec::new());
        for (index, attachment) in (0..).zip(&item.attachments) {
            let (id, mut own) = (0x8025 + 32 * index, Subnodes::new());
            if let Some(item) = &attachment.item {
                own.insert(0x20_0024, self.item(item)?);
            }
            let object = own.keys().next().copied();
            subnodes.insert(
                id,
                self.heap(own).properties(&attachment.properties, object)?,
            );
            rows.push((id, Properties::new()));
        }
        if !rows.is_empty() {
            subnodes.insert(0x671, self.table(&rows)?);
        }
        subnodes.insert(
            0x692,
            self.table(&Vec::from_iter((0..).zip(item.recipients.clone())))?,
        );
        self.heap(subnodes).properties(&item.properties, None)
    }

    fn heap(&mut self, subnodes: Subnodes) -> Heap<'_> {
        Heap::new(&mut self.database, &mut self.names, subnodes)
    }

    fn table(&mut self, rows: &[(u32, Properties)]) -> io::Result<Node> {
        self.heap(Subnodes::new()).table(rows)
    }

    fn put(&mut self, id: u32, parent: u32, properties: &Properties) -> io::Result<()> {
        let node = self.heap(Subnodes::new()).properties(properties, None)?;
        self.database.nodes.insert(id, (node, parent));
        Ok(())
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        let receiver = tags([
            (0x001a, text("IPM")),
            (0x6605, Value::Integer(self.inbox.into())),
        ]);
        let (folders, mut tables) = (self.folders.clone(), vec![(0x62b, vec![(1, receiver)])]);
        for (id, (parent, properties)) in &folders {
            self.put(*id, *parent, properties)?;
            let children = folders.iter().filter(|it| it.1.0 == *id && it.0 != id);
            tables.push((
                id + 11,
                children.map(|it| (*it.0, it.1.1.clone())).collect(),
            ));
            tables.push((id + 12, self.contents.remove(id).unwrap_or_default()));
            tables.push((id + 13, Vec::new()));
        }
        for (id, rows) in tables {
            let node = self.table(&rows)?;
            self.database.nodes.insert(id, (node, 0));
        }
        self.put(0x21, 0, &self.store.clone())?;
        let [guids, entries, strings] = self.names.streams().map(Value::Binary);
        self.put(
            0x61,
            0,
            &tags([
                (1, Value::Integer(251)),
                (2, guids),
                (3, entries),
                (4, strings),
            ]),
        )?;
        self.database.finish()
    }
}
