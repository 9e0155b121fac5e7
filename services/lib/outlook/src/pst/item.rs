//! Property contexts, and the items that are made of them (MS-PST sections 2.3.3, 2.4.5 and 2.4.6).

use postino_mapi::{Attachment, Item, Key, MAX_DEPTH, Properties, Value};

use super::database::Database;
use super::heap::{self, Heap, is_subnode};
use super::node::Node;
use super::table::{Row, Table};
use crate::budget::Budget;
use crate::bytes::Fields;
use crate::names::Names;
use crate::value::{self, ATTACHMENT_DATA, OBJECT};
use crate::{Omissions, Result, damaged};

pub(super) const SUBJECT: u16 = 0x0037;
/// The original header, which has the author's SMTP address, and is usually a large value.
const HEADER: u16 = 0x007d;
const ATTACHMENTS: u32 = 0x671;
const RECIPIENTS: u32 = 0x692;

/// How much of an item is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Whole,
    /// Without attachments and large values, such as bodies.
    Envelope,
}

/// Reads one item, or one other object.
pub(super) struct Reader<'a> {
    database: &'a Database,
    names: &'a Names,
    budget: &'a Budget,
    extent: Extent,
    /// The items that the current one is attached to.
    ancestors: Vec<Node>,
    pub(super) omissions: Omissions,
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        database: &'a Database,
        names: &'a Names,
        budget: &'a Budget,
        extent: Extent,
    ) -> Self {
        Self {
            database,
            names,
            budget,
            extent,
            ancestors: Vec::new(),
            omissions: Omissions::default(),
        }
    }

    pub(super) fn item(&mut self, node: Node) -> Result<Item> {
        if self.ancestors.contains(&node) {
            return Err(damaged("an item is attached to itself"));
        }
        let mut item = Item {
            properties: self.properties(node)?.0,
            ..Item::default()
        };
        strip_subject_marker(&mut item.properties);
        if let Some((mut table, rows)) = self.table(node, RECIPIENTS, "the recipients")? {
            for (number, row) in (1..).zip(rows) {
                let read = table.read(row, self.names);
                item.recipients.extend(
                    self.omissions
                        .unless(|| format!("recipient {number}"), read)?,
                );
            }
        }
        if self.extent == Extent::Whole
            && let Some((_, rows)) = self.table(node, ATTACHMENTS, "the attachments")?
        {
            for (number, row) in (1..).zip(rows) {
                self.ancestors.push(node);
                let read = self.attachment(node, row.id);
                self.ancestors.pop();
                item.attachments.extend(
                    self.omissions
                        .unless(|| format!("attachment {number}"), read)?,
                );
            }
        }
        Ok(item)
    }

    fn table(&mut self, node: Node, id: u32, name: &str) -> Result<Option<(Table<'a>, Vec<Row>)>> {
        let open = |node| {
            let mut table = Table::open(self.database, node, self.budget)?;
            let rows = table.rows()?;
            Ok((table, rows))
        };
        let read = node
            .find(self.database, id)
            .and_then(|it| it.map(open).transpose());
        Ok(self.omissions.unless(|| name.to_owned(), read)?.flatten())
    }

    fn attachment(&mut self, item: Node, id: u32) -> Result<Attachment> {
        self.budget.spend(0)?;
        let node = item.child(self.database, id)?;
        let (properties, object) = self.properties(node)?;
        let is_wanted = value::holds_item(&properties) && self.ancestors.len() <= MAX_DEPTH;
        let item = match object.filter(|_| is_wanted) {
            Some(id) => Some(self.item(node.child(self.database, id)?)?),
            None => None,
        };
        Ok(Attachment { properties, item })
    }

    /// Also returns the id of the subnode with an attachment's object.
    pub(super) fn properties(&mut self, node: Node) -> Result<(Properties, Option<u32>)> {
        let mut heap = Heap::open(self.database, node, heap::PROPERTIES, self.budget)?;
        let (size, records) = heap.records(heap.root)?;
        let (mut properties, mut object) = (Properties::new(), None);
        for record in records.chunks_exact(size) {
            let (id, kind, reference) = (record.u16(0)?, record.u16(2)?, record.u32(4)?);
            self.budget.spend(0)?;
            let read = match (kind, value::width(kind)) {
                (OBJECT, _) if id == ATTACHMENT_DATA && reference != 0 => {
                    object = Some(heap.bytes(reference)?.u32(0)?);
                    continue;
                }
                (_, Some(..=4)) => value::single(kind, reference.to_le_bytes().to_vec()),
                // An object, `PtypUnspecified` or `PtypNull`.
                (OBJECT | 0 | 1, _) => continue,
                _ if self.extent == Extent::Envelope && is_subnode(reference) && id != HEADER => {
                    continue;
                }
                _ => heap.value(kind, reference),
            };
            properties.extend(self.names.key(id).zip(self.omissions.value(id, read)?));
        }
        Ok((properties, object))
    }
}

/// MS-PST section 2.5.3.1.1.1: a subject may start with 0x01 and the length of its prefix.
pub(super) fn strip_subject_marker(properties: &mut Properties) {
    match properties.get_mut(&Key::Tag(SUBJECT)) {
        Some(Value::Text(text)) if text.starts_with('\u{1}') => {
            *text = text.chars().skip(2).collect()
        }
        Some(Value::Text8(bytes)) if bytes.starts_with(&[1]) => {
            drop(bytes.drain(..bytes.len().min(2)))
        }
        _ => {}
    }
}
