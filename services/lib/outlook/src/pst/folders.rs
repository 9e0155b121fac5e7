//! The folder tree, and the special folders in it (MS-PST section 2.4.4, MS-OXOSFLD section 2.2).

use std::collections::{BTreeMap, BTreeSet};

use postino_mapi::{Key, Properties, Value};

use super::table::Table;
use super::{Pst, TYPE};
use crate::Result;
use crate::budget::Budget;
use crate::bytes::Fields;
use crate::value::{binary, integer, text};

const FOLDER: u32 = 0x02;
const ITEM: u32 = 0x04;
const STORE: u32 = 0x21;
const ROOT: u32 = 0x122;
const RECEIVE_FOLDERS: u32 = 0x62b;
/// The id that Outlook gives the top folder.
const USUAL_TOP: u32 = 0x8022;
/// Faults of the node B-tree that are listed.
const LISTED: usize = 20;

/// What a folder is for, according to the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// The parent of the folders that the user sees.
    Top,
    /// Receives mail.
    Inbox,
    /// Sent Items.
    Sent,
    /// Drafts.
    Drafts,
    /// Deleted Items.
    Trash,
    /// Junk Email.
    Junk,
    /// The main calendar.
    Calendar,
    /// The main contacts folder.
    Contacts,
}

/// Whether Outlook shows a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Visibility {
    /// It does, or the folder's place is lost.
    Shown,
    /// It holds Outlook's own data.
    Hidden,
    /// In Exchange's Recoverable Items: deleted for good, or an earlier version.
    Recoverable,
}

/// A folder. Search folders are left out: their items are in other folders.
#[derive(Debug)]
pub struct Folder {
    /// Its node id.
    pub id: u32,
    /// An index into [`Pst::folders`]. `None` for the top folder, and for those outside it.
    pub parent: Option<usize>,
    /// Any text; not unique.
    pub name: String,
    /// `PidTagContainerClass`, such as `IPF.Appointment`. May be empty.
    pub class: String,
    /// Exported and archive files declare few roles.
    pub role: Option<Role>,
    /// Children inherit it.
    pub visibility: Visibility,
    /// Node ids in ascending order, without associated items such as views and rules.
    pub items: Vec<u32>,
}

/// The content of the node B-tree.
#[derive(Default)]
pub(super) struct Nodes {
    /// The parent of each folder.
    parents: BTreeMap<u32, u32>,
    /// By folder.
    pub(super) items: BTreeMap<u32, Vec<u32>>,
    is_damaged: bool,
}

impl Pst {
    pub(super) fn scan(&mut self) -> Nodes {
        let (mut nodes, mut faults) = (Nodes::default(), 0);
        self.database.scan(&mut |node| match node {
            Ok((id, parent)) if id & TYPE == FOLDER => drop(nodes.parents.insert(id, parent)),
            Ok((id, parent)) if id & TYPE == ITEM => {
                nodes.items.entry(parent).or_default().push(id)
            }
            Ok(_) => {}
            Err(error) => {
                faults += 1;
                if faults <= LISTED {
                    self.damage
                        .push(format!("a part of the index of folders and items: {error}"));
                }
            }
        });
        if faults > LISTED {
            self.damage.push(format!(
                "{} more parts of the index are damaged",
                faults - LISTED
            ));
        }
        nodes.is_damaged = faults > 0;
        nodes
    }

    pub(super) fn read_folders(&mut self, mut nodes: Nodes) {
        let store = self.properties(STORE).unwrap_or_else(|error| {
            self.damage
                .push(format!("the list of special folders: {error}"));
            Properties::new()
        });
        self.key = binary(&store, 0x0ff9).unwrap_or_default().to_vec();
        let top = binary(&store, 0x35e0).and_then(|it| self.entry(it));
        let top = top
            .into_iter()
            .chain([USUAL_TOP])
            .find(|it| nodes.parents.contains_key(it));
        let top = top.unwrap_or(ROOT);
        let roles = self.roles(&store, top);

        let mut children = BTreeMap::<u32, Vec<u32>>::new();
        for (id, parent) in &nodes.parents {
            children.entry(*parent).or_default().push(*id);
        }
        // After the two trees come the folders whose parent is lost, and those that are lost themselves.
        let has_lost_parent = |it: &(&u32, &u32)| !nodes.parents.contains_key(it.1);
        let orphans = nodes.parents.iter().filter(has_lost_parent).map(|it| it.0);
        let rest = orphans
            .chain(nodes.parents.keys())
            .chain(nodes.items.keys());
        let starts: Vec<u32> = [top, ROOT].into_iter().chain(rest.copied()).collect();
        let mut seen = BTreeSet::new();
        for start in starts {
            let mut waiting = vec![(start, None)];
            while let Some((id, parent)) = waiting.pop() {
                if !seen.insert(id) {
                    continue;
                }
                let mut folder = self.folder(id, parent, &mut nodes);
                folder.role = roles.iter().find(|it| it.0 == id).map(|it| it.1);
                match id {
                    _ if id == top => folder.visibility = Visibility::Shown,
                    ROOT => folder.visibility = Visibility::Hidden,
                    _ => {}
                }
                let below = children.get(&id).into_iter().flatten().rev();
                waiting.extend(below.map(|child| (*child, Some(self.folders.len()))));
                self.folders.push(folder);
            }
        }
    }

