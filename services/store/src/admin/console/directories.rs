//! LDAP directories. Only global administrators manage them, because a directory decides passwords and
//! names a server that routing connects to.

use postino_proto::admin::v1::directories_server::Directories;
use postino_proto::admin::v1::{
    AddDirectoryRequest, DirectoryStatus, DirectorySync, GetDirectoryRequest,
    GetDirectorySyncRequest, ListDirectoriesRequest, ListDirectoriesResponse,
    RemoveDirectoryRequest, SyncDirectoryRequest,
};
use postino_proto::console::v1::Empty;
use tonic::Status;

use super::{Session, local};

impl Session {
    pub(super) async fn list_directories(
        &self,
        request: ListDirectoriesRequest,
    ) -> Result<ListDirectoriesResponse, Status> {
        let found = Directories::list_directories(&self.context.ldap, local(request));
        Ok(found.await?.into_inner())
    }

    pub(super) async fn get_directory(
        &self,
        request: GetDirectoryRequest,
    ) -> Result<DirectoryStatus, Status> {
        let found = Directories::get_directory(&self.context.ldap, local(request));
        Ok(found.await?.into_inner())
    }

    pub(super) async fn add_directory(
        &self,
        request: AddDirectoryRequest,
    ) -> Result<DirectoryStatus, Status> {
        let work = Directories::add_directory(&self.context.ldap, local(request.clone()));
        self.audited("Directories/AddDirectory", &request, work)
            .await
    }

    pub(super) async fn remove_directory(
        &self,
        request: RemoveDirectoryRequest,
    ) -> Result<Empty, Status> {
        let work = Directories::remove_directory(&self.context.ldap, local(request.clone()));
        self.audited("Directories/RemoveDirectory", &request, work)
            .await?;
        Ok(Empty {})
    }

    pub(super) async fn sync_directory(
        &self,
        request: SyncDirectoryRequest,
    ) -> Result<DirectorySync, Status> {
        let work = Directories::sync_directory(&self.context.ldap, local(request.clone()));
        self.audited("Directories/SyncDirectory", &request, work)
            .await
    }

    pub(super) async fn get_directory_sync(
        &self,
        request: GetDirectorySyncRequest,
    ) -> Result<DirectorySync, Status> {
        let found = Directories::get_directory_sync(&self.context.ldap, local(request));
        Ok(found.await?.into_inner())
    }
}
