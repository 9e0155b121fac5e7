//! The calls for groups.

use postino_proto::admin::v1::groups_client::GroupsClient;
use postino_proto::admin::v1::{
    ChangeGroupRequest, ChangeGroupResponse, GetGroupRequest, GetGroupResponse, ListGroupsRequest,
    ListGroupsResponse, RemoveGroupRequest, RemoveGroupResponse,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

impl AdminClient {
    /// Creates a group.
    pub async fn add_group(
        &self,
        request: ChangeGroupRequest,
    ) -> Result<ChangeGroupResponse, CallError> {
        self.call(Repeat::Unsubmitted, async |channel| {
            let mut stub = GroupsClient::new(channel);
            Ok(stub.add_group(request.clone()).await?.into_inner())
        })
        .await
    }

    /// Changes a group's settings and members.
    pub async fn change_group(
        &self,
        request: ChangeGroupRequest,
    ) -> Result<ChangeGroupResponse, CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = GroupsClient::new(channel);
            Ok(stub.change_group(request.clone()).await?.into_inner())
        })
        .await
    }

    /// Removes a group.
    pub async fn remove_group(
        &self,
        request: RemoveGroupRequest,
    ) -> Result<RemoveGroupResponse, CallError> {
        self.call(Repeat::Unsubmitted, async |channel| {
            let mut stub = GroupsClient::new(channel);
            Ok(stub.remove_group(request.clone()).await?.into_inner())
        })
        .await
    }

    /// A page of groups.
    pub async fn list_groups(
        &self,
        request: ListGroupsRequest,
    ) -> Result<ListGroupsResponse, CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = GroupsClient::new(channel);
            Ok(stub.list_groups(request.clone()).await?.into_inner())
        })
        .await
    }

    /// A group, and a page of its members.
    pub async fn get_group(&self, request: GetGroupRequest) -> Result<GetGroupResponse, CallError> {
        self.call(Repeat::Always, async |channel| {
            let mut stub = GroupsClient::new(channel);
            Ok(stub.get_group(request.clone()).await?.into_inner())
        })
        .await
    }
}
