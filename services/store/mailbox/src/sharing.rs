//! `Sharing`: rights and ACLs on the owner's shard, and grants to send on shard 0.

mod read;

use postino_proto::sharing::{ANYONE, ANYONE_NAME, FORBIDDEN, MAX_ENTRIES};
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::command_answer::Result as Answer;
use postino_proto::store::v1::sharing_server::Sharing;
use postino_proto::store::v1::{
    AclChange, AclMode, GetAclsRequest, GetAclsResponse, GetRightsRequest, GetRightsResponse,
    GetSendGrantsRequest, GetSendGrantsResponse, MailboxAcl, SetAclCommand, SetAclRequest,
    SetAclResponse, SetSendGrantCommand, SetSendGrantResponse, SetShareHintsCommand,
};
use postino_proto::{Fault, FaultKind};
use postino_store_cluster::shards::{broken, unexpected};
use postino_store_raft::Group;
use postino_store_request::accounts;
use postino_store_request::lookup::{addition_in_force, in_force};
use postino_store_request::shares;
use postino_types::{EmailAddress, ShardId};
use tonic::{Request, Response, Status};

use super::MailboxService;
use super::details::name_or_empty;

#[tonic::async_trait]
impl Sharing for MailboxService {
    async fn get_rights(
        &self,
        request: Request<GetRightsRequest>,
    ) -> Result<Response<GetRightsResponse>, Status> {
        let request = request.into_inner();
        let (group, owner) = accounts::readable(&self.shards, request.account)?;
        let read = self.shards.read_small(&group, move |rows, space| {
            read::rights(rows, space, owner, &request)
        });
        read.await.map(Response::new)
    }

    async fn get_acls(
        &self,
        request: Request<GetAclsRequest>,
    ) -> Result<Response<GetAclsResponse>, Status> {
        let request = request.into_inner();
        let (group, owner) = accounts::readable(&self.shards, request.account)?;
        let mut acls = self.named_acls(&group, owner, request.mailbox).await?;
        acls.retain_mut(|acl| {
            acl.entries.retain(|entry| !entry.grantee.is_empty());
            !acl.entries.is_empty()
        });
        Ok(Response::new(GetAclsResponse { acls }))
    }

    async fn set_acl(
        &self,
        request: Request<SetAclRequest>,
    ) -> Result<Response<SetAclResponse>, Status> {
        let service = self.serving(&request)?.into_owned();
        let mut request = request.into_inner();
        let (group, account) = accounts::of(&self.shards, request.account)?;
        if request.changes.len() > MAX_ENTRIES {
            let why = format!("an ACL has at most {MAX_ENTRIES} entries");
            return Err(Fault::new(FaultKind::Limit, why).into());
        }
        self.shards
            .check_level(group.shard(), &Kind::SetAcl(SetAclCommand::default()))?;
        for change in &mut request.changes {
            self.resolve(change).await?;
        }
        let command = SetAclCommand {
            account,
            mailbox: request.mailbox,
            name: name_or_empty(&request.name)?,
            changes: request.changes,
            replace: request.replace,
        };
        // The hints must follow, also if the caller goes away.
        let change = |_| service.change_acl(group.clone(), command);
        self.to_the_end(&group, change).await.map(Response::new)
    }

    async fn get_send_grants(
        &self,
        request: Request<GetSendGrantsRequest>,
    ) -> Result<Response<GetSendGrantsResponse>, Status> {
        let (group, owner) = (
            self.shards.replica(ShardId::CONTROL)?,
            request.into_inner().owner,
        );
        let read = self.shards.read(&group, move |rows, space| {
            shares::send_grants(rows, space, owner).map_err(broken)
        });
        Ok(Response::new(GetSendGrantsResponse {
            grants: read.await?,
        }))
    }

