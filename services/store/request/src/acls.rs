//! Changes the ACLs of mailboxes and collections with their hints on shard 0, and names their principals.

use postino_client::StoreClient;
use postino_proto::sharing::{ANYONE, ANYONE_NAME, MAX_ENTRIES};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::{
    AclChange, AclMode, DelegatedCommand, GetSendGrantsRequest, MailboxAcl, NamedAclEntry,
    SetAclCommand, SetAclResponse, SetShareHintsCommand,
};
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::{Shards, broken, unexpected};
use postino_store_db::{DbError, Space};
use postino_store_raft::Group;
use postino_store_state::apply::commands;
use postino_store_state::command;
use postino_store_state::model::acls::{self, AclRow};
use postino_store_state::model::{Rows, mailbox};
use postino_types::{EmailAddress, ShardId};
use tonic::Status;
use tracing::Instrument;

use crate::lookup::{addition_in_force, in_force};
use crate::user_changes::UserChange;
use crate::work::Work;

/// The command to propose for a delegate with these principals; `kind` itself for the owner.
pub fn attributed(kind: Kind, delegate: Option<Vec<u64>>) -> Kind {
    let Some(principals) = delegate else {
        return kind;
    };
    Kind::Delegated(DelegatedCommand {
        account: commands::account(&kind).unwrap_or(0),
        principals,
        urgent: commands::is_urgent(&kind),
        command: command::encode(kind),
    })
}

/// An ACL without the addresses of its principals.
pub fn unnamed(mailbox: u64, name: String, acl: AclRow) -> MailboxAcl {
    let entry = |(principal, rights)| NamedAclEntry {
        principal,
        rights,
        ..NamedAclEntry::default()
    };
    MailboxAcl {
        mailbox,
        name,
        entries: acl.entries.into_iter().map(entry).collect(),
        suspended: Vec::new(),
    }
}

/// The ACL that a command changes.
fn target(rows: &impl Rows, space: Space, command: &SetAclCommand) -> Result<AclRow, DbError> {
    let id = match (command.collection, command.mailbox, command.name.as_str()) {
        (0, 0, "") => Some(acls::OF_ACCOUNT),
        (0, 0, name) => mailbox::find_named(rows, space, command.account, name)?,
        (0, id, _) => Some(id),
        (id, ..) => Some(acls::of_collection(id)),
    };
    id.map_or(Ok(AclRow::default()), |id| {
        acls::find(rows, space, command.account, id)
    })
}

fn grants(change: &AclChange) -> bool {
    change.rights != 0 && matches!(change.mode(), AclMode::Replace | AclMode::Add)
}

fn unknown_grantee() -> Status {
    Status::invalid_argument("the grantee is not an account or a group")
}

/// The ACLs of the accounts on a node.
#[derive(Clone)]
pub struct Acls {
    shards: Shards,
    everywhere: StoreClient,
    work: Work,
}

impl Acls {
    /// `everywhere` reaches the directory.
    pub fn new(shards: Shards, everywhere: StoreClient, work: Work) -> Self {
        Self {
            shards,
            everywhere,
            work,
        }
    }

    /// Sets the grantee of each entry, and drops the entries of removed accounts and groups.
    #[postino_boxed::boxed]
    pub async fn name_grantees(&self, acls: &mut [MailboxAcl]) -> Result<(), Status> {
        let mut ids: Vec<u64> = acls
            .iter()
            .flat_map(|acl| &acl.entries)
            .map(|it| it.principal)
            .collect();
        ids.sort_unstable();
        ids.dedup();
        let principals = self.everywhere.cached_principals(&ids).await?;
        for entry in acls.iter_mut().flat_map(|acl| &mut acl.entries) {
            let place = ids.binary_search(&entry.principal).ok();
            if let Some(principal) = place.and_then(|at| principals.get(at)?.as_ref()) {
                (entry.grantee, entry.group) = (principal.address.clone(), principal.is_group);
            } else if entry.principal == ANYONE {
                entry.grantee = ANYONE_NAME.to_owned();
            }
        }
        for acl in acls {
            acl.entries.retain(|entry| !entry.grantee.is_empty());
        }
        Ok(())
    }

