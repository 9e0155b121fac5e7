//! What the cluster should hold. Everything belongs to a person's number, and nothing to an address.

use std::collections::{BTreeMap, BTreeSet};

/// A group for any sender. It has the first person, and the one who moves in from the old server.
pub(super) const BOARD: &str = "board@commands.test";

/// What manages a person's account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Commands,
    Ldap,
    Scim,
    /// The command line, in the domain of the LDAP directory.
    Unlinked,
    /// Another organisation's directory, on the same LDAP server.
    Foreign,
}

impl Source {
    pub(super) fn domain(self) -> &'static str {
        match self {
            Self::Commands => "commands.test",
            Self::Ldap | Self::Unlinked => "ldap.test",
            Self::Scim => "scim.test",
            Self::Foreign => "foreign.test",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Active,
    Disabled,
    Offboarded,
    Removed,
}

#[derive(Debug, Clone)]
pub(super) struct Person {
    pub(super) number: usize,
    pub(super) source: Source,
    pub(super) address: String,
    pub(super) password: String,
    pub(super) scim_id: String,
    pub(super) state: State,
    /// The person who gets a copy of this one's mail.
    pub(super) forwards_to: Option<usize>,
    /// Whether a Sieve script copies the mail to a private address.
    pub(super) redirects: bool,
    /// Those who may read INBOX; read the calendar; send from the person's addresses.
    pub(super) readers: BTreeSet<usize>,
    pub(super) calendar_readers: BTreeSet<usize>,
    pub(super) senders: BTreeSet<usize>,
    /// The subjects of the probes in INBOX.
    pub(super) inbox: Vec<String>,
}

#[derive(Debug, Clone)]
pub(super) struct Meeting {
    pub(super) uid: String,
    pub(super) organiser: usize,
    pub(super) attendee: usize,
    /// Those whom the attendee's mail has reached since the invitation.
    pub(super) informed: BTreeSet<usize>,
}

/// The person who was added to [`BOARD`] before their account existed.
#[derive(Debug, Clone)]
pub(super) struct Mover {
    pub(super) person: usize,
    /// The address that the group was given.
    pub(super) address: String,
    /// Whether the person's mail still goes to the old server.
    pub(super) waits: bool,
}

#[derive(Default)]
pub(super) struct World {
    pub(super) step: usize,
    pub(super) people: Vec<Person>,
    /// Every address that was ever used, with the person whom it stands for.
    pub(super) addresses: BTreeMap<String, Option<usize>>,
    pub(super) meetings: Vec<Meeting>,
    /// The number of messages that the private addresses have got.
    pub(super) redirected: usize,
    pub(super) mover: Option<Mover>,
    /// The number of messages that the old server has got.
    pub(super) passed_on: usize,
}

pub(super) fn with_tag(address: &str) -> String {
    address.replace('@', "+tag@")
}

impl World {
    /// Adds a person at an address, or else at a new one.
    pub(super) fn hire(&mut self, source: Source, address: Option<String>) -> Person {
        let number = self.people.len();
        let address = address.unwrap_or_else(|| self.new_address(source));
        self.addresses.insert(address.clone(), Some(number));
        self.people.push(Person {
            number,
            source,
            address,
            password: format!("Heron-quilt-{number}-lantern"),
            scim_id: String::new(),
            state: State::Active,
            forwards_to: None,
            redirects: false,
            readers: BTreeSet::new(),
            calendar_readers: BTreeSet::new(),
            senders: BTreeSet::new(),
            inbox: Vec::new(),
        });
        self.people[number].clone()
    }

    pub(super) fn new_address(&self, source: Source) -> String {
        format!("a{}@{}", self.addresses.len(), source.domain())
    }

    pub(super) fn active(&self) -> Vec<Person> {
        let active = self.people.iter().filter(|it| it.state == State::Active);
        active.cloned().collect()
    }

    fn exists(&self, person: usize) -> bool {
        self.people[person].state != State::Removed
    }

    pub(super) fn holder(&self, address: &str) -> Option<&Person> {
        let person = self.addresses[address].filter(|it| self.exists(*it));
        person.map(|it| &self.people[it])
    }

    /// The addresses that get probes, each with those who get its mail, once each.
    pub(super) fn destinations(&self) -> Vec<(String, BTreeSet<usize>)> {
        let mut all = Vec::new();
        for (address, person) in &self.addresses {
            all.push((address.clone(), self.reached(*person)));
        }
        if let Some(mover) = &self.mover {
            let holder = self.addresses[&mover.address];
            all.push((with_tag(&mover.address), self.reached(holder)));
            let mut members = self.reached(Some(0));
            members.extend(self.reached(Some(mover.person).filter(|it| self.is_on_board(*it))));
            all.push((BOARD.to_owned(), members));
        }
        all
    }

    pub(super) fn is_on_board(&self, person: usize) -> bool {
        let stays = self.people[person].state != State::Offboarded;
        stays
            && self
                .mover
                .as_ref()
                .is_some_and(|it| person == 0 || it.person == person)
    }

    pub(super) fn waits(&self, person: usize) -> bool {
        let mover = self.mover.as_ref();
        mover.is_some_and(|it| it.person == person && it.waits)
    }

    /// A person, and those whom the person's mail is forwarded to.
    pub(super) fn reached(&self, mut next: Option<usize>) -> BTreeSet<usize> {
        let mut found = BTreeSet::new();
        while let Some(person) = next.filter(|it| self.exists(*it) && found.insert(*it)) {
            next = self.people[person].forwards_to;
        }
        found
    }

    pub(super) fn may_send(&self, person: usize, address: &str) -> bool {
        let holder = self.holder(address);
        holder.is_some_and(|it| it.number == person || it.senders.contains(&person))
    }

    /// The addresses of the accounts that grant a person this right.
    pub(super) fn owners(
        &self,
        person: usize,
        right: impl Fn(&Person) -> &BTreeSet<usize>,
    ) -> BTreeSet<String> {
        let owners = self.people.iter().filter(|it| self.exists(it.number));
        let owners = owners.filter(|it| right(it).contains(&person));
        owners.map(|it| it.address.clone()).collect()
    }
}