    async fn set_send_grant(
        &self,
        request: Request<SetSendGrantCommand>,
    ) -> Result<Response<SetSendGrantResponse>, Status> {
        let (actor, command) = (self.serving(&request)?.actor, request.into_inner());
        if actor.is_some_and(|actor| actor != command.owner) {
            return Err(Status::failed_precondition(FORBIDDEN));
        }
        self.change_links(Kind::SetSendGrant(command)).await?;
        Ok(Response::new(SetSendGrantResponse {}))
    }
}

impl MailboxService {
    /// The ACLs. The entry of a removed account or group has no grantee.
    async fn named_acls(
        &self,
        group: &Group,
        owner: u64,
        mailbox: u64,
    ) -> Result<Vec<MailboxAcl>, Status> {
        let read = self.shards.read_small(group, move |rows, space| {
            read::acls(rows, space, owner, mailbox)
        });
        let mut acls = read.await?;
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
        Ok(acls)
    }

    /// Replaces a grantee's address by its id. Only a principal that exists can gain rights.
    async fn resolve(&self, change: &mut AclChange) -> Result<(), Status> {
        let grantee = std::mem::take(&mut change.grantee);
        let grants = change.rights != 0 && matches!(change.mode(), AclMode::Replace | AclMode::Add);
        let found = match (change.principal, grantee.parse::<EmailAddress>()) {
            (0, Ok(address)) => self.everywhere.principal_at(&address).await?,
            (0, Err(_)) => grantee.eq_ignore_ascii_case(ANYONE_NAME).then_some(ANYONE),
            (id, _) if id == ANYONE || !grants => Some(id),
            (id, _) => self.everywhere.cached_principal(id).await?.map(|it| it.id),
        };
        change.principal = found
            .ok_or_else(|| Status::invalid_argument("the grantee is not an account or a group"))?;
        Ok(())
    }

    async fn change_acl(
        self,
        group: Group,
        mut command: SetAclCommand,
    ) -> Result<SetAclResponse, Status> {
        let mut outcome = self.propose_acl(&group, command.clone()).await;
        let fault = outcome.as_ref().err().and_then(Fault::of);
        if fault.is_some_and(|fault| fault.kind == FaultKind::Limit) {
            // The entries of removed accounts stay for a restore, until their space is needed.
            let acls = self
                .named_acls(&group, command.account, command.mailbox)
                .await?;
            let full = acls.into_iter().find(|acl| match command.mailbox {
                0 => acl.name == command.name,
                id => acl.mailbox == id,
            });
            let unused = full
                .into_iter()
                .flat_map(|acl| acl.entries)
                .filter(|it| it.grantee.is_empty());
            command.changes.extend(unused.map(|it| AclChange {
                principal: it.principal,
                ..AclChange::default()
            }));
            outcome = self.propose_acl(&group, command.clone()).await;
        }
        let response = outcome?;
        let hints = SetShareHintsCommand {
            owner: command.account,
            mod_seq: response.mod_seq,
            present: response.present.clone(),
            absent: response.absent.clone(),
        };
        let hinted = self.change_links(Kind::SetShareHints(hints)).await;
        hinted.map_err(|status| Fault::new(FaultKind::Unknown, status.message()))?;
        Ok(response)
    }

    async fn propose_acl(
        &self,
        group: &Group,
        command: SetAclCommand,
    ) -> Result<SetAclResponse, Status> {
        let kind = self.attributed(Kind::SetAcl(command)).await?;
        match self.shards.propose(group, kind, None).await?.answer {
            Answer::Acl(response) => Ok(response),
            answer => unexpected(&answer),
        }
    }

    /// Commits on shard 0, and waits until no process has an older answer.
    async fn change_links(&self, kind: Kind) -> Result<(), Status> {
        let had_shares = self.everywhere.has_shares().await?;
        self.shards.propose_anywhere(ShardId::CONTROL, kind).await?;
        match had_shares {
            true => addition_in_force().await,
            false => in_force().await,
        }
        Ok(())
    }
}
