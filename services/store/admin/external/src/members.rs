//! The members of a source's groups.

use postino_proto::groups::MAX_NAMED_SENDERS;
use postino_proto::store::v1::command::Kind;
use postino_proto::store::v1::{
    ChangeExternalMembersRequest, GroupMember, ListExternalMembersRequest,
    ListExternalMembersResponse, PutGroupCommand,
};
use postino_store_cluster::shards::broken;
use postino_store_db::Space;
use postino_store_raft::Group;
use postino_store_request::{names, principals};
use postino_store_state::model::{Rows, groups};
use tonic::Status;

use super::scope::Scope;
use super::{ExternalService, PAGE};

fn check_group(rows: &impl Rows, space: Space, scope: &Scope, id: u64) -> Result<(), Status> {
    match groups::find(rows, space, id).map_err(broken)? {
        Some(group) if group.domain == scope.domain => Ok(()),
        _ => Err(Status::not_found("there is no such group")),
    }
}

fn member(principal: u64) -> GroupMember {
    GroupMember {
        principal,
        ..GroupMember::default()
    }
}

impl ExternalService {
    pub(super) async fn members(
        &self,
        control: &Group,
        scope: Scope,
        request: ListExternalMembersRequest,
    ) -> Result<ListExternalMembersResponse, Status> {
        let page = self.shards.read(control, move |rows, space| {
            check_group(rows, space, &scope, request.group)?;
            let found = groups::members(rows, space, request.group, &request.after, PAGE);
            let found = found.map_err(broken)?;
            let mut page = ListExternalMembersResponse {
                group: groups::find(rows, space, request.group).map_err(broken)?,
                ..ListExternalMembersResponse::default()
            };
            let suffix = format!("@{}", scope.domain);
            if let Some((cursor, _)) = found.get(PAGE - 1) {
                page.next = cursor.clone().into();
            }
            for (_, member) in found {
                // This leaves out outside addresses and removed accounts.
                let principal = principals::find(rows, space, member.principal).map_err(broken)?;
                page.members.extend(principal.as_ref().map(|it| it.id));
                let address = principal.map_or(member.address, |it| it.address);
                if !address.is_empty() && !address.ends_with(&suffix) {
                    page.outside.push(address);
                }
            }
            Ok(page)
        });
        page.await
    }

    /// Returns the reason for each member that is not added.
    pub(super) async fn change_members(
        &self,
        control: &Group,
        scope: Scope,
        request: ChangeExternalMembersRequest,
    ) -> Result<Vec<String>, Status> {
        let planned = self.shards.read(control, move |rows, space| {
            check_group(rows, space, &scope, request.group)?;
            let mut command = PutGroupCommand {
                group: request.group,
                remove: request.remove.into_iter().map(member).collect(),
                senders_from_source: request.senders.is_some(),
                senders: request.senders,
                named_senders: request.named_senders,
                ..PutGroupCommand::default()
            };
            if command.named_senders.len() > MAX_NAMED_SENDERS {
                let why = format!("at most {MAX_NAMED_SENDERS} senders can be named");
                return Err(Status::invalid_argument(why));
            }
            let mut errors = Vec::new();
            for id in request.add {
                match principals::find(rows, space, id).map_err(broken)? {
                    Some(found)
                        if scope.reaches(rows, space, &names::address(&found.address)?)? =>
                    {
                        command.add.push(member(id));
                    }
                    _ => errors.push(format!("there is no account or group with the id {id}")),
                }
            }
            Ok((command, errors))
        });
        let (command, errors) = planned.await?;
        if !command.add.is_empty() || !command.remove.is_empty() || command.senders.is_some() {
            let command = Kind::PutGroup(command);
            self.shards.propose(control, command, None).await?;
        }
        Ok(errors)
    }
}
