//! Translates another server's ACLs. There, an entry can take rights away; here, rights only add up.
//!
//! A group, and `anyone`, gets only the rights that no other entry takes from a present or future member. The
//! present members of a group get the rest in shares of their own.

use std::collections::{BTreeMap, BTreeSet};

use postino_client::{AdminClient, CallError};
use postino_proto::sharing::{MAX_ENTRIES, Rights};
use postino_types::EmailAddress;

use super::copy::{Acls, Differences};
use super::directory::Directory;
use super::entry::{Entry, OWNER, Subject};

/// Letters of rights, by grantee.
pub(crate) type Grants = BTreeMap<String, String>;

type Granted = BTreeMap<String, Rights>;

/// The shares for the ACLs of source folders, each given with its mailbox. Without `admin`, no name is checked.
pub(crate) async fn translate(
    admin: Option<&AdminClient>,
    owner: &EmailAddress,
    mut folders: Vec<(String, Vec<Entry>)>,
) -> Result<(Acls, Differences), CallError> {
    let mut differences = Differences::new();
    for (mailbox, entries) in &mut folders {
        // One entry may be the owner's.
        if entries.len() > MAX_ENTRIES + 1 {
            entries.clear();
            let why = format!("the ACL is not copied: it has more than {MAX_ENTRIES} entries");
            differences.push((mailbox.clone(), why));
        }
    }
    let acls = Vec::from_iter(folders.iter().map(|(_, entries)| entries.as_slice()));
    let directory = match admin {
        Some(admin) => Directory::load(admin, &acls).await?,
        None => Directory {
            is_assumed: true,
            ..Directory::default()
        },
    };
    let acls = shares(&directory, &owner.folded(), &folders, &mut differences);
    Ok((acls, differences))
}

fn shares(
    directory: &Directory,
    owner: &str,
    folders: &[(String, Vec<Entry>)],
    differences: &mut Differences,
) -> Acls {
    let mut all = BTreeMap::<&String, Granted>::new();
    for (mailbox, entries) in folders {
        let acl = Acl::new(directory, owner, entries);
        let (mut granted, mut notes) = acl.translate();
        if let Some(other) = all.get(mailbox).filter(|other| **other != granted) {
            for (grantee, rights) in &mut granted {
                *rights = *rights & other.get(grantee).copied().unwrap_or_default();
            }
            let why = "folders with different ACLs go to this mailbox, which gets only their common rights";
            notes.push(why.to_owned());
        }
        differences.extend(notes.into_iter().map(|note| (mailbox.clone(), note)));
        granted.retain(|_, rights| !rights.is_empty());
        all.insert(mailbox, granted);
    }
    let letters = |granted: Granted| -> Grants {
        let pairs = granted.into_iter();
        pairs.map(|(to, rights)| (to, rights.to_string())).collect()
    };
    let pairs = all.into_iter();
    pairs.map(|(to, it)| (to.clone(), letters(it))).collect()
}

/// The ACL of one folder.
struct Acl<'a> {
    directory: &'a Directory,
    owner: &'a str,
    entries: Vec<Entry>,
}

impl<'a> Acl<'a> {
    /// Joins repeated entries, as Dovecot does.
    fn new(directory: &'a Directory, owner: &'a str, given: &[Entry]) -> Self {
        let mut entries = Vec::<Entry>::new();
        for new in given {
            let key = (&new.subject, new.rank, new.is_negative);
            let mut known = entries.iter_mut();
            match known.find(|it| (&it.subject, it.rank, it.is_negative) == key) {
                Some(old) => old.rights |= new.rights,
                None => entries.push(new.clone()),
            }
        }
        Self {
            directory,
            owner,
            entries,
        }
    }

