//! Brings the members of groups up to date. Members that the directory does not manage stay.

use std::collections::{BTreeSet, HashMap, HashSet};

use postino_proto::store::v1::{
    ChangeExternalMembersRequest, ExternalKind, GroupEntry, ListExternalMembersRequest,
};

use super::{BATCH, Run};
use crate::ldap::snapshot::Snapshot;
use crate::ldap::{Failure, scope};

/// A principal's id and address.
pub(super) type Principal = (u64, String);

#[derive(Clone, Copy)]
enum Edit {
    Add,
    Remove,
}

/// A group as the store has it.
#[derive(Default)]
struct Stored {
    group: GroupEntry,
    members: BTreeSet<u64>,
    /// The members' addresses outside the domain, in lower case.
    outside: HashSet<String>,
}

impl Run<'_> {
    pub(super) async fn members(&mut self, snapshot: &Snapshot) -> Result<(), Failure> {
        let principals = std::mem::take(&mut self.principals);
        let unaddressed = std::mem::take(&mut self.unaddressed.own);
        let others = std::mem::take(&mut self.unaddressed.others);
        let all = principals
            .values()
            .chain(unaddressed.values())
            .chain(&others);
        let managed: HashMap<u64, &Principal> = all.map(|it| (it.0, it)).collect();
        let suffix = format!("@{}", self.domain);
        for object in &snapshot.objects {
            let addressed = principals
                .get(&object.id)
                .filter(|it| it.1.ends_with(&suffix));
            let group = match (object.kind, addressed.or(unaddressed.get(&object.id))) {
                (ExternalKind::Group, Some(group)) => group,
                _ => continue,
            };
            let stored = self.stored_group(group.0).await?;
            if addressed.is_some() {
                self.senders((snapshot, object), &principals, group, &stored.group)
                    .await?;
                self.report_outside(&group.1, &snapshot.outside_members(object), &stored);
            }
            let (mut surplus, mut missing) = (stored.members, Vec::new());
            for member in snapshot.members(object) {
                let member = principals.get(&member.id);
                missing.extend(member.filter(|(id, _)| !surplus.remove(id)));
            }
            let surplus = Vec::from_iter(surplus.iter().filter_map(|id| managed.get(id).copied()));
            self.edit(group, Edit::Remove, &surplus).await?;
            self.edit(group, Edit::Add, &missing).await?;
        }
        Ok(())
    }

    /// Only an operator decides that a group's mail leaves the organisation.
    fn report_outside(&mut self, group: &str, members: &BTreeSet<&str>, stored: &Stored) {
        for member in members {
            if !stored.outside.contains(&member.to_lowercase()) {
                let why =
                    format!("the outside member {member} is not copied (postino group member add)");
                self.report.problem(group, &why);
            }
        }
    }

    async fn stored_group(&self, group: u64) -> Result<Stored, Failure> {
        let mut stored = Stored::default();
        let mut next = (group != 0).then(bytes::Bytes::new);
        while let Some(after) = next {
            let request = ListExternalMembersRequest {
                scope: Some(scope(self.domain, ExternalKind::Group)),
                group,
                after,
            };
            let page = self.store.list_external_members(request).await?;
            stored.group = page.group.unwrap_or_default();
            stored.members.extend(page.members);
            stored
                .outside
                .extend(page.outside.iter().map(|it| it.to_lowercase()));
            next = Some(page.next).filter(|next| !next.is_empty());
        }
        Ok(stored)
    }

    async fn edit(
        &mut self,
        (group, address): &Principal,
        edit: Edit,
        members: &[&Principal],
    ) -> Result<(), Failure> {
        for batch in members.chunks(BATCH) {
            let ids = batch.iter().map(|(id, _)| *id).collect();
            let (action, add, remove) = match edit {
                Edit::Add => ("add-member", ids, Vec::new()),
                Edit::Remove => ("remove-member", Vec::new(), ids),
            };
            let request = ChangeExternalMembersRequest {
                scope: Some(scope(self.domain, ExternalKind::Group)),
                group: *group,
                add,
                remove,
                ..ChangeExternalMembersRequest::default()
            };
            if !self.dry_run {
                for error in self.store.change_external_members(request).await?.errors {
                    self.report.problem(address, &error);
                }
            }
            for (_, member) in batch {
                self.report.change(action, address, member);
            }
        }
        Ok(())
    }
}
