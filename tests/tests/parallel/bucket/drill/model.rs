//! What the cluster and each backup must hold, and what each id has meant.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use postino_tests::ALICE;
use postino_tests::letter::letter;

/// Each message is this much longer than the one before, so that its size names it even without its body.
const SIZE_STEP: usize = 4096;

#[derive(Clone)]
pub(super) struct Message {
    /// Counts the messages of all histories.
    pub(super) number: usize,
    pub(super) content: Vec<u8>,
    /// Its only body is in an object of its own.
    pub(super) is_in_bucket: bool,
    /// The UIDL, once a client has seen it.
    pub(super) uidl: Option<String>,
}

impl Message {
    pub(super) fn new(number: usize, to: &str) -> Self {
        Self {
            number,
            content: letter(&message_id(number), ALICE, to, (number + 1) * SIZE_STEP),
            is_in_bucket: false,
            uidl: None,
        }
    }
}

pub(super) fn message_id(number: usize) -> String {
    format!("drill-{number}@e2e.test")
}

/// The number of the message that has this size with its trace fields.
pub(super) fn number_of(size: usize) -> usize {
    (size / SIZE_STEP).saturating_sub(1)
}

#[derive(Clone)]
pub(super) struct Person {
    /// Counts the people of all histories.
    pub(super) number: usize,
    pub(super) address: String,
    pub(super) scim_id: String,
    pub(super) is_held: bool,
    pub(super) inbox: Vec<Message>,
    /// The messages that were deleted under the hold.
    pub(super) kept: Vec<Message>,
}

/// One history of the cluster.
#[derive(Clone, Default)]
pub(super) struct World {
    pub(super) people: Vec<Person>,
    /// Counts the addresses. After a restore, other people get the addresses of the lost time.
    addresses: usize,
    /// The messages that were deleted, or whose owner was. The store may still have them.
    pub(super) deleted: BTreeSet<usize>,
}

impl World {
    pub(super) fn next_address(&mut self) -> String {
        self.addresses += 1;
        format!("user{}@example.org", self.addresses)
    }

    pub(super) fn messages(&self) -> impl Iterator<Item = &Message> {
        self.people.iter().flat_map(|person| &person.inbox)
    }
}

pub(super) struct Backup {
    pub(super) path: PathBuf,
    pub(super) world: World,
    /// The messages whose objects are in the backup.
    pub(super) copied: BTreeSet<usize>,
}

/// What holds across all histories.
#[derive(Default)]
pub(super) struct Ledger {
    pub(super) messages: usize,
    /// The SCIM id of each person.
    pub(super) scim_ids: Vec<String>,
    /// The size of each archived message's object, unless the message was stored again since.
    pub(super) objects: BTreeMap<usize, u64>,
    /// The messages whose objects were deleted.
    pub(super) destroyed: BTreeSet<usize>,
    meanings: BTreeMap<String, String>,
    faults: Vec<String>,
}

impl Ledger {
    pub(super) fn is_lost(&self, message: &Message) -> bool {
        message.is_in_bucket && self.destroyed.contains(&message.number)
    }

    pub(super) fn has_lost(&self, world: &World) -> bool {
        world.messages().any(|message| self.is_lost(message))
    }

    /// Whether a backup lacks a body; `None` if that depends on which deleted messages it still has.
    pub(super) fn lacks(&self, backup: &Backup) -> Option<bool> {
        let mut messages = backup.world.messages();
        let lacks = messages.any(|it| self.is_lost(it) && !backup.copied.contains(&it.number));
        (lacks || backup.world.deleted.is_disjoint(&self.destroyed)).then_some(lacks)
    }

    /// Records what a client takes an id for.
    pub(super) fn note(&mut self, id: String, meaning: String) {
        let known = self.meanings.entry(id.clone()).or_insert(meaning.clone());
        let fault = format!("{id} meant {known}, and now means {meaning}");
        let is_same = *known == meaning;
        self.expect(is_same, fault);
    }

    /// Records a fault, unless `holds`. The drill goes on, so that one fault hides no other.
    pub(super) fn expect(&mut self, holds: bool, fault: String) {
        if !holds && !self.faults.contains(&fault) {
            println!("fault: {fault}");
            self.faults.push(fault);
        }
    }

    pub(super) fn faults(&self) -> &[String] {
        &self.faults
    }
}
