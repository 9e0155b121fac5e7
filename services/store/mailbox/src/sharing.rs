//! `Sharing`: rights and ACLs on the owner's shard, and grants to send on shard 0.

mod read;

use postino_proto::sharing::FORBIDDEN;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::sharing_server::Sharing;
use postino_proto::store::v1::{
    GetAclsRequest, GetAclsResponse, GetRightsRequest, GetRightsResponse, GetSendGrantsRequest,
    GetSendGrantsResponse, SetAclCommand, SetAclRequest, SetAclResponse, SetSendGrantCommand,
    SetSendGrantResponse,
};
use postino_store_cluster::shards::{broken, internal};
use postino_store_request::accounts;
use postino_store_request::acls::Acls;
use postino_store_request::shares;
use postino_store_request::user_changes::is_by_user;
use postino_types::ShardId;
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
        let read = self.shards.read_small(&group, move |rows, space| {
            read::acls(rows, space, owner, request.mailbox)
        });
        let mut acls = read.await?;
        self.acls().name_grantees(&mut acls).await?;
        acls.retain(|acl| !acl.entries.is_empty());
        self.acls().mark_suspended(owner, &mut acls).await?;
        Ok(Response::new(GetAclsResponse { acls }))
    }

    async fn set_acl(
        &self,
        request: Request<SetAclRequest>,
    ) -> Result<Response<SetAclResponse>, Status> {
        let (service, is_by_user) = (self.serving(&request)?, is_by_user(&request));
        let request = request.into_inner();
        let (group, account) = accounts::of(&self.shards, request.account)?;
        let command = SetAclCommand {
            account,
            mailbox: request.mailbox,
            name: name_or_empty(&request.name)?,
            changes: request.changes,
            replace: request.replace,
            collection: 0,
        };
        let delegate = service.principals_in(account).await?;
        let user = is_by_user.then_some(service.actor.unwrap_or(account));
        let by = self.filter.audit().admit(user, account).await?;
        self.acls()
            .set_audited(group, command, delegate, by)
            .await
            .map(Response::new)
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
            shares::grants(rows, space, owner).map_err(broken)
        });
        read.await.map(Response::new)
    }

    async fn set_send_grant(
        &self,
        request: Request<SetSendGrantCommand>,
    ) -> Result<Response<SetSendGrantResponse>, Status> {
        let is_by_user = is_by_user(&request);
        let (actor, command) = (self.serving(&request)?.actor, request.into_inner());
        if actor.is_some_and(|actor| actor != command.owner) {
            return Err(Status::failed_precondition(FORBIDDEN));
        }
        let user = is_by_user.then_some(command.owner);
        let by = self.filter.audit().admit(user, command.owner).await?;
        // The record must follow, also if the caller goes away.
        let acls = self.acls();
        let change = postino_task::spawn(async move {
            acls.change_links(Kind::SetSendGrant(command)).await?;
            if let Some(by) = by {
                by.record_send_grant(command).await;
            }
            Ok::<(), Status>(())
        });
        change.await.map_err(internal)??;
        Ok(Response::new(SetSendGrantResponse {}))
    }
}

impl MailboxService {
    fn acls(&self) -> Acls {
        Acls::new(
            self.shards.clone(),
            self.everywhere.clone(),
            self.work.clone(),
        )
    }
}
