//! `AccountCollections`: operators read and change an account's calendars and address books. Any node serves
//! it, by calling the account's shard.

use postino_proto::admin::v1::account_collections_server::AccountCollections;
use postino_proto::admin::v1::{
    ChangeAccountCollectionsRequest, ListAccountCollectionsRequest, ListRecoverableObjectsRequest,
    ReadAccountObjectsRequest,
};
use postino_proto::store::v1::{
    ChangeCollectionsRequest, ChangeCollectionsResponse, ListCollectionsRequest,
    ListCollectionsResponse, ListDeletedObjectsRequest, ListDeletedObjectsResponse,
    ReadObjectsRequest, ReadObjectsResponse,
};
use postino_store_admin_base::directory::place;
use tonic::{Request, Response, Status};

use crate::SharingAdmin;

#[tonic::async_trait]
impl AccountCollections for SharingAdmin {
    async fn list_account_collections(
        &self,
        request: Request<ListAccountCollectionsRequest>,
    ) -> Result<Response<ListCollectionsResponse>, Status> {
        let list = ListCollectionsRequest {
            account: Some(place(
                &self.active_account(&request.get_ref().address).await?,
            )),
            ..ListCollectionsRequest::default()
        };
        Ok(Response::new(self.everywhere.list_collections(list).await?))
    }

    async fn read_account_objects(
        &self,
        request: Request<ReadAccountObjectsRequest>,
    ) -> Result<Response<ReadObjectsResponse>, Status> {
        let request = request.into_inner();
        let read = ReadObjectsRequest {
            account: Some(place(&self.active_account(&request.address).await?)),
            principals: Vec::new(),
            ..request.read.unwrap_or_default()
        };
        Ok(Response::new(self.everywhere.read_objects(read).await?))
    }

    async fn list_recoverable_objects(
        &self,
        request: Request<ListRecoverableObjectsRequest>,
    ) -> Result<Response<ListDeletedObjectsResponse>, Status> {
        let request = request.into_inner();
        let list = ListDeletedObjectsRequest {
            account: Some(place(&self.active_account(&request.address).await?)),
            kind: request.kind,
            after: request.after,
            uid: String::new(),
        };
        Ok(Response::new(match request.held {
            true => self.everywhere.list_kept_objects(list).await?,
            false => self.everywhere.list_deleted_objects(list).await?,
        }))
    }

    async fn change_account_collections(
        &self,
        request: Request<ChangeAccountCollectionsRequest>,
    ) -> Result<Response<ChangeCollectionsResponse>, Status> {
        let request = request.into_inner();
        let change = ChangeCollectionsRequest {
            account: Some(place(&self.active_account(&request.address).await?)),
            request_id: request.request_id,
            changes: request.changes,
            if_version: request.if_version,
            ..ChangeCollectionsRequest::default()
        };
        Ok(Response::new(
            self.everywhere.change_collections(change).await?,
        ))
    }
}
