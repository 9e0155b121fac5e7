//! A model of who may see what, for the property tests of IMAP and JMAP. It does no I/O, and shares no
//! code with the server.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

/// Every right of RFC 4314, in the order in which this model writes them.
pub const ALL: &str = "lrswipkxtea";
/// The grantee that stands for every account of the owner's domain.
pub const ANYONE: &str = "anyone";

/// The letters of the rights, by grantee: an account, a group or [`ANYONE`].
pub type Acl = BTreeMap<String, String>;

/// One mailbox.
#[derive(Debug, Clone, Default)]
pub struct Folder {
    /// The grants on this mailbox alone.
    pub acl: Acl,
    /// A word that identifies each message, in order of arrival.
    pub messages: Vec<String>,
}

/// The mailboxes, grants and groups of a site.
#[derive(Debug, Clone, Default)]
pub struct Model {
    /// By the owner's address and the mailbox's name.
    pub folders: BTreeMap<(String, String), Folder>,
    /// The grants on whole accounts, by owner.
    pub accounts: BTreeMap<String, Acl>,
    /// The direct members of each group. Groups must form no cycle.
    pub groups: BTreeMap<String, BTreeSet<String>>,
}

impl Model {
    /// Adds a mailbox. It starts with the grants of its parent.
    pub fn create(&mut self, owner: &str, name: &str) {
        let parent = name.rsplit_once('/');
        let parent = parent.and_then(|(parent, _)| self.folders.get(&key(owner, parent)));
        self.folder(owner, name).acl = parent.map(|it| it.acl.clone()).unwrap_or_default();
    }

    /// Removes a mailbox with its grants.
    pub fn delete(&mut self, owner: &str, name: &str) {
        self.folders.remove(&key(owner, name));
    }

    /// A mailbox, which is added without grants if it is missing.
    pub fn folder(&mut self, owner: &str, name: &str) -> &mut Folder {
        self.folders.entry(key(owner, name)).or_default()
    }

    /// Replaces a grant on a mailbox, or on the whole account. Empty rights remove it.
    pub fn grant(&mut self, owner: &str, name: Option<&str>, grantee: &str, rights: &str) {
        let acl = match name {
            Some(name) => &mut self.folder(owner, name).acl,
            None => self.accounts.entry(owner.to_owned()).or_default(),
        };
        acl.insert(grantee.to_owned(), rights.to_owned());
        acl.retain(|_, rights| !rights.is_empty());
    }

    /// A user's rights on a mailbox: the union of all grants that apply. Empty if it does not exist.
    pub fn rights(&self, user: &str, owner: &str, name: &str) -> String {
        let Some(folder) = self.folders.get(&key(owner, name)) else {
            return String::new();
        };
        let applies = |grantee: &str| match grantee {
            ANYONE => user.rsplit('@').next() == owner.rsplit('@').next(),
            _ => self.includes(grantee, user),
        };
        let whole = self.accounts.get(owner).into_iter().flatten();
        let grants = whole.chain(&folder.acl).filter(|grant| applies(grant.0));
        let granted: String = grants.map(|(_, rights)| rights.as_str()).collect();
        let has = |right: &char| user == owner || granted.contains(*right);
        ALL.chars().filter(has).collect()
    }

    /// Whether a user has all of these rights on a mailbox.
    pub fn may(&self, user: &str, owner: &str, name: &str, needed: &str) -> bool {
        let rights = self.rights(user, owner, name);
        needed.chars().all(|right| rights.contains(right))
    }

    /// The owner's mailboxes on which a user has all of these rights, by name.
    pub fn with_rights(&self, user: &str, owner: &str, needed: &str) -> BTreeMap<&str, &Folder> {
        let folders = self.folders.iter();
        folders
            .filter(|((of, name), _)| of == owner && self.may(user, owner, name, needed))
            .map(|((_, name), folder)| (name.as_str(), folder))
            .collect()
    }

    fn includes(&self, grantee: &str, user: &str) -> bool {
        let mut members = self.groups.get(grantee).into_iter().flatten();
        grantee == user || members.any(|member| self.includes(member, user))
    }
}

/// Rights for a random grant: none, a usual set, or any set.
pub fn random_rights(random: &mut Rng) -> String {
    match random.u8(..8) {
        0 | 1 => String::new(),
        2 => "lr".to_owned(),
        3 => "lrswite".to_owned(),
        4 => ALL.to_owned(),
        _ => ALL.chars().filter(|_| random.bool()).collect(),
    }
}

fn key(owner: &str, name: &str) -> (String, String) {
    (owner.to_owned(), name.to_owned())
}