    /// Moves the named entries that cross to another organisation without consent to `suspended`.
    #[postino_boxed::boxed]
    pub async fn mark_suspended(&self, owner: u64, acls: &mut [MailboxAcl]) -> Result<(), Status> {
        let Some(own) = self.everywhere.cached_principal(owner).await? else {
            return Ok(());
        };
        let mut crosses = false;
        for acl in &*acls {
            for entry in &acl.entries {
                crosses = crosses
                    || (entry.principal != ANYONE
                        && !self
                            .everywhere
                            .may_share(&own.address, &entry.grantee)
                            .await?);
            }
        }
        if crosses {
            let request = GetSendGrantsRequest { owner };
            let suspended = self.everywhere.get_send_grants(request).await?.suspended;
            for acl in acls {
                let entries = std::mem::take(&mut acl.entries).into_iter();
                (acl.suspended, acl.entries) = entries
                    .partition(|entry| suspended.iter().any(|it| it.principal == entry.principal));
            }
        }
        Ok(())
    }

    /// Changes one ACL, and then its hints. `delegate` has the principals of a caller who is not the owner.
    #[postino_boxed::boxed]
    pub async fn set(
        &self,
        group: Group,
        mut command: SetAclCommand,
        delegate: Option<Vec<u64>>,
    ) -> Result<SetAclResponse, Status> {
        if command.changes.len() > MAX_ENTRIES {
            let why = format!("an ACL has at most {MAX_ENTRIES} entries");
            return Err(Fault::new(FaultKind::Limit, why).into());
        }
        let (mut changes, mut across) = (std::mem::take(&mut command.changes), Vec::new());
        for change in &mut changes {
            let named = change.grantee.clone();
            self.resolve(change).await?;
            if std::mem::take(&mut change.across) {
                across.push(change.principal);
            } else if self.crosses(command.account, change, &named).await? {
                self.check_adds_nothing(&group, command.clone(), change)
                    .await?;
            }
        }
        command.changes = changes;
        // The hints must follow, also if the caller goes away.
        let (acls, work) = (self.clone(), self.work.begin());
        let change = async move {
            let _work = work;
            acls.change(&group, command, delegate, across).await
        };
        let changed = postino_task::spawn(change.in_current_span()).await;
        changed.map_err(|_| Fault::new(FaultKind::Unknown, "the change was interrupted"))?
    }

    /// As [`set`](Self::set), and records a user's change, also if the caller goes away.
    #[postino_boxed::boxed]
    pub async fn set_audited(
        &self,
        group: Group,
        command: SetAclCommand,
        delegate: Option<Vec<u64>>,
        by: Option<UserChange>,
    ) -> Result<SetAclResponse, Status> {
        let Some(by) = by else {
            return self.set(group, command, delegate).await;
        };
        let acls = self.clone();
        let change = async move {
            let shard = group.shard();
            let outcome = acls.set(group, command.clone(), delegate).await;
            // After an unknown outcome the rights may be in force.
            let is_changed = match &outcome {
                Ok(response) => response.mod_seq != response.previous_mod_seq,
                Err(status) => Fault::of(status).is_some_and(|it| it.kind == FaultKind::Unknown),
            };
            if is_changed {
                by.record_acl(shard, command).await;
            }
            outcome
        };
        let changed = postino_task::spawn(change.in_current_span()).await;
        changed.map_err(|_| Fault::new(FaultKind::Unknown, "the change was interrupted"))?
    }

    /// Replaces a grantee's address by its id. Only a principal that exists can gain rights.
    async fn resolve(&self, change: &mut AclChange) -> Result<(), Status> {
        let grantee = std::mem::take(&mut change.grantee);
        let grants = grants(change);
        let found = match (change.principal, grantee.parse::<EmailAddress>()) {
            (0, Ok(address)) => self.everywhere.principal_at(&address).await?,
            (0, Err(_)) => grantee.eq_ignore_ascii_case(ANYONE_NAME).then_some(ANYONE),
            (id, _) if id == ANYONE || !grants => Some(id),
            (id, _) => self.everywhere.cached_principal(id).await?.map(|it| it.id),
        };
        change.principal = found.ok_or_else(unknown_grantee)?;
        Ok(())
    }

