//! `Imports`: forwards an operator's calls to the node that leads the account's shard.

use postino_proto::admin::v1::imports_server::Imports;
use postino_proto::store::v1::*;
use tonic::{Request, Response, Status};

use super::archive::MailAdmin;

#[tonic::async_trait]
impl Imports for MailAdmin {
    async fn import_mailbox(
        &self,
        request: Request<ImportMailboxRequest>,
    ) -> Result<Response<ImportMailboxResponse>, Status> {
        let request = request.into_inner();
        let answer = self.everywhere.import_mailbox(request).await?;
        Ok(Response::new(answer))
    }

    async fn append_batch(
        &self,
        request: Request<AppendBatchRequest>,
    ) -> Result<Response<AppendBatchResponse>, Status> {
        let _work = self.work.begin();
        let request = request.into_inner();
        let answer = self.everywhere.append_batch(request).await?;
        Ok(Response::new(answer))
    }

    async fn list_imported(
        &self,
        request: Request<ListImportedRequest>,
    ) -> Result<Response<ListImportedResponse>, Status> {
        let request = request.into_inner();
        let answer = self.everywhere.list_imported(request).await?;
        Ok(Response::new(answer))
    }

    async fn remember_imported(
        &self,
        request: Request<RememberImportedRequest>,
    ) -> Result<Response<RememberImportedResponse>, Status> {
        let request = request.into_inner();
        let answer = self.everywhere.remember_imported(request).await?;
        Ok(Response::new(answer))
    }

    async fn set_subscription(
        &self,
        request: Request<SetSubscriptionRequest>,
    ) -> Result<Response<SetSubscriptionResponse>, Status> {
        let request = request.into_inner();
        let answer = self.everywhere.set_subscription(request).await?;
        Ok(Response::new(answer))
    }

    async fn store_flags(
        &self,
        request: Request<StoreFlagsRequest>,
    ) -> Result<Response<StoreFlagsResponse>, Status> {
        let request = request.into_inner();
        let mut answer = self.everywhere.store_flags(request).await?;
        answer.messages.clear();
        answer.packed.clear();
        Ok(Response::new(answer))
    }

    async fn edit_mailbox(
        &self,
        request: Request<EditMailboxRequest>,
    ) -> Result<Response<EditMailboxResponse>, Status> {
        let mut request = request.into_inner();
        request.importing = true;
        if let Some(edit) = &mut request.edit {
            edit.remove_emails = false;
        }
        let answer = self.everywhere.edit_mailbox(request).await?;
        Ok(Response::new(answer))
    }

    async fn expunge(
        &self,
        request: Request<ExpungeRequest>,
    ) -> Result<Response<ExpungeResponse>, Status> {
        let request = request.into_inner();
        let answer = self.everywhere.expunge(request).await?;
        Ok(Response::new(answer))
    }
}
