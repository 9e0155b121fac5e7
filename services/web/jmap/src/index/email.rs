//! The emails of an index.

use std::sync::Arc;

use postino_proto::store::v1::{CatalogEmail, CatalogLocation};

use super::keywords::Keywords;
use super::sorted::Keyed;

/// A visible email.
#[derive(Debug, Clone)]
pub(crate) struct Email {
    pub(crate) id: u64,
    pub(crate) thread: u64,
    pub(crate) received_ms: i64,
    pub(crate) size: u64,
    pub(crate) keywords: Keywords,
    pub(crate) created_mod_seq: u64,
    /// When it last became visible.
    pub(crate) appeared_mod_seq: u64,
    /// Its last change.
    pub(crate) mod_seq: u64,
    locations: Locations,
}

/// An IMAP message that shows an email.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Location {
    pub(crate) mailbox: u64,
    pub(crate) uid: u32,
}

#[derive(Debug, Clone)]
enum Locations {
    One(Location),
    Many(Arc<[Location]>),
}

impl Email {
    /// `None` if it is destroyed or not visible. `previous` are the keywords of a neighbour.
    pub(super) fn new(email: &CatalogEmail, previous: &Keywords) -> Option<Self> {
        let place = |at: &CatalogLocation| Location {
            mailbox: at.mailbox,
            uid: at.uid,
        };
        let first = email.location.as_ref()?;
        let locations = match email.more_locations.as_slice() {
            [] => Locations::One(place(first)),
            more => Locations::Many([first].into_iter().chain(more).map(place).collect()),
        };
        let keywords = email.flags.as_ref().map(|is| Keywords::new(is, previous));
        Some(Self {
            id: email.email,
            thread: email.thread,
            received_ms: email.received_ms,
            size: email.size,
            keywords: keywords.unwrap_or_default(),
            created_mod_seq: email.created_mod_seq,
            appeared_mod_seq: email.created_mod_seq.max(email.restored_mod_seq),
            mod_seq: email.mod_seq,
            locations,
        })
    }

    /// One message in each of its mailboxes. Never empty.
    pub(crate) fn locations(&self) -> &[Location] {
        match &self.locations {
            Locations::One(one) => std::slice::from_ref(one),
            Locations::Many(many) => many,
        }
    }

    pub(crate) fn is_in(&self, mailbox: u64) -> bool {
        self.locations().iter().any(|at| at.mailbox == mailbox)
    }

    /// The memory that it refers to. A list of keywords counts for each email that shares it.
    pub(super) fn heap_octets(&self) -> usize {
        let locations = match &self.locations {
            Locations::One(_) => 0,
            Locations::Many(many) => 16 + size_of_val::<[Location]>(many) + super::ALLOCATION,
        };
        locations + self.keywords.octets()
    }

    pub(super) fn member(&self) -> Member {
        (self.thread, self.received_ms, self.id)
    }

    pub(super) fn listings(&self) -> impl Iterator<Item = Listed> {
        self.locations().iter().map(|at| Listed {
            mailbox: at.mailbox,
            received_ms: self.received_ms,
            id: self.id,
            thread: self.thread,
        })
    }
}

impl Keyed for Email {
    type Key = u64;

    fn key(&self) -> u64 {
        self.id
    }
}

/// An email that is destroyed or not visible.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Gone {
    pub(crate) id: u64,
    pub(crate) thread: u64,
    pub(crate) created_mod_seq: u64,
    /// Its last change.
    pub(crate) mod_seq: u64,
}

impl Gone {
    pub(super) fn new(email: &CatalogEmail) -> Self {
        Self {
            id: email.email,
            thread: email.thread,
            created_mod_seq: email.created_mod_seq,
            mod_seq: email.mod_seq,
        }
    }
}

impl Keyed for Gone {
    type Key = u64;

    fn key(&self) -> u64 {
        self.id
    }
}

/// An email in its thread: thread, time of arrival, email.
pub(super) type Member = (u64, i64, u64);

impl Keyed for Member {
    type Key = Self;

    fn key(&self) -> Self {
        *self
    }
}

/// An email in the list of a mailbox.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Listed {
    mailbox: u64,
    pub(crate) received_ms: i64,
    pub(crate) id: u64,
    pub(crate) thread: u64,
}

impl Keyed for Listed {
    type Key = (u64, i64, u64);

    fn key(&self) -> Self::Key {
        (self.mailbox, self.received_ms, self.id)
    }
}
