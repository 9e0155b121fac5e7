//! `DeletedMail`: operators list, read, recover and purge an account's kept mail. Any node serves it, by
//! calling the account's shard.

use futures::TryStreamExt;
use postino_proto::admin::v1::deleted_mail_server::DeletedMail;
use postino_proto::admin::v1::{
    ListDeletedMailRequest, PurgeDeletedMailRequest, ReadDeletedMailRequest, RecoverMailRequest,
};
use postino_proto::store::v1::{
    BodyChunk, KeptFilter, ListKeptRequest, ListKeptResponse, PurgeKeptRequest, PurgeKeptResponse,
    ReadKeptRequest, RestoreKeptRequest, RestoreKeptResponse,
};
use postino_store_admin_base::directory::place;
use postino_store_request::pages::Pages;
use tonic::{Request, Response, Status};

use crate::RetentionAdmin;

#[tonic::async_trait]
impl DeletedMail for RetentionAdmin {
    async fn list_deleted_mail(
        &self,
        request: Request<ListDeletedMailRequest>,
    ) -> Result<Response<ListKeptResponse>, Status> {
        let request = request.into_inner();
        let list = ListKeptRequest {
            account: Some(place(&self.active_account(&request.address).await?)),
            filter: Some(KeptFilter {
                since_ms: request.since_ms,
                mailbox: request.mailbox,
                all_reasons: request.all_reasons,
                ..KeptFilter::default()
            }),
            cursor: request.cursor,
            ..ListKeptRequest::default()
        };
        Ok(Response::new(self.everywhere.list_kept(list).await?))
    }

    type ReadDeletedMailStream = Pages<BodyChunk>;

    async fn read_deleted_mail(
        &self,
        request: Request<ReadDeletedMailRequest>,
    ) -> Result<Response<Self::ReadDeletedMailStream>, Status> {
        let ReadDeletedMailRequest { address, id } = request.into_inner();
        let account = Some(place(&self.active_account(&address).await?));
        let chunks = self
            .everywhere
            .read_kept(ReadKeptRequest {
                account,
                id,
                ..ReadKeptRequest::default()
            })
            .await?;
        let chunks: Self::ReadDeletedMailStream = Box::pin(chunks.map_err(Status::from));
        Ok(Response::new(chunks))
    }

    async fn recover_mail(
        &self,
        request: Request<RecoverMailRequest>,
    ) -> Result<Response<RestoreKeptResponse>, Status> {
        let request = request.into_inner();
        let restore = RestoreKeptRequest {
            account: Some(place(&self.active_account(&request.address).await?)),
            filter: Some(KeptFilter {
                since_ms: request.since_ms,
                mailbox: request.mailbox,
                ..KeptFilter::default()
            }),
            cursor: request.cursor,
            target: request.into,
        };
        Ok(Response::new(self.everywhere.restore_kept(restore).await?))
    }

    async fn purge_deleted_mail(
        &self,
        request: Request<PurgeDeletedMailRequest>,
    ) -> Result<Response<PurgeKeptResponse>, Status> {
        let entry = self.active_account(&request.get_ref().address).await?;
        // The shard refuses too, but a new hold may not have reached it yet.
        if entry.held {
            let why = "the account is on legal hold; lift the hold first";
            return Err(Status::failed_precondition(why));
        }
        let account = Some(place(&entry));
        let purged = self.everywhere.purge_kept(PurgeKeptRequest { account });
        Ok(Response::new(purged.await?))
    }
}
