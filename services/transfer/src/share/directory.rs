//! The accounts and groups that the names in an ACL stand for.

use std::collections::{BTreeMap, BTreeSet};

use postino_client::{AdminClient, CallError};
use postino_proto::admin::v1::{FindNamesRequest, GetGroupRequest};
use postino_types::EmailAddress;

use super::entry::{Entry, OWNER, Subject};

/// The most addresses in one `FindNames`.
const NAMES_PER_CALL: usize = 1000;
/// The members of a group count as unknown if they need more calls than this.
const CALLS_PER_GROUP: usize = 100;

/// An alias is in neither list: it may lead to someone else, such as a leaver's successor.
#[derive(Default)]
pub(super) struct Directory {
    /// Without a server, every name is taken to exist.
    pub(super) is_assumed: bool,
    pub(super) accounts: BTreeSet<String>,
    /// With the accounts in each, also by nesting, if they are known.
    pub(super) groups: BTreeMap<String, Option<BTreeSet<String>>>,
}

impl Directory {
    /// Looks up the names in the ACLs. Reads members only where they can matter.
    pub(super) async fn load(admin: &AdminClient, acls: &[&[Entry]]) -> Result<Self, CallError> {
        let entries = acls.iter().copied().flatten();
        let names = entries.filter_map(|it| it.subject.address());
        let names = BTreeSet::from_iter(names.filter(|it| it.parse::<EmailAddress>().is_ok()));
        let mut names = Vec::from_iter(names.into_iter().map(str::to_owned));
        let mut directory = Self::default();
        while !names.is_empty() {
            let asked = names.len().min(NAMES_PER_CALL);
            let request = FindNamesRequest {
                addresses: names[..asked].to_vec(),
                ..FindNamesRequest::default()
            };
            let found = admin.find_names(request).await?;
            names.drain(..(found.answered as usize).clamp(1, asked));
            let accounts = found.accounts.iter().map(|it| it.address.to_lowercase());
            directory.accounts.extend(accounts);
            let groups = found.groups.iter().map(|it| (it.to_lowercase(), None));
            directory.groups.extend(groups);
        }
        let mut needed = BTreeSet::new();
        for acl in acls.iter().copied().filter(|acl| depends_on_members(acl)) {
            needed.extend(acl.iter().filter_map(|it| it.subject.address()));
        }
        for (group, accounts) in &mut directory.groups {
            if needed.contains(group.as_str()) {
                *accounts = members(admin, group).await?;
            }
        }
        Ok(directory)
    }

    /// Whether the subject exists, and is of the same kind here.
    pub(super) fn has(&self, subject: &Subject) -> bool {
        self.is_assumed
            || match subject {
                Subject::Anyone | Subject::Owner => true,
                Subject::User(it) => self.accounts.contains(it),
                Subject::Group(it) => self.groups.contains_key(it),
                Subject::UserOrGroup(it) => {
                    self.accounts.contains(it) || self.groups.contains_key(it)
                }
            }
    }

    /// The accounts in a group, if they are known.
    pub(super) fn members(&self, group: &str) -> Option<&BTreeSet<String>> {
        self.groups.get(group)?.as_ref()
    }
}

/// Whether an entry can take rights from the subject of another, or from the owner.
fn depends_on_members(acl: &[Entry]) -> bool {
    acl.iter().any(|entry| {
        matches!(entry.subject, Subject::Group(_)) && entry.rank > OWNER
            || acl.iter().any(|other| !entry.denied_by(other).is_empty())
    })
}

async fn members(admin: &AdminClient, group: &str) -> Result<Option<BTreeSet<String>>, CallError> {
    let first_page = |address: &str| GetGroupRequest {
        address: address.to_owned(),
        ..GetGroupRequest::default()
    };
    let (mut accounts, mut seen) = (BTreeSet::new(), BTreeSet::from([group.to_owned()]));
    let mut requests = vec![first_page(group)];
    for _ in 0..CALLS_PER_GROUP {
        let Some(request) = requests.pop() else {
            break;
        };
        let page = admin.get_group(request.clone()).await?;
        for member in &page.members {
            let address = member.address.to_lowercase();
            if member.kind == "account" {
                accounts.insert(address);
            } else if member.kind == "group" && seen.insert(address) {
                requests.push(first_page(&member.address));
            }
        }
        if !page.next.is_empty() {
            requests.push(GetGroupRequest {
                after: page.next,
                ..request
            });
        }
    }
    Ok(requests.is_empty().then_some(accounts))
}
