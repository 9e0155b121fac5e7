//! The calls for LDAP directories.

use postino_proto::admin::v1::directories_client::DirectoriesClient as Stub;
use postino_proto::admin::v1::{
    AddDirectoryRequest, DirectoryStatus, DirectorySync, GetDirectoryRequest,
    GetDirectorySyncRequest, ListDirectoriesRequest, ListDirectoriesResponse,
    RemoveDirectoryRequest, RemoveDirectoryResponse, SyncDirectoryRequest,
};

use super::AdminClient;
use crate::CallError;
use crate::retry::Repeat;

macro_rules! calls {
    ($($(#[$doc:meta])* $name:ident($request:ty) -> $response:ty, $repeat:ident;)*) => {$(
        $(#[$doc])*
        pub async fn $name(&self, request: $request) -> Result<$response, CallError> {
            self.call(Repeat::$repeat, async |channel| {
                Ok(Stub::new(channel).$name(request.clone()).await?.into_inner())
            })
            .await
        }
    )*};
}

impl AdminClient {
    calls! {
        /// Checks a directory's settings against its server, and stores them.
        add_directory(AddDirectoryRequest) -> DirectoryStatus, Unsubmitted;
        /// A page of directories.
        list_directories(ListDirectoriesRequest) -> ListDirectoriesResponse, Always;
        /// A directory's settings and last sync.
        get_directory(GetDirectoryRequest) -> DirectoryStatus, Always;
        /// Removes a directory. Its accounts and groups stay.
        remove_directory(RemoveDirectoryRequest) -> RemoveDirectoryResponse, Unsubmitted;
        /// Starts a sync.
        sync_directory(SyncDirectoryRequest) -> DirectorySync, Always;
        /// The state of a sync, after waiting up to a second for its end.
        get_directory_sync(GetDirectorySyncRequest) -> DirectorySync, Always;
    }
}