    /// The grants, and a note on each difference from the source.
    fn translate(&self) -> (Granted, Vec<String>) {
        let (mut granted, mut notes) = (Granted::new(), Vec::from_iter(self.owners_note()));
        let mut members = BTreeSet::new();
        for entry in &self.entries {
            let subject = &entry.subject;
            if entry.is_negative || entry.rights.is_empty() || *subject == Subject::Owner {
                continue;
            }
            if !self.directory.has(subject) {
                let kind = match subject {
                    Subject::Group(_) => "group",
                    _ => "account",
                };
                notes.push(format!(
                    "not shared with {subject}: no {kind} has this primary address"
                ));
                continue;
            }
            let mut rights = entry.rights;
            for other in &self.entries {
                let denied = entry.denied_by(other);
                rights = rights - denied;
                // Such a denial applies to all whom the entry covers, so nothing is lost.
                if denied.is_empty() || [subject, &Subject::Anyone].contains(&&other.subject) {
                    continue;
                }
                notes.push(self.note(subject, denied, &other.subject));
                if let Subject::Group(group) = subject {
                    members.extend(self.directory.members(group).into_iter().flatten());
                }
            }
            if let Subject::User(user) = subject {
                // What a group adds must end when the user leaves it.
                rights = self.rights_of(user) & entry.rights;
            }
            if !rights.is_empty() {
                *granted.entry(subject.to_string()).or_default() |= rights;
            }
        }
        let own = members.into_iter().filter_map(|member| {
            let rights = self.rights_of(member);
            let is_due = member != self.owner && !self.held(member, &granted).contains(rights);
            is_due.then(|| (member.clone(), rights))
        });
        let own = Vec::from_iter(own);
        match granted.len() + own.len() <= MAX_ENTRIES {
            true => granted.extend(own),
            false => notes.push(format!(
                "no member gets a share of their own: an ACL has at most {MAX_ENTRIES} entries"
            )),
        }
        (granted, notes)
    }

    fn note(&self, subject: &Subject, denied: Rights, other: &Subject) -> String {
        let cause = format!("the source denies the rights {denied} to {other}");
        let is_known = match other {
            Subject::Group(group) => self.directory.members(group).is_some(),
            _ => self.directory.has(other),
        };
        match subject {
            _ if !is_known => format!("{cause}, which may be anyone, so {subject} loses them"),
            Subject::User(_) => {
                format!("{cause}; the share of {subject} does not follow changes of that group")
            }
            Subject::Group(_) => format!(
                "{cause}, so {subject} loses them; its other members get shares of their own, which \
                 do not follow changes of the group"
            ),
            _ => format!("{cause}, so {subject} loses them"),
        }
    }

    /// Whether an entry is about the user; `None` if it may be.
    fn covers(&self, subject: &Subject, user: &str) -> Option<bool> {
        match subject {
            Subject::Anyone => Some(true),
            Subject::Owner => Some(user == self.owner),
            Subject::Group(group) => Some(self.directory.members(group)?.contains(user)),
            Subject::User(name) | Subject::UserOrGroup(name) => {
                // An unknown name may be the old login of anyone whom no other entry names.
                let mut subjects = self.entries.iter().map(|it| it.subject.address());
                let is_named = user == self.owner || subjects.any(|it| it == Some(user));
                (is_named || self.directory.has(subject)).then_some(name == user)
            }
        }
    }

    /// The rights that a user surely has on the source.
    fn rights_of(&self, user: &str) -> Rights {
        let covering = self.entries.iter();
        let covering = covering.map(|it| (it, self.covers(&it.subject, user)));
        let covering = Vec::from_iter(covering.filter(|(_, covers)| *covers != Some(false)));
        let sure = covering.iter().filter(|(_, covers)| covers.is_some());
        let sure = Vec::from_iter(sure.map(|(it, _)| *it).filter(|it| !it.is_negative));
        let rank = sure.iter().map(|it| it.rank).max();
        let highest = sure.iter().filter(|it| Some(it.rank) == rank);
        highest.fold(Rights::NONE, |all, entry| {
            let denials = covering.iter().map(|(other, _)| entry.denied_by(other));
            all | denials.fold(entry.rights, |rest, denied| rest - denied)
        })
    }

    /// The rights that `granted` gives a user, directly or through groups.
    fn held(&self, user: &str, granted: &Granted) -> Rights {
        let is_in = |group: &str| {
            self.directory
                .members(group)
                .is_some_and(|it| it.contains(user))
        };
        let applying = granted.iter().filter(|(to, _)| *to == user || is_in(to));
        applying.fold(Rights::NONE, |all, (_, rights)| all | *rights)
    }

    /// Names the rights that the source denies to the owner. Entries below the owner's rank cannot.
    fn owners_note(&self) -> Option<String> {
        let applying = self
            .entries
            .iter()
            .filter(|it| it.rank >= OWNER && self.covers(&it.subject, self.owner) == Some(true));
        let (negative, positive): (Vec<&Entry>, Vec<&Entry>) =
            applying.partition(|it| it.is_negative);
        let rank = positive.iter().map(|it| it.rank).max();
        let highest = positive.iter().filter(|it| Some(it.rank) == rank);
        let rights = highest.map(|it| it.rights).reduce(|all, one| all | one);
        let lacking = Rights::ALL - rights.unwrap_or(Rights::ALL);
        let denied = negative.iter().fold(lacking, |all, it| all | it.rights) - Rights::POST;
        (!denied.is_empty())
            .then(|| format!("the owner gains the rights {denied}, which the source denies"))
    }
}

#[cfg(test)]
mod tests;