    fn folder(&mut self, id: u32, parent: Option<usize>, nodes: &mut Nodes) -> Folder {
        let unnamed = format!("Folder {id:#x}");
        let properties = self.properties(id).unwrap_or_else(|error| {
            self.damage
                .push(format!("the name of {unnamed:?}: {error}"));
            // Not a mail folder, so it gets a mailbox only if it has a message.
            Properties::from([(Key::Tag(0x3613), Value::Text("Unknown".to_owned()))])
        });
        let mut items = nodes.items.remove(&id).unwrap_or_default();
        if nodes.is_damaged {
            let budget = Budget::new();
            let rows = self.contents(id, &budget).and_then(|mut it| it.rows());
            let listed = rows.iter().flatten().map(|row| row.id);
            items.extend(listed.filter(|it| self.database.node(*it).is_err()));
        }
        items.sort_unstable();
        items.dedup();
        items.shrink_to_fit();
        // `PidTagAttributeHidden`.
        let visibility = match integer(&properties, 0x10f4) {
            Some(1) => Visibility::Hidden,
            _ => parent.map_or(Visibility::Shown, |it| self.folders[it].visibility),
        };
        Folder {
            id,
            parent,
            name: text(&properties, 0x3001, self.context.code_page).unwrap_or(unnamed),
            class: text(&properties, 0x3613, None).unwrap_or_default(),
            role: None,
            visibility,
            items,
        }
    }

    /// Node ids with their roles. Of several for one folder, the first counts.
    fn roles(&self, store: &Properties, top: u32) -> Vec<(u32, Role)> {
        let inbox = self
            .inbox()
            .ok()
            .flatten()
            .filter(|it| ![ROOT, top].contains(it));
        let mut roles = vec![(top, Role::Top)];
        roles.extend(inbox.map(|it| (it, Role::Inbox)));
        let holders = inbox.into_iter().chain([ROOT]);
        let holders: Vec<Properties> = holders.flat_map(|it| self.properties(it)).collect();
        for (tag, role) in [
            (0x35e3, Role::Trash),
            (0x35e4, Role::Sent),
            (0x36d0, Role::Calendar),
            (0x36d1, Role::Contacts),
            (0x36d7, Role::Drafts),
            (0x36d8, Role::Junk),
        ] {
            let entry = |holder: &Properties| match holder.get(&Key::Tag(tag))? {
                Value::Binary(entry) => self.entry(entry),
                // `PidTagAdditionalRenEntryIds`.
                Value::List(entries) => match entries.get(4)? {
                    Value::Binary(entry) => self.entry(entry),
                    _ => None,
                },
                _ => None,
            };
            roles.extend(
                holders
                    .iter()
                    .chain([store])
                    .find_map(entry)
                    .map(|it| (it, role)),
            );
        }
        roles
    }

    /// The folder that receives the class `IPM`, or else all classes.
    fn inbox(&self) -> Result<Option<u32>> {
        let budget = Budget::new();
        let mut table = Table::open(
            &self.database,
            self.database.node(RECEIVE_FOLDERS)?,
            &budget,
        )?;
        let mut inbox = None;
        for row in table.rows()? {
            let cells = table.read(row, &self.names)?;
            let folder = integer(&cells, 0x6605).map(|it| it as u32);
            match text(&cells, 0x001a, None).unwrap_or_default().as_str() {
                "IPM" => return Ok(folder),
                "" => inbox = folder,
                _ => {}
            }
        }
        Ok(inbox)
    }

    /// The node of an entry id (MS-PST section 2.4.3.2). An export may hold those of its source.
    fn entry(&self, entry: &[u8]) -> Option<u32> {
        let is_own = entry.len() == 24 && (self.key.is_empty() || entry[4..20] == self.key);
        entry.u32(20).ok().filter(|_| is_own)
    }
}