    /// Whether a resolved change gives rights to another organisation, or uses one of its aliases.
    async fn crosses(&self, owner: u64, change: &AclChange, named: &str) -> Result<bool, Status> {
        if !grants(change) || change.principal == ANYONE {
            return Ok(false);
        }
        let store = &self.everywhere;
        let found = store.cached_principals(&[owner, change.principal]).await?;
        let [Some(owner), Some(grantee)] = &found[..] else {
            return Ok(false);
        };
        Ok(!store.may_share(&owner.address, &grantee.address).await?
            || !(named.is_empty() || store.may_share(&owner.address, named).await?))
    }

    /// A user may repeat or reduce what another organisation has. The refusal does not reveal that the
    /// grantee exists.
    async fn check_adds_nothing(
        &self,
        group: &Group,
        command: SetAclCommand,
        change: &AclChange,
    ) -> Result<(), Status> {
        let (owner, principal) = (command.account, change.principal);
        let acl = self.shards.read(group, move |rows, space| {
            target(rows, space, &command).map_err(broken)
        });
        let present = acl.await?.entries.get(&principal).copied().unwrap_or(0);
        if change.rights & !present != 0 {
            return Err(unknown_grantee());
        }
        let request = GetSendGrantsRequest { owner };
        let suspended = self.everywhere.get_send_grants(request).await?.suspended;
        match suspended.iter().any(|it| it.principal == principal) {
            true => Err(unknown_grantee()),
            false => Ok(()),
        }
    }

    async fn change(
        &self,
        group: &Group,
        mut command: SetAclCommand,
        delegate: Option<Vec<u64>>,
        across: Vec<u64>,
    ) -> Result<SetAclResponse, Status> {
        let propose = |command| {
            self.shards.propose(
                group,
                attributed(Kind::SetAcl(command), delegate.clone()),
                None,
            )
        };
        let mut outcome = propose(command.clone()).await;
        let fault = outcome.as_ref().err().and_then(Fault::of);
        if fault.is_some_and(|fault| fault.kind == FaultKind::Limit) {
            // The entries of removed accounts stay for a restore, until their space is needed.
            let removals = self.unused_entries(group, command.clone()).await?;
            command.changes.extend(removals);
            outcome = propose(command.clone()).await;
        }
        let response = match outcome?.answer {
            Answer::Acl(response) => response,
            answer => return unexpected(&answer),
        };
        let hints = SetShareHintsCommand {
            owner: command.account,
            mod_seq: response.mod_seq,
            present: response.present.clone(),
            absent: response.absent.clone(),
            with_collections: response.with_collections.clone(),
            across,
        };
        let hinted = self.change_links(Kind::SetShareHints(hints)).await;
        hinted.map_err(|status| Fault::new(FaultKind::Unknown, status.message()))?;
        Ok(response)
    }

    /// The changes that drop the entries of removed accounts and groups from a command's ACL.
    async fn unused_entries(
        &self,
        group: &Group,
        command: SetAclCommand,
    ) -> Result<Vec<AclChange>, Status> {
        let acl = self.shards.read(group, move |rows, space| {
            target(rows, space, &command).map_err(broken)
        });
        let ids: Vec<u64> = acl.await?.entries.into_keys().collect();
        let principals = self.everywhere.cached_principals(&ids).await?;
        let unused = ids
            .into_iter()
            .zip(principals)
            .filter(|(id, found)| found.is_none() && *id != ANYONE);
        Ok(unused
            .map(|(principal, _)| AclChange {
                principal,
                ..AclChange::default()
            })
            .collect())
    }

    /// Commits on shard 0, and waits until no process has an older answer.
    #[postino_boxed::boxed]
    pub async fn change_links(&self, kind: Kind) -> Result<(), Status> {
        let had_shares = self.everywhere.has_shares().await?;
        self.shards.propose_anywhere(ShardId::CONTROL, kind).await?;
        match had_shares {
            true => addition_in_force().await,
            false => in_force().await,
        }
        Ok(())
    }
}
