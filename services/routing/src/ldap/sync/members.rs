//! Brings the members of groups up to date. Members that the directory does not manage stay.

use std::collections::{BTreeSet, HashMap};

use postino_proto::store::v1::{
    ChangeExternalMembersRequest, ExternalKind, ListExternalMembersRequest,
};

use super::{BATCH, Run};
use crate::ldap::snapshot::Snapshot;
use crate::ldap::{Failure, scope};

/// A principal's id and address.
type Principal = (u64, String);

#[derive(Clone, Copy)]
enum Edit {
    Add,
    Remove,
}

impl Run<'_> {
    pub(super) async fn members(&mut self, snapshot: &Snapshot) -> Result<(), Failure> {
        let principals = std::mem::take(&mut self.principals);
        let managed: HashMap<u64, &Principal> = principals.values().map(|it| (it.0, it)).collect();
        let suffix = format!("@{}", self.domain);
        for object in &snapshot.objects {
            let group = match (object.kind, principals.get(&object.id)) {
                (ExternalKind::Group, Some(group)) if group.1.ends_with(&suffix) => group,
                _ => continue,
            };
            let (mut surplus, mut missing) = (self.stored_members(group.0).await?, Vec::new());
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

    async fn stored_members(&self, group: u64) -> Result<BTreeSet<u64>, Failure> {
        let mut members = BTreeSet::new();
        let mut next = (group != 0).then(bytes::Bytes::new);
        while let Some(after) = next {
            let request = ListExternalMembersRequest {
                scope: Some(scope(self.domain, ExternalKind::Group)),
                group,
                after,
            };
            let page = self.store.list_external_members(request).await?;
            members.extend(page.members);
            next = Some(page.next).filter(|next| !next.is_empty());
        }
        Ok(members)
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
