//! The order of lookups for one address.

use crate::name::{Name, untagged};

/// Why an address is resolved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Where its mail goes. Tags, the catch-all, the postmaster, the old server and all targets of an alias count.
    Delivery,
    /// Which one account or group it belongs to, as a target or an attendee. Tags and aliases with one target count.
    Target,
    /// Which account or group it names for rights. Only aliases with one target count.
    Principal,
}

/// The form in which an address is looked up, in the order of the lookups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// The whole address.
    Exact,
    /// The address without its `+tag`.
    WithoutTag,
    /// `@domain`.
    CatchAll,
}

/// What the directory holds for a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// The domain is not hosted.
    Outside,
    /// The domain is hosted, and does not have the name.
    Absent,
    /// An account that is active or being created.
    Account(u64),
    /// An account that is being removed. It still holds its address, but takes no mail.
    Removing(u64),
    /// A group.
    Group(u64),
    /// A group without an address. It has a name for rights, but takes no mail.
    Unaddressed(u64),
    /// The stored targets of an alias or a catch-all. An address in a domain alias is an alias too.
    Alias(Vec<String>),
}

/// The result of one lookup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// What the directory holds.
    pub entry: Entry,
    /// Whether the domain is split, or is a domain alias of a split one.
    pub is_split: bool,
}

impl From<Entry> for Answer {
    fn from(entry: Entry) -> Self {
        Self {
            entry,
            is_split: false,
        }
    }
}

/// What takes an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Taker {
    /// The account with this id.
    Account(u64),
    /// The group with this id.
    Group(u64),
    /// An alias or the catch-all, with its stored targets.
    Alias(Vec<String>),
    /// The server of a domain that is not hosted.
    Outside,
    /// The postmaster that routing chooses (RFC 5321 section 4.5.1).
    Postmaster,
    /// The old server of a split domain.
    OldServer,
    /// The address is unknown.
    Nobody,
}

/// The lookups for one address.
#[derive(Debug, Clone)]
pub struct Search {
    address: Name,
    purpose: Purpose,
    form: Form,
}

impl Search {
    /// Starts with the whole address.
    pub fn new(address: Name, purpose: Purpose) -> Self {
        Self {
            address,
            purpose,
            form: Form::Exact,
        }
    }

    /// The address that is resolved.
    pub fn address(&self) -> &Name {
        &self.address
    }

    /// The form of the current question, or of the last one once there is a taker.
    pub fn form(&self) -> Form {
        self.form
    }

    /// The name to look up.
    pub fn question(&self) -> Name {
        let Name { domain, local_part } = &self.address;
        match self.form {
            Form::Exact => self.address.clone(),
            Form::WithoutTag => Name::new(domain, untagged(local_part)),
            Form::CatchAll => Name::new(domain, ""),
        }
    }

    /// Moves to the next form. Returns false if the purpose allows no other.
    pub fn advance(&mut self) -> bool {
        self.form = match (self.form, self.purpose) {
            (Form::Exact, Purpose::Delivery | Purpose::Target) if self.address.has_tag() => {
                Form::WithoutTag
            }
            (Form::Exact | Form::WithoutTag, Purpose::Delivery) => Form::CatchAll,
            _ => return false,
        };
        true
    }

    /// Takes the answer to [`Self::question`]. `None` means that there is another question.
    pub fn answer(&mut self, answer: Answer) -> Option<Taker> {
        let is_delivery = self.purpose == Purpose::Delivery;
        match answer.entry {
            Entry::Outside => Some(Taker::Outside),
            Entry::Absent => self.pass_over(answer.is_split),
            Entry::Removing(_) if is_delivery => self.pass_over(answer.is_split),
            Entry::Unaddressed(_) if is_delivery => Some(self.fallback(answer.is_split)),
            Entry::Account(id) | Entry::Removing(id) => Some(Taker::Account(id)),
            Entry::Group(id) | Entry::Unaddressed(id) => Some(Taker::Group(id)),
            Entry::Alias(targets) => Some(Taker::Alias(targets)),
        }
    }

    fn pass_over(&mut self, is_split: bool) -> Option<Taker> {
        (!self.advance()).then(|| self.fallback(is_split))
    }

    /// The taker of an address that no entry takes.
    fn fallback(&self, is_split: bool) -> Taker {
        match self.purpose {
            Purpose::Delivery if self.address.is_postmaster() => Taker::Postmaster,
            Purpose::Delivery if is_split && self.address.is_plain() => Taker::OldServer,
            _ => Taker::Nobody,
        }
    }
}
